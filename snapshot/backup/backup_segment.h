/* The WAL archive: segments of the log between the full backups. Each is a segment as etcd writes it
 * (raft/wal/wal_excerpt.h), compressed unless the write rate is too high. Segments are never changed or merged. They
 * may overlap, because another member can take over at any time.
 *
 *     kedge-CLUSTER-log-FIRST-LAST-TERM-rREVISION-20261123T030030Z-lLINEAGE-BEFORE-AFTER-CRC.wal[.zst][.age]
 *
 * FIRST and LAST are its entries, and TERM is the last one's. The backend had reached at least REVISION at the time in
 * the name. BEFORE and AFTER prove the history before and after the segment (backup_proof.h). CRC covers the file as
 * stored. All of this is in the name, so that a listing describes the archive, and so that a member can check files
 * that it cannot decrypt. Everything but the revision and the time is hexadecimal. Older releases wrote no
 * -lLINEAGE-BEFORE-AFTER-CRC.
 *
 * `zstd -d` gives the segment. A skippable zstd frame follows it, with the log's position at each second. An
 * uncompressed segment ends with eight zero bytes, then that frame, then the segment's length. */
#ifndef SNAPSHOT_BACKUP_BACKUP_SEGMENT_H
#define SNAPSHOT_BACKUP_BACKUP_SEGMENT_H

#include "raft/types.h"
#include "snapshot/backup/backup_store.h"

enum {
    BACKUP_SEGMENT_NAME_BYTES = 192,
    BACKUP_SEGMENT_BYTES = 8 << 20, /* limit on entry bytes, which the last entry may exceed */
    BACKUP_SEGMENT_MOMENTS = 7200,
};

struct backup_segment {
    char name[BACKUP_SEGMENT_NAME_BYTES];
    uint64_t cluster_id, first;
    struct raft_position last;
    int64_t revision, time_s;
    bool legacy; /* an older release wrote it: it has no proofs and no CRC, and the catalog gives it a lineage */
    uint64_t lineage;
    uint32_t proof_before, proof_after, crc;
    bool plain, sealed; /* uncompressed; encrypted */
};

/* The revision and Raft index that had been reached at the start of a second. A segment's last moment may instead repeat
 * the time of the one before it: it then marks the end of the entries, within that second. A moment that is listed twice
 * is late (kv/usage/timeline.h): the times between the previous moment and this one cannot be restored. */
struct backup_moment {
    int64_t time_s, revision;
    uint64_t index;
};

void backup_segment_name(struct backup_segment *segment);
bool backup_segment_parse(const char *name, struct backup_segment *out); /* false: not a segment's name */

/* The decoded content of a segment. A zeroed struct is empty. */
struct backup_content {
    struct buffer segment; /* spare capacity saves backup_content_pack a copy */
    bool plain;            /* uncompressed */
    uint64_t before_term;  /* the term of the entry before the segment; 0 = unknown */
    struct backup_moment *moments;
    size_t count;
};
void backup_content_free(struct backup_content *content);

/* Names and writes a segment, encrypted if the store has recipients. Overwrites the bytes of content->segment. */
int backup_segment_put(struct backup_store *store, struct backup_segment *segment, struct backup_content *content);
/* Reads and decodes a segment. `keys` may be NULL unless it is encrypted. Returns 0, ERR_CORRUPT_DATA,
 * ERR_PERMISSION_DENIED if no key decrypts it, or the target's error. */
int backup_segment_get(struct backup_store *store, const struct backup_segment *segment, const struct age_keys *keys,
                       struct backup_content *out);

/* Compares the file with the CRC in its name; needs no key. ERR_CORRUPT_DATA, or the target's error. */
int backup_segment_check(struct backup_store *store, const struct backup_segment *segment);

/* Encodes a segment in place: it overwrites the bytes of content->segment, but never reallocates that buffer. The result
 * is there if it fits, and otherwise in *scratch, which the caller frees. */
struct bytes backup_content_pack(struct backup_content *content, const struct age_recipients *recipients,
                                 struct buffer *scratch);
const char *backup_content_unpack(struct bytes packed, bool plain,
                                  struct backup_content *out); /* NULL, or what is wrong */

#endif
