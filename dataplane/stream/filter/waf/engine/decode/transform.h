// The transformations of the rule language (`t:lowercase`) and its byte validators. Their results
// are those of libmodsecurity 3. All functions are pure and take linear time.
//
// Most transformations leave most values unchanged. A caller that keeps each value's byte classes
// learns that from one AND:
//
//     if (classes & waf_transform_triggers(transform)) { ...waf_transform_apply()... }
#pragma once

#include "base/bytes/span.h"

enum waf_transform {
    WAF_T_BASE64_DECODE,
    WAF_T_BASE64_DECODE_EXT,
    WAF_T_BASE64_ENCODE,
    WAF_T_CMD_LINE,
    WAF_T_COMPRESS_WHITESPACE,
    WAF_T_CSS_DECODE,
    WAF_T_ESCAPE_SEQ_DECODE,
    WAF_T_HEX_DECODE,
    WAF_T_HEX_ENCODE,
    WAF_T_HTML_ENTITY_DECODE,
    WAF_T_JS_DECODE,
    WAF_T_LENGTH,
    WAF_T_LOWERCASE,
    WAF_T_MD5,
    WAF_T_NORMALIZE_PATH,
    WAF_T_NORMALIZE_PATH_WIN,
    WAF_T_REMOVE_COMMENTS,
    WAF_T_REMOVE_COMMENTS_CHAR,
    WAF_T_REMOVE_NULLS,
    WAF_T_REMOVE_WHITESPACE,
    WAF_T_REPLACE_COMMENTS,
    WAF_T_REPLACE_NULLS,
    WAF_T_SHA1,
    WAF_T_SQL_HEX_DECODE,
    WAF_T_TRIM,
    WAF_T_TRIM_LEFT,
    WAF_T_TRIM_RIGHT,
    WAF_T_UPPERCASE,
    WAF_T_URL_DECODE,
    WAF_T_URL_DECODE_UNI,
    WAF_T_URL_ENCODE,
    WAF_T_UTF8_TO_UNICODE,
    WAF_TRANSFORM_COUNT,
};

// Looks up a name without its `t:`, ignoring case. `none` is no transformation.
bool waf_transform_find(struct span name, enum waf_transform *transform);

// Returns a mask of the classes of bytes that occur in `value`. It is never 0.
uint32_t waf_byte_classes(struct span value);

// Returns a mask of byte classes. The transformation does not change a value that has none of them.
uint32_t waf_transform_triggers(enum waf_transform transform);

// Returns the buffer size that waf_transform_apply() needs for an input of `size` bytes.
size_t waf_transform_capacity(enum waf_transform transform, size_t size);

// Writes the result to `output`, which does not overlap `input`. Returns true if it differs from
// the input.
bool waf_transform_apply(enum waf_transform transform, struct span input, uint8_t *output,
                         size_t *size);

// These return the offset of the first invalid sequence, or `value.size` if there is none.
size_t waf_find_invalid_utf8(struct span value);         // @validateUtf8Encoding
size_t waf_find_invalid_url_encoding(struct span value); // @validateUrlEncoding
