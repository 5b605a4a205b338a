// Puts a text in a file's place for good (base/os/file.h), while the ring waits for the disk.
#pragma once

#include <limits.h>

#include "base/bytes/span.h"
#include "base/ring/ring.h"
#include "controlplane/daemon/node/plane_file.h"

#define WRITER_FILE_MODE 0640 // of one that was not there

struct writer {
    struct ring_operation flushed; // first
    struct ring *ring;             // borrowed; set by who has this
    char path[PATH_MAX];
    struct plane_file *file; // borrowed; NULL unless it is the data plane's file
    error_buffer refusal;    // of the last write, or empty
    int fd;                  // is being flushed
    bool busy;               //
    bool of_folder;          // the descriptor, which is the last one, then
    int system_error;        // of the last write; 0: it is there
};

// Where there was no space or right to begin with, `busy` stays false. Not while it is busy.
void writer_begin(struct writer *writer, const char *path, struct span text);
void writer_begin_config(struct writer *writer, struct plane_file *file, struct span text);
