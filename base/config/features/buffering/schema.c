// `buffering` and `bandwidth` of routes, and `stream.temp-files`.
#include "base/config/schema/schema_table_priv.h"

static const char *const words_mode[] = {"auto", "off", "on", NULL};

static const struct schema_field buffering_fields[] = {
    {.key = "request",
     WORD_AT(config_buffering, request, words_mode),
     .absent = "auto",
     .help = "Receives the whole request body before a server is selected. `auto` is `on` for "
             "FastCGI and uWSGI, and `off` for HTTP."},
    {.key = "response",
     WORD_AT(config_buffering, response, words_mode),
     .absent = "auto",
     .help = "Reads the response as fast as the server sends it, however slow the client is. "
             "`auto` is `on` for FastCGI and uWSGI, and `off` for HTTP."},
};

const struct schema_record schema_buffering = {.name = "buffering",
                                               .path = "routes[].buffering",
                                               RECORD(config_buffering, buffering_fields),
                                               .help =
                                                   "Keeps bodies in memory and temporary files."};

static const struct schema_field bandwidth_fields[] = {
    {.key = "rate",
     SIZE_AT(config_bandwidth, rate_bytes, 1, TEBI),
     .required = true,
     .help = "The bytes per second of one response body, after compression."},
    {.key = "after",
     SIZE_AT(config_bandwidth, after_bytes, 0, TEBI),
     .absent = "0B",
     .help = "The bytes at the start of a body that are sent without a limit."},
};

const struct schema_record schema_bandwidth = {.name = "bandwidth",
                                               .path = "routes[].bandwidth",
                                               RECORD(config_bandwidth, bandwidth_fields),
                                               .help = "The bandwidth limit of each response."};

static const struct schema_field temp_files_fields[] = {
    {.key = "directory",
     PATH_AT(config_temp_files, directory),
     .absent = "`" CONFIG_TEMP_DIRECTORY "`",
     .help = "A directory on a local file system. The files have no names (`O_TMPFILE`)."},
    {.key = "max-size",
     SIZE_AT(config_temp_files, max_bytes, MEBI, 64 * TEBI),
     .absent = "4GiB",
     .help = "The size of all temporary files of the node. Responses may use half of it. Bodies "
             "that do not fit are streamed."},
};

const struct schema_record schema_temp_files = {.name = "temp-files",
                                                .path = "stream.temp-files",
                                                RECORD(config_temp_files, temp_files_fields),
                                                .help = "The temporary files of buffered bodies."};
