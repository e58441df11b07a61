/* CRC-32C (Castagnoli, reflected, init and xorout 0xffffffff), resumable: crc32c(crc32c(0, a), b) == crc32c(0, ab).
 * This is what etcd's WAL, .snap files and hashes use (wal.md, "CRC chain"; bbolt.md). */
#ifndef BASE_CRC32C_H
#define BASE_CRC32C_H

#include <stddef.h>
#include <stdint.h>

uint32_t crc32c(uint32_t crc, const void *data, size_t len);

/* Computes crc32c(0, ab) from crc32c(0, a), crc32c(0, b) and the length of b. Takes under 1 µs for any length. */
uint32_t crc32c_join(uint32_t a, uint32_t b, uint64_t b_len);

/* Like crc32c, but without the CPU's CRC instruction. It is public so that a test can compare the two. */
uint32_t crc32c_portable(uint32_t crc, const void *data, size_t len);

#endif
