/* Reads the key of access.jwt_key_file. */
#ifndef OS_JWT_FILE_H
#define OS_JWT_FILE_H

#include "access/jwt.h"
#include "conf/conf.h"

/* NULL if none is set, or after adding an error to the conf. */
struct jwt_key *jwt_file_read(struct conf *conf);
void jwt_file_check(struct conf *conf);

#endif
