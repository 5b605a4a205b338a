// The audit log: what was changed and what was denied, a line of JSON each, in files that nobody
// can alter unseen. Each line ends with the SHA-256 of the line before it, `"before"`, across
// files, too; so whoever noted the hash of one line can tell whether all lines up to it are as they
// were.
//
// What cannot be written is left out, and the next line that can says how many are missing: with a
// full disk changes go on, since who makes room, or takes a bad configuration back, needs them.
// One thread.
#pragma once

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "base/error.h"

#define AUDIT_FILE_BYTES_MAX (16u << 20)
#define AUDIT_FILES_MAX      8u  // `audit.log`, and of the others `audit.log.1` is the newest
#define AUDIT_HASH_SIZE      65u // in hexadecimal digits, with the terminator

struct audit;

// Goes on with the log `name` in `folder`, both borrowed. A line that a crash cut is taken
// away. On an error `why` (ERRBUF_SIZE bytes) has a sentence with the remedy.
enum error audit_open(const char *folder, const char *name, struct audit **audit, char *why);
void audit_close(struct audit *audit); // NULL is allowed

// Writes down an event, which is taken; the time is added.
void audit_note(struct audit *audit, json_t *event);
// Leaves one out, and has the next line say so.
void audit_skip(struct audit *audit);
// Those that are missing in all, since audit_open().
uint64_t audit_missing(const struct audit *audit);

// Lines as they are checked, of one file after the other, the oldest first.
struct audit_check {
    uint64_t lines;              // that are right
    char first[AUDIT_HASH_SIZE]; // the first one's `before`: the last line of an older file
    char last[AUDIT_HASH_SIZE];  // the hash of the last one
};

// False: the line after the last right one was altered, or some are gone before it.
bool audit_check(struct audit_check *check, FILE *file);
