/* Internal declarations shared by the files of raft/wal/. Not for users of wal.h. */
#ifndef RAFT_WAL_WAL_IMPL_H
#define RAFT_WAL_WAL_IMPL_H

#include "raft/terms.h"
#include "raft/wal/wal.h"
#include "raft/wal/wal_record.h"
#include <pthread.h>

/* --- wal_names.c: the directory ----------------------------------------------------------------------------------- */

/* The two numbers in a segment's file name (wal.md "Segments"). */
struct wal_name {
    uint64_t sequence;
    uint64_t index; /* the first Raft index that the segment can hold */
};

#define WAL_NAME_BYTES 38 /* including the NUL */

void wal_name_format(char out[WAL_NAME_BYTES], struct wal_name name);
bool wal_name_parse(const char *text, struct wal_name *out);

/* Lists the segments by ascending sequence, ignoring other files. The caller frees *out. 0 or a negative errno. */
int wal_names_list(const struct wal_fs *fs, const char *dir, struct wal_name **out, size_t *count);

/* The same for a WAL that must exist. Returns 0, ERR_ABSENT or ERR_IO. */
int wal_names_require(const struct wal_fs *fs, const char *dir, struct wal_name **out, size_t *count, char **reason);

char *wal_parent_dir(const char *path);                     /* the caller frees it */
int wal_make_dir(const struct wal_fs *fs, const char *dir); /* durably, unless it exists; 0 or a negative errno */

/* Converts the result of a wal_fs function to a code from base/error.h. */
int wal_error(int negative_errno);
/* The same for a failure to read a segment: ERR_ABSENT, ERR_IO if the disk or the file system is at fault, and ERR_AGAIN
 * if the failure says nothing about the file, such as EMFILE. */
int wal_read_error(int negative_errno);

/* Replaces *reason with a formatted message, unless `reason` is NULL. Returns `error`. */
int wal_fail(char **reason, int error, const char *format, ...) __attribute__((format(printf, 3, 4)));

/* --- wal_scan.c: reading the records of one segment in order ------------------------------------------------------ */

struct wal_scan {
    struct wal_file *file;
    uint64_t size;        /* of the file */
    uint64_t offset;      /* of the next frame */
    uint32_t crc;         /* the running CRC of everything before `offset` */
    struct buffer window; /* bytes of the file from window_offset on */
    uint64_t window_offset;
    uint64_t suspect_end; /* a read up to here failed with EIO, so do not read ahead before it */
    struct bytes frame;   /* the last record with its length word and padding; valid until the next call */
    const char *fault;    /* the reason for WAL_SCAN_TORN or WAL_SCAN_CORRUPT */
    int error;            /* the negative errno for WAL_SCAN_FAILED */
};

enum wal_scan_result {
    WAL_SCAN_RECORD,  /* *record is the next record; its data is valid until the next call */
    WAL_SCAN_END,     /* the records end cleanly at `offset` */
    WAL_SCAN_TORN,    /* a torn write starts at `offset`: a crash can explain it */
    WAL_SCAN_CORRUPT, /* corruption starts at `offset`: no crash can explain it */
    WAL_SCAN_FAILED,
};

int wal_scan_open(struct wal_scan *s, struct wal_file *file, uint64_t offset, uint32_t crc); /* 0, negative errno */
enum wal_scan_result wal_scan_next(struct wal_scan *s, struct wal_record *record);
void wal_scan_close(struct wal_scan *s); /* leaves the file open */

/* The error text for a segment whose records end too early. */
#define WAL_HOLE "synced records were overwritten with zeroes or cut off"

/* True if a snapshot record that follows this many records of its segment begins a log, as after wal_create or a
 * rebase. head_crc is the checksum in the segment's first record. */
static inline bool wal_begins_log(uint64_t records_before, uint32_t head_crc)
{
    return records_before == 2 && head_crc == 0;
}

/* --- wal_marker.c: sync markers ----------------------------------------------------------------------------------- */

/* A CRC record which proves that everything before it was synced, and says what the log held at that point. */
struct wal_marker {
    uint64_t sequence, offset; /* of the segment and of the marker's frame */
    uint32_t crc;              /* the running CRC, which the marker does not change */
    struct wal_metadata metadata;
    struct raft_hard_state state;
    struct raft_position last;
};

enum { WAL_MARKER_MAX = 88 };

