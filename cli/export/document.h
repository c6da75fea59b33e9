/* An export as env or JSON.  It collects in a temporary file, so that nothing is printed unless the
 * format holds every key.  Each function returns an exit code, and has said why it failed. */
#ifndef CLI_EXPORT_DOCUMENT_H
#define CLI_EXPORT_DOCUMENT_H

#include <stdio.h>

#include "cli/export/json_tree.h"

/* In the order of the choices of --format. */
enum export_format { EXPORT_DKV, EXPORT_ENV, EXPORT_JSON };

/* The keys whose values some reader of .env files gets wrong. */
struct export_misread {
    uint64_t count;
    struct buf first;
};

struct export_document {
    enum export_format format;
    size_t prefix_len;
    bool can_use_directory; /* set it after opening if an error may advise --dir */
    FILE *spool;
    struct export_tree tree;
    struct buf text;
    struct export_misread by_docker, by_dotenv;
    uint64_t skipped_folders;
};

/* Close the document even if this fails. */
int export_document_open(struct export_document *document, enum export_format format, bool is_typed,
                         size_t prefix_len);
/* Keys come in byte order, with their prefix. */
int export_document_add(struct export_document *document, struct dkv_slice key,
                        struct dkv_slice value);
int export_document_print(struct export_document *document);
void export_document_close(struct export_document *document);

#endif
