/* Passwords, and the login of --user.  Each returns the exit code, and has said what is wrong. */
#ifndef CLI_CLIENT_LOGIN_H
#define CLI_CLIENT_LOGIN_H

#include "cli/client/client.h"

/* Gives the JSON with the name and the password, which dkv and etcd both take. */
int login_prepare(const struct args *args, char **body_out);
/* With --user, exchanges the password for the token of all later calls. */
int client_login(struct client *client);
/* Asks twice on a terminal, and otherwise reads standard input. */
int login_read_new_password(struct buf *password_out);

#endif
