/* A log file with etcd's rotation (beside.md "Logs"). A full file is renamed with a timestamp (e.log becomes
 * e-2026-12-18T22-14-20.145.log). Rotated files are deleted when they are too old or too many.
 *
 * Thread: the writer thread of server/config/log_outputs.h. */
#ifndef SERVER_PROCESS_LOG_FILE_H
#define SERVER_PROCESS_LOG_FILE_H

#include "base/arena.h"
#include "base/bytes.h"

struct log_rotation {
    bool enabled, local_time, compress;
    uint64_t max_bytes;
    uint64_t max_age_days, max_backups; /* 0 = no limit */
};
/* Parses --log-rotation-config-json. Returns NULL or the error. */
const char *log_rotation_parse(struct arena *arena, const char *json, struct log_rotation *out);

struct log_file {
    const char *path;
    struct log_rotation rotation;
    int fd;
    uint64_t bytes;
};

/* Opens the file for appending. Returns 0 or an errno. */
int log_file_open(struct log_file *file);
/* Writes whole lines. Never reports an error: lines that cannot be written are lost. */
void log_file_write(struct log_file *file, struct bytes lines);

#endif
