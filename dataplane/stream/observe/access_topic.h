// Sends the access log to a topic. Lines become records of a batch, which goes to the log's thread
// when it is full or flushed. Except for opening and closing, this runs on the access log's thread.
#pragma once

#include "storage/kafka/data/feed.h"

struct access_topic;

// For a topic of this name. ERROR_NO_MEMORY.
enum error access_topic_open(struct feed *feed, const char *name, struct access_topic **topic);
void access_topic_close(struct access_topic *topic); // NULL is allowed

// Has the topic made, so that it is there for who wants to read.
void access_topic_begin(struct access_topic *topic);

// Returns false, and does not take the line, if the batch is full and the log is busy.
bool access_topic_add(struct access_topic *topic, struct span line, int64_t time_ms);

// Returns true if the log has appended or lost every line.
bool access_topic_is_idle(const struct access_topic *topic);

// There are no more lines just now. Returns how many were lost since the last call.
uint64_t access_topic_flush(struct access_topic *topic);

// The same for the last time: waits until the log has all of them, at most until `until_ns`.
uint64_t access_topic_end(struct access_topic *topic, uint64_t until_ns);
