/* Passwords.  A user's bearer secret is derived from the bcrypt hash of the password, and the table
 * stores only the salt and the SHA-256 of that secret.  So a login writes nothing, its secret is
 * valid on all nodes, and no copy of the table allows one (docs/internals/decisions/0049-users.md).
 *
 * Any thread. */
#ifndef ACCESS_PASSWORD_H
#define ACCESS_PASSWORD_H

#include "access/secret.h"

enum {
    ACCESS_PASSWORD_MAX = 72, /* bcrypt reads no further */
    ACCESS_SALT_LEN = 45      /* bcrypt's version, cost and salt, and 16 more random characters */
};

struct access_verifier {
    char salt[ACCESS_SALT_LEN + 1];
    struct access_hash hash;
};

/* Turns ACCESS_SALT_LEN random bytes into a salt, in place. */
void access_salt_encode(char salt[ACCESS_SALT_LEN + 1]);
void access_salt_make(char salt_out[ACCESS_SALT_LEN + 1]);
/* Also refuses a cost at which one hash would take seconds. */
bool access_salt_is_valid(const char *salt);

/* Takes some 50 ms, so it must not run on an event loop.  False if libcrypt has no bcrypt. */
bool access_password_derive(const char *password, const char *salt,
                            char secret_out[ACCESS_SECRET_LEN + 1]);
/* Makes the verifier of a password of which only the bcrypt hash is known.  False if it is none. */
bool access_verifier_from_bcrypt(struct dkv_slice bcrypt, struct access_verifier *verifier_out);

#endif
