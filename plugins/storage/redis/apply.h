/* The batch that is being applied; there is one at a time. */
#ifndef REDIS_APPLY_H
#define REDIS_APPLY_H

#include "link.h"

struct apply_call {
    struct request request; /* first */
    struct redis_store *store;
    struct dkv_apply *apply;
    struct moment before;
    unsigned tries;
    bool is_unknown; /* the server has forgotten the script */
    bool is_short;   /* the server has no memory left */
    bool has_pieces; /* Some may be left in the server. */
    size_t bytes;
    char *runs;
    size_t runs_cap;
};

#endif
