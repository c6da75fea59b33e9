/* What the kernel knows about a TCP connection.  Any thread. */
#ifndef NET_TCP_STATE_H
#define NET_TCP_STATE_H

#include <stdint.h>

struct tcp_state {
    uint64_t rtt_us;
    uint64_t window_bytes; /* the congestion window */
    uint64_t unsent_bytes, acked_bytes;
    uint32_t retransmissions;
    uint32_t segments_sacked;   /* They have arrived behind one that is still missing. */
    uint32_t segments_received; /* with data, including those behind a lost one */
};

/* A field is 0 if the kernel does not report it, or if this is no TCP socket. */
struct tcp_state tcp_state_read(int fd);
/* The time that this line adds to a handshake and a hello, if a few packets are lost. */
uint64_t tcp_state_handshake_us(int fd);

#endif
