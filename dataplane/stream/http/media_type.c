#include "dataplane/stream/http/media_type.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/bytes/list_reader.h"
#include "base/bytes/span_text.h"

static const struct media_type builtin[] = {
    {"aac", "audio/aac"},
    {"apk", "application/vnd.android.package-archive"},
    {"atom", "application/atom+xml"},
    {"avif", "image/avif"},
    {"bmp", "image/bmp"},
    {"css", "text/css; charset=utf-8"},
    {"csv", "text/csv; charset=utf-8"},
    {"flac", "audio/flac"},
    {"gif", "image/gif"},
    {"gz", "application/gzip"},
    {"htm", "text/html; charset=utf-8"},
    {"html", "text/html; charset=utf-8"},
    {"ico", "image/x-icon"},
    {"ics", "text/calendar; charset=utf-8"},
    {"jpeg", "image/jpeg"},
    {"jpg", "image/jpeg"},
    {"js", "text/javascript; charset=utf-8"},
    {"json", "application/json"},
    {"m3u8", "application/vnd.apple.mpegurl"},
    {"m4a", "audio/mp4"},
    {"m4s", "video/iso.segment"},
    {"m4v", "video/mp4"},
    {"map", "application/json"},
    {"md", "text/markdown; charset=utf-8"},
    {"mjs", "text/javascript; charset=utf-8"},
    {"mov", "video/quicktime"},
    {"mp3", "audio/mpeg"},
    {"mp4", "video/mp4"},
    {"mpd", "application/dash+xml"},
    {"ogg", "audio/ogg"},
    {"otf", "font/otf"},
    {"pdf", "application/pdf"},
    {"png", "image/png"},
    {"rss", "application/rss+xml"},
    {"svg", "image/svg+xml"},
    {"tif", "image/tiff"},
    {"tiff", "image/tiff"},
    {"ts", "video/mp2t"},
    {"ttf", "font/ttf"},
    {"txt", "text/plain; charset=utf-8"},
    {"vtt", "text/vtt; charset=utf-8"},
    {"wasm", "application/wasm"},
    {"wav", "audio/wav"},
    {"webm", "video/webm"},
    {"webmanifest", "application/manifest+json"},
    {"webp", "image/webp"},
    {"woff", "font/woff"},
    {"woff2", "font/woff2"},
    {"xhtml", "application/xhtml+xml"},
    {"xml", "application/xml"},
    {"zip", "application/zip"},
};

const struct media_types http_builtin_types = {builtin, COUNT_OF(builtin)};

static int by_extension(const void *left, const void *right)
{
    const struct media_type *a = left, *b = right;
    return strcasecmp(a->extension, b->extension);
}

static int by_extension_and_position(const void *left, const void *right)
{
    const struct media_type *a = left, *b = right;
    int order = by_extension(a, b);
    return order ? order : (a->extension > b->extension) - (a->extension < b->extension);
}

const char *media_types_find(const struct media_types *types, const char *path)
{
    const char *dot = strrchr(path, '.');
    if (!dot || types->count == 0)
        return NULL;
    const struct media_type key = {.extension = dot + 1};
    const struct media_type *found =
        bsearch(&key, types->items, types->count, sizeof(key), by_extension);
    return found ? found->type : NULL;
}

// Replaces comments and separators by NUL. Returns the number of words.
static size_t split_words(char *text)
{
    size_t count = 0;
    struct list_reader reader = {.rest = span_of_string(text)};
    char *at = text, *end = text + reader.rest.size;
    for (struct span line; list_reader_next(&reader, &line);) {
        const char *start = (const char *)line.data;
        const char *stop = start + span_cut(&line, '#').size;
        for (; at < stop; at++) {
            if (at < start || !isgraph((unsigned char)*at) || strchr(";{}\"", *at))
                *at = '\0';
            else
                count += at == text || at[-1] == '\0';
        }
    }
    memset(at, '\0', (size_t)(end - at));
    return count;
}

// In both formats, a word with a slash is a type, and the words after it are its extensions.
struct media_type *media_types_parse(char *text, size_t *count)
{
    const char *end = text + strlen(text), *type = NULL;
    struct media_type *items = calloc(split_words(text) + 1, sizeof(*items));
    size_t listed = 0;
    if (!items)
        return NULL;
    for (const char *word = text; word < end; word += strlen(word) + 1) {
        if (strchr(word, '/'))
            type = strlen(word) < HTTP_MEDIA_TYPE_SIZE ? word : NULL;
        else if (*word && type)
            items[listed++] = (struct media_type){word, type};
    }
    qsort(items, listed, sizeof(*items), by_extension_and_position);
    *count = 0;
    for (size_t i = 0; i < listed; i++) {
        if (i + 1 == listed || by_extension(&items[i], &items[i + 1]) != 0)
            items[(*count)++] = items[i];
    }
    return items;
}
