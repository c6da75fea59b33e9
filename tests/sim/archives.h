/* The archive of a plan with `archive 1`. Each call does nothing in other plans. */
#ifndef SIM_ARCHIVES_H
#define SIM_ARCHIVES_H

#include "world.h"

void archives_configure(struct world *w, struct replica_config *config);
/* Long after the last request and the last fault. */
void archives_check_end(struct world *w);
void archives_free(struct world *w);

#endif
