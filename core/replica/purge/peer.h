/* What the add-on for purges keeps in each struct replica_peer. */
#ifndef REPLICA_PURGE_PEER_H
#define REPLICA_PURGE_PEER_H

#include "replica/request_purge.h"

struct purge_peer {
    uint64_t heard_us; /* 0: it has sent no report. */
    struct purge_report report;
};

#endif
