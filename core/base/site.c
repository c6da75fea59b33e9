/* Nothing else may be in this file: the linker leaves it out if a program has its own site_pass(). */
#include "base/site.h"

void site_pass(const char *name)
{
    (void)name;
}
