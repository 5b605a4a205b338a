// The search list of resolv.conf(5), as glibc applies it. c-ares would walk it once for each
// family, and its versions read the file differently.
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/os/file.h"
#include "base/resolver/resolver_priv.h"

#define NDOTS_MAX 15

struct search {
    const char *domains; // the last `search` or `domain` line
    long ndots;
    bool no_tld_query;
};

char *resolver_search_load(const char *path)
{
    char *file = file_read(path, &(size_t){0});
    if (!file && errno != ENOENT && errno != EACCES)
        return NULL;
    char host[DNS_NAME_SIZE] = "";
    gethostname(host, sizeof(host) - 1);
    const char *domains = getenv("LOCALDOMAIN");
    const char *options = getenv("RES_OPTIONS");
    if (domains && !*domains)
        domains = ".";
    char *text = NULL;
    int size = asprintf(&text, "search %s\n%s\nsearch %s\noptions %s", strchrnul(host, '.'),
                        file ? file : "", domains ? domains : "", options ? options : "");
    free(file);
    return size < 0 ? NULL : text;
}

static size_t word_size(const char *word)
{
    return strcspn(word, " \t\r\n");
}

// Returns the next word of the line, or NULL.
static const char *next_word(const char *word)
{
    word += word_size(word);
    word += strspn(word, " \t\r");
    return word_size(word) > 0 ? word : NULL;
}

static bool word_is(const char *word, const char *expected)
{
    return word_size(word) == strlen(expected) && memcmp(word, expected, strlen(expected)) == 0;
}

static struct search parse(const char *text)
{
    struct search search = {.domains = "", .ndots = 1};
    for (const char *line = text; *line; line = strchrnul(line, '\n'), line += *line == '\n') {
        if ((word_is(line, "search") || word_is(line, "domain")) && next_word(line))
            search.domains = line;
        for (const char *word = line; word && word_is(line, "options"); word = next_word(word)) {
            if (strncmp(word, "ndots:", 6) == 0)
                search.ndots = strtol(word + 6, NULL, 10);
            search.no_tld_query |= word_is(word, "no-tld-query") || word_is(word, "no_tld_query");
        }
    }
    return search;
}

// Returns false if the name is too long.
static bool qualify(const char *name, const char *domain, char out[static DNS_NAME_SIZE])
{
    domain += *domain == '.';
    int size = (int)word_size(domain);
    int length = snprintf(out, DNS_NAME_SIZE, "%s%s%.*s", name, size ? "." : "", size, domain);
    return length > 0 && length < (int)DNS_NAME_SIZE &&
           (length < (int)DNS_NAME_SIZE - 1 || out[length - 1] == '.');
}

bool resolver_search_name(const char *text, const char *name, uint32_t position,
                          char out[static DNS_NAME_SIZE])
{
    bool absolute = *name && name[strlen(name) - 1] == '.';
    const struct search search = parse(absolute ? "" : text);
    long dots = 0;
    for (const char *at = name; *at; at++)
        dots += *at == '.';
    const char *domain = next_word(search.domains);
    bool plain_first = !domain || dots >= search.ndots || dots >= NDOTS_MAX;
    uint32_t count = 0;
    if (plain_first && count++ == position)
        return qualify(name, "", out);
    for (; domain; domain = word_is(search.domains, "domain") ? NULL : next_word(domain)) {
        if (*domain == '#' || *domain == ';')
            break;
        if (qualify(name, domain, out) && count++ == position)
            return true;
    }
    return !plain_first && (dots > 0 || !search.no_tld_query) && count == position &&
           qualify(name, "", out);
}
