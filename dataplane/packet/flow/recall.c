#include "dataplane/packet/flow/recall.h"

#include <stdlib.h>
#include <string.h>

#include "base/os/pages.h"

#define SET_PLACES 4U

struct recall {
    struct flow_pair *places; // owned; service 0: free
    uint32_t count;
};

enum error recall_create(uint32_t places, struct recall **recall)
{
    struct recall *made = calloc(1, sizeof(*made));
    if (!made)
        return ERROR_NO_MEMORY;
    made->count = (places / SET_PLACES + 1) * SET_PLACES;
    void *memory;
    enum error error = pages_map(made->count * sizeof(*made->places), &memory);
    if (error) {
        free(made);
        return error;
    }
    made->places = memory;
    *recall = made;
    return ERROR_NONE;
}

void recall_destroy(struct recall *recall)
{
    if (!recall)
        return;
    pages_unmap(recall->places, recall->count * sizeof(*recall->places));
    free(recall);
}

static struct flow_pair *set_of(const struct recall *recall, uint64_t hash)
{
    return &recall->places[((hash >> 32) * (recall->count / SET_PLACES) >> 32) * SET_PLACES];
}

static bool is_of(const struct flow_pair *place, const struct flow_key *client)
{
    return place->service == client->endpoint && place->client_port == client->port &&
           ip_equal(&place->client, &client->peer) &&
           (client->vip_port == 0 || place->vip_port == client->vip_port);
}

// A set is ordered by age, newest first. A client has at most one place in it.
void recall_keep(struct recall *recall, uint64_t hash, const struct flow_pair *pair)
{
    const struct flow_key client = flow_pair_client_key(pair);
    struct flow_pair *set = set_of(recall, hash);
    uint32_t replaced = SET_PLACES - 1;
    for (uint32_t i = 0; i < SET_PLACES; i++) {
        if (set[i].service == 0 || is_of(&set[i], &client))
            replaced = i;
        if (is_of(&set[i], &client))
            break;
    }
    memmove(set + 1, set, replaced * sizeof(*set));
    set[0] = *pair;
}

bool recall_take(struct recall *recall, uint64_t hash, const struct flow_key *client,
                 uint32_t now_ms, struct flow_pair *pair)
{
    struct flow_pair *set = set_of(recall, hash);
    for (struct flow_pair *place = set; place < set + SET_PLACES; place++) {
        if (!is_of(place, client) || (int32_t)(place->expires_ms - now_ms) <= 0)
            continue;
        *pair = *place;
        place->service = 0;
        return true;
    }
    return false;
}
