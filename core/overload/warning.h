/* Tells the operator which limit clients have reached.  Any thread; nothing fails. */
#ifndef OVERLOAD_WARNING_H
#define OVERLOAD_WARNING_H

#include "overload/pool.h"

enum { OVERLOAD_WARNING_SIZE = 320 };

/* Writes a sentence for each pool that was full in the last seconds.  Each names a client. */
void overload_describe_full(struct overload *overload, uint64_t now_us, size_t size,
                            char *text_out);
/* Logs that a request ends because the pool did not admit it, at once or in time, and the reason of
 * the holder's last wait.  Each kind of pool has its own rate limit in the log. */
void overload_log_refusal(const struct pool *pool, const struct pool_holder *holder);
/* pool_admits for a request that cannot wait.  It logs a refusal. */
bool overload_admit_or_log(struct pool *pool, struct pool_holder *holder, uint64_t amount);
/* Writes the limit and the reason of a refusal for its client.  It names no other client. */
void overload_describe_refusal(const struct pool *pool, const struct pool_holder *holder,
                               size_t size, char *text_out);
/* Logs that the holder's connection is closed to make room in the pool. */
void overload_log_close(const struct pool *pool, const struct pool_holder *holder,
                        const char *reason);

#endif
