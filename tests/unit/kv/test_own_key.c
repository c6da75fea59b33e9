/* The tokens: a key that is replicated like a user's, and no user has. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/blob.h"
#include "base/buf.h"
#include "base/mem.h"
#include "fake_store.h"
#include "kv/machine/machine.h"

#define TOKENS ((struct dkv_slice){KV_KEY_TOKENS, sizeof(KV_KEY_TOKENS) - 1})

struct fixture {
    struct fake_store *store;
    struct kv_machine *machine;
    struct buf said; /* what the machine tells of the tokens */
    uint64_t index;
    struct kv_result result;
};

static void note_tokens(void *ctx, uint64_t revision, struct dkv_slice value)
{
    struct buf *said = ctx;

    buf_addf(said, "%llu=%.*s;", (unsigned long long)revision, (int)value.len,
             value.len == 0 ? "" : (const char *)value.data);
}

static void wait_for_store(void *ctx)
{
    (void)fake_store_run(ctx);
}

static void open_machine(struct fixture *f)
{
    struct kv_machine_config config = {.hash_key = {1, 2},
                                       .home = {.cluster_id = {7}},
                                       .wait = wait_for_store,
                                       .wait_ctx = f->store,
                                       .tokens = note_tokens,
                                       .tokens_ctx = &f->said};
    struct dkv_error err = {0};

    if (kv_machine_open(&f->store->base, NULL, &config, &f->machine, &err) != DKV_OK)
        fail_msg("%s", err.text);
}

static int setup(void **state)
{
    struct fixture *f = xcalloc(1, sizeof(*f));

    f->store = fake_store_new();
    (void)buf_reserve(&f->said, 1);
    open_machine(f);
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    kv_machine_close(&f->machine);
    fake_store_free(f->store);
    buf_fini(&f->said);
    free(f);
    return 0;
}

/* version: 0 for that of this build.  A storage that fails gets the same entry again. */
static enum kv_outcome write_key(struct fixture *f, enum kv_op op, struct dkv_slice key,
                                 const char *value, uint8_t version)
{
    struct kv_command command = {.op = op, .key = key, .value = {value, strlen(value)}};
    struct blob *blob = kv_command_encode(&command);
    struct raft_entry entry = {.index = ++f->index, .term = 1, .type = RAFT_ENTRY_DATA};
    struct kv_batch batch = {.entries = &entry, .count = 1, .results = &f->result};
    int status;

    if (version != 0)
        blob->bytes[0] = version;
    entry.data = blob->bytes;
    entry.len = blob->len;
    status = kv_machine_apply(f->machine, &batch);
    if (status == DKV_EUNAVAIL) {
        assert_int_equal(f->said.len, 0);
        status = kv_machine_apply(f->machine, &batch);
    }
    assert_int_equal(status, DKV_OK);
    blob_unref(blob);
    return f->result.outcome;
}

static void assert_said(struct fixture *f, const char *wanted)
{
    assert_int_equal(f->said.len, strlen(wanted));
    assert_memory_equal(f->said.data, wanted, f->said.len);
    buf_reset(&f->said);
}

static void test_a_change_is_told_and_counts_as_no_key(void **state)
{
    struct fixture *f = *state;
    struct kv_digest before;

    write_key(f, KV_OP_PUT, (struct dkv_slice){"access", 6}, "v", 0);
    assert_said(f, "");
    before = kv_machine_state(f->machine)->digest;
    assert_int_equal(write_key(f, KV_OP_PUT, TOKENS, "one", 0), KV_OUTCOME_CREATED);
    assert_int_equal(write_key(f, KV_OP_PUT, TOKENS, "two", 0), KV_OUTCOME_REPLACED);
    assert_said(f, "2=one;3=two;");
    assert_true(kv_machine_state(f->machine)->keys == 1);
    assert_true(kv_machine_state(f->machine)->digest.low != before.low);
    f->store->fail_apply = DKV_EUNAVAIL;
    assert_int_equal(write_key(f, KV_OP_DELETE, TOKENS, "", 0), KV_OUTCOME_DELETED);
    assert_said(f, "4=;");
    assert_true(kv_machine_state(f->machine)->keys == 1);
    assert_true(kv_machine_state(f->machine)->digest.low == before.low);
}

static void test_a_start_tells_what_is_stored(void **state)
{
    struct fixture *f = *state;

    write_key(f, KV_OP_PUT, TOKENS, "one", 0);
    for (int late = 0; late < 2; late++) {
        buf_reset(&f->said);
        kv_machine_close(&f->machine);
        f->store->late = late == 1;
        open_machine(f);
        assert_said(f, "1=one;");
    }
}

/* 0.1 let a client delete a key of any bytes, and the log may have that. */
static void test_an_old_deletion_does_not_reach_it(void **state)
{
    struct fixture *f = *state;

    write_key(f, KV_OP_PUT, TOKENS, "one", 0);
    assert_int_equal(write_key(f, KV_OP_DELETE, TOKENS, "", 1), KV_OUTCOME_NOT_FOUND);
    assert_said(f, "1=one;");
    assert_int_equal(write_key(f, KV_OP_DELETE, TOKENS, "", 2), KV_OUTCOME_DELETED);
}

#define WITH(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH(test_a_change_is_told_and_counts_as_no_key),
        WITH(test_a_start_tells_what_is_stored),
        WITH(test_an_old_deletion_does_not_reach_it),
    };

    return cmocka_run_group_tests_name("kv/own_key", tests, NULL, NULL);
}
