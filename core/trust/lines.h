/* Revocations and clients as lines of text, for the file CERTIFICATES, for peers and for the
 * replicated record (docs/internals/formats.md).  Each line stands alone, so damage costs only that line.
 * Pure functions. */
#ifndef TRUST_LINES_H
#define TRUST_LINES_H

#include "base/buf.h"
#include "trust/clients.h"

enum { SERIAL_TEXT_SIZE = 2 * DKV_SERIAL_BYTES + 1, KEY_TEXT_SIZE = 2 * DKV_KEY_HASH_BYTES + 1 };
enum { LINES_BYTES_MAX = 2 << 20 /* holds full lists */ };

enum line_kind { LINE_END, LINE_REVOKED, LINE_CLIENT, LINE_UNREADABLE };

void lines_add_revoked(struct buf *to, const struct dkv_certificate_id *id);
void lines_add_client(struct buf *to, const struct client_entry *entry);
/* Removes the first line from `text`.  LINE_REVOKED fills only certificate.id. */
enum line_kind lines_next(struct dkv_slice *text, struct client_entry *entry_out);

/* Makes what a plugin or a peer has described fit for a line, for JSON and for a terminal. */
void lines_sanitize(struct dkv_certificate *certificate);
/* As OpenSSL prints it.  The result lies within `text`. */
const char *lines_format_serial(const struct dkv_certificate_id *id, char text[SERIAL_TEXT_SIZE]);
/* Reads 1 to 2 * size hex digits of either case as a big-endian number. */
bool lines_parse_hex(struct dkv_slice digits, size_t size, uint8_t *bytes_out);

#endif
