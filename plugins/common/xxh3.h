/* xxHash for code that hashes whole values. Distributions build the library for the oldest CPU of
 * an architecture; its dispatcher takes the vector instructions of this one, with the same results. */
#ifndef COMMON_XXH3_H
#define COMMON_XXH3_H

#include <xxhash.h>

#ifdef HAVE_XXH3_DISPATCH
#include <xxh_x86dispatch.h>
#endif

#endif
