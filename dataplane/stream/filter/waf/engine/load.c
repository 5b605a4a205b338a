// The loader's errors, memory and words.
#include <ctype.h>
#include <stdarg.h>
#include <stdlib.h>

#include "dataplane/stream/filter/waf/engine/load_priv.h"

void load_fail(struct loader *loader, const char *format, ...)
{
    int size = loader->file ? snprintf(loader->errbuf, ERRBUF_SIZE, "%.250s:%u: ", loader->file,
                                       loader->line)
                            : 0;
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(loader->errbuf + size, ERRBUF_SIZE - (size_t)size, format, arguments);
    va_end(arguments);
    longjmp(loader->failed, 1);
}

void load_skip_rule(struct loader *loader, const char *format, ...)
{
    error_buffer reason;
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(reason, sizeof(reason), format, arguments);
    va_end(arguments);
    if (!loader->rule)
        load_fail(loader, "%s", reason);
    if (!loader->rule->info.not_loaded)
        loader->rule->info.not_loaded = load_copy(loader, span_of_string(reason));
}

void *load_allocate(struct loader *loader, size_t size)
{
    void *memory = region_allocate(loader->region, size);
    if (!memory)
        load_fail(loader, "the rules need more than %zu MiB of memory",
                  loader->region->limit >> 20);
    return memset(memory, 0, size);
}

char *load_copy(struct loader *loader, struct span text)
{
    return memcpy(load_allocate(loader, text.size + 1), text.data, text.size);
}

// The capacity is the next power of two.
void *load_grow(struct loader *loader, void *items, uint32_t count, size_t item_size)
{
    if (count == 0)
        return load_allocate(loader, item_size);
    if (count & (count - 1))
        return items;
    return memcpy(load_allocate(loader, 2 * item_size * count), items, item_size * count);
}

char *load_trim(char *text)
{
    for (size_t size = strlen(text); size > 0 && isspace((uint8_t)text[size - 1]);)
        text[--size] = '\0';
    return text + strspn(text, " \t");
}

int load_find_word(const char *words, const char *word)
{
    struct span rest = span_of_string(words);
    for (int position = 0; rest.size > 0; position++) {
        struct span listed = span_cut(&rest, ' ');
        if (listed.data[listed.size - 1] == '*'
                ? strncasecmp((const char *)listed.data, word, listed.size - 1) == 0
                : same_name(listed, span_of_string(word)))
            return position;
    }
    return -1;
}

uint32_t load_number(struct loader *loader, const char *text, uint32_t min, uint32_t max)
{
    char *end;
    unsigned long long number = strtoull(text, &end, 10);
    if (!isdigit((uint8_t)text[0]) || *end || number < min || number > max)
        load_fail(loader, "'%.60s' is not a number from %u to %u", text, min, max);
    return (uint32_t)number;
}

struct id_range load_range(struct loader *loader, char *text, uint32_t max)
{
    uint32_t first = load_number(loader, strsep(&text, "-"), 0, max);
    return (struct id_range){first, text ? load_number(loader, text, first, max) : first};
}

struct waf_regex *load_regex(struct loader *loader, const char *text, bool caseless)
{
    error_buffer errbuf;
    struct waf_regex *regex =
        waf_regex_compile(loader->region, span_of_string(text), caseless, errbuf);
    if (!regex)
        load_fail(loader, "invalid regular expression '%.60s': %s", text, errbuf);
    return regex;
}
