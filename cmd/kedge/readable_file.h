/* The file `db` of a data directory that etcd can read (cmd/kedge/readable.h): an image is written beside it, in steps, and
 * takes its name when it is whole and durable.
 *
 * Any thread, one at a time. */
#ifndef CMD_KEDGE_READABLE_FILE_H
#define CMD_KEDGE_READABLE_FILE_H

#include "cmd/kedge/generation.h"
#include "snapshot/export.h"

#define READABLE_STORE "tmp.store"

struct readable_file {
    uint64_t index, bytes; /* of the last image that this process has made; 0 = none */
    int failed;            /* after ERR_IO: the errno */
    bool ending;           /* the owner's to set: no log waits for the disk any more */

    /* private */
    const struct generation_config *config;
    int held; /* that image, locked as etcd locks it, until the process ends */
    struct {
        struct snapshot_export *export;
        struct buffer piece;
        char *path;
        int fd;
        uint64_t index, written;
    } next;
};

void readable_file_init(struct readable_file *file, const struct generation_config *config);
/* index: the last entry that the view has. */
void readable_file_begin(struct readable_file *file, struct backend_read *view, uint64_t index);
/* SNAPSHOT_MORE, SNAPSHOT_DONE, ERR_IO or ERR_CORRUPT_DATA. */
int readable_file_step(struct readable_file *file);
/* However it ended; half an image goes. Harmless if none was begun. */
void readable_file_end(struct readable_file *file);

#endif
