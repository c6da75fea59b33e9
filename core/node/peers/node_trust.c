/* Stores and replicates what core/trust knows, and logs its warnings.
 *
 * Revocations travel between peers and into a file, both outside Raft, because they must hold
 * without a quorum or a storage, and after a restore. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/buf_text.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/log.h"
#include "base/mem.h"
#include "node/node_private.h"
#include "trust/lines.h"

/* Times are counted in ticks. */
enum { TICK_US = 200 * 1000, SECOND = 5, MINUTE = 60 * SECOND, HOUR = 60 * MINUTE };
enum { RESEND_MAX = 10 * MINUTE, WARN_AGAIN = 24 * HOUR };

struct peer_copy {
    uint64_t id;
    struct trust_position sent;
    uint64_t ready_at, resend_at;
};

struct node_trust {
    struct trust *trust;
    uint64_t now;
    size_t enforced; /* revocations by which the peers' connections were judged */
    struct dkv_certificate_id own;
    struct peer_copy peers[LINKS_MAX]; /* in the order of the links */

    struct trust_position stored;
    uint64_t stored_at;
    struct state_file file;
    struct trust_position written; /* The job owns it while the file is busy. */

    struct buf warned; /* the sentences that were logged last, each with its NUL */
    uint64_t warned_at;
};

/* --- the file --- */

static int read_file(struct node *n, struct dkv_error *err)
{
    struct buf text = {0};
    enum checksum_result result;
    int status = state_file_read(datadir_fs(n->datadir), &STATE_CERTIFICATES, &text, &result);
    size_t skipped =
        trust_import(n->life->trust, (struct dkv_slice){text.data, text.len}, clock_wall_s());

    buf_fini(&text);
    if (skipped > 0)
        log_warn(
            "net", "certificate.file_damaged",
            "lines of the file CERTIFICATES are unreadable; peers and the storage restore them",
            LOG_U64("lines", skipped), LOG_END);
    if (status != DKV_OK && status != DKV_ENOENT)
        return dkv_error_set(err, status, "file CERTIFICATES in the data directory: %s",
                             status_text(status));
    return DKV_OK;
}

static int write_file(struct state_file *file, struct fs *fs)
{
    struct node_trust *t = container_of(file, struct node_trust, file);
    struct buf text = {0};
    int status;

    t->written = trust_export(t->trust, (struct trust_position){0}, &text);
    status = state_file_write(fs, file->kind, buf_to_text(&text));
    buf_fini(&text);
    return status;
}

static void on_written(struct state_file *file)
{
    struct node_trust *t = container_of(file, struct node_trust, file);

    t->stored = t->written;
    t->stored_at = t->now;
    trust_set_stored(t->trust, t->stored.revoked);
}

const struct state_file *node__trust_file(const struct node *n)
{
    return n->trust == NULL ? NULL : &n->trust->file;
}

static bool is_file_stale(const struct node_trust *t, struct trust_position position)
{
    uint64_t age = t->now - t->stored_at;

    return position.revoked > t->stored.revoked ||
           (position.events > t->stored.events && age >= SECOND) ||
           (position.sequence > t->stored.sequence && age >= HOUR);
}

/* --- peers --- */

/* A peer ignores a sender whose membership it has not learned yet, so all is sent again at growing
 * intervals. */
static void send_news(struct node *n, struct peer_copy *peer)
{
    struct node_trust *t = n->trust;
    struct trust_position position;
    struct buf lines = {0};

    if (t->now >= peer->resend_at) {
        uint64_t pause = t->now - peer->ready_at + SECOND;

        peer->sent = (struct trust_position){0};
        peer->resend_at = t->now + (pause < RESEND_MAX ? pause : RESEND_MAX);
    }
    position = trust_export(t->trust, peer->sent, &lines);
    if (lines.len == 0 || links_send(n->links, peer->id, FRAME_CERTIFICATES, &lines, false))
        peer->sent = position;
    buf_fini(&lines);
}

void node__send_trust(struct node *n, uint64_t reconnected)
{
    struct node_trust *t = n->trust;
    uint64_t id;

    for (uint32_t i = 0; t != NULL && (id = links_peer_at(n->links, i)) != 0; i++) {
        if (t->peers[i].id != id || id == reconnected)
            t->peers[i] = (struct peer_copy){.id = id, .ready_at = t->now};
        if (links_is_ready(n->links, id))
            send_news(n, &t->peers[i]);
    }
}

/* A removed node may still hold a valid certificate, and must not revoke those of the members. */
void node__receive_trust(struct node *n, uint64_t from, const struct blob *lines)
{
    if (n->trust != NULL && replica_member(n->replica, from) != NULL &&
        lines->len <= LINES_BYTES_MAX)
        (void)trust_import(n->life->trust, (struct dkv_slice){lines->bytes, lines->len},
                           clock_wall_s());
}

