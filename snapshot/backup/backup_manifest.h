/* A backup's name and its manifest, a JSON file that describes it:
 *
 *     kedge-20261123T030000Z-r123456.db.zst.age   the snapshot; etcdutl reads it once it is decrypted and decompressed
 *     kedge-20261123T030000Z-r123456.json         the manifest, written last: a backup without one was not finished
 *
 * Where two writers could take the same name, the name identifies the writer: kedge-20261123T030000Z-r123456-m8e9e05c5.db */
#ifndef SNAPSHOT_BACKUP_BACKUP_MANIFEST_H
#define SNAPSHOT_BACKUP_BACKUP_MANIFEST_H

#include "base/bytes.h"
#include "kv/cluster/lineage.h"

enum { BACKUP_TIME_BYTES = 32, BACKUP_MOMENTS_BYTES = 1536, BACKUP_NAME_BYTES = 64, BACKUP_MANIFEST_MAX_BYTES = 16384 };
enum { BACKUP_TAG_BYTES = 11 };

/* A point in a lineage's history. */
struct backup_point {
    uint64_t index;
    int64_t revision, time_s;
};

struct backup_manifest {
    char name[BACKUP_NAME_BYTES]; /* the snapshot's file name */
    int64_t time_s;               /* when the backup started, in Unix seconds */
    int64_t slot_s;               /* its slot in the schedule; 0 = a manual backup */
    int64_t revision;
    uint64_t index;  /* the last Raft index that it contains; 0 = written by an older release */
    int64_t state_s; /* its whole state existed by the start of this second; 0 as for `index` */
    /* Maps times to revisions: "SECONDS:REVISIONS,…", newest first, counted back from state_s and `revision`. */
    char moments[BACKUP_MOMENTS_BYTES];
    uint32_t hash;        /* as `etcdutl snapshot status` prints it */
    uint64_t size;        /* bytes of the snapshot, its checksum included */
    uint64_t stored_size; /* bytes of the stored file */
    char version[32];     /* the storage version, such as "3.7.0" */
    bool zstd;
    char recipients[256]; /* the keys that it is encrypted to (age_recipients.names); "" = not encrypted */
    char sha256[65];      /* of the stored file, if it is encrypted */
    bool names_member;    /* backup_manifest_set_name adds the writer to the name; not stored */
    uint64_t member_id, cluster_id;
    char member[64]; /* the member's name, truncated to fit */
    uint64_t duration_ms;
    struct kv_lineage
        lineage; /* id 0 = written by an older release; only id, origin, parent, fork and start are stored */
    /* How far the parent lineage reached in the destination when this lineage took its first backup. If the parent
     * reaches further now, it kept running. The revision is not kept. */
    struct backup_point parent_end;
    char peer_urls[512]; /* of all members, comma-separated; as many as fit */
    uint32_t proof;      /* of the history up to `index` (backup_proof.h); 0 = unknown */
    /* "" = good: written, read back and verified. Otherwise the corruption that a later verification found. */
    char damage[256];
    bool has_wrong_size; /* not stored: a listing shows another size than the manifest has, and `damage` says so */
};

/* Times in file names: "20261123T030000Z". out: BACKUP_TIME_BYTES. Parsing fails unless the text starts with one. */
void backup_time_print(int64_t time_s, char *out);
bool backup_time_parse(const char *text, int64_t *time_s);
void backup_time_rfc3339(int64_t time_s, char *out);

/* The part of a name that identifies its writer, such as "-m8e9e05c5". out: BACKUP_TAG_BYTES. */
void backup_writer_tag(uint64_t member_id, uint64_t lineage, char *out);
/* Sets `name` from the other fields, such as "kedge-20261123T030000Z-r123456.db". */
void backup_manifest_set_name(struct backup_manifest *note);
/* The name of a snapshot's manifest; false if `name` is not a backup's name. out: BACKUP_NAME_BYTES. */
bool backup_manifest_name_of(const char *name, char *out);
/* True if this is the name of a kedge backup's snapshot. *time_s is the time in the name. */
bool backup_name_parse(const char *name, int64_t *time_s);
bool backup_name_is_manifest(const char *name);
/* The revision in the name of a snapshot or a manifest, at the start of `text`. */
int64_t backup_name_revision(const char *text);

/* Adds a moment, which must be older than those in the list. False if the list is full. */
bool backup_manifest_add_moment(struct backup_manifest *note, int64_t time_s, int64_t revision);
/* The revision at the start of second time_s, from the nearest moment at or before it. *at_s (may be NULL) is that
 * moment's time. Returns 0 if the backup's history does not cover time_s. */
int64_t backup_manifest_revision_at(const struct backup_manifest *manifest, int64_t time_s, int64_t *at_s);
/* The second in which a revision was written, or a little before it; 0 = not known. */
int64_t backup_manifest_time_of(const struct backup_manifest *note, int64_t revision);
int64_t backup_manifest_since_s(const struct backup_manifest *note); /* the time of the oldest moment */

static inline bool backup_manifest_is_good(const struct backup_manifest *manifest)
{
    return manifest->damage[0] == '\0';
}

/* The time of the state that the backup holds. */
static inline int64_t backup_manifest_state_s(const struct backup_manifest *manifest)
{
    return manifest->state_s != 0 ? manifest->state_s : manifest->time_s;
}

void backup_manifest_print(const struct backup_manifest *note, struct buffer *out);
/* False if the text is not a manifest. Unknown fields are ignored. */
bool backup_manifest_parse(struct bytes text, struct backup_manifest *out);

#endif
