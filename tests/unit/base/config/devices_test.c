// The DPDK devices that a commit may name on a node with `node.user`.
#include "tests/test.h"

#include "tests/unit/base/config/texts.h"

#define NODE(keys)                                                                               \
    "node: {name: n, user: weir, cores: [1]}\nports: [{name: p, addresses: [10.9.0.1/24], " keys \
    "}]\n"
#define COMMIT(device) "revision: 5\n" NODE("device: '" device "'")

static void listed_devices_are_allowed(void **state)
{
    static const char *const texts[] = {
        COMMIT("0000:01:00.0"),
        COMMIT("01:00.1,mprq_en=1,rxqs_min_mprq=1"),
        COMMIT("net_af_xdp0,iface=eth1.7,start_queue=4,queue_count=2"),
        COMMIT("net_af_packet0,iface=eth1,qpairs=2"),
        COMMIT("net_tap0,iface=weir-0,persist,mac=02:00:00:00:00:01,"),
        COMMIT("net_memif0,role=server"),
        "revision: 5\n" NODE("device: net_bonding0, bond: {members: ['01:00.0', '01:00.1']}"),
        NODE("device: 'net_vhost0,iface=/run/guest'"), // root has written this file
    };
    for (size_t i = 0; i < COUNT_OF(texts); i++)
        config_destroy(read_valid(texts[i]));
}

static void all_others_are_refused(void **state)
{
    static const char *const rows[][2] = {
        {COMMIT("net_vhost0,iface=name"), "device `net_vhost0`"},
        {COMMIT("vdev:net_vhost0"), "device `vdev:net_vhost0`"},
        {COMMIT("bus=vdev,name=net_tap0"), "device `bus=vdev`"},
        {COMMIT("net_tap0/bus=vdev"), "device `net_tap0/bus=vdev`"},
        {COMMIT("net_tap0,driver=net_vhost"), "argument `driver=net_vhost`"},
        {COMMIT("net_tap0,iface=a/bus=vdev"), "argument `iface=a/bus=vdev`"},
        {COMMIT("net_tap0,ifac=a"), "argument `ifac=a`"},
        {COMMIT("net_af_xdp0,iface=a,xdp_prog=b"), "argument `xdp_prog=b`"},
        {COMMIT("net_memif0,socket=name"), "argument `socket=name`"},
        {COMMIT("01:00.0,class=vdpa"), "argument `class=vdpa`"},
        {"revision: 5\n" NODE("device: net_bonding0, bond: {members: ['01:00.0', net_vhost0]}"),
         "device `net_vhost0`"},
    };
    ASSERT_EACH_REPORTED(rows, ERROR_INVALID);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(listed_devices_are_allowed),
        cmocka_unit_test(all_others_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
