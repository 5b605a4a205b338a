// `weirctl show waiting-rooms`.
#include "controlplane/cli/client/show.h"

TABLE_VIEW(view_waiting_rooms) = {
    .rows = "waiting_rooms",
    .none = "no waiting rooms",
    .columns =
        {
            {"ROOM", "name", VIEW_TEXT, NULL},
            {"RATE", "rate", VIEW_TEXT, NULL},
            {"WAITING", "waiting", VIEW_COUNT, NULL},
            {"WAIT", "wait_s", VIEW_AGE, NULL},
            {"QUEUED", "queued", VIEW_COUNT, NULL},
            {"ADMITTED", "admitted", VIEW_COUNT, NULL},
            {"FULL", "full", VIEW_COUNT, NULL},
        },
};

const struct command waiting_room_commands[] = {
    {
        .words = {"show", "waiting-rooms"},
        .help = "waiting rooms: the length of each queue, and admitted visitors",
        .example = "weirctl show waiting-rooms --watch",
        .options = {SHOW_OPTIONS},
        .method = "show.waiting-rooms",
        .view = view_waiting_rooms,
    },
    {.words = {NULL}},
};
