/* Tests on a word of eight bytes of text, as get_u64 reads it.  A byte is marked by its high bit.
 *
 * Pure functions; any thread. */
#ifndef BASE_WORD_H
#define BASE_WORD_H

#include <stddef.h>
#include <stdint.h>

enum { WORD_BYTES = sizeof(uint64_t) };

static inline uint64_t word_repeat(uint8_t byte)
{
    return byte * UINT64_C(0x0101010101010101);
}

/* Marks each byte that equals `byte`, and sets no other bit. */
static inline uint64_t word_mark_equal(uint64_t word, uint8_t byte)
{
    uint64_t difference = word ^ word_repeat(byte), low_bits = word_repeat(0x7f);

    return ~(((difference & low_bits) + low_bits) | difference | low_bits);
}

/* Marks each byte that is below a space or above a tilde. */
static inline uint64_t word_mark_unprintable(uint64_t word)
{
    uint64_t low_bits = word & word_repeat(0x7f);
    uint64_t from_space = low_bits + word_repeat(0x80 - ' '), above = low_bits + word_repeat(1);

    return (word | ~from_space | above) & word_repeat(0x80);
}

/* The index of the first marked byte, or WORD_BYTES if there is none. */
static inline size_t word_first_mark(uint64_t marks)
{
    return marks == 0 ? WORD_BYTES : (size_t)__builtin_ctzll(marks) / 8;
}

#endif
