/* Limits that several folders share. */
#ifndef BASE_LIMITS_H
#define BASE_LIMITS_H

/* Nodes of a cluster: Raft counts votes in the bits of a 64-bit word. */
#define MEMBERS_MAX 64
/* Bytes of their list as text, with its NUL: a node that joins gets it, and keeps it in the file NODE. */
#define MEMBERS_TEXT_MAX 8192

#endif
