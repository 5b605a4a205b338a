// The transitions of a socket's three machines.
#include "base/transport/socket/socket_state.h"

#define TO(state) (1U << (state))

// The ways in which a send can begin or end at once.
#define TO_SENDING                                                                         \
    (TO(SEND_DONE) | TO(SEND_HELD) | TO(SEND_RING) | TO(SEND_ZERO_COPY) | TO(SEND_QUIET) | \
     TO(SEND_AWAITING_SPACE) | TO(SEND_AWAITING_DRAIN))
#define TO_ENDED (TO(SEND_IDLE) | TO(SEND_FAILED))

// clang-format off
const struct socket_transitions socket_transitions = {
    .receiving = {
        [RECEIVE_IDLE]      = TO(RECEIVE_POLLING) | TO(RECEIVE_BUFFERED) | TO(RECEIVE_DIRECT) |
                              TO(RECEIVE_FINISHED) | TO(RECEIVE_FAILED),
        [RECEIVE_POLLING]   = TO(RECEIVE_IDLE) | TO(RECEIVE_CANCELLED),
        [RECEIVE_BUFFERED]  = TO(RECEIVE_IDLE) | TO(RECEIVE_CANCELLED),
        [RECEIVE_CANCELLED] = TO(RECEIVE_IDLE),
        [RECEIVE_DIRECT]    = TO(RECEIVE_IDLE) | TO(RECEIVE_FINISHED) | TO(RECEIVE_FAILED),
        [RECEIVE_FINISHED]  = 0,
        [RECEIVE_FAILED]    = 0,
    },
    .sending = {
        [SEND_IDLE]           = TO_SENDING,
        [SEND_DONE]           = TO_SENDING | TO(SEND_IDLE),
        [SEND_HELD]           = TO(SEND_IDLE),
        [SEND_RING]           = TO_ENDED | TO(SEND_AWAITING_SPACE),
        [SEND_ZERO_COPY]      = TO_ENDED | TO(SEND_AWAITING_SPACE),
        [SEND_AWAITING_SPACE] = TO_ENDED | TO(SEND_AWAITING_DRAIN),
        [SEND_AWAITING_DRAIN] = TO_ENDED | TO(SEND_AWAITING_DRAIN),
        [SEND_QUIET]          = TO_ENDED | TO(SEND_DONE) | TO(SEND_QUIET_SHORT) |
                                TO(SEND_QUIET_REPORTED),
        [SEND_QUIET_REPORTED] = TO_ENDED | TO(SEND_DONE) | TO(SEND_QUIET_SHORT) | TO(SEND_QUIET),
        [SEND_QUIET_SHORT]    = TO_ENDED,
        [SEND_FAILED]         = 0,
    },
    .closing = {
        [SOCKET_UNCONNECTED]       = TO(SOCKET_CONNECTING) | TO(SOCKET_CONNECT_RETURNED) |
                                     TO(SOCKET_CANCELLING),
        [SOCKET_CONNECTING]        = TO(SOCKET_OPEN) | TO(SOCKET_FAILED) |
                                     TO(SOCKET_CONNECT_CANCELLED),
        [SOCKET_CONNECT_RETURNED]  = TO(SOCKET_OPEN) | TO(SOCKET_FAILED) | TO(SOCKET_CANCELLING),
        [SOCKET_OPEN]              = TO(SOCKET_HALF_CLOSED) | TO(SOCKET_DRAINING) |
                                     TO(SOCKET_FAILED) | TO(SOCKET_CANCELLING),
        [SOCKET_HALF_CLOSED]       = TO(SOCKET_LINGERING) | TO(SOCKET_FAILED) |
                                     TO(SOCKET_CANCELLING),
        [SOCKET_DRAINING]          = TO(SOCKET_LINGERING) | TO(SOCKET_CANCELLING),
        [SOCKET_LINGERING]         = TO(SOCKET_CANCELLING),
        [SOCKET_FAILED]            = TO(SOCKET_CANCELLING),
        [SOCKET_CONNECT_CANCELLED] = TO(SOCKET_CANCELLING),
        [SOCKET_CANCELLING]        = TO(SOCKET_CLOSING) | TO(SOCKET_CLOSED),
        [SOCKET_CLOSING]           = TO(SOCKET_CLOSED),
        [SOCKET_CLOSED]            = 0,
    },
};
// clang-format on
