#include "net/tcp_state.h"

#include <netinet/in.h>
#include <sys/socket.h>

/* The struct tcp_info of glibc lacks the newer fields. */
#include <linux/tcp.h>

#include "base/minmax.h"

enum { HANDSHAKE_ROUND_TRIPS = 16, HANDSHAKE_MAX_US = 30 * 1000 * 1000 };

struct tcp_state tcp_state_read(int fd)
{
    struct tcp_info info = {0};
    socklen_t len = sizeof(info);

    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) != 0)
        return (struct tcp_state){0};
    return (struct tcp_state){.rtt_us = info.tcpi_rtt,
                              .window_bytes = (uint64_t)info.tcpi_snd_cwnd * info.tcpi_snd_mss,
                              .unsent_bytes = info.tcpi_notsent_bytes,
                              .acked_bytes = info.tcpi_bytes_acked,
                              .retransmissions = info.tcpi_total_retrans,
                              .segments_sacked = info.tcpi_sacked,
                              .segments_received = info.tcpi_data_segs_in};
}

uint64_t tcp_state_handshake_us(int fd)
{
    return min_u64(HANDSHAKE_ROUND_TRIPS * tcp_state_read(fd).rtt_us, HANDSHAKE_MAX_US);
}
