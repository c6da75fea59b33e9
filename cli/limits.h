/* Limits that both a flag and a file of dkvctl must keep. */
#ifndef CLI_LIMITS_H
#define CLI_LIMITS_H

/* The certificates of a cluster from "dkvctl init" last for at most so many days. */
enum { CLUSTER_DAYS_MAX = 36500 };

#endif
