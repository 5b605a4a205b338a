// The state that Produce and Fetch share, and the decompression of their batches.
#include "storage/kafka/data/data_priv.h"

#define UNPACKED_SIZE_MIN (256u << 10) // bytes of the first attempt to decompress
#define UNPACKED_GROWTH   4u
#define UNPACKED_SHARE    8u // of the log's memory, the most that one batch may need

enum error broker_data_init(struct broker_data *data, struct broker_context *broker,
                            struct transactions *transactions)
{
    data->broker = broker;
    data->transactions = transactions;
    return lending_create(partitions_memory(broker->options.store->partitions), &data->lending);
}

void broker_data_fini(struct broker_data *data)
{
    compressor_destroy(data->compressor);
    if (data->lending)
        lending_leave(data->lending);
}

uint64_t broker_unpacked_max(const struct broker_context *broker)
{
    uint64_t share = partitions_memory(broker->options.store->partitions).size / UNPACKED_SHARE;
    return MIN(share, COMPRESSION_BYTES_MAX);
}

enum error broker_unpack(struct broker_data *data, const struct batch *batch, uint64_t size_max,
                         struct record_reader *reader, struct extent **extent)
{
    struct store *store = data->broker->options.store;
    uint64_t size = batch->bytes.size * UNPACKED_GROWTH + UNPACKED_SIZE_MIN;
    enum error error = data->compressor ? ERROR_NONE : compressor_create(&data->compressor);
    for (; !error; size *= UNPACKED_GROWTH) {
        uint8_t *memory;
        size = MIN(size, size_max);
        *extent = partitions_reserve(store->partitions, (uint32_t)size, &memory);
        if (!*extent)
            return ERROR_FULL;
        error = record_reader_init(reader, batch, data->compressor, memory, size);
        if (error != ERROR_TOO_LARGE || size == size_max)
            break;
        partitions_release(*extent);
        error = ERROR_NONE;
    }
    return error;
}
