// Any bytes as an answer of a name server: its records are read within them.
#include "base/resolver/message.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    for (int i = 0; i < 2; i++) {
        struct dns_reply reply;
        dns_reply_parse(span_of(data, size), i ? DNS_SRV : DNS_A, &reply);
        dns_reply_fini(&reply);
    }
    return 0;
}
