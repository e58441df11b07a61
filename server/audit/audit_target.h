/* The audit log's destination: a file, standard output or a Unix socket. In a file, the previous line is padded with
 * spaces so that no line crosses a page boundary. A process that is killed therefore leaves only whole lines. Lines
 * longer than 4 KiB are the exception. */
#ifndef SERVER_AUDIT_AUDIT_TARGET_H
#define SERVER_AUDIT_AUDIT_TARGET_H

#include "base/bytes.h"
#include <stdbool.h>

struct audit_target {
    const char *name;   /* --audit-log; NULL = there is none */
    uint64_t max_bytes; /* limit for the file and NAME.1 together; 0 = unlimited */
    bool durable;       /* sync the file after writing */

    /* private */
    int fd; /* -1: not open */
    bool packets;
    struct buffer laid_out; /* scratch buffer, kept while the file is open */
};

bool audit_target_is_file(const struct audit_target *target);
/* Returns 0 or an errno. It does not wait for a listener whose queue is full: the first write does. */
int audit_target_open(struct audit_target *target);
/* The next write reopens the destination: the file may have been renamed, or the listener restarted. */
void audit_target_close(struct audit_target *target);

/* Returns the number of bytes written, always whole lines. After a short write, *error has the cause, and the rest
 * can be retried. */
size_t audit_target_write(struct audit_target *target, struct bytes lines, int *error);

#endif
