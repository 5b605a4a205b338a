// The wire formats of FastCGI 1.0 and uWSGI, and the CGI response header (RFC 3875) that both
// carry. The proxy and the health checks use them. Pure; any thread.
#pragma once

#include "base/bytes/span_text.h"

#define FASTCGI_HEADER_SIZE 8U
#define FASTCGI_CONTENT_MAX 65535U

// The variables of a request take at most 65,535 bytes. uWSGI allows no more, and PHP-FPM cannot
// read a variable that spans two records.
#define CGI_REQUEST_SIZE_MAX (FASTCGI_CONTENT_MAX + 4 * FASTCGI_HEADER_SIZE)

// The part of a request that precedes its body.
struct cgi_request {
    uint8_t *data; // borrowed: CGI_REQUEST_SIZE_MAX bytes
    size_t size;
    bool is_fastcgi;
    bool too_large;
};

struct cgi_request cgi_begin_fastcgi(uint8_t *out, bool keep_conn);
struct cgi_request cgi_begin_uwsgi(uint8_t *out, uint8_t modifier1);
// Adds a variable, and returns the space for its value. NULL: the request is too large.
uint8_t *cgi_reserve(struct cgi_request *request, struct span name, size_t value_size);
void cgi_add(struct cgi_request *request, struct span name, struct span value);
// Returns the size of the complete request, or 0 if it is too large.
size_t cgi_finish(struct cgi_request *request);

// Returns the variable for a request header (RFC 3875 section 4.1.18), which is stored in `out`.
// It is empty for `Proxy`, because HTTP libraries take HTTP_PROXY for their own proxy setting.
#define CGI_NAME_SIZE (5U + UINT8_MAX)
struct span cgi_variable_of_header(struct span header, uint8_t out[static CGI_NAME_SIZE]);

// Frames a part of the request body as FCGI_STDIN records, in fastcgi_stdin_size() bytes.
void fastcgi_write_stdin(uint8_t *out, struct span data, bool end);
size_t fastcgi_stdin_size(size_t data_size, bool end);

// Reads the records of one response. Starts zeroed.
struct fastcgi_decoder {
    uint8_t header[FASTCGI_HEADER_SIZE];
    uint8_t header_size;
    uint8_t padding_left;
    uint16_t content_left;
    bool ended;        // FCGI_END_REQUEST is complete
    bool has_surplus;  // more bytes have followed it
    const char *fault; // static: why the response is invalid, or NULL
};

typedef void fastcgi_stderr_handler(void *context, struct span text);

// Decodes received bytes in place, and returns the FCGI_STDOUT data among them. `on_stderr` may be
// NULL.
struct span fastcgi_decode(struct fastcgi_decoder *decoder, uint8_t *data, size_t size,
                           fastcgi_stderr_handler *on_stderr, void *context);

// Returns the size of the response header that `received` starts with, or 0 if it is incomplete.
// The first `searched` bytes are known not to hold all of it.
size_t cgi_head_size(struct span received, size_t searched);

// Returns the status of a complete response header, or 0 if it is invalid. The status comes from an
// HTTP status line, from `Status`, or is 302 with `Location` and else 200 (RFC 3875 section 6.2).
uint16_t cgi_head_status(struct span head, struct span *reason);

// Writes a complete response header with a valid status as HTTP/1.1, and returns its size. It does
// not check the fields.
#define CGI_HTTP_HEAD_SIZE(head_size) (2 * (head_size) + 16)
size_t cgi_head_to_http(struct span head, uint16_t status, struct span reason, uint8_t *out);