/* The marker for the log's current state at this position. */
struct wal_marker wal_marker_at(const struct wal *w, uint64_t sequence, uint64_t offset, uint32_t crc);
size_t wal_marker_encode(uint8_t out[WAL_MARKER_MAX], const struct wal_marker *m); /* returns the frame's length */
/* True if `in` begins with the frame of a marker that was written for this position. */
bool wal_marker_decode(struct bytes in, uint64_t sequence, uint64_t offset, struct wal_marker *out);
/* Finds the first marker at or after `from`, a multiple of 8. Returns 1, 0 if there is none, or a negative errno. */
int wal_marker_find(const struct wal *w, struct wal_name segment, uint64_t from, struct wal_marker *out);

/* --- wal_write_time.c --------------------------------------------------------------------------------------------- */

enum { WAL_STATE_FRAME_MAX = 72 };

/* Encodes the frame of a hard state record, and returns its length. write_ms: 0 = leave the time out. */
size_t wal_write_time_frame(uint8_t out[WAL_STATE_FRAME_MAX], int64_t write_ms, uint32_t crc, struct bytes state);
/* Call for each record that is read, in order. Sets w->write_ms. */
void wal_write_time_read(struct wal *w, const struct wal_record *record, struct bytes frame);

/* --- wal_catalog.c: the position and term of each entry ----------------------------------------------------------- */

/* A position at which reading can start. The entries between two marks, a "stretch", have consecutive indexes. */
struct wal_mark {
    uint64_t index;
    struct wal_name segment;
    uint64_t offset; /* of the entry's frame */
    uint32_t crc;    /* the running CRC before that frame */
};

struct wal_catalog {
    struct wal_mark *marks;
    size_t mark_count, mark_capacity;
    struct terms terms;
    uint64_t first, last; /* the range of entries; empty if last < first */
    uint64_t covered;     /* entries up to here are hidden: an installed snapshot superseded them */
    bool interrupted;     /* skipped records follow the last entry, so the next one needs a mark */
};

void wal_catalog_init(struct wal_catalog *c, uint64_t next_index); /* does not free the old contents */
void wal_catalog_free(struct wal_catalog *c);
/* Records an entry that was written or read. It drops the entries that it replaces, or all entries after a gap. */
void wal_catalog_add(struct wal_catalog *c, uint64_t index, uint64_t term, const struct wal_mark *at);
/* A snapshot record was written or read. If the log lacks the snapshot's last entry, the snapshot came from the leader,
 * and the entries up to it may never have been committed. They can no longer be found. */
void wal_catalog_snapshot(struct wal_catalog *c, struct raft_position at);
/* Records that a superseded entry was skipped. */
void wal_catalog_pass_over(struct wal_catalog *c);
/* Forgets the segments whose sequence is below this one. */
void wal_catalog_release(struct wal_catalog *c, uint64_t sequence);
uint64_t wal_catalog_term(const struct wal_catalog *c, uint64_t index);
/* Returns the index from which the WAL holds a little more than `bytes`, or the first index if it holds less. */
uint64_t wal_catalog_recent(const struct wal_catalog *c, size_t bytes);
/* Finds the mark from which to read `index`, and sets *until to the last index of its stretch. False if absent. */
bool wal_catalog_find(const struct wal_catalog *c, uint64_t index, struct wal_mark *mark, uint64_t *until);

/* --- the WAL itself ----------------------------------------------------------------------------------------------- */

struct wal_segment {
    struct wal_name name;
    struct wal_file *file; /* open and locked; NULL once released or if it was never needed */
    uint64_t finished_ms;  /* when wal_recent_segments first saw a later segment; 0 = not yet */
};

/* A part of the pending write: either bytes in wal.staged, or an entry's own data. */
struct wal_part {
    const uint8_t *data; /* NULL = the bytes are in wal.staged, at staged_at */
    size_t staged_at;
    size_t len;
};

struct wal {
    const struct wal_fs *fs;
    char *dir;
    uint64_t segment_bytes, reserve_bytes;
    bool no_sync;

    struct buffer metadata; /* the data of the metadata record, the same in every segment */
    struct wal_metadata ids;
    struct raft_hard_state state;
    bool state_waits;          /* `state` has changed, and has no record yet */
    int64_t write_ms;          /* see wal_set_write_time; 0 = unknown */
    bool write_time_waits;     /* the next save must record it */
    uint64_t last_index;       /* of the last entry or snapshot record */
    struct raft_position base; /* the checkpoint that the log was opened at */
    struct raft_position end;  /* the last valid entry, or the snapshot that replaced it */
    uint64_t checkpoint_index; /* of the newest snapshot record */
    bool marker_due;           /* nothing has been added since the last sync */
    bool marker_waits;         /* a marker has been added, but not written */
    uint32_t synced_crc;       /* the running CRC at the last sync */
    bool ended_with_marker;    /* the last record was a marker when the WAL was opened */
    size_t superseded;         /* segments that an interrupted rebase left behind, until wal_open_finish */

