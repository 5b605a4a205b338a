// The expected frames come from the tests' own frame builder.
#include "bench/pktgen/expect.h"

#include "base/bytes/hex.h"
#include "tests/packet/frame.h"
#include "tests/test.h"

static const char *const addresses[2][4] = {
    {"192.0.2.10", "192.0.2.100", "192.0.2.20", "192.0.2.1"},
    {"2001:db8::10", "2001:db8::100", "2001:db8::20", "2001:db8::1"}};
enum {
    CLIENT,
    VIP,
    SERVER,
    BALANCER
};

static struct frames frames;

static struct expectation forward(enum expect_mode mode, bool v6, struct frame *frame)
{
    const char *const *hosts = addresses[v6];
    struct profile profile = {.port = 80, .flows = 1, .size = 128};
    struct expectation expectation = {.mode = mode,
                                      .frames = &frames,
                                      .destination_mac = frame_mac_ours,
                                      .source_mac = frame_mac_peers};
    assert_false(ip_parse(hosts[CLIENT], &profile.from) || ip_parse(hosts[VIP], &profile.to) ||
                 ip_parse(hosts[SERVER], &expectation.server) ||
                 ip_parse(hosts[BALANCER], &expectation.source));
    frames_init(&frames, &profile);
    uint8_t sent[FRAMES_SIZE_MAX];
    const uint16_t size = frames_write(&frames, 0, 1, 12345, sent);
    struct frame_spec spec = {
        .source = hosts[mode == EXPECT_FULLNAT ? BALANCER : CLIENT],
        .destination = hosts[mode == EXPECT_NAT || mode == EXPECT_FULLNAT ? SERVER : VIP],
        .protocol = IPPROTO_UDP,
        .source_port = mode == EXPECT_FULLNAT ? 5555 : 1024,
        .destination_port = 80,
        .ttl = 63,
        .dont_fragment = !v6,
        .payload = sent + frames.l4 + 8,
        .payload_size = (uint16_t)(size - frames.l4 - 8)};
    frame_build(frame, &spec);
    if (mode < EXPECT_IPIP)
        return expectation;
    const uint8_t inner = v6 ? IPPROTO_IPV6 : IPPROTO_IPIP;
    const size_t shim = mode == EXPECT_IPIP ? 0 : 4;
    store_be32(sent, mode == EXPECT_GRE ? load_be16(frame->bytes + 12) : (uint32_t)inner << 16);
    memcpy(sent + shim, frame->bytes + FRAME_IP_AT, frame->size - FRAME_IP_AT);
    const uint8_t protocols[] = {inner, IPPROTO_GRE, IPPROTO_UDP};
    spec = (struct frame_spec){.source = hosts[BALANCER],
                               .destination = hosts[SERVER],
                               .protocol = protocols[mode - EXPECT_IPIP],
                               .source_port = 50000,
                               .destination_port = 6080,
                               .payload = sent,
                               .payload_size = (uint16_t)(shim + frame->size - FRAME_IP_AT)};
    frame_build(frame, &spec);
    return expectation;
}

static bool passes(const struct expectation *expectation, const struct frame *frame)
{
    static const struct receiver receiver = {.trial = 1, .sent = 1};
    struct damage damage = {.checked = 0};
    expect_frame(expectation, &receiver, span_of(frame->bytes, frame->size), &damage);
    if (damage.damaged > 0)
        assert_int_equal(hex_value((uint8_t)damage.first_frame[1]), frame->bytes[0] & 15);
    else
        assert_string_equal(damage.first_frame, "");
    return damage.checked == 1 && damage.damaged == 0;
}

static void a_frame_passes_only_in_its_own_mode(void **state)
{
    struct frame frame;
    for (int v6 = 0; v6 < 2; v6++) {
        for (enum expect_mode mode = EXPECT_DIRECT; mode < EXPECT_MODES; mode++) {
            struct expectation other = forward(mode, v6, &frame);
            for (other.mode = EXPECT_DIRECT; other.mode < EXPECT_MODES; other.mode++)
                assert_int_equal(passes(&other, &frame), other.mode == mode);
        }
    }
}

static void no_flipped_bit_passes(void **state)
{
    struct frame frame;
    for (int v6 = 0; v6 < 2; v6++) {
        for (enum expect_mode mode = EXPECT_DIRECT; mode < EXPECT_MODES; mode++) {
            const struct expectation expectation = forward(mode, v6, &frame);
            for (size_t bit = 0; bit < 8 * frame.size; bit++) {
                // The balancer chooses the traffic class and flow label of a tunnel.
                if (v6 && mode >= EXPECT_IPIP && bit / 8 - FRAME_IP_AT < 4)
                    continue;
                frame.bytes[bit / 8] ^= (uint8_t)(1 << bit % 8);
                if (passes(&expectation, &frame))
                    fail_msg("mode %d, IPv6 %d, byte %zu", (int)mode, v6, bit / 8);
                frame.bytes[bit / 8] ^= (uint8_t)(1 << bit % 8);
            }
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_frame_passes_only_in_its_own_mode),
        cmocka_unit_test(no_flipped_bit_passes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
