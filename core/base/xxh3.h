/* xxHash with the vector instructions of this CPU, for the core. */
#ifndef BASE_XXH3_H
#define BASE_XXH3_H

#include "common/xxh3.h"

#endif
