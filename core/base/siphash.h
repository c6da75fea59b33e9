/* SipHash for the core, which includes nothing else from the folder plugins. */
#ifndef BASE_SIPHASH_H
#define BASE_SIPHASH_H

#include "common/siphash.h"

#endif
