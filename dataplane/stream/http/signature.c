#include "dataplane/stream/http/signature.h"

#include "base/bytes/span_text.h"

bool http_authorization_is_signature(const struct http_message *request)
{
    // The first schemes do not list their headers: S3's version 2, Google's, Azure's, Alibaba's,
    // Huawei's, Baidu's and Tencent's. The last is that of draft-cavage-http-signatures.
    static const char *const starts[] = {"AWS ", "GOOG1 ",    "SharedKey",         "OSS",
                                         "OBS ", "bce-auth-", "q-sign-algorithm=", "Signature "};
    struct span value = http_value(request, http_find(request, HTTP_AUTHORIZATION, NULL));
    if (http_starts_with(value, "Bearer ") || http_starts_with(value, "Basic "))
        return false;
    for (size_t i = 0; i < COUNT_OF(starts); i++) {
        if (http_starts_with(value, starts[i]))
            return true;
    }
    return span_has_text(value, "SignedHeaders=") || span_has_text(value, "headers=\"");
}
