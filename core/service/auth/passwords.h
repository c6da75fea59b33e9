/* Private to core/service: the queue of passwords that wait to be hashed, one at a time, on the
 * backend's thread. */
#ifndef SERVICE_AUTH_PASSWORDS_H
#define SERVICE_AUTH_PASSWORDS_H

#include "service/auth/users.h"

/* An operation.  The caller has set the job's password, salt, and for a login its user.
 * SERVICE_EPASSWORDS_BUSY: the queue is full, or the login would wait too long. */
void passwords__derive(struct service_op *op, struct service_password *job, service_done_fn *done);
/* After a login's job: says whether the password was right. */
void passwords__record(struct service *service, const struct service_password *job, bool is_right);
/* Sends the delayed refusals, and starts what is due.  Returns whether anything still waits. */
bool passwords__sweep(struct service *service);
void passwords__make_salt(const struct service *service, char salt_out[ACCESS_SALT_LEN + 1]);
/* The backend must not complete its hash any more. */
void passwords__cancel(struct service *service);
void passwords__free(struct service *service);

#endif
