// Reviews the files that are used byte for byte. A secret keeps its value, because its peer may
// have the same bytes. TLS libraries skip a certificate whose first line they do not recognize.
#include <fnmatch.h>
#include <stdlib.h>

#include "base/bytes/list_reader.h"
#include "base/bytes/span_text.h"
#include "base/log.h"
#include "base/os/file.h"
#include "dataplane/daemon/privilege/privileges.h"

#define SECRET_KEYS "@(*.password-file|*.passfile|flow-sync.secret-file|acme.*.key-file)"
#define REMEDY      "save the file as plain text; if a secret changes, update its peers too"

struct review {
    struct reader *reader;
    json_t *seen; // the paths, as keys
};

static const char *secret_fault(const char *text)
{
    const struct span secret = span_of(text, strcspn(text, "\r\n"));
    if (strspn(text, "\xfe\xff") == 2 || list_trim(secret).size != secret.size)
        return "a byte order mark or a space at one end counts as part of the secret";
    return list_secret_fault(secret);
}

// OpenSSL accepts a byte order mark only at the start, and directly after a certificate.
static const char *bundle_fault(struct span text, uint32_t *number)
{
    for (bool accepts_mark = true; text.size > 0; ++*number) {
        struct span line = span_cut(&text, '\n');
        line = accepts_mark ? span_without_bom(line) : line;
        accepts_mark = span_take_prefix(&line, "-----END ");
        while (line.size > 0 && line.data[line.size - 1] <= ' ')
            line.size--;
        if (span_has_text(line, "-----BEGIN") && line.data[0] != '#' &&
            (!span_take_prefix(&line, "-----BEGIN ") || line.data[line.size - 1] != '-' ||
             span_has_text(line, "\r")))
            return "a stray space, quote, CR or invisible character may hide this certificate";
    }
    return NULL;
}

static void review_file(void *context, const struct config_file *file)
{
    const struct review *review = context;
    bool is_secret = fnmatch(SECRET_KEYS, file->key, FNM_EXTMATCH) == 0;
    struct stat status;
    size_t size;
    if ((!is_secret && !strstr(file->key, "ca-file")) ||
        json_object_get(review->seen, file->path) || privileged_stat(file->path, &status) != 0 ||
        !S_ISREG(status.st_mode))
        return;
    json_object_set_new_nocheck(review->seen, file->path, json_true());
    char *text = file_read(file->path, &size);
    if (!text)
        return; // its loader reports that
    uint32_t line = 1;
    const char *fault = is_secret ? secret_fault(text) : bundle_fault(span_of(text, size), &line);
    explicit_bzero(text, size);
    free(text);
    if (!fault)
        return;
    char message[PATH_MAX];
    (void)snprintf(message, sizeof(message), "%s:%u: %s", file->path, line, fault);
    if (review->reader)
        config_warn(review->reader, file->value, file->record, message, REMEDY);
    else
        log_warning("configuration warning", LOG_STRING("problem", message),
                    LOG_STRING("remedy", REMEDY));
}

void pasted_review(const struct config *config, struct reader *reader)
{
    struct review review = {reader, json_object()};
    config_files_visit(config, review_file, &review);
    json_decref(review.seen);
}
