#include "storage/kafka/request/response.h"

#include <stdio.h>

#define OUTPUT_SIZE_MIN 512u
#define PIECES_MIN      4u
#define MESSAGE_SIZE    512u

void broker_end_silently(struct broker_exchange *exchange)
{
    exchange->output = (struct kafka_output){.piece_count = 0};
    exchange->user->answered(exchange);
}

void broker_fail(struct broker_exchange *exchange)
{
    if (memory_wait(exchange))
        return;
    exchange->output = (struct kafka_output){.failed = true};
    exchange->user->answered(exchange);
}

void broker_write(struct broker_exchange *exchange, union kafka_response answer, size_t pieces)
{
    struct kafka_output *output = &exchange->output;
    exchange->has_begun = true;
    for (size_t room = OUTPUT_SIZE_MIN;; room *= 4) {
        *output = (struct kafka_output){.room = room, .piece_room = pieces + PIECES_MIN};
        output->bytes = broker_take(exchange, room);
        output->pieces = broker_take(exchange, output->piece_room * sizeof(*output->pieces));
        output->failed = !output->bytes || !output->pieces;
        if (output->failed)
            return;
        kafka_response_write(output, &exchange->request.header, answer);
        if (!output->failed)
            return;
    }
}

void broker_answer(struct broker_exchange *exchange, union kafka_response answer, size_t pieces)
{
    broker_write(exchange, answer, pieces);
    exchange->user->answered(exchange);
}

int16_t kafka_error_of(enum error error)
{
    switch (error) {
    case ERROR_NONE:
        return KAFKA_ERROR_NONE;
    case ERROR_NOT_FOUND:
        return KAFKA_ERROR_OFFSET_OUT_OF_RANGE;
    case ERROR_TOO_LARGE:
        return KAFKA_ERROR_MESSAGE_TOO_LARGE;
    case ERROR_EXISTS:
        return KAFKA_ERROR_TOPIC_ALREADY_EXISTS;
    case ERROR_FULL: // just now
        return KAFKA_ERROR_REQUEST_TIMED_OUT;
    case ERROR_INVALID:
        return KAFKA_ERROR_UNKNOWN_SERVER_ERROR;
    default: // not the client's fault, so it may retry
        return KAFKA_ERROR_KAFKA_STORAGE_ERROR;
    }
}

const char *broker_error_text(enum error error)
{
    switch (error) {
    case ERROR_DEVICE:
        return "The log's disk has failed. See the log of weir-dataplane.";
    case ERROR_NO_SPACE:
        return "The log is full. Lower the retention of topics, delete one, raise log.size, or run "
               "weirctl topic alter NAME --when-full drop-oldest.";
    case ERROR_FULL:
        return "The log's memory or journal stayed busy until the timeout. Try again.";
    case ERROR_TIMEOUT:
        return "An earlier batch of this producer was refused. Send that batch again first.";
    default:
        return error_text(error);
    }
}

struct span broker_message_v(struct broker_exchange *exchange, const char *format,
                             va_list arguments)
{
    char text[MESSAGE_SIZE];
    vsnprintf(text, sizeof(text), format, arguments);
    for (char *at = text; *at; at++)
        if (*at < ' ' || *at > '~')
            *at = '?';
    return broker_copy(exchange, span_of_string(text));
}

struct span broker_message(struct broker_exchange *exchange, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    struct span message = broker_message_v(exchange, format, arguments);
    va_end(arguments);
    return message;
}

void broker_api_versions(struct broker_exchange *exchange)
{
    struct kafka_output *output = &exchange->output;
    *output = (struct kafka_output){.room = OUTPUT_SIZE_MIN, .piece_room = 1};
    output->bytes = broker_take(exchange, output->room);
    output->pieces = broker_take(exchange, sizeof(*output->pieces));
    if (output->bytes && output->pieces)
        kafka_api_versions_write(output, &exchange->request.header);
    exchange->user->answered(exchange);
}
