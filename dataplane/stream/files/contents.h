// The bytes of popular files, once for all workers and within one limit for the process. Any thread
// may call these functions. A worker does so only when it begins or ceases to use a file.
#pragma once

#include "base/containers/intern.h"

struct file_content {
    struct intern_entry entry; // first
    uint8_t *data;             // owned; immutable once it is published
    uint64_t created_ns;
    uint32_t capacity;
    bool is_mapped; // sockets may refer to its pages, so these are unmapped and never reused
    uint8_t key[];
};

// Counts `change` more workers.
void file_contents_add_workers(int32_t change);
uint32_t file_contents_workers(void);

// Returns a reference to the newest content that was published with this key, or NULL.
struct file_content *file_content_find(struct span key);
// Returns a reference to `size` bytes for the caller to fill, or NULL beyond the limit.
// `worker_bytes` is what each worker adds to that limit.
struct file_content *file_content_create(struct span key, uint32_t size, uint64_t worker_bytes,
                                         uint64_t now_ns);
void file_content_publish(struct file_content *content);
// NULL is allowed.
void file_content_release(struct file_content *content);
