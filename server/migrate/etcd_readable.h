/* --etcd-readable keeps the data directory in a state that etcd can start from at any time, even after a crash. RKE2
 * needs this: while the member is down, it opens a copy of the directory with its own etcd.
 *
 * The WAL and the checkpoint files already have etcd's format. The file `db` holds a bbolt snapshot of the database
 * and is refreshed periodically. Checkpoints are taken only at that snapshot's index, so the snapshot and the WAL
 * together always contain everything that the member has acknowledged.
 *
 * The live database is then only a faster way to the same state. Its name (READABLE_BACKEND) has the prefix of
 * temporary files, so etcd removes it, as does kedge without the flag; a later kedge converts `db` again. A snapshot
 * received from the leader is kept until `db` has caught up with it, because etcd would recover from it.
 *
 * etcd's downgrade procedure starts the older etcd on the same data directory. While a downgrade is enabled, a member
 * without the flag therefore leaves the directory in this state when it stops.
 *
 * Thread: the core. The worker writes the file. */
#ifndef SERVER_MIGRATE_ETCD_READABLE_H
#define SERVER_MIGRATE_ETCD_READABLE_H

#include "server/member/member.h"
#include "server/migrate/etcd_readable_file.h"

struct readable {
    struct member *member;
    struct loop_timer timer;
    struct core_view view;
    struct etcd_readable_file file;
    uint64_t log_bytes; /* WAL bytes written when the last snapshot was made */
    uint64_t rest_ms;   /* delay until the next check */
};

/* Call before opening the database. If `db` is in kedge's format, links it to the live name. Exits on failure. */
void etcd_readable_adopt(const struct member *member);

void etcd_readable_init(struct readable *r, struct member *member);
/* Call once the member has published itself. Refreshes `db` immediately, because its age is unknown. */
void etcd_readable_begin(struct readable *r);
/* Call after core_stopped. Brings `db` fully up to date, as after a clean shutdown of etcd. */
void etcd_readable_end(struct readable *r);
/* Call after etcd_readable_end, once the WAL thread has stopped. Saves the checkpoint that an etcd older than 3.7 needs
 * (core/member/etcd_version.h). */
void etcd_readable_checkpoint(struct member *member);

#endif
