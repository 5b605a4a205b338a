// A rule file, then a form feed, then bytes for the query, a cookie and the body of a request.
// A quick inspection must defer, or agree with a full one. Its report must be valid JSON.
// The input also serves as a listing of stored files.
#include <ctype.h>
#include <jansson.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/bytes/span_text.h"
#include "base/check.h"
#include "base/config/edit/stored.h"
#include "dataplane/stream/filter/waf/report.h"
#include "tests/fuzz/fuzz.h"

#define INPUT_MAX 4096U

// Only letters count, because a word can continue on the next line.
static bool may_read_files(struct span text)
{
    char letters[INPUT_MAX + 1] = "";
    for (size_t i = 0, size = 0; i < text.size; i++) {
        if (isalpha(text.data[i]))
            letters[size++] = (char)tolower(text.data[i]);
    }
    return strstr(letters, "include") || strstr(letters, "pmf") || strstr(letters, "matchf");
}

static struct waf_rules *load(struct span text)
{
    char path[32], message[ERRBUF_SIZE] = "";
    struct waf_rules *rules;
    int fd = memfd_create("rules", 0);
    CHECK(write(fd, text.data, text.size) == (ssize_t)text.size);
    snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
    enum error error = waf_rules_load(
        &(struct waf_files){.paths = (const char *[]){path}, .count = 1}, &rules, message);
    close(fd);
    CHECK(!error || message[0]);
    return error ? NULL : rules;
}

static void inspect(const struct waf_policy *policy, struct span bytes)
{
    static struct waf_scratch *scratch;
    static const struct config config;
    static const struct config_http_route route;
    const struct firewall_context context = {
        .config = &config, .route = &route, .content_type = bytes};
    const struct waf_header header = {span_of_string("Cookie"), bytes};
    const struct waf_request request = {.method = span_of_string("POST"),
                                        .target = bytes,
                                        .protocol = span_of_string("HTTP/1.1"),
                                        .headers = &header,
                                        .header_count = 1,
                                        .body = bytes};
    struct waf_result quick, full;
    struct firewall_report report;
    if (!scratch)
        scratch = waf_scratch_create();
    waf_inspect(policy, scratch, &request, WAF_QUICK, &quick);
    if (quick.verdict == WAF_DEFERRED)
        return;
    waf_inspect(policy, scratch, &request, WAF_FULL, &full);
    CHECK(quick.verdict == full.verdict && quick.match_count == full.match_count);
    if (!firewall_report_write(&context, &full, &report))
        return;
    json_t *details = json_loads(report.details, 0, NULL);
    CHECK(details);
    json_decref(details);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0 || size > INPUT_MAX)
        return 0;
    struct span listing = span_of(data, size), reference, path;
    CHECK(config_stored_listing(listing).size < size);
    while (config_stored_take_entry(&listing, &reference, &path))
        CHECK(reference.size + path.size < size);
    struct span rest = span_of(data, size), text = span_cut(&rest, '\f');
    struct waf_rules *rules = may_read_files(text) ? NULL : load(text);
    struct waf_policy *policy;
    char message[ERRBUF_SIZE];
    if (!rules)
        return 0;
    CHECK(waf_policy_create(rules, &(struct waf_policy_options){0}, &policy, message) ==
          ERROR_NONE);
    inspect(policy, rest);
    for (waf_policy_compile(policy); waf_rules_are_compiling(rules);)
        usleep(100);
    inspect(policy, rest);
    waf_policy_destroy(policy);
    waf_rules_release(rules);
    return 0;
}
