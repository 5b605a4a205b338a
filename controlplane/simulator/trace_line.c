// Parses one line of a request trace. Each line shows its own format.
#include <ctype.h>
#include <jansson.h>

#include "base/bytes/span_text.h"
#include "base/hash/siphash.h"
#include "base/ipc/json_get.h"
#include "controlplane/simulator/simulator.h"

#define WORDS_MAX 3U

// Takes the next word out of `rest`, or returns an empty span.
static struct span next_word(struct span *rest, const char *separators)
{
    while (rest->size > 0 && strchr(separators, rest->data[0]))
        *rest = span_after(*rest, 1);
    return span_take_until(rest, separators);
}

// A number past 32 bits becomes UINT32_MAX.
static bool parse_number(struct span word, uint32_t *number)
{
    uint64_t value = 0;
    for (size_t i = 0; i < word.size; i++) {
        if (word.data[i] < '0' || word.data[i] > '9')
            return false;
        value = value * 10 + (uint64_t)(word.data[i] - '0');
        value = MIN(value, UINT32_MAX);
    }
    *number = (uint32_t)value;
    return word.size > 0;
}

static uint64_t key_of(struct span host, struct span path)
{
    struct siphash_key key = {.k0 = siphash24((struct siphash_key){0}, host.data, host.size)};
    return siphash24(key, path.data, path.size);
}

static bool is_cacheable(struct span method, uint64_t status)
{
    return (span_is_text(method, "GET") || span_is_text(method, "HEAD")) && status >= 200 &&
           status < 500;
}

// Returns an empty span, never a NULL one, for a missing field.
static struct span json_field(const json_t *record, const char *name)
{
    const json_t *value = json_object_get(record, name);
    return json_is_string(value) ? span_of_json(value) : span_of("", 0);
}

static enum workload_line parse_json(struct span line, struct workload_request *request)
{
    json_t *record = json_loadb((const char *)line.data, line.size, JSON_ALLOW_NUL, NULL);
    const json_t *status = json_object_get(record, "status");
    uint64_t size = get_unsigned(record, "sent_bytes");
    enum workload_line result = LINE_UNREADABLE;
    if (json_is_integer(status) && json_object_get(record, "sent_bytes")) {
        request->key = key_of(json_field(record, "host"), json_field(record, "path"));
        request->size = size < UINT32_MAX ? (uint32_t)size : UINT32_MAX;
        result = is_cacheable(json_field(record, "method"), (uint64_t)json_integer_value(status))
                     ? LINE_REQUEST
                     : LINE_UNCACHEABLE;
    }
    json_decref(record);
    return result;
}

// `rest` follows the opening quote in: "GET /path HTTP/1.1" 200 1234
static enum workload_line parse_combined(struct span rest, struct workload_request *request)
{
    size_t end = 0;
    while (end < rest.size && rest.data[end] != '"')
        end += rest.data[end] == '\\' ? 2 : 1;
    if (end >= rest.size)
        return LINE_UNREADABLE;
    struct span request_line = span_of(rest.data, end);
    struct span method = next_word(&request_line, " ");
    uint32_t status;
    rest = span_after(rest, end + 1);
    if (!parse_number(next_word(&rest, " "), &status))
        return LINE_UNREADABLE;
    request->key = key_of(span_of("", 0), next_word(&request_line, " "));
    if (!parse_number(next_word(&rest, " "), &request->size))
        request->size = 0; // "-"
    return is_cacheable(method, status) ? LINE_REQUEST : LINE_UNCACHEABLE;
}

static enum workload_line parse_columns(struct span line, struct workload_request *request)
{
    // A key may contain commas where blanks separate the columns.
    bool has_blank = memchr(line.data, ' ', line.size) || memchr(line.data, '\t', line.size);
    struct span words[WORDS_MAX];
    uint32_t count = 0;
    while (count < WORDS_MAX &&
           (words[count] = next_word(&line, has_blank ? " \t" : ",;")).size > 0)
        count++;
    if (count == 0 || (count > 1 && !parse_number(words[count - 1], &request->size)))
        return LINE_UNREADABLE;
    request->key = key_of(span_of("", 0), words[count == WORDS_MAX ? 1 : 0]);
    return LINE_REQUEST;
}

enum workload_line workload_parse_line(struct span line, struct workload_request *request)
{
    *request = (struct workload_request){0};
    line = span_without_bom(line);
    while (line.size > 0 && isspace(line.data[line.size - 1]))
        line.size--;
    if (line.size == 0 || line.data[0] == '#')
        return LINE_BLANK;
    if (memchr(line.data, 0, line.size))
        return LINE_UNREADABLE;
    if (line.data[0] == '{')
        return parse_json(line, request);
    const uint8_t *quote = memmem(line.data, line.size, "] \"", 3);
    return quote ? parse_combined(span_after(line, (size_t)(quote - line.data) + 3), request)
                 : parse_columns(line, request);
}
