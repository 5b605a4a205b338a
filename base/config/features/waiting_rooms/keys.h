// The keys of waiting rooms in the records of base/config/schema.
#pragma once

#define ROOT_KEY_WAITING_ROOMS                           \
    {.key = "waiting-rooms",                             \
     .type = SCHEMA_RECORD,                              \
     LIST_AT(config, waiting_rooms, waiting_room_count), \
     .items_max = CONFIG_WAITING_ROOMS_MAX,              \
     .absent = "none",                                   \
     .record = &schema_waiting_room,                     \
     .help = "Queues that admit visitors at a fixed rate."}

#define LISTENER_KEY_WAITING_ROOM                        \
    {.key = "waiting-room",                              \
     .type = SCHEMA_REFERENCE,                           \
     AT(config_listener, defaults.written.waiting_room), \
     .of = "waiting-rooms",                              \
     .may_be_off = true,                                 \
     .absent = "none",                                   \
     .help = "The waiting room for every request, unless its route has its own."}

#define ROUTE_KEY_WAITING_ROOM                    \
    {.key = "waiting-room",                       \
     .type = SCHEMA_REFERENCE,                    \
     AT(config_http_route, written.waiting_room), \
     .of = "waiting-rooms",                       \
     .may_be_off = true,                          \
     .absent = "that of the listener",            \
     .help = "The waiting room that must admit a visitor to this route, or `off`."}
