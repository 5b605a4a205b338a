// Responds to HTTP-01 validation requests (RFC 8555 section 8.3), before routes and authentication.
#include <strings.h>

#include "base/bytes/base64.h"
#include "base/transport/tls/acme_challenges.h"
#include "dataplane/stream/exchange/exchange_priv.h"

#define PREFIX         "/.well-known/acme-challenge/"
#define PREFIX_SIZE    (sizeof(PREFIX) - 1)
#define TOKEN_SIZE_MIN 22 // 128 bits
#define TOKEN_SIZE_MAX 255

// Any token of these domains gets a response. A node whose control plane is down learns of no
// challenge, but a balancer still sends the CA there.
static bool is_own_domain(const struct config *config, const struct http_message *request)
{
    char host[ROUTE_HOST_MAX + 1];
    uint32_t size = route_host_of_request(http_part(request, request->authority), host);
    for (uint32_t i = 0; i < config->certificate_count; i++) {
        const struct config_acme_order *order = &config->certificates[i].acme;
        bool uses_http =
            order->challenge == CONFIG_ACME_AUTO || order->challenge == CONFIG_ACME_HTTP;
        for (uint32_t j = 0; uses_http && j < order->domain_count; j++) {
            if (strlen(order->domains[j]) == size && !strncasecmp(order->domains[j], host, size))
                return true;
        }
    }
    return false;
}

bool acme_reply_send(struct exchange *exchange)
{
    const struct http_message *request = &exchange->stream.request;
    struct span path = http_part(request, request->path);
    if (path.size < PREFIX_SIZE + TOKEN_SIZE_MIN || path.size > PREFIX_SIZE + TOKEN_SIZE_MAX ||
        memcmp(path.data, PREFIX, PREFIX_SIZE) != 0 || request->method != HTTP_GET)
        return false;
    struct span token = span_of(path.data + PREFIX_SIZE, path.size - PREFIX_SIZE);
    char body[ACME_AUTHORIZATION_SIZE];
    if (!base64_has_only_digits(token, BASE64_URL) ||
        !acme_challenges_answer(token, is_own_domain(exchange->stream.env->config, request), body))
        return false;
    exchange_respond(exchange, &(struct config_answer){.status = 200, .body = body});
    return true;
}
