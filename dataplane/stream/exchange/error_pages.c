#include "dataplane/stream/exchange/error_pages.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/bytes/text.h"
#include "base/os/file.h"
#include "base/os/monitor_client.h"
#include "dataplane/stream/http/media_type.h"

struct page_file {
    const char *path; // borrowed from the configuration; first, for string_pointer_order()
    char *data;       // owned
    size_t size;
    char type[HTTP_MEDIA_TYPE_SIZE];
};

struct error_pages {
    uint32_t count;
    struct page_file files[]; // each path once, sorted
};

struct error_page_lender {
    const struct error_pages *pages;
    struct buffer_lent buffers[]; // one for each file
};

// HAProxy's error files are whole responses. Only their body and their type are used.
static void read_type(struct page_file *file)
{
    static const char field[] = "\ncontent-type:";
    const char *type = media_types_find(&http_builtin_types, file->path);
    snprintf(file->type, sizeof(file->type), "%s", type ? type : HTTP_UNKNOWN_TYPE);
    if (strncmp(file->data, "HTTP/1.", 7) != 0)
        return;
    const char *end = strchrnul(file->data, '\n');
    for (; *end && end[1 + (end[1] == '\r')] != '\n'; end = strchrnul(end + 1, '\n')) {
        if (strncasecmp(end, field, strlen(field)) != 0)
            continue;
        const char *value = end + strlen(field) + strspn(end + strlen(field), " \t");
        snprintf(file->type, sizeof(file->type), "%.*s", (int)strcspn(value, "\r\n"), value);
    }
    const char *body = *end ? end + 2 + (end[1] == '\r') : end;
    file->size -= (size_t)(body - file->data);
    memmove(file->data, body, file->size);
}

// Returns why the file cannot be read, or NULL.
static const char *read_page(struct page_file *file)
{
    // Without O_NONBLOCK, opening a FIFO would wait for a writer.
    int fd = privileged_open(file->path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    if (fd < 0)
        return strerror(errno);
    struct stat status;
    const char *fault = NULL;
    FILE *stream = NULL;
    if (fstat(fd, &status) < 0 || !S_ISREG(status.st_mode))
        fault = "not a regular file";
    else if (status.st_size > ERROR_PAGE_SIZE_MAX)
        fault = "larger than 4 MiB";
    else if (!(stream = fdopen(fd, "r")) || !(file->data = file_read_stream(stream, &file->size)))
        fault = strerror(errno);
    else
        read_type(file);
    if (stream)
        fclose(stream);
    else
        close(fd);
    return fault;
}

const char *error_page_fault(const char *path)
{
    struct page_file file = {.path = path};
    const char *fault = read_page(&file);
    free(file.data);
    return fault;
}

static void add_paths(struct error_pages *pages, const struct config_error_page *list,
                      uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        if (list[i].file)
            pages->files[pages->count++].path = list[i].file;
    }
}

// Returns the paths of all pages without their data, or NULL.
static struct error_pages *list_files(const struct config *config)
{
    size_t count = 0;
    for (uint32_t i = 0; i < config->listener_count; i++)
        count += config->listeners[i].error_page_count;
    for (uint32_t i = 0; i < config->http_route_count; i++)
        count += config->http_routes[i].error_page_count;
    struct error_pages *pages = calloc(1, sizeof(*pages) + count * sizeof(pages->files[0]));
    if (!pages)
        return NULL;
    for (uint32_t i = 0; i < config->listener_count; i++)
        add_paths(pages, config->listeners[i].error_pages, config->listeners[i].error_page_count);
    for (uint32_t i = 0; i < config->http_route_count; i++)
        add_paths(pages, config->http_routes[i].error_pages,
                  config->http_routes[i].error_page_count);
    count = pages->count;
    qsort(pages->files, count, sizeof(pages->files[0]), string_pointer_order);
    pages->count = 0;
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || strcmp(pages->files[pages->count - 1].path, pages->files[i].path) != 0)
            pages->files[pages->count++] = pages->files[i];
    }
    return pages;
}

enum error error_pages_create(const struct config *config, struct error_pages **pages, char *why)
{
    struct error_pages *loaded = list_files(config);
    if (!loaded)
        return ERROR_NO_MEMORY;
    for (uint32_t i = 0; i < loaded->count; i++) {
        const char *fault = read_page(&loaded->files[i]);
        if (fault) {
            snprintf(why, ERRBUF_SIZE, "cannot use the error page %.400s: %s",
                     loaded->files[i].path, fault);
            error_pages_destroy(loaded);
            return ERROR_INVALID;
        }
    }
    *pages = loaded;
    return ERROR_NONE;
}

void error_pages_destroy(struct error_pages *pages)
{
    for (uint32_t i = 0; pages && i < pages->count; i++)
        free(pages->files[i].data);
    free(pages);
}

static void release_set(struct buffer_lent *lent)
{
    backend_set_release(lent->context);
}

struct error_page_lender *error_page_lender_create(const struct error_pages *pages,
                                                   struct backend_set *set)
{
    struct error_page_lender *lender =
        malloc(sizeof(*lender) + pages->count * sizeof(lender->buffers[0]));
    if (!lender)
        return NULL;
    lender->pages = pages;
    for (uint32_t i = 0; i < pages->count; i++)
        lender->buffers[i] = (struct buffer_lent){
            .buffer = {.data = (uint8_t *)pages->files[i].data, .kind = BUFFER_LENT},
            .released = release_set,
            .context = set,
        };
    return lender;
}

void error_page_lender_destroy(struct error_page_lender *lender)
{
    free(lender);
}

bool error_page_lend(struct error_page_lender *lender, const struct config_error_page *page,
                     struct piece *body, const char **content_type)
{
    const struct error_pages *pages = lender->pages;
    const struct page_file key = {.path = page->file};
    const struct page_file *file =
        bsearch(&key, pages->files, pages->count, sizeof(key), string_pointer_order);
    CHECK(file);
    struct buffer_lent *lent = &lender->buffers[file - pages->files];
    if (lent->buffer.uses >= INT16_MAX) // the counter has 16 bits, and codecs add uses
        return false;
    if (lent->buffer.uses++ == 0)
        backend_set_acquire(lent->context);
    *content_type = page->content_type ? page->content_type : file->type;
    *body = (struct piece){.buffer = &lent->buffer, .size = (uint32_t)file->size};
    return true;
}
