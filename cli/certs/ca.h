/* A certificate authority in a directory, for `dkvctl init` and dkv-make-certs.
 *
 *   ca.pem ca.key crl.pem ca.cluster   the CA, its revocation list, and its default cluster
 *   ca.index ca.serial ca.crlnumber    what it has signed and revoked, as `openssl ca` keeps it
 *   ca.cross                           each root, signed by the one before it (cross.h)
 *   NAME.pem NAME.key                  the newest certificate of a node or a client
 *
 * During a rotation the first three files hold several roots, the newest first.  These share the
 * index, which random serials allow, so the list of each has all revoked serials.
 *
 * Blocking.  Each change is on disk when its function returns.  Names and hosts have passed the
 * checks of names.h. */
#ifndef CLI_CERTS_CA_H
#define CLI_CERTS_CA_H

#include "cli/certs/x509.h"
#include "setup/files.h"

enum { CA_DEFAULT_DAYS = 3650 };
enum { CA_NAME_SIZE = 65, CA_DAYS_MAX = 250000, CA_ROOTS_MAX = 8 };

struct ca {
    struct path directory;
    struct x509_pair roots[CA_ROOTS_MAX]; /* A key that is lost is NULL. */
    size_t root_count;
    char cluster[CA_NAME_SIZE];
    struct buf index;
    int lock;
    bool is_new;
};

/* What a certificate is for.  For a new CA, only the last three count. */
struct ca_order {
    const char *name;
    enum x509_role role;
    const char *hosts; /* beside the name and loopback; NULL: those of the previous certificate */
    bool prefers_old_root; /* Not everybody trusts the newest one yet. */
    const char *cluster;
    int days; /* 0 for as long as the CA */
    bool is_rsa;
};

/* The newest certificate of a name. */
struct ca_holder {
    struct x509_pair pair;
    bool is_node, is_client;
    char cluster[CA_NAME_SIZE]; /* empty without a certificate */
    char *hosts;
};

/* Locks the directory.  It creates a missing CA unless `order` is NULL.  Close it in any case. */
int ca_open(struct ca *ca, const char *directory, const struct ca_order *order,
            struct dkv_error *err);
/* Opens an existing CA even if its key is lost. */
int ca_open_keyless(struct ca *ca, const char *directory, struct dkv_error *err);
void ca_close(struct ca *ca);

int ca_add_root(struct ca *ca, const struct ca_order *order, struct dkv_error *err);
int ca_drop_old_roots(struct ca *ca, struct dkv_error *err);
/* By its x509_key_id. */
bool ca_has_root(const struct ca *ca, const char *key_id);
bool ca_has_all_keys(const struct ca *ca);
/* The root that would sign: the newest, unless the order prefers an old one that still can. */
const struct x509_pair *ca_choose_root(const struct ca *ca, const struct ca_order *order);

void ca_find(const struct ca *ca, const char *name, struct ca_holder *holder_out);
void ca_holder_fini(struct ca_holder *holder);
bool ca_has_signed(const struct ca *ca, const char *name);
bool ca_has_serial(const struct ca *ca, const char *serial);
bool ca_is_revoked(const struct ca *ca, const char *serial);
enum ca_state { CA_VALID = 'V', CA_REVOKED = 'R' };
/* Gives the serials of a name, or of all for NULL, the oldest first and each with a line feed. */
char *ca_list_serials(const struct ca *ca, enum ca_state state, const char *name);
/* Whether the newest certificate meets the order, and will still be valid in `days`. */
bool ca_is_current(const struct ca *ca, const struct ca_order *order, int days);

int ca_issue(struct ca *ca, const struct ca_order *order, struct dkv_error *err);
/* Adds a certificate that the index may lack.  The next change writes it. */
void ca_adopt(struct ca *ca, const char *name, const char *serial);
/* Revokes all certificates that were issued for the name. */
int ca_revoke(struct ca *ca, const char *name, struct dkv_error *err);
/* Signs the revocation list again.  That of 0.4 may expire before its CA. */
int ca_renew_list(struct ca *ca, struct dkv_error *err);

#endif
