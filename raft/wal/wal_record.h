/* Encodes and decodes WAL frames, without any I/O (wal.md "Record framing", "CRC chain"). */
#ifndef RAFT_WAL_WAL_RECORD_H
#define RAFT_WAL_WAL_RECORD_H

#include "base/bytes.h"

enum wal_record_type {
    WAL_RECORD_METADATA = 1,
    WAL_RECORD_ENTRY = 2,
    WAL_RECORD_STATE = 3,
    WAL_RECORD_CRC = 4,
    WAL_RECORD_SNAPSHOT = 5,
};

struct wal_record {
    uint64_t type;
    uint32_t crc;
    struct bytes data; /* a view; data pointer NULL if the field is absent */
};

/* A frame is a length word, a record header, the data, and padding to a multiple of 8. This bounds the first two. */
#define WAL_RECORD_HEAD_MAX 40

/* Writes the length word and the record header. The caller computes `crc`, which covers only the data. Without
 * with_data, the data field is omitted. Returns the bytes written, and in *pad how many zeroes must follow the data. */
size_t wal_record_encode_head(uint8_t out[WAL_RECORD_HEAD_MAX], uint64_t type, uint32_t crc, bool with_data,
                              size_t data_len, size_t *pad);

/* The length word for a record of this many bytes, and in *pad how many zeroes follow the record. */
uint64_t wal_record_length_word(uint64_t record_bytes, size_t *pad);

/* Splits a length word into the sizes of the record and its padding. False if the word is invalid: the top byte must be
 * 0 or 0x80 | 1..7, and the sizes must add up to a multiple of 8. */
bool wal_record_length(uint64_t word, uint64_t *record_bytes, uint64_t *pad_bytes);

/* Decodes the record's bytes (without length word and padding). 0, ERR_MALFORMED. */
int wal_record_decode(struct bytes in, struct wal_record *out);

/* True if a bad record looks like a torn write: its part in some 512-byte sector is all zero (wal.md "Torn write").
 * `record` excludes the padding, unlike in etcd. Losing a sector that holds only padding harms no record, so including
 * it would only let flipped bits pass as torn writes. */
bool wal_record_torn(struct bytes record, uint64_t offset);

#endif
