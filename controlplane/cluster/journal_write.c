// Frames on their way to the disk.
#include <stdlib.h>
#include <string.h>

#include "controlplane/cluster/journal_priv.h"

// What others write has its turn between pieces of a snapshot.
#define PIECE_SIZE (256u << 10)

enum error journal_write_make(struct journal_writing *writing, const struct journal_volume *volume,
                              struct journal_frame *frame, const struct snapshot *snapshot,
                              struct span entries)
{
    size_t size = entries.size + (snapshot ? journal_snapshot_size(snapshot) : 0);
    size_t whole = journal_round_up(JOURNAL_HEADER_SIZE + size);
    if (size > JOURNAL_SNAPSHOT_MAX)
        return ERROR_TOO_LARGE;
    writing->memory = aligned_alloc(JOURNAL_BLOCK, whole);
    if (!writing->memory)
        return ERROR_NO_MEMORY;
    uint8_t *to = writing->memory + JOURNAL_HEADER_SIZE;
    if (snapshot)
        to = journal_snapshot_write(snapshot, to);
    if (entries.size > 0)
        memcpy(to, entries.data, entries.size);
    frame->volume = volume->number;
    frame->name = volume->name;
    frame->number = volume->frames;
    frame->before = volume->sum;
    frame->size = (uint32_t)size;
    journal_frame_write(frame, writing->memory);
    writing->size = whole;
    writing->at = 0;
    writing->file = volume->file;
    writing->offset = volume->end;
    writing->sum = frame->sum;
    return ERROR_NONE;
}

static void write_piece(struct journal_writing *writing)
{
    size_t left = writing->size - writing->at;
    const struct journal_write write = {
        .file = writing->file,
        .offset = writing->offset + writing->at,
        .memory = writing->memory + writing->at,
        .size = left < PIECE_SIZE ? (uint32_t)left : PIECE_SIZE,
    };
    writing->at += write.size;
    writing->piece_size = write.size;
    writing->stalled = false;
    writing->disk->calls->write(writing->disk, &write, &writing->operation);
}

static void piece_written(struct journal_operation *operation, enum error error)
{
    struct journal_writing *writing = (struct journal_writing *)operation;
    bool given_up = writing->given_up;
    free(writing->given_up);
    writing->given_up = NULL;
    if (writing->stopped)
        return;
    if (given_up && !writing->memory)
        return; // there was none for another frame
    writing->stall = !given_up && writing->may_wait ? error : ERROR_NONE;
    if (writing->stall) {
        writing->at -= writing->piece_size;
        writing->stalled = true;
        return;
    }
    if (given_up || (!error && writing->at < writing->size))
        return write_piece(writing);
    free(writing->memory);
    writing->memory = NULL;
    writing->done(writing->journal, error);
}

void journal_write_start(struct journal_writing *writing)
{
    writing->operation.done = piece_written;
    if (!writing->given_up) // else it follows what the disk still reads
        write_piece(writing);
}

void journal_write_retry(struct journal_writing *writing)
{
    if (writing->stalled)
        write_piece(writing);
}

void journal_write_give_up(struct journal_writing *writing)
{
    if (writing->memory && writing->at > 0 && !writing->stalled)
        writing->given_up = writing->memory;
    else
        free(writing->memory);
    writing->memory = NULL;
    writing->stalled = false;
}

void journal_write_fini(struct journal_writing *writing)
{
    free(writing->memory);
    free(writing->given_up);
}
