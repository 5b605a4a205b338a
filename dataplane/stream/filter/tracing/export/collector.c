// The HTTP client of the exporter, on libcurl. A collector is created on the main thread, and then
// used by the exporter thread alone.
#include <curl/curl.h>
#include <errno.h>
#include <stdlib.h>
#include <strings.h>

#include "base/bytes/list_reader.h"
#include "base/os/clock.h"
#include "base/os/file.h"
#include "base/os/monitor_client.h"
#include "base/transport/tls/tls.h"
#include "dataplane/stream/filter/tracing/export/collector_priv.h"

#define FAULT_SIZE  128
#define URL_REMEDY  "write a URL such as `http://127.0.0.1:4318`, and credentials in `headers-file`"
#define TOKEN_BYTES "!#$%&'*+-.^_`|~0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"

struct trace_collector {
    CURL *curl;
    CURLU *url;
    struct curl_slist *headers;
    char service_name[256];
    char node_name[CONFIG_NAME_SIZE];
    char errbuf[CURL_ERROR_SIZE];
    size_t response_size;
    uint8_t response[16384]; // the start of the last response body
};

static bool url_part_is(CURLU *url, CURLUPart which, const char *expected)
{
    char *part = NULL;
    bool same =
        curl_url_get(url, which, &part, 0) == CURLUE_OK && (!expected || !strcmp(part, expected));
    curl_free(part);
    return same;
}

// Returns why the endpoint is invalid, or NULL.
static const char *parse_endpoint(const char *endpoint, CURLU *url)
{
    if (strncasecmp(endpoint, "http://", 7) != 0 && strncasecmp(endpoint, "https://", 8) != 0)
        return "it starts with neither `http://` nor `https://`";
    CURLUcode code = url ? curl_url_set(url, CURLUPART_URL, endpoint, 0) : CURLUE_OUT_OF_MEMORY;
    if (code == CURLUE_OK && url_part_is(url, CURLUPART_PATH, "/"))
        code = curl_url_set(url, CURLUPART_PATH, "/v1/traces", 0);
    if (code != CURLUE_OK)
        return curl_url_strerror(code);
    // Every reader of the configuration would see them.
    return url_part_is(url, CURLUPART_USER, NULL) ? "it contains credentials" : NULL;
}

static bool add_header(struct curl_slist **headers, const char *line)
{
    struct curl_slist *longer = curl_slist_append(*headers, line);
    if (longer)
        *headers = longer;
    return longer != NULL;
}

static bool is_header(const char *line)
{
    size_t name = strspn(line, TOKEN_BYTES);
    return name > 0 && line[name] == ':' && line[name + 1 + strspn(line + name + 1, " \t")];
}

// Returns false with the reason in `fault`, which never quotes the file.
static bool read_headers(const char *path, struct curl_slist **headers,
                         char fault[static FAULT_SIZE])
{
    size_t size;
    char *text = file_read(path, &size);
    snprintf(fault, FAULT_SIZE, "%s", text ? "" : strerror(errno));
    if (!text)
        return false;
    struct list_reader reader = {.rest = span_of(text, size)};
    for (struct span entry; !fault[0] && list_reader_next(&reader, &entry);) {
        const char *line = list_terminate(text, entry);
        reader.fault = list_secret_fault(entry);
        if (!is_header(line))
            snprintf(fault, FAULT_SIZE, "line %u is not `Name: value`", reader.line);
        else if (!add_header(headers, line))
            snprintf(fault, FAULT_SIZE, "out of memory");
    }
    if (reader.fault)
        snprintf(fault, FAULT_SIZE, "line %u: %s", reader.line, reader.fault);
    free(text);
    return !fault[0];
}

