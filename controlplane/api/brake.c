#include "controlplane/api/brake_priv.h"

#include "base/backoff.h"
#include "base/os/clock.h"

static struct ip_address network_of(const struct ip_address *from)
{
    struct ip_address network = *from;
    if (!ip_is_v4(from))
        memset(network.bytes + 8, 0, 8);
    return network;
}

static uint64_t place_of(const struct brake *brake, const struct ip_address *network)
{
    return siphash24(brake->key, network->bytes, sizeof(network->bytes)) % BRAKE_PLACES;
}

uint64_t brake_until(const struct brake *brake, const struct ip_address *from)
{
    struct ip_address network = network_of(from);
    const struct brake_place *place = &brake->places[place_of(brake, &network)];
    return place->wrong > 0 && ip_equal(&place->from, &network) ? place->until_ns : 0;
}

void brake_press(struct brake *brake, const struct ip_address *from, uint64_t now_ns)
{
    struct ip_address network = network_of(from);
    struct brake_place *place = &brake->places[place_of(brake, &network)];
    if (!ip_equal(&place->from, &network) ||
        now_ns > place->until_ns + BRAKE_FORGET_MS * NANOSECONDS_PER_MILLISECOND)
        *place = (struct brake_place){.from = network};
    uint64_t delay_ms = backoff_limit(BRAKE_FIRST_MS, BRAKE_MOST_MS, ++place->wrong);
    place->until_ns = now_ns + delay_ms * NANOSECONDS_PER_MILLISECOND;
}
