/* Reads S3's XML as a sequence of elements, with expat. */
#ifndef S3_XML_H
#define S3_XML_H

#include <stdbool.h>

#include "dkv/types.h"

enum { XML_TEXT_SIZE = 8192 };

/* Called at the end of each element, with a path such as "/Error/Code". */
typedef void xml_element_fn(void *ctx, const char *path, const char *text);

/* False if the document is not well-formed, has a DTD, or has too long a path or text. */
bool xml_read(struct dkv_slice document, xml_element_fn *element, void *ctx);

#endif
