/* The build fills every local variable with zeros (-ftrivial-auto-var-init).  For a large one in a
 * function that runs in every turn this takes longer than the function itself.  SCRATCH before its
 * type leaves it out.  Use it only where a profile shows the cost, and where it is plain to see that
 * everything is written before it is read. */
#ifndef COMMON_SCRATCH_H
#define COMMON_SCRATCH_H

#if __has_attribute(uninitialized)
#define SCRATCH __attribute__((uninitialized))
#else
#define SCRATCH
#endif

#endif
