// Finds the key of a request, and hashes it. Spellings that a server takes for the same value have
// the same hash, so a client cannot get a new quota by spelling a value differently.
#include <ctype.h>

#include "base/bytes/escape.h"
#include "base/config/edit/secrets.h"
#include "dataplane/stream/filter/rate_limit/limiter/ratelimit_priv.h"
#include "dataplane/stream/http/identity.h"
#include "dataplane/stream/http/path.h"
#include "dataplane/stream/route/route.h"

#define CHUNK_SIZE     128U
#define SHARED_TEXT    "(missing)"
#define ADDRESS_PREFIX "(missing) "

// Produces the normal form of a value in chunks.
struct normalizer {
    enum config_key_kind kind;
    bool encoded;
    struct span text;  // the bytes that are being copied
    size_t at;         // in `text`
    struct span whole; // a path, or credentials: `text` is one part of it
    size_t whole_at;
    char host[ROUTE_HOST_MAX + 1];
};

static void normalizer_init(struct normalizer *self, const struct config_key_part *part,
                            bool encoded, struct span text)
{
    self->kind = part->kind;
    self->encoded = encoded && (part->kind == CONFIG_KEY_PATH || part->kind == CONFIG_KEY_COOKIE ||
                                part->kind == CONFIG_KEY_QUERY);
    self->text = text;
    self->at = 0;
    self->whole = span_of(NULL, 0);
    self->whole_at = 0;
    if (part->kind == CONFIG_KEY_HOST) {
        self->text = span_of(self->host, route_host_of_request(text, self->host));
    } else if (part->kind == CONFIG_KEY_PATH) {
        self->whole = text;
        self->text = span_of("/", 1);
    } else if (part->kind == CONFIG_KEY_HEADER &&
               http_same(part->name, span_of_string("authorization"))) {
        // RFC 9110 section 11.4: the scheme ignores case, and one or more spaces follow it.
        // Many servers accept tabs there too.
        size_t scheme = 0;
        while (scheme < text.size && !isblank(text.data[scheme]))
            scheme++;
        if (scheme == text.size)
            return;
        self->whole = text;
        self->text.size = self->whole_at = scheme;
    }
}

// Moves on to the next part of a path or of credentials. Returns false at the end.
static bool next_part(struct normalizer *self, uint8_t *separator)
{
    if (self->kind == CONFIG_KEY_PATH) {
        *separator = self->whole_at > 0 ? '/' : 0; // the first slash is written already
        struct span segment;
        if (!route_path_next_segment(self->whole, &self->whole_at, &segment))
            return false;
        self->text = segment;
    } else {
        if (self->whole.size == 0)
            return false;
        while (self->whole_at < self->whole.size && isblank(self->whole.data[self->whole_at]))
            self->whole_at++;
        self->text = span_of(self->whole.data + self->whole_at, self->whole.size - self->whole_at);
        self->whole.size = 0;
        *separator = ' ';
    }
    self->at = 0;
    return true;
}

// Writes the next bytes and returns their number. Only the last chunk is not full.
static size_t normalize(struct normalizer *self, uint8_t out[static CHUNK_SIZE])
{
    size_t size = 0;
    while (size < CHUNK_SIZE) {
        if (self->at == self->text.size) {
            uint8_t separator = 0;
            if (!next_part(self, &separator))
                break;
            if (separator)
                out[size++] = separator;
            continue;
        }
        uint8_t byte = self->text.data[self->at];
        if (self->encoded && byte == '%') {
            byte = http_decode_next(self->text, &self->at);
        } else {
            self->at++;
            if (self->encoded && byte == '+' && self->kind == CONFIG_KEY_QUERY)
                byte = ' ';
        }
        out[size++] = self->whole.size > 0 ? (uint8_t)tolower(byte) : byte;
    }
    return size;
}

// The values of one name in a request.
struct choice {
    uint32_t wanted; // from 0
    uint32_t count;
    struct span value;
};

static void offer(struct choice *choice, struct span value)
{
    if (value.size == 0)
        return;
    if (choice->count++ <= choice->wanted)
        choice->value = value;
}

static bool decodes_to(struct span text, struct span wanted, uint8_t plus)
{
    size_t at = 0;
    for (size_t i = 0; i < wanted.size; i++) {
        if (at == text.size)
            return false;
        bool is_plus = text.data[at] == '+';
        uint8_t byte = http_decode_next(text, &at);
        if ((is_plus ? plus : byte) != wanted.data[i])
            return false;
    }
    return at == text.size;
}

// RFC 6265 section 4.1.1: the value of a cookie may be in quotes. Some servers decode it first.
static struct span unquote(struct span value)
{
    while (value.size >= 2) {
        const uint8_t *end = value.data + value.size;
        size_t open = value.size >= 3 && memcmp(value.data, "%22", 3) == 0 ? 3 : *value.data == '"';
        size_t close = value.size >= 3 && memcmp(end - 3, "%22", 3) == 0 ? 3 : end[-1] == '"';
        if (open == 0 || close == 0 || open + close > value.size)
            break;
        value = span_of(value.data + open, value.size - open - close);
    }
    return value;
}