static void add_peer(void *rows, const struct dkv_certificate *certificate)
{
    trust_rows_add(rows, TRUST_PEER, certificate, 0);
}

static void list_voters(struct node *n)
{
    struct trust_voters voters = {0};
    const struct replica_member *member;

    for (size_t i = 0; (member = replica_member_at(n->replica, i)) != NULL; i++) {
        const struct dkv_certificate *shown = links_certificate(n->links, member->id);

        if (member->is_learner)
            continue;
        dkv_assert(voters.count < MEMBERS_MAX);
        voters.count++;
        if (member->id == n->header.member_id)
            voters.ids[voters.connected++] = n->trust->own;
        else if (shown != NULL)
            voters.ids[voters.connected++] = shown->id;
    }
    trust_set_voters(n->trust->trust, &voters);
}

static void follow_links(struct node *n)
{
    struct node_trust *t = n->trust;
    struct dkv_certificate_id own = trust_peer_id(t->trust);
    struct trust_rows rows = {0};

    links_renew(n->links, memcmp(&own, &t->own, sizeof(own)) != 0);
    t->own = own;
    list_voters(n);
    links_each_certificate(n->links, add_peer, &rows);
    trust_set_peers(t->trust, rows);
    node__send_trust(n, 0);
}

static void enforce(struct node *n, size_t revoked)
{
    n->trust->enforced = revoked;
    log_info("net", "certificate.revoked", "revocations are in force", LOG_U64("count", revoked),
             LOG_END);
    if (n->links != NULL)
        links_check_names(n->links);
}

/* --- warnings --- */

static void add_sentence(void *sentences, const char *sentence)
{
    buf_add(sentences, sentence, strlen(sentence) + 1);
}

static void warn(struct node *n)
{
    struct node_trust *t = n->trust;
    struct trust_rows rows = trust_report(t->trust, clock_wall_s());
    struct buf sentences = {0};

    trust_rows_warn(&rows, n->settings->node.name, add_sentence, &sentences);
    free(rows.rows);
    if (t->now >= t->warned_at + WARN_AGAIN) {
        buf_reset(&t->warned);
        t->warned_at = t->now;
    }
    for (size_t at = 0, size; at < sentences.len; at += size) {
        const char *sentence = (const char *)sentences.data + at;

        size = strlen(sentence) + 1;
        if (t->warned.len == 0 || memmem(t->warned.data, t->warned.len, sentence, size) == NULL)
            log_warn("net", "certificate.expiring", "a certificate must be replaced",
                     LOG_STR("err", sentence), LOG_END);
    }
    buf_fini(&t->warned);
    t->warned = sentences;
}

/* --- the start and the loop --- */

static void on_tick(evutil_socket_t fd, short what, void *arg)
{
    struct node *n = arg;
    struct node_trust *t = n->trust;
    struct trust_status status = trust_get_status(t->trust);

    (void)fd;
    (void)what;
    if (status.position.revoked > t->enforced)
        enforce(n, status.position.revoked);
    if (n->links != NULL)
        follow_links(n);
    if (n->stop != NODE_RUNNING)
        return;
    t->file.is_dirty |= !t->file.is_busy && is_file_stale(t, status.position);
    if (state_file_is_due(&t->file, n->env))
        state_file_submit(&t->file, n->env);
    if (t->now++ % SECOND == 0)
        warn(n);
}

int node__open_trust(struct node *n, struct dkv_error *err)
{
    int status;

    if (n->life->trust == NULL)
        return DKV_OK;
    status = n->datadir == NULL ? DKV_OK : read_file(n, err);
    if (status != DKV_OK)
        return status;
    node__list_certificates(n);
    n->trust = xcalloc(1, sizeof(*n->trust));
    n->trust->trust = n->life->trust;
    n->trust->file = (struct state_file){
        .kind = &STATE_CERTIFICATES, .write = write_file, .written = on_written};
    n->trust->file.is_dirty =
        n->datadir != NULL &&
        state_file_verify(datadir_fs(n->datadir), &STATE_CERTIFICATES) != CHECKSUM_INTACT;
    n->trust->own = trust_peer_id(n->life->trust);
    (void)event_add(node__new_event(n, -1, EV_PERSIST, on_tick),
                    &(struct timeval){.tv_usec = TICK_US});
    return DKV_OK;
}

void node__close_trust(struct node *n)
{
    struct node_trust *t = n->trust;
    struct trust_position position;

    if (t == NULL)
        return;
    position = trust_get_status(t->trust).position;
    if (n->datadir != NULL &&
        (position.revoked > t->stored.revoked || position.sequence > t->stored.sequence)) {
        if (state_file_report(&t->file, write_file(&t->file, datadir_fs(n->datadir))) == DKV_OK)
            on_written(&t->file);
    }
    buf_fini(&t->warned);
    free(t);
    n->trust = NULL;
}
