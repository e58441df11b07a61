/* --etcd-readable keeps the data directory in a state that etcd can start from at any time, even after a crash. RKE2
 * needs this: while the member is down, it opens a copy of the directory with its own etcd.
 *
 * The WAL and the checkpoint files already have etcd's format. The file `db` holds a bbolt snapshot of the database
 * and is refreshed periodically. Checkpoints are taken only at that snapshot's index, so the snapshot and the WAL
 * together always contain everything that the member has acknowledged.
 *
 * The live database is then only a faster way to the same state. Its name (READABLE_STORE) has the prefix of
 * temporary files, so etcd removes it, as does kedge without the flag; a later kedge converts `db` again. A snapshot
 * received from the leader is kept until `db` has caught up with it, because etcd would recover from it.
 *
 * Thread: the core. The worker writes the file. */
#ifndef SERVER_MIGRATE_ETCD_READABLE_H
#define SERVER_MIGRATE_ETCD_READABLE_H

#include "server/member.h"
#include "server/migrate/etcd_readable_file.h"

struct readable {
    struct member *member; /* NULL: the flag is off */
    struct loop_timer timer;
    struct core_view view;
    struct etcd_readable_file file;
    uint64_t log_bytes; /* the log had written so many when the last image was made */
    uint64_t rest_ms;   /* until the next look */
};

/* Before the store is opened: one that has the name `db` gets its other name too. Ends the process if that fails. */
void etcd_readable_adopt(const struct member *member);

void etcd_readable_init(struct readable *r, struct member *member);
/* The member has published itself. The first image is made at once: nobody knows how old the one is that is there. */
void etcd_readable_begin(struct readable *r);
/* After core_stopped: `db` gets all that the store has, as it has when an etcd stopped in order. */
void etcd_readable_end(struct readable *r);

#endif