static void offer_pairs(struct choice *choice, struct span pairs, uint8_t separator,
                        struct span wanted)
{
    bool is_query = separator == '&';
    struct span name;
    struct span value;
    while (http_pair_next(&pairs, separator, &name, &value)) {
        if (!decodes_to(name, wanted, is_query ? ' ' : '+') &&
            (is_query || !span_equal(name, wanted)))
            continue;
        offer(choice, is_query ? value : unquote(value));
    }
}

// CGI and its descendants read `X_Key` as `X-Key`. A request with both repeats the name.
static void offer_headers(struct choice *choice, const struct http_message *request,
                          struct span name)
{
    for (uint32_t i = 0; i < request->field_count; i++) {
        if (http_same_variable(http_name(request, &request->fields[i]), name))
            offer(choice, http_value(request, &request->fields[i]));
    }
}

// Some proxies append the client's port to its address, which must not give a new quota.
static struct span without_client_port(struct span value)
{
    const uint8_t *colon = memrchr(value.data, ':', value.size);
    struct span address = span_of(value.data, colon ? (size_t)(colon - value.data) : 0);
    bool has_port =
        address.size > 0 && (colon[-1] == ']' || (memchr(address.data, '.', address.size) &&
                                                  !memchr(address.data, ':', address.size)));
    return has_port ? address : value;
}

// A proxy in front appends this value. The client controls all before it, and the other spellings
// of the name, so neither they nor its quotes count.
static struct span last_value(const struct http_message *request, struct span name)
{
    struct span list = span_of("", 0), value = list;
    for (const struct http_field *field = NULL; (field = http_find_name(request, name, field));)
        list = http_value(request, field);
    const uint8_t *comma = memrchr(list.data, ',', list.size);
    if (comma)
        list = span_of(comma, list.size - (size_t)(comma - list.data));
    return http_list_next(&list, &value) ? without_client_port(value) : span_of("", 0);
}

static void choose_value(const struct config_key_part *part,
                         const struct rate_limit_subject *subject, struct choice *choice)
{
    const struct http_message *request = subject->request;
    if (part->kind == CONFIG_KEY_HOST) {
        offer(choice, subject->host);
    } else if (part->kind == CONFIG_KEY_PATH) {
        offer(choice, subject->path.size > 0 ? subject->path : http_path(request));
    } else if (part->kind == CONFIG_KEY_USER) {
        offer(choice, identity_user(subject->identity));
    } else if (part->kind == CONFIG_KEY_CLAIM) {
        // The issuer has chosen the order of a list, so its first value is enough.
        uint32_t at = 0;
        struct span value;
        if (identity_claim(subject->identity, part->name, &at, &value))
            offer(choice, value);
    } else if (part->kind == CONFIG_KEY_QUERY) {
        offer_pairs(choice, http_part(request, request->query), '&', part->name);
    } else if (part->kind == CONFIG_KEY_HEADER) {
        offer_headers(choice, request, part->name);
    } else if (part->kind == CONFIG_KEY_LAST) {
        offer(choice, last_value(request, part->name));
    } else {
        const struct http_field *field = NULL;
        while ((field = http_find(request, HTTP_COOKIE, field)))
            offer_pairs(choice, http_value(request, field), ';', part->name);
    }
}

bool rate_limit_key_of(const struct rate_limit *limit, const struct rate_limit_subject *subject,
                       uint32_t choice, struct rate_limit_key *key)
{
    const struct config_rate_limit *config = limit->config;
    if (ip_prefixes_contain(config->exempt, config->exempt_count, subject->client))
        return false;
    key->form = RATE_LIMIT_KEY_VALUES;
    key->encoded = true;
    key->choices = 1;
    for (uint32_t i = 0; i < config->key_count; i++) {
        key->values[i].address = *subject->client;
        if (config_key_is_address(limit->parts[i].kind))
            continue;
        struct choice found = {.wanted = choice};
        choose_value(&limit->parts[i], subject, &found);
        key->values[i].text = found.value;
        key->choices = MAX(found.count, key->choices);
        if (found.value.size == 0) {
            key->choices = 1;
            key->form = config->missing_key == CONFIG_MISSING_KEY_ADDRESS ? RATE_LIMIT_KEY_ADDRESS
                                                                          : RATE_LIMIT_KEY_SHARED;
            return config->missing_key != CONFIG_MISSING_KEY_ALLOW;
        }
    }
    return true;
}

// Each piece is hashed under a key that depends on all pieces before it.
static struct siphash_key chained(const struct rate_limit *limit, uint64_t hash)
{
    return (struct siphash_key){limit->state->secret.k0 ^ hash, limit->state->secret.k1};
}

