// Raises the congestion window of a new connection from 10 packets to 32. A large response then
// needs between one and two round trips less.
//
// ngtcp2 has no setting for this, so its private state is changed. That happens only in the release
// whose source was checked, and only if its public interface confirms the field. Otherwise the
// connection keeps its 10 packets, which costs only time.
#include <malloc.h>

#include "dataplane/stream/http3/http3_priv.h"

#define LIBRARY_WINDOW  (10ULL * NGTCP2_MAX_UDP_PAYLOAD_SIZE)
#define INITIAL_WINDOW  (32ULL * NGTCP2_MAX_UDP_PAYLOAD_SIZE)
#define CHECKED_RELEASE 0x010b // 1.11

// The connection is one block of the worker's allocator, in which `ssthresh` follows `cwnd`.
static uint64_t *find_window(ngtcp2_conn *quic, const ngtcp2_conn_info *info)
{
    uint64_t *words = (uint64_t *)quic;
    const size_t count = malloc_usable_size(quic) / sizeof(*words);
    for (size_t i = 0; i + 1 < count; i++) {
        if (words[i] == info->cwnd && words[i + 1] == info->ssthresh)
            return &words[i];
    }
    return NULL;
}

void initial_window_raise(ngtcp2_conn *quic)
{
    ngtcp2_conn_info info;
    ngtcp2_conn_get_conn_info(quic, &info);
    // A smaller window means that the handshake has lost a packet.
    if (ngtcp2_version(0)->version_num >> 8 != CHECKED_RELEASE || info.cwnd < LIBRARY_WINDOW)
        return;
    uint64_t *field = find_window(quic, &info);
    if (!field)
        return;
    const uint64_t before = *field, raised = before + (INITIAL_WINDOW - LIBRARY_WINDOW);
    *field = raised;
    ngtcp2_conn_get_conn_info(quic, &info);
    if (info.cwnd != raised)
        *field = before;
}
