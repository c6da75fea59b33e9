/* What the makers of plans share. */
#ifndef SIM_MAKE_PLAN_H
#define SIM_MAKE_PLAN_H

#include "base/rng.h"
#include "plan.h"

static inline uint64_t between(struct rng *rng, uint64_t min, uint64_t max)
{
    return min + rng_below(rng, max - min + 1);
}

/* Replaces the faults of the plan by those of the profile `ttls`. */
void plan_make_ttls(struct rng *rng, struct plan *plan);

#endif
