// The functions behind the table in transform.c.
#pragma once

#include "dataplane/stream/filter/waf/engine/decode/bytes_priv.h"
#include "dataplane/stream/filter/waf/engine/decode/transform.h"

// Writes the result to `out` and returns its size. `in.data` is not NULL.
typedef size_t waf_transform_function(struct span in, uint8_t *out);

// unescape.c
waf_transform_function waf_url_decode, waf_url_decode_uni, waf_html_entity_decode, waf_js_decode,
    waf_escape_seq_decode, waf_css_decode;

// normalize.c
waf_transform_function waf_lowercase, waf_uppercase, waf_trim, waf_trim_left, waf_trim_right,
    waf_compress_whitespace, waf_remove_whitespace, waf_remove_nulls, waf_replace_nulls,
    waf_cmd_line, waf_normalize_path, waf_normalize_path_win, waf_replace_comments,
    waf_remove_comments, waf_remove_comments_char;

// recode.c
waf_transform_function waf_base64_decode, waf_base64_decode_ext, waf_base64_encode, waf_hex_decode,
    waf_sql_hex_decode, waf_hex_encode, waf_url_encode, waf_utf8_to_unicode, waf_length;
