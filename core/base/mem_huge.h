/* Huge pages for large allocations of base/mem.h.  Any thread. */
#ifndef BASE_MEM_HUGE_H
#define BASE_MEM_HUGE_H

#include <stddef.h>

/* For memory that is about to be filled: one page fault for 2 MiB instead of 512, of which each costs
 * microseconds in a virtual machine.  It is only advice. */
void mem_advise_huge(void *p, size_t size);

#endif
