/* The file TRANSPORT: how far the peer port was open without authentication at the last start.
 *
 * Blocking; at the start, and where the configuration is read. */
#ifndef DATADIR_EXPOSURE_H
#define DATADIR_EXPOSURE_H

#include "base/exposure.h"
#include "base/fs.h"

/* DKV_ENOENT: the last start was by a release that did not write it.  DKV_ECORRUPT, or a status of
 * files. */
int datadir_read_exposure(struct fs *fs, enum exposure *exposure_out);
/* Replaces the file durably, unless it says so already. */
int datadir_write_exposure(struct fs *fs, enum exposure exposure);

#endif
