// `waiting-rooms`: queues that admit visitors at a fixed rate.
#include "base/config/schema/schema_table_priv.h"

static const struct schema_field room_fields[] = {
    {.key = "name",
     .type = SCHEMA_NAME,
     AT(config_waiting_room, name),
     .required = true,
     .help = "The room's name. Its cookie is `weir-room-NAME`."},
    {.key = "rate",
     .type = SCHEMA_REQUEST_RATE,
     AT(config_waiting_room, rate),
     .required = true,
     .least = 1,
     .most = 1000000,
     .help = "The visitors that each node admits, as in `50/s` or `200/m`. A change also applies "
             "to the visitors who are waiting."},
    {.key = "burst",
     COUNT_AT(config_waiting_room, burst, 1, 1000000),
     .absent = "the visitors of one second, and at least 1",
     .help = "The visitors that an idle room admits at once, per node."},
    {.key = "admit-for",
     DURATION_AT(config_waiting_room, admission_ns, 30 * SECOND, 7 * DAY),
     .initial = "10m",
     .help = "How long an admission lasts, counted from the visitor's turn."},
    {.key = "max-wait",
     DURATION_AT(config_waiting_room, max_wait_ns, SECOND, 7 * DAY),
     .initial = "1h",
     .help = "A new visitor who would wait longer gets 503 and no place."},
    {.key = "page",
     PATH_AT(config_waiting_room, page),
     .absent = "a built-in page",
     .help = "An HTML file in UTF-8 for waiting browsers. Weir replaces `{{position}}`, "
             "`{{wait}}` and `{{wait-seconds}}` in it."},
    {.key = "key-file",
     PATH_AT(config_waiting_room, key_file),
     .absent = "a random key that only this node has",
     .help = "The keys for the cookie, one `ID:SECRET` on each line. The last one signs. Nodes "
             "with the same keys accept each other's cookies."},
};

const struct schema_record schema_waiting_room = {
    .name = "waiting-room",
    .path = "waiting-rooms[]",
    RECORD(config_waiting_room, room_fields),
    .help = "A queue that admits visitors in the order of their arrival. All workers of a node, "
            "and all routes that name the room, share it."};
