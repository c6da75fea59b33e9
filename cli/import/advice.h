/* What to do with a file that cannot be read.  A format is advised only after a trial on the first
 * window, so that the advice works.  Call these before any text is taken. */
#ifndef CLI_IMPORT_ADVICE_H
#define CLI_IMPORT_ADVICE_H

#include "cli/import/reader.h"

#define IMPORT_DIRECTORY_ADVICE                                                                    \
    "to store the whole file as one key, as for YAML, TOML or nginx.conf, put it into a "          \
    "directory, and give that to \"dkvctl apply\""

/* Whether the file has a line [section], or a name such as app.yaml. */
bool advice_suits_directory(const struct import_reader *reader);
/* Fails for a file in which no format was recognized, and returns false. */
bool advice_refuse_unknown(struct import_reader *reader);

#endif
