/* Two implementations of CRC-32C: the CPU instruction (SSE4.2 or ARMv8 CRC), detected once, and a portable
 * table-driven fallback ("slicing by 8"). */
#include "base/crc32c.h"

#include <stdbool.h>
#include <string.h>

#if defined(__x86_64__)
#include <nmmintrin.h>
#define WITH_INSTRUCTION __attribute__((target("sse4.2")))
#define crc_word _mm_crc32_u64
#define crc_byte _mm_crc32_u8
#elif defined(__aarch64__) && !defined(__clang__)
#include <arm_acle.h>
#include <sys/auxv.h>
#define WITH_INSTRUCTION __attribute__((target("+crc")))
#define crc_word(crc, word) __crc32cd((uint32_t)(crc), word)
#define crc_byte __crc32cb
#endif

static const uint32_t polynomial = 0x82f63b78; /* 0x1edc6f41 reflected */
static uint32_t tables[8][256];
static uint32_t behind[64]; /* behind[i] = x^(8 * 2^i), the factor that shifts a CRC by 2^i bytes */

#ifdef WITH_INSTRUCTION
/* The CRC instruction has a latency of three cycles, but one can start in every cycle. So long input is processed as
 * three interleaved lanes. Their CRCs are then combined with behind_lane, which shifts a CRC by one lane's length. */
enum { LANE_SHIFT = 8, LANE = 1 << LANE_SHIFT };
static uint32_t behind_lane[4][256];
static bool has_instruction;

static bool find_instruction(void)
{
#ifdef __x86_64__
    __builtin_cpu_init();
    return __builtin_cpu_supports("sse4.2");
#else
    enum { CRC32 = 1 << 7 };
    return (getauxval(AT_HWCAP) & CRC32) != 0;
#endif
}
#endif

/* Multiplies two polynomials over GF(2), modulo the CRC polynomial. They are reflected: the highest bit is x^0. */
static uint32_t multiply(uint32_t a, uint32_t b)
{
    uint32_t product = 0;
    for (; a != 0; a <<= 1) {
        product ^= a >> 31 ? b : 0;
        b = b >> 1 ^ (b & 1 ? polynomial : 0);
    }
    return product;
}

/* Runs before main, so that no call has to check whether the tables are initialized. */
__attribute__((constructor)) static void crc32c_prepare(void)
{
    for (uint32_t i = 0; i < 256; i++) {
        uint32_t c = i;
        for (int bit = 0; bit < 8; bit++) {
            c = c >> 1 ^ (c & 1 ? polynomial : 0);
        }
        tables[0][i] = c;
    }
    for (uint32_t i = 0; i < 256; i++) {
        for (int t = 1; t < 8; t++) {
            tables[t][i] = tables[t - 1][i] >> 8 ^ tables[0][tables[t - 1][i] & 0xff];
        }
    }
    behind[0] = (uint32_t)1 << 23;
    for (int i = 1; i < 64; i++) {
        behind[i] = multiply(behind[i - 1], behind[i - 1]);
    }
#ifdef WITH_INSTRUCTION
    for (uint32_t i = 0; i < 4 * 256; i++) {
        behind_lane[i / 256][i % 256] = multiply(behind[LANE_SHIFT], i % 256 << i / 256 * 8);
    }
    has_instruction = find_instruction();
#endif
}

#ifdef WITH_INSTRUCTION
static uint32_t before_lane(uint32_t crc)
{
    return behind_lane[0][crc & 0xff] ^ behind_lane[1][crc >> 8 & 0xff] ^ behind_lane[2][crc >> 16 & 0xff] ^
           behind_lane[3][crc >> 24];
}

WITH_INSTRUCTION static uint32_t crc_lanes(uint32_t crc, const uint8_t *p)
{
    uint64_t a = crc, b = 0, c = 0;
    for (size_t i = 0; i < LANE; i += 8) {
        uint64_t words[3];
        memcpy(&words[0], p + i, 8);
        memcpy(&words[1], p + i + LANE, 8);
        memcpy(&words[2], p + i + 2 * (size_t)LANE, 8);
        a = crc_word(a, words[0]);
        b = crc_word(b, words[1]);
        c = crc_word(c, words[2]);
    }
    return before_lane(before_lane((uint32_t)a) ^ (uint32_t)b) ^ (uint32_t)c;
}

WITH_INSTRUCTION static uint32_t crc_instruction(uint32_t crc, const uint8_t *p, size_t len)
{
    for (; len >= 3 * (size_t)LANE; p += 3 * (size_t)LANE, len -= 3 * (size_t)LANE) {
        crc = crc_lanes(crc, p);
    }
    uint64_t c = crc;
    for (; len >= 8; p += 8, len -= 8) {
        uint64_t word;
        memcpy(&word, p, 8);
        c = crc_word(c, word);
    }
    uint32_t rest = (uint32_t)c;
    for (; len > 0; p++, len--) {
        rest = crc_byte(rest, *p);
    }
    return rest;
}
#endif

static uint32_t word_le(const uint8_t *p)
{
    return (uint32_t)p[0] | (uint32_t)p[1] << 8 | (uint32_t)p[2] << 16 | (uint32_t)p[3] << 24;
}

static uint32_t crc_tables(uint32_t crc, const uint8_t *p, size_t len)
{
    for (; len >= 8; p += 8, len -= 8) {
        uint32_t low = crc ^ word_le(p);
        uint32_t high = word_le(p + 4);
        crc = tables[7][low & 0xff] ^ tables[6][low >> 8 & 0xff] ^ tables[5][low >> 16 & 0xff] ^ tables[4][low >> 24] ^
              tables[3][high & 0xff] ^ tables[2][high >> 8 & 0xff] ^ tables[1][high >> 16 & 0xff] ^
              tables[0][high >> 24];
    }
    for (; len > 0; p++, len--) {
        crc = crc >> 8 ^ tables[0][(crc ^ *p) & 0xff];
    }
    return crc;
}

uint32_t crc32c_portable(uint32_t crc, const void *data, size_t len)
{
    return ~crc_tables(~crc, data, len);
}

uint32_t crc32c(uint32_t crc, const void *data, size_t len)
{
#ifdef WITH_INSTRUCTION
    if (has_instruction) {
        return ~crc_instruction(~crc, data, len);
    }
#endif
    return crc32c_portable(crc, data, len);
}

uint32_t crc32c_join(uint32_t a, uint32_t b, uint64_t b_len)
{
    for (unsigned i = 0; b_len != 0; i++, b_len >>= 1) {
        a = b_len & 1 ? multiply(behind[i], a) : a;
    }
    return a ^ b;
}
