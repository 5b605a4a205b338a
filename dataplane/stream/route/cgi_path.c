#include "dataplane/stream/route/cgi_path.h"

#include <ctype.h>

#include "dataplane/stream/http/path.h"

static bool is_script(const struct config_cgi *cgi, struct span segment, bool is_last)
{
    for (uint32_t i = 0; i < cgi->extension_count; i++) {
        const char *extension = cgi->extensions[i];
        if (extension[0] == '*' ? is_last && segment.size > 0
                                : span_ends_with(segment, span_of_string(extension)))
            return true;
    }
    return cgi->extension_count == 0 && span_ends_with(segment, span_of_string(".php"));
}

// Returns true if routes, the file system and PHP all take a segment for one name. PHP also splits
// at a backslash.
static bool is_plain_name(struct span segment)
{
    for (size_t at = 0; at < segment.size;) {
        uint8_t byte = http_decode_next(segment, &at);
        if (byte < ' ' || byte == 0x7f || byte == '/' || byte == '\\')
            return false;
    }
    return true;
}

// Returns true for `photo.jpg` and `clip.3gp`, but not for `.well-known` or `app-5.2`.
static bool looks_like_file(struct span segment)
{
    bool after_dot = false;
    bool has_letter = false;
    for (size_t at = 1; at < segment.size;) {
        uint8_t byte = http_decode_next(segment, &at);
        after_dot |= byte == '.';
        has_letter |= after_dot && isalpha(byte);
    }
    return has_letter;
}

static bool find_script(const struct config_cgi *cgi, struct span path, struct cgi_path *parts)
{
    if (path.size == 0 || path.data[0] != '/')
        return false;
    for (size_t end = 0; end < path.size;) {
        size_t begin = end + 1;
        const uint8_t *slash = memchr(path.data + begin, '/', path.size - begin);
        end = slash ? (size_t)(slash - path.data) : path.size;
        struct span segment = span_of(path.data + begin, end - begin);
        if (!is_plain_name(segment))
            return false;
        if (is_script(cgi, segment, !slash)) {
            parts->script = span_of(path.data, end);
            parts->info = span_of(path.data + end, path.size - end);
            return true;
        }
        // If `/photo.jpg/x.php` does not exist, PHP runs `/photo.jpg`.
        if (cgi->check_script == CONFIG_OFF && looks_like_file(segment))
            return false;
    }
    parts->script = path;
    parts->index = span_of_string(cgi->index);
    return path.data[path.size - 1] == '/';
}

// Sets PATH_INFO to what follows the script, if the path begins with the script.
static bool take_info(struct span path, struct cgi_path *parts)
{
    size_t size = parts->script.size;
    if (path.size < size || !span_equal(span_of(path.data, size), parts->script) ||
        (path.size > size && path.data[size] != '/'))
        return false;
    parts->info = span_of(path.data + size, path.size - size);
    return true;
}

bool cgi_path_split(const struct config_cgi *cgi, struct span path, struct span script,
                    bool is_fixed, struct cgi_path *parts)
{
    *parts = (struct cgi_path){.script = script};
    if (!cgi->root) {
        parts->script.size -= span_ends_with(script, span_of_string("/"));
        if (!take_info(path, parts))
            parts->info = path;
        return true;
    }
    if (!cgi->script)
        return find_script(cgi, path, parts);
    // In a template such as `/{1}`, the capture can begin with a slash too.
    while (script.size > 1 && script.data[0] == '/' && script.data[1] == '/')
        script = span_of(script.data + 1, script.size - 1);
    if (!is_fixed && !find_script(cgi, script, parts))
        return false;
    if (!is_fixed && span_ends_with(path, script))
        parts->prefix = span_of(path.data, path.size - script.size);
    else if (parts->info.size == 0)
        take_info(path, parts);
    return true;
}

static bool ends_in_dot_dot(const struct byte_writer *out)
{
    return span_ends_with(span_of(out->data, out->size), span_of_string("/.."));
}

void cgi_path_put(struct byte_writer *out, struct span path)
{
    for (size_t at = 0; at < path.size;) {
        uint8_t byte = http_decode_next(path, &at);
        out->failed |= byte == 0 || (byte == '/' && ends_in_dot_dot(out));
        if (byte != '/' || !text_output_ends_in(out, '/'))
            bytes_put_u8(out, byte);
    }
    out->failed |= ends_in_dot_dot(out);
}

void cgi_path_put_file(struct byte_writer *out, const struct config_cgi *cgi,
                       const struct cgi_path *parts)
{
    bytes_put_string(out, cgi->root);
    cgi_path_put(out, parts->script);
    cgi_path_put(out, parts->index);
}
