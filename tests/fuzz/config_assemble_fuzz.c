// Any bytes as an included file. A valid file must mean the same after assembly.
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/check.h"
#include "base/config/assemble.h"
#include "tests/fuzz/fuzz.h"

static int open_input(const char *path, const void *context)
{
    const struct span *input = context;
    errno = ENOENT;
    int fd = strcmp(path, "/fuzz/input") == 0 ? memfd_create("input", MFD_CLOEXEC) : -1;
    CHECK(fd < 0 || pwrite(fd, input->data, input->size, 0) == (ssize_t)input->size);
    return fd;
}

static struct config *parse(struct span text)
{
    struct config *config = NULL;
    struct config_problems problems;
    (void)config_read_node(text, NULL, &config, &problems);
    config_problems_fini(&problems);
    return config;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct span input = span_of(data, size);
    const struct config_assembly assembly = {
        .path = "/fuzz/main", .open = open_input, .context = &input};
    struct config_problems problems = {.items = NULL};
    char *text = strdup("include: input");
    CHECK(text);
    size = strlen(text);
    struct config *whole =
        config_assemble(&assembly, &text, &size, &problems) ? parse(span_of(text, size)) : NULL;
    struct config *alone = parse(input);
    CHECK(!alone || (whole && config_diff(alone, whole, NULL, NULL) == 0));
    config_destroy(alone);
    config_destroy(whole);
    config_problems_fini(&problems);
    free(text);
    return 0;
}
