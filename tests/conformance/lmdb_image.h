/* A data.mdb with every kind of page and with old copies of them, for the tests that corrupt it. */
#ifndef LMDB_IMAGE_H
#define LMDB_IMAGE_H

#include "lmdb_fixture.h"

enum { KEYS = 160, KEY_MAX = 1200, VALUE_MAX = 9000, ROUNDS = 8, PAGES_MAX = 4096 };
enum kind { META, CATALOG, BRANCH, LEAF, OVERFLOW, FREE_LIST, KINDS };

/* The index of each key's newest put; 0: it is absent. */
struct content {
    uint64_t index;
    uint64_t written[KEYS];
};

struct image {
    uint8_t *bytes;
    size_t size;
    struct map map;
    struct content newest, previous; /* what the two meta pages lead to */
    uint64_t pages[KINDS][PAGES_MAX];
    size_t counts[KINDS];
    unsigned depth;
};

extern char keys[KEYS][KEY_MAX];

void keys_make(void);          /* before everything else */
int image_setup(void **state); /* in place of fixture_setup() */
struct dkv_slice value_at(unsigned key, uint64_t index);
int commit_round(struct fixture *f, struct content *content, uint64_t seed);
int file_open(const struct fixture *f);
/* Fills a zeroed image, whose bytes the caller frees, and leaves the store closed. */
void image_make(struct fixture *f, struct image *image);
void image_read(struct fixture *f, struct image *image); /* the same, of the open store as it is */
uint64_t dice_roll(uint64_t *dice);
size_t offset_pick(const struct image *image, enum kind kind, uint64_t *dice);

#endif
