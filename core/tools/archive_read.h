/* dkvd --archive-list and --archive-extract. They read the bucket of archive.url, and need neither
 * a node nor its data. The texts are those of the command line, or NULL. Each returns an exit code. */
#ifndef TOOLS_ARCHIVE_READ_H
#define TOOLS_ARCHIVE_READ_H

struct conf;

int archive_list_main(struct conf *conf, const char *timeline);
int archive_extract_main(struct conf *conf, const char *file, const char *revision,
                         const char *time, const char *timeline);

#endif
