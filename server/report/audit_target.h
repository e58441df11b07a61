/* The audit log's destination: a file, standard output or a Unix socket. In a file, the previous line is padded with
 * spaces so that no line crosses a page boundary. A process that is killed therefore leaves only whole lines. Lines
 * longer than 4 KiB are the exception. */
#ifndef SERVER_REPORT_AUDIT_TARGET_H
#define SERVER_REPORT_AUDIT_TARGET_H

#include "base/bytes.h"
#include <stdbool.h>

struct audit_target {
    const char *name;   /* --audit-log; NULL = there is none */
    uint64_t max_bytes; /* of a file and the one before it, NAME.1, together; 0 = any */
    bool durable;       /* what a file has taken is on the disk */

    /* private */
    int fd; /* -1: not open */
    bool packets;
    struct buffer laid_out; /* its memory is kept while the file is open */
};

bool audit_target_is_file(const struct audit_target *target);
/* 0 or an errno. */
int audit_target_open(struct audit_target *target);
/* Opened again when something is written: the file may have been renamed, or whoever listens started anew. */
void audit_target_close(struct audit_target *target);

/* Returns how much it has taken, always whole lines. Less than all: *error says why, and the rest may be tried again. */
size_t audit_target_write(struct audit_target *target, struct bytes lines, int *error);

#endif