void trace_collector_validate(const struct config_tracing *config, struct reader *reader)
{
    if (!config->endpoint)
        return;
    char message[ERRBUF_SIZE], file_fault[FAULT_SIZE];
    CURLU *url = curl_url();
    const char *fault = parse_endpoint(config->endpoint, url);
    if (fault) {
        snprintf(message, sizeof(message), "invalid collector URL: %s", fault);
        config_complain(reader, &config->endpoint, config, message, URL_REMEDY);
    } else if (url_part_is(url, CURLUPART_PORT, "4317")) {
        config_warn(reader, &config->endpoint, config,
                    "4317 is the port of OTLP/gRPC, and Weir sends OTLP/HTTP",
                    "use the collector's HTTP port, usually 4318");
    }
    if (!fault && config->ca_file && url_part_is(url, CURLUPART_SCHEME, "http"))
        config_warn(reader, &config->ca_file, config, "`ca-file` has no effect with `http://`",
                    "write `https://` in `endpoint`, or remove it");
    curl_url_cleanup(url);
    fault = config->ca_file ? tls_ca_file_fault(config->ca_file) : NULL;
    if (fault) {
        snprintf(message, sizeof(message), "cannot use the CA file: %s", fault);
        config_complain(reader, &config->ca_file, config, message,
                        "use a PEM file of CA certificates");
    }
    struct curl_slist *headers = NULL;
    if (config->headers_file && !read_headers(config->headers_file, &headers, file_fault)) {
        snprintf(message, sizeof(message), "cannot use this file: %s", file_fault);
        config_complain(reader, &config->headers_file, config, message,
                        "use a readable file with lines such as `Authorization: Bearer TOKEN`");
    }
    curl_slist_free_all(headers);
}

static size_t receive_body(char *data, size_t one, size_t size, void *context)
{
    struct trace_collector *collector = context;
    size_t left = sizeof(collector->response) - collector->response_size;
    size_t kept = MIN(size, left);
    memcpy(collector->response + collector->response_size, data, kept);
    collector->response_size += kept;
    return size;
}

// libcurl calls this at least once per second.
static int check_abort(void *context, curl_off_t to_receive, curl_off_t received,
                       curl_off_t to_send, curl_off_t sent)
{
    uint64_t abort_ns = atomic_load((_Atomic uint64_t *)context);
    return abort_ns && clock_monotonic_ns() > abort_ns;
}

static void set_options(struct trace_collector *collector, const struct config_tracing *config)
{
    CURL *curl = collector->curl;
    curl_easy_setopt(curl, CURLOPT_CURLU, collector->url);
    curl_easy_setopt(curl, CURLOPT_HTTPHEADER, collector->headers);
    curl_easy_setopt(curl, CURLOPT_USERAGENT, "weir/" WEIR_VERSION);
    curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS,
                     (long)(config->timeout_ns / NANOSECONDS_PER_MILLISECOND));
    curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, collector->errbuf);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, receive_body);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, collector);
    curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, check_abort);
    curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
    curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(curl, CURLOPT_NOPROXY, "*");
    curl_easy_setopt(curl, CURLOPT_QUICK_EXIT, 1L); // a timeout does not wait for getaddrinfo()
    curl_easy_setopt(curl, CURLOPT_MAXLIFETIME_CONN, 60L); // only a new connection follows DNS
    if (config->ca_file) {
        curl_easy_setopt(curl, CURLOPT_CAINFO, privileged_path(config->ca_file));
        curl_easy_setopt(curl, CURLOPT_CAPATH, NULL);
    }
}

static enum error init(struct trace_collector *collector, const struct config_tracing *config,
                       char *errbuf)
{
    char file_fault[FAULT_SIZE];
    collector->url = curl_url();
    const char *fault = parse_endpoint(config->endpoint, collector->url);
    if (fault)
        return error_explain(errbuf, ERRBUF_SIZE, ERROR_INVALID,
                             "stream.tracing.endpoint: invalid URL: %s; " URL_REMEDY, fault);
    fault = config->ca_file ? tls_ca_file_fault(config->ca_file) : NULL;
    if (fault)
        return error_explain(errbuf, ERRBUF_SIZE, ERROR_INVALID,
                             "stream.tracing.ca-file: cannot use %s: %s", config->ca_file, fault);
    if (config->headers_file &&
        !read_headers(config->headers_file, &collector->headers, file_fault))
        return error_explain(errbuf, ERRBUF_SIZE, ERROR_INVALID,
                             "stream.tracing.headers-file: cannot use %s: %s", config->headers_file,
                             file_fault);
    collector->curl = curl_easy_init();
    // The empty Expect keeps libcurl from waiting for `100 Continue`.
    if (!collector->curl || !add_header(&collector->headers, "Expect:") ||
        !add_header(&collector->headers, "Content-Type: application/x-protobuf"))
        return error_explain(errbuf, ERRBUF_SIZE, ERROR_NO_MEMORY, "out of memory for tracing");
    set_options(collector, config);
    return ERROR_NONE;
}

