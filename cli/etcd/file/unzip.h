/* Unpacks a zip file with one deflated entry, as k3s and RKE2 write their compressed snapshots. */
#ifndef CLI_ETCD_FILE_UNZIP_H
#define CLI_ETCD_FILE_UNZIP_H

#include <stdio.h>

#define UNZIP_MAGIC "PK\3\4"

/* `zip` can seek, and `to` is a spool (files/spool.h).  Returns the exit code, and has said why it
 * failed.  `name` is only for messages. */
int unzip(FILE *zip, const char *name, FILE *to);

#endif
