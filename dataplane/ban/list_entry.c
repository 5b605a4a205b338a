#include "dataplane/ban/list_entry.h"

#include <ctype.h>

#include "base/bytes/byteorder.h"
#include "base/bytes/text.h"

#define SPACES " \t"
#define DIGITS "0123456789"

// Copies the text up to one of `ends`. Returns the rest without its leading spaces. A word that is
// too long for an address is copied as empty.
static const char *take_word(const char *text, const char *ends, char word[static IP_TEXT_SIZE])
{
    size_t size = strcspn(text, ends);
    size_t kept = size < IP_TEXT_SIZE ? size : 0;
    memcpy(word, text, kept);
    word[kept] = '\0';
    return text + size + strspn(text + size, SPACES);
}

// Reads "192.0.2.0/255.255.255.0".
static bool parse_with_netmask(const char *word, struct ip_prefix *prefix)
{
    char address[IP_TEXT_SIZE];
    struct ip_address netmask;
    const char *rest = take_word(word, "/", address);
    if (!*rest || ip_parse(address, &prefix->address) || ip_parse(rest + 1, &netmask) ||
        !ip_is_v4(&prefix->address) || !ip_is_v4(&netmask))
        return false;
    uint32_t host = ~load_be32(netmask.bytes + 12);
    prefix->length = (uint8_t)(128 - __builtin_popcount(host));
    // 0.0.0.0 is refused, because as a wildcard mask it means one host.
    return host != UINT32_MAX && (host & (host + 1)) == 0;
}

static bool is_zero_padded(const char *word)
{
    if (!strchr(word, '.') || word[strspn(word, DIGITS "./")])
        return false;
    for (const char *at = word; *at; at++) {
        if (at[0] == '0' && isdigit((unsigned char)at[1]) && (at == word || at[-1] == '.'))
            return true;
    }
    return false;
}

static enum list_entry parse_network(const char *word, struct ip_address *first,
                                     struct ip_address *last)
{
    struct ip_prefix prefix;
    if (ip_network_parse(word, &prefix) != ERROR_NONE && !parse_with_netmask(word, &prefix))
        return is_zero_padded(word) ? LIST_ENTRY_ZERO_PADDED : LIST_ENTRY_MALFORMED;
    *first = ip_prefix_edge(&prefix, false);
    *last = ip_prefix_edge(&prefix, true);
    return LIST_ENTRY_RANGE;
}

// Reads an address, a prefix or "FIRST-LAST". A count of reports may follow.
static enum list_entry parse_plain(const char *line, struct ip_address *first,
                                   struct ip_address *last)
{
    char word[IP_TEXT_SIZE];
    const char *rest = take_word(line, SPACES "-", word);
    if (*rest != '-')
        return rest[strspn(rest, DIGITS)] ? LIST_ENTRY_MALFORMED : parse_network(word, first, last);
    rest += 1 + strspn(rest + 1, SPACES);
    bool valid = ip_parse(word, first) == ERROR_NONE && ip_parse(rest, last) == ERROR_NONE &&
                 ip_same_version(first, last) && memcmp(first, last, sizeof(*first)) <= 0;
    return valid ? LIST_ENTRY_RANGE : LIST_ENTRY_MALFORMED;
}

enum list_entry list_entry_parse(const char *line, struct ip_address *first,
                                 struct ip_address *last)
{
    char word[IP_TEXT_SIZE];
    if (string_after(line, "{\"type\":\"metadata\"") || string_after(line, "create "))
        return LIST_ENTRY_HEADER;
    const char *rest = string_after(line, "{\"cidr\":\""); // Spamhaus: one JSON object on each line
    if (rest) {
        // One closing brace at the end: the line is complete, and has no second entry.
        const char *brace = strchr(take_word(rest, "\"", word), '}');
        return brace && !brace[1] ? parse_network(word, first, last) : LIST_ENTRY_MALFORMED;
    }
    rest = string_after(line, "add "); // `ipset save`: add SET ENTRY
    return parse_plain(rest ? take_word(rest, SPACES, word) : line, first, last);
}
