/* Reads a directory as records: each file is one, with its relative path as the key. */
#ifndef CLI_IMPORT_DIRECTORY_H
#define CLI_IMPORT_DIRECTORY_H

#include "cli/import/reader.h"

/* It skips names that begin with a dot, and follows only links that stay in the directory.  False
 * if a file is bad; source.error then names it and the cause. */
bool import_directory(struct import_reader *reader, const char *path);

#endif
