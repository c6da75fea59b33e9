/* How often each check of the service's clients has had something to judge.  A check that never
 * has proves nothing, so tests/sim/simulate.sh fails then. */
#ifndef SIM_JUDGED_H
#define SIM_JUDGED_H

enum judged {
    JUDGED_EVENTS,
    JUDGED_REPLAYED_EVENTS, /* those that were older than their watch */
    JUDGED_PROGRESS,
    JUDGED_READS,
    JUDGED_PAST_READS,
    JUDGED_WRITES,
    JUDGED_TXN_RESULTS,
    JUDGED_REPEATED_WRITES,
    JUDGED_APPENDS,
    JUDGED_FOLLOWED_APPENDS,
    JUDGED_HOLDERS,
    JUDGED_REFUSED_PUTS, /* on a held lock */
    JUDGED_LOCKS_LEFT,   /* by the delete of a prefix */
    JUDGED_NAMES_TAKEN,  /* A candidate has met a lock of its name. */
    JUDGED_LEADERS,
    JUDGED_OBSERVATIONS,
    JUDGED_FENCES,
    JUDGED_RIGHTS,
    JUDGED_RIGHTS_LOST_SINCE, /* answers to a client whose rights the log had revoked by then */
    JUDGED_REVOKED_CALLS,     /* watches and operations that ended for lack of rights */
    JUDGED_FOREIGN_LEASES,
    JUDGED_LIVE_SESSIONS,
    JUDGED_ENDED_SESSIONS,
    JUDGED_TURNS, /* after the faults */
    JUDGED_COUNT
};

static inline const char *judged_name(int what)
{
    static const char *const names[JUDGED_COUNT] = {
        "events",         "replayed_events",  "progress",          "reads",
        "past_reads",     "writes",           "txn_results",       "repeated_writes",
        "appends",        "followed_appends", "holders",           "refused_puts",
        "locks_left",     "names_taken",      "leaders",           "observations",
        "fences",         "rights",           "rights_lost_since", "revoked_calls",
        "foreign_leases", "live_sessions",    "ended_sessions",    "turns"};

    return names[what];
}

#endif