static uint64_t hash_address(const struct rate_limit *limit, enum config_key_kind kind,
                             const struct ip_address *address, uint64_t hash)
{
    struct ip_prefix network = config_key_network(limit->config, kind, address);
    uint64_t words[2];
    memcpy(words, network.address.bytes, sizeof(words));
    return siphash13_words(chained(limit, hash), words, 2);
}

uint64_t rate_limit_address_hash(const struct rate_limit *limit, const struct ip_address *address)
{
    return hash_address(limit, limit->parts[0].kind, address, RATE_LIMIT_KEY_VALUES);
}

uint64_t rate_limit_key_hash(const struct rate_limit *limit, const struct rate_limit_key *key)
{
    uint64_t hash = key->form;
    if (key->form == RATE_LIMIT_KEY_ADDRESS)
        return hash_address(limit, CONFIG_KEY_ADDRESS, &key->values[0].address, hash);
    if (key->form == RATE_LIMIT_KEY_SHARED)
        return siphash13_words(limit->state->secret, &hash, 1);
    for (uint32_t i = 0; i < limit->config->key_count; i++) {
        enum config_key_kind kind = limit->parts[i].kind;
        const struct config_key_value *value = &key->values[i];
        if (config_key_is_address(kind)) {
            hash = hash_address(limit, kind, &value->address, hash);
            continue;
        }
        // A value ends with a chunk that is not full, which separates it from the next one.
        uint8_t chunk[CHUNK_SIZE];
        struct normalizer normalizer;
        normalizer_init(&normalizer, &limit->parts[i], key->encoded, value->text);
        for (size_t size = CHUNK_SIZE; size == CHUNK_SIZE;) {
            size = normalize(&normalizer, chunk);
            hash = siphash24(chained(limit, hash), chunk, size);
        }
    }
    return hash;
}

// Appends as many whole characters as fit.
static void append(char out[static LIMIT_TOP_TEXT_SIZE], struct span text)
{
    size_t used = strlen(out);
    for (size_t at = 0, taken = 0; at < text.size; at += taken) {
        char spelling[ESCAPE_SIZE];
        size_t size = escape_character(text.data + at, text.size - at, false, spelling, &taken);
        if (used + size >= LIMIT_TOP_TEXT_SIZE)
            break;
        memcpy(out + used, spelling, size);
        used += size;
    }
    out[used] = '\0';
}

static void append_address(const struct rate_limit *limit, enum config_key_kind kind,
                           const struct ip_address *address, char out[static LIMIT_TOP_TEXT_SIZE])
{
    char text[IP_TEXT_SIZE];
    struct ip_prefix network = config_key_network(limit->config, kind, address);
    append(out, span_of_string(network.length == 128 ? ip_format(address, text)
                                                     : ip_prefix_format(&network, text)));
}

void rate_limit_key_format(const struct rate_limit *limit, const struct rate_limit_key *key,
                           char out[static LIMIT_TOP_TEXT_SIZE])
{
    out[0] = '\0';
    if (key->form == RATE_LIMIT_KEY_SHARED)
        append(out, span_of_string(SHARED_TEXT));
    if (key->form == RATE_LIMIT_KEY_ADDRESS) {
        append(out, span_of_string(ADDRESS_PREFIX));
        append_address(limit, CONFIG_KEY_ADDRESS, &key->values[0].address, out);
    }
    for (uint32_t i = 0; key->form == RATE_LIMIT_KEY_VALUES && i < limit->config->key_count; i++) {
        enum config_key_kind kind = limit->parts[i].kind;
        append(out, span_of(" ", i > 0));
        if (config_key_is_address(kind)) {
            append_address(limit, kind, &key->values[i].address, out);
            continue;
        }
        if (limit->is_secret[i]) {
            append(out, span_of_string(CONFIG_MASK));
            continue;
        }
        uint8_t chunk[CHUNK_SIZE];
        struct normalizer normalizer;
        normalizer_init(&normalizer, &limit->parts[i], key->encoded, key->values[i].text);
        append(out, span_of(chunk, normalize(&normalizer, chunk)));
    }
}

bool rate_limit_key_parse(const struct rate_limit *limit, const char *text,
                          struct rate_limit_key *key)
{
    *key = (struct rate_limit_key){.form = RATE_LIMIT_KEY_VALUES};
    if (strcmp(text, SHARED_TEXT) == 0) {
        key->form = RATE_LIMIT_KEY_SHARED;
        return true;
    }
    if (strncmp(text, ADDRESS_PREFIX, strlen(ADDRESS_PREFIX)) != 0)
        return config_key_values_parse(limit->config, text, key->values);
    key->form = RATE_LIMIT_KEY_ADDRESS;
    return config_key_address_parse(limit->config, CONFIG_KEY_ADDRESS,
                                    span_of_string(text + strlen(ADDRESS_PREFIX)),
                                    &key->values[0].address);
}