enum error trace_collector_create(const struct config *config, struct trace_collector **collector,
                                  char errbuf[static ERRBUF_SIZE])
{
    const struct config_tracing *tracing = &config->stream.tracing;
    *collector = NULL;
    if (!tracing->endpoint)
        return ERROR_NONE;
    struct trace_collector *created = calloc(1, sizeof(*created));
    if (!created)
        return error_explain(errbuf, ERRBUF_SIZE, ERROR_NO_MEMORY, "out of memory for tracing");
    snprintf(created->service_name, sizeof(created->service_name), "%s", tracing->service_name);
    snprintf(created->node_name, sizeof(created->node_name), "%s", config->node.name);
    enum error error = init(created, tracing, errbuf);
    if (error)
        trace_collector_destroy(created);
    else
        *collector = created;
    return error;
}

void trace_collector_destroy(struct trace_collector *collector)
{
    if (!collector)
        return;
    curl_easy_cleanup(collector->curl);
    curl_url_cleanup(collector->url);
    curl_slist_free_all(collector->headers);
    free(collector);
}

struct otlp_resource collector_resource(const struct trace_collector *collector)
{
    return (struct otlp_resource){.service_name = collector->service_name,
                                  .service_version = WEIR_VERSION,
                                  .instance_id = collector->node_name};
}

static void read_response(const struct trace_collector *collector, struct export_result *result)
{
    long status = 0;
    curl_off_t retry_after_s = 0;
    curl_easy_getinfo(collector->curl, CURLINFO_RESPONSE_CODE, &status);
    curl_easy_getinfo(collector->curl, CURLINFO_RETRY_AFTER, &retry_after_s);
    if (status / 100 != 2) {
        bool retryable = status == 429 || (status >= 502 && status <= 504);
        result->verdict = retryable ? EXPORT_RETRY : EXPORT_REJECTED;
        result->retry_after_s = retry_after_s > 0 ? (uint64_t)retry_after_s : 0;
        snprintf(result->reason, sizeof(result->reason), "the collector responded with status %ld",
                 status);
        return;
    }
    const struct otlp_partial_success partial =
        otlp_parse_response(span_of(collector->response, collector->response_size));
    result->verdict = EXPORT_ACCEPTED;
    result->rejected_spans = partial.rejected_spans;
    if (partial.rejected_spans > 0 || partial.message.size > 0)
        snprintf(result->reason, sizeof(result->reason), "partial success: %.*s",
                 (int)partial.message.size,
                 partial.message.size ? (const char *)partial.message.data : "");
}

void collector_send(struct trace_collector *collector, struct span batch,
                    _Atomic uint64_t *abort_ns, struct export_result *result)
{
    *result = (struct export_result){.verdict = EXPORT_RETRY};
    collector->response_size = 0;
    curl_easy_setopt(collector->curl, CURLOPT_XFERINFODATA, (void *)abort_ns);
    curl_easy_setopt(collector->curl, CURLOPT_POSTFIELDS, batch.data);
    curl_easy_setopt(collector->curl, CURLOPT_POSTFIELDSIZE, (long)batch.size);
    CURLcode code = curl_easy_perform(collector->curl);
    if (code == CURLE_OK)
        read_response(collector, result);
    else
        snprintf(result->reason, sizeof(result->reason), "%s",
                 collector->errbuf[0] ? collector->errbuf : curl_easy_strerror(code));
}
