#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/codec.h"
#include "base/xxh3.h"
#include "archive/store/envelope.h"

#define NAME "timeline/log/1"

enum { VERSION_AT = 4, NAME_HASH_AT = 56, CHECKSUM_AT = 64 };

static const char CONTENT[] = "a value that only the key reveals";
static const struct envelope_keys NO_KEY = {0};
static const struct envelope_keys OLD_KEY = {.encrypts = true, .count = 1, .items = {{1}}};
static const struct envelope_keys BOTH_KEYS = {.encrypts = true, .count = 2, .items = {{2}, {1}}};

static struct buf seal(const struct envelope_keys *keys)
{
    struct buf sealed = {0};

    assert_int_equal(
        envelope_seal(keys, NAME, (struct dkv_slice){CONTENT, sizeof(CONTENT)}, &sealed, NULL),
        DKV_OK);
    return sealed;
}

/* Takes the object.  `cause` is a part of the error, or NULL if it opens. */
static void check_open(const struct envelope_keys *keys, const char *name, struct buf sealed,
                       const char *cause)
{
    struct dkv_error err = {0};
    struct buf content = {0};

    assert_int_equal(envelope_open(keys, name, &sealed, &content, &err) == DKV_OK, cause == NULL);
    assert_int_equal(content.len, cause == NULL ? sizeof(CONTENT) : 0);
    if (cause == NULL)
        assert_memory_equal(content.data, CONTENT, sizeof(CONTENT));
    else
        assert_non_null(strstr(err.text, cause));
    buf_fini(&content);
    buf_fini(&sealed);
}

static void test_the_first_key_encrypts_and_all_decrypt(void **state)
{
    const struct envelope_keys reading = {.count = 1, .items = {{1}}};

    (void)state;
    check_open(&BOTH_KEYS, NAME, seal(&OLD_KEY), NULL);
    check_open(&OLD_KEY, NAME, seal(&BOTH_KEYS), "no key");
    check_open(&NO_KEY, NAME, seal(&OLD_KEY), "is encrypted");
    check_open(&OLD_KEY, NAME, seal(&NO_KEY), "is unencrypted");
    check_open(&reading, NAME, seal(&NO_KEY), NULL);
    check_open(&reading, NAME, seal(&OLD_KEY), NULL);
}

static void test_equal_contents_give_different_ciphertexts(void **state)
{
    struct buf one = seal(&OLD_KEY), other = seal(&OLD_KEY);

    (void)state;
    assert_null(memmem(one.data, one.len, "reveals", 7));
    assert_memory_not_equal(one.data + CHECKSUM_AT + 8, other.data + CHECKSUM_AT + 8, 16);
    check_open(&OLD_KEY, NAME, one, NULL);
    check_open(&OLD_KEY, NAME, other, NULL);
}

static void check_damage(const struct envelope_keys *keys)
{
    struct buf whole = seal(keys);

    for (size_t i = 0; i < whole.len; i++) {
        struct buf flipped = seal(keys), cut = seal(keys);

        flipped.data[i] ^= 1;
        check_open(keys, NAME, flipped, "altered");
        cut.len = i;
        check_open(keys, NAME, cut, "truncated");
    }
    buf_add_u8(&whole, 0);
    check_open(keys, NAME, whole, "altered");
    check_open(keys, "timeline/log/2", seal(keys), "swapped");
}

static void test_each_damage_has_its_cause(void **state)
{
    (void)state;
    check_damage(&NO_KEY);
    check_damage(&OLD_KEY);
}

static void test_a_header_with_a_matching_checksum(void **state)
{
    struct buf renamed = seal(&OLD_KEY), newer = seal(&OLD_KEY);

    (void)state;
    put_u64(renamed.data + NAME_HASH_AT, XXH3_64bits("x", 1));
    put_u64(renamed.data + CHECKSUM_AT, XXH3_64bits(renamed.data, CHECKSUM_AT));
    check_open(&OLD_KEY, "x", renamed, "altered");
    put_u16(newer.data + VERSION_AT, 2);
    put_u64(newer.data + CHECKSUM_AT, XXH3_64bits(newer.data, CHECKSUM_AT));
    check_open(&OLD_KEY, NAME, newer, "later version");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_first_key_encrypts_and_all_decrypt),
        cmocka_unit_test(test_equal_contents_give_different_ciphertexts),
        cmocka_unit_test(test_each_damage_has_its_cause),
        cmocka_unit_test(test_a_header_with_a_matching_checksum)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
