// What clients_test.py asks: a line of standard input is a question, a line of output its answer.
//   request HEX           the request as text, or its fault
//   response KEY VERSION  a sample of the answer in HEX, and as text
#include <stdio.h>

#include "base/check.h"
#include "tests/unit/storage/kafka/sample.h"

#define MEMORY (1u << 18)

static uint8_t memory[MEMORY] __attribute__((aligned(8)));
static uint8_t bytes[1u << 16];
static char text[1u << 16];

static void tell_request(const char *hex)
{
    struct kafka_arena arena = {memory, MEMORY};
    struct span source = sample_bytes(hex);
    struct kafka_request request;
    enum kafka_fault fault = kafka_request_read(source, &arena, &request);
    if (fault) {
        printf("fault: %s %s\n", request.fault_field, kafka_fault_text(fault));
        return;
    }
    printf("%s\n", sample_request_text(&request, text, sizeof(text)));
}

static void tell_response(int key, int version)
{
    const struct kafka_api_entry *api = kafka_api_find((int16_t)key);
    if (!api || version < api->from || version > api->to) {
        printf("none\n");
        return;
    }
    struct kafka_arena arena = {memory, MEMORY};
    struct sample sample = {.arena = &arena, .version = (int16_t)version, .number = 1};
    const void *message = sample_make(&sample, api->response());
    size_t size = sample_write(api->response(), (int16_t)version, version >= api->flexible, message,
                               bytes, sizeof(bytes));
    for (size_t i = 0; i < size; i++)
        printf("%02x", bytes[i]);
    printf(" %s\n", sample_text(api->response(), (int16_t)version, message, text, sizeof(text)));
}

int main(void)
{
    static char line[1u << 17];
    int key, version;
    while (fgets(line, sizeof(line), stdin)) {
        if (sscanf(line, "response %d %d", &key, &version) == 2)
            tell_response(key, version);
        else if (memcmp(line, "request ", 8) == 0)
            tell_request(line + 8);
        fflush(stdout);
    }
    return 0;
}
