/* Lists of warnings, and their exchange among the members.  service/warnings.c has the rules.
 *
 * Each member sends its list to all others, so every node can show them without a leader. */
#ifndef REPLICA_WARNINGS_H
#define REPLICA_WARNINGS_H

#include "base/buf.h"
#include "replica/request.h"

/* These are limits of the frame too. */
enum { WARNINGS_PER_MEMBER_MAX = 32, WARNING_KIND_SIZE = 32, WARNING_TEXT_SIZE = 768 };

/* A leader reads this kind in the lists of its peers. */
#define WARNING_SNAPSHOT_SPACE "snapshot_lacks_space"

struct warning {
    char member[MEMBER_NAME_MAX];
    char kind[WARNING_KIND_SIZE]; /* It is a name, so that kinds of later versions show too. */
    char text[WARNING_TEXT_SIZE]; /* It is UTF-8 without ASCII control characters. */
    uint64_t age_s;               /* The member last reported it so long ago. */
    bool is_stale;                /* The member has fallen silent, so it may no longer be true. */
};

/* Zero-initialised is empty. */
struct warning_list {
    struct warning *items;
    size_t count;
};

/* Cuts a long text, and replaces the bytes that it must not have. */
void warning_list_add(struct warning_list *list, const char *member, const char *kind,
                      const char *text);
void warning_list_append(struct warning_list *list, const struct warning_list *more);
void warning_list_fini(struct warning_list *list);

/* FRAME_WARNINGS: u8 count, and for each its kind and its text. */
void warning_list_encode(struct buf *to, const struct warning_list *list);
/* Gives the list.  After DKV_EINVAL it is empty. */
int warning_list_decode(const uint8_t *data, size_t len, const char *member,
                        struct warning_list *list_out);

/* These two are for the Raft thread.  Call the first about once a second. */
struct replica;
void replica_send_warnings(struct replica *replica, const struct warning_list *own);
/* Appends what the other members have reported. */
void replica_add_peer_warnings(const struct replica *replica, struct warning_list *list);

#endif
