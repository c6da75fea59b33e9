/* Logs which limit a request has met.  etcd's clients compare the texts of errors, so the answer
 * cannot say it.  Each limit has its own rate limit in the log.  Any serving thread; nothing fails. */
#ifndef API_ETCD_LIMIT_LOG_H
#define API_ETCD_LIMIT_LOG_H

struct service;

/* Logs nothing if the status stands for no limit. */
void etcd_log_limit(const struct service *service, int status);
/* The HTTP server has refused a body on the gateway. */
void etcd_log_body_limit(void);

#endif
