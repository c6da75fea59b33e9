/* Masks the secrets that can be recognized inside other text: the credentials of a URL,
 * USER:PASSWORD@HOST, password=... of a connection string, private keys, and tokens of dkv.
 *
 * Pure functions; any thread.  They work in place and never make the text longer. */
#ifndef BASE_REDACT_H
#define BASE_REDACT_H

#include "dkv/types.h"

/* For a sentence, in which a space ends a secret. */
void redact_message(char *text);
/* For one value, in which a secret may contain spaces. */
void redact_value(char *text);
/* Only tokens: each becomes dkv_***. */
void redact_tokens(char *text);
/* For any bytes: how many of them come before the secret part of a token of dkv or of a JWT. */
size_t redact_len_before_token(struct dkv_slice bytes);

#endif
