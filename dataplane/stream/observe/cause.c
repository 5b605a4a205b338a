#include "dataplane/stream/observe/cause.h"

static const struct {
    const char *name, *help;
    enum party party;
    enum outcome outcome;
    enum refusal refusal;
} causes[CAUSES] = {
#define CAUSE_ROW(id, name, party, outcome, refusal, help) \
    [CAUSE_##id] = {name, help, PARTY_##party, OUTCOME_##outcome, REFUSAL_##refusal},
    CAUSE_LIST(CAUSE_ROW)
#undef CAUSE_ROW
};

const char ending_unacknowledged[] = "no TCP acknowledgement";
const char ending_segment_lost[] = "a lost TCP segment";

const char *party_name(enum party party)
{
    static const char *const names[] = {"client", "network", "server", "host", "weir"};
    return names[party];
}

const char *phase_name(enum phase phase)
{
    static const char *const names[] = {"connect", "handshake", "request", "response", "body"};
    return names[phase];
}

const char *cause_name(enum cause cause)
{
    return causes[cause].name;
}

const char *cause_help(enum cause cause)
{
    return causes[cause].help;
}

enum outcome cause_outcome(enum cause cause, bool is_connected)
{
    bool is_lost = is_connected && (cause == CAUSE_REFUSED || cause == CAUSE_UNREACHABLE);
    return is_lost ? OUTCOME_RESET : causes[cause].outcome;
}

enum party ending_party(const struct ending *ending)
{
    bool has_no_reply = (ending->cause == CAUSE_NO_RESPONSE && ending->phase == PHASE_CONNECT) ||
                        ending->detail == ending_unacknowledged ||
                        ending->detail == ending_segment_lost;
    return has_no_reply ? PARTY_NETWORK : causes[ending->cause].party;
}

enum refusal ending_refusal(const struct ending *ending)
{
    enum cause cause = (enum cause)ending->cause;
    if (ending->phase == PHASE_BODY && causes[cause].refusal != REFUSAL_NONE &&
        cause != CAUSE_NO_RESPONSE && !cause_is_shortage(cause))
        return REFUSAL_SERVER_GONE;
    bool is_lost = cause == CAUSE_UNREACHABLE && ending->phase > PHASE_HANDSHAKE;
    return is_lost ? REFUSAL_SERVER_FAILED : causes[cause].refusal;
}

enum party refusal_party(enum refusal refusal)
{
    switch (refusal) {
    case REFUSAL_NO_PORTS:
    case REFUSAL_NO_DESCRIPTORS:
    case REFUSAL_TEMP_FILE:
    case REFUSAL_FILE_FAILED:
    case REFUSAL_FILE_LATE:
        return PARTY_HOST;
    case REFUSAL_NO_MEMORY:
    case REFUSAL_STOPPED:
    case REFUSAL_SERVER_RESET:
    case REFUSAL_REROUTE_LOOP:
    case REFUSAL_BODY_SPENT:
    case REFUSAL_WAF_BUSY:
    case REFUSAL_ROOM_FULL:
    case REFUSAL_UNKNOWN_KEY:
        return PARTY_WEIR;
    default: // 501 and 505 describe the request
        return refusal_status(refusal) >= 502 && refusal_status(refusal) <= 504 ? PARTY_SERVER
                                                                                : PARTY_CLIENT;
    }
}
