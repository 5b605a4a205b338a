// A start reads secrets as root, so the limits of a commit are enforced here, and not left to the
// permissions of files.
#include "dataplane/daemon/config/secrets.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/bytes/span_text.h"
#include "base/bytes/text.h"
#include "base/config/origins.h"
#include "base/monitor/monitor.h"
#include "base/os/file.h"

#define UNIT_ENVIRONMENT "/etc/default/weir-dataplane"

static const char *own_path;
static enum secrets_use own_use;
static bool is_incomplete;

static char *read_unit_variable(const char *name)
{
    size_t size = 0;
    char *text = file_read(UNIT_ENVIRONMENT, &size);
    char *value = NULL;
    for (struct span rest = span_of(text, size); rest.size > 0;) {
        struct span line = span_cut(&rest, '\n');
        line = span_trim(span_cut(&line, '\r'));
        if (!span_take_prefix(&line, name) || !span_take_prefix(&line, "="))
            continue;
        size_t quote = line.size > 1 && (line.data[0] == '"' || line.data[0] == '\'');
        free(value);
        value = strndup((const char *)line.data + quote, line.size - (2 * quote));
    }
    free(text);
    return value;
}

static char *read_secret(const char *name, bool is_limited, size_t *size, char *errbuf)
{
    const char *error = NULL;
    char *value = NULL;
    // weirctl passes a copy, whose directory is unknown. Only its own user sees the result.
    is_limited &= own_use == SECRETS_TO_RUN || !string_starts_with(own_path, "/dev/fd/");
    if (name[0] != '/') {
        const char *variable = getenv(name);
        if (variable || own_use != SECRETS_TO_RUN)
            value = variable ? strdup(variable) : read_unit_variable(name);
        *size = value ? strlen(value) : 0;
        error = "set the variable before Weir starts; for systemd, in " UNIT_ENVIRONMENT;
    } else if (is_limited && !monitor_is_meant_for_weir(name, own_path)) {
        error = "link it into /etc/weir: a commit can name secrets only there, in /etc/ssl, in "
                "/etc/letsencrypt and in the configuration's directory";
    } else {
        value = file_read_descriptor(monitor_open_input(name), size);
        error = errno == EINVAL ? "not a regular file" : strerror(errno);
    }
    is_incomplete |= !value;
    if (!value && own_use != SECRETS_TO_EXPLAIN)
        (void)snprintf(errbuf, ERRBUF_SIZE, "%s", error);
    return value;
}

void secrets_init(const char *config_path, enum secrets_use use)
{
    own_path = config_path;
    own_use = use;
    config_set_secret_reader(read_secret);
}

bool secrets_are_incomplete(void)
{
    return is_incomplete;
}
