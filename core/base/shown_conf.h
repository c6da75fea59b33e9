/* The text of this process's configuration, as GET /config shows it.  Any thread. */
#ifndef BASE_SHOWN_CONF_H
#define BASE_SHOWN_CONF_H

#include "base/buf.h"

/* Takes the text, which is from malloc, or NULL. */
void shown_conf_set(char *text);
/* Appends it, if there is one. */
void shown_conf_read(struct buf *to);

#endif
