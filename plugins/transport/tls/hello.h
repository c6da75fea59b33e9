/* Leaves the first record of a handshake with the kernel until all of it has come.
 *
 * Who sends it byte by byte then wakes the thread three times at most, and OpenSSL takes no memory for him.  This
 * only saves work: what is not understood here goes to OpenSSL at once. */
#ifndef TLS_HELLO_H
#define TLS_HELLO_H

#include <stdbool.h>

/* All zeros at the start. */
struct hello {
    int awaited_bytes; /* SO_RCVLOWAT of the socket; 0: not set */
    bool has_come;
};

/* Called when fd is readable.  False: it will be readable again when more has come, or when the peer has left.  After
 * true the socket is as it was, and each later call gives true at no cost. */
bool hello_has_come(struct hello *hello, int fd);

#endif