    struct wal_segment *segments; /* those on disk, oldest first; the last one is being written */
    size_t segment_count;
    uint64_t offset;    /* the file offset of the pending write */
    uint64_t allocated; /* bytes allocated in the last segment */
    uint32_t crc;       /* the running CRC, including the pending write */

    struct buffer staged;
    struct wal_part *parts;
    size_t part_count, part_capacity;
    uint64_t waiting_bytes;
    uint64_t recent_entry_bytes;    /* a decaying sum of entry sizes, for wal_file.entry_bytes */
    _Atomic uint64_t written_bytes; /* any thread reads it */
    struct iovec *iov;
    size_t iov_capacity;

    struct wal_file *next; /* the next segment, prepared; NULL if there is none yet */
    uint64_t prepared;     /* segments prepared so far; the temporary names alternate */

    bool dead;
    char *reason;

    pthread_mutex_t lock; /* protects the fields below, which other threads read */
    struct wal_catalog catalog;
    struct wal_space space;
    bool disk_full;
    uint64_t hold_from, hold_bytes; /* see wal_hold */
    bool holds_complete;
    uint64_t synced_sequence, synced_bytes; /* the last segment, and how much of it is durable */
};

struct wal *wal_new(const struct wal_config *config);
char *wal_path(const struct wal *w, struct wal_name name); /* the caller frees it */
char *wal_next_path(const struct wal *w);                  /* the temporary name of w->next; the caller frees it */
void wal_set_ids(struct wal *w, struct wal_metadata ids);  /* also encodes w->metadata */
struct wal_segment *wal_tail(struct wal *w);
unsigned wal_segment_flags(const struct wal *w); /* the wal_fs.open flags for a writable segment */
void wal_add_segment(struct wal *w, struct wal_name name, struct wal_file *file);

/* Adds a segment's first records to the pending write: CRC, metadata, and an empty snapshot (`first`) or hard state. */
void wal_begin_segment(struct wal *w, uint32_t previous_crc, bool first);
void wal_add_record(struct wal *w, enum wal_record_type type, struct bytes data);
void wal_add_entry(struct wal *w, const struct raft_entry *e);
void wal_add_snapshot(struct wal *w, struct raft_position at, const struct raft_conf_state *conf);
void wal_add_state(struct wal *w);
void wal_add_marker(struct wal *w);
void wal_note_synced(struct wal *w);                         /* everything up to w->offset is durable */
int wal_write_waiting(struct wal *w, struct wal_file *file); /* 0 or a negative errno */
int wal_create_next(struct wal *w, struct wal_file **out);   /* 0 or a code from base/error.h */
void wal_update_space(struct wal *w);

/* --- wal_check.c -------------------------------------------------------------------------------------------------- */
void wal_check(const struct wal *w); /* CHECKs the invariants that hold after a sync */

/* --- wal_repair.c: preparing a segment's tail for writing. 0 or a negative errno ---------------------------------- */

/* Sets *end just past the last nonzero byte at or after `offset`, or to `offset` if there is none. */
int wal_repair_find_stale(struct wal_file *file, uint64_t offset, uint64_t *end);
int wal_repair_keep_copy(struct wal_file *file, const char *path, const char *dir); /* durably, as PATH.broken */
int wal_repair_clear(struct wal_file *file, uint64_t offset, uint64_t size);        /* zeroes offset..size */

/* --- wal_decode.c: record payloads -----------------------------------------------------------------------------------
 * A record's checksum does not cover its type, so fields that do not belong to the type cause ERR_MALFORMED. */
int wal_decode_metadata(struct bytes data, struct wal_metadata *out);
int wal_decode_entry(struct bytes data, struct raft_entry *entry, struct bytes *content);
int wal_decode_state(struct bytes data, struct raft_hard_state *out);
/* The caller frees *conf. It is empty for index 0, and in the records of etcd before 3.5. */
int wal_decode_snapshot(struct bytes data, struct raft_position *at, struct raft_conf_state *conf);
/* True if the payload is valid for the record's type. */
bool wal_record_parses(const struct wal_record *record);

#endif
