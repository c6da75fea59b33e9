#include "base/recent.h"

#include <string.h>

#include "base/siphash.h"

#define AGAIN_US UINT64_C(60000000)

bool recent_is_news(struct recent *recent, const char *text, uint64_t now_us)
{
    /* The key needs no secrecy: to hide a line, one must find a second text for a given hash. */
    static const uint64_t key[2] = {0, 0};
    uint64_t hash = siphash13(text, strlen(text), key);
    unsigned i = 0;

    while (i < recent->count && recent->items[i].hash != hash)
        i++;
    if (i == recent->count) {
        i = recent->next++ % RECENT_MAX;
        recent->count += recent->count < RECENT_MAX;
    } else if (now_us < recent->items[i].at_us + AGAIN_US) {
        return false;
    }
    recent->items[i].hash = hash;
    recent->items[i].at_us = now_us;
    return true;
}
