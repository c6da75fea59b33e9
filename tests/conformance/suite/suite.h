/* The frame of the conformance suites of plugins: numbered cases, each run in a process of its own, so
 * that a plugin which crashes or hangs fails one case and spoils none; results as TAP.
 *
 * A check that fails ends the case's process at once, from whatever thread: there is nothing to
 * clean up that the parent does not clean up anyway. */
#ifndef SUITE_H
#define SUITE_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "dkv/storage.h"

#ifdef DKV_SANITIZED
#define SUITE_SANITIZED true
#else
#define SUITE_SANITIZED false
#endif

struct suite_case {
    unsigned number; /* A case keeps its number, because --only selects by it. */
    const char *sentence;
    void (*run)(void);
    uint32_t caps; /* what the store must offer for it to mean anything */
};

/* What a kind of plugin is checked with. */
struct suite_kind {
    const char *section;                      /* of dkv.conf */
    const struct suite_case *const *groups;   /* ends with NULL; each group with a NULL sentence */
    void (*probe)(void);                      /* in a child; reports a struct suite_probed */
    void (*before)(void), (*after)(void);     /* a case, in its process; each may be NULL */
    const char *(*capability)(uint32_t caps); /* the name of one of those */
    unsigned stall_seconds; /* how long a case may take from one check to the next */
};
extern const struct suite_kind storage_kind, transport_kind, archive_kind;

struct suite_probed {
    uint32_t caps;
    uint32_t is_slow;
};

struct suite {
    const char *spec;      /* "lmdb", "delay(lmdb)" */
    const char *conf_path; /* dkv.conf of the case that runs */
    const char *folder;    /* node.data_dir in it, empty when the case starts */
    char node[32];         /* name of the node; a server gives each a space of its own */
    uint64_t seed, kills_max;
    uint32_t caps;
    bool is_long, is_slow;
};
extern struct suite suite;

/* dkv.conf for the plugin, with what the command line says, and this line or NULL. */
void suite_write_conf(const char *line);

/* From now on, or no longer, dkv.conf has the options that the command line gives as "stranger.key=value" in
 * the place of the usual ones.  False if there are none. */
bool suite_be_stranger(bool is_stranger);

/* How much work a case does: `usual`, less for a slow build or store, more with --long. */
uint64_t suite_amount(uint64_t usual);

/* What matters for the plugin around it matters for the inner one, which has a run of its own. */
bool suite_is_decorated(void);

/* Another node, which has no content yet. */
void suite_rename_node(void);

/* What this process has in memory. */
uint64_t memory_kb(void);
/* Returns the size of the files below a directory. */
uint64_t disk_kb(const char *path);
void remove_tree(const char *path);
/* Returns a number that grows by one with each thread of this process. */
unsigned count_threads(void);

void suite_fail(const char *file, int line, const char *fmt, ...) DKV_PRINTF(3, 4)
    __attribute__((noreturn));
/* Ends the case as skipped, with the reason. */
void suite_skip(const char *fmt, ...) DKV_PRINTF(1, 2) __attribute__((noreturn));
/* A line that explains the result, in the output. */
void suite_note(const char *fmt, ...) DKV_PRINTF(1, 2);
/* What the case does next; the last of these are printed when it fails. */
void suite_trail(const char *what);
const char *suite_status_text(int status);

#define FAIL(...)               suite_fail(__FILE__, __LINE__, __VA_ARGS__)
#define CHECK(condition)        ((condition) ? (void)0 : suite_fail(__FILE__, __LINE__, "%s", #condition))
#define CHECK_EQ(got, want)     suite_check_equal(__FILE__, __LINE__, #got, got, want)
#define CHECK_INT(got, want)    suite_check_int(__FILE__, __LINE__, #got, got, want)
#define CHECK_STATUS(got, want) suite_check_status(__FILE__, __LINE__, #got, got, want)

void suite_check_equal(const char *file, int line, const char *what, uint64_t got, uint64_t want);
void suite_check_int(const char *file, int line, const char *what, long long got, long long want);
void suite_check_status(const char *file, int line, const char *what, int got, int want);

#endif
