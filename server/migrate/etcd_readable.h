/* --etcd-readable: a data directory on which an etcd can start at any moment, also after a crash. RKE2 needs that: while
 * the member is down it opens a copy of the directory with an etcd of its own.
 *
 * Log and checkpoints are etcd's anyway. Under the name `db` stands an image of the store, which is renewed from time to
 * time, and checkpoints are made only where that image ends. So image and log always have all that the member has promised.
 * The store in use is then no more than a quicker way to the same state. Its name (READABLE_STORE) begins like those of
 * leftovers: an etcd removes it, and so does a kedge without the flag, and whoever comes after them converts `db`.
 *
 * An image that came from the leader stays until `db` has caught up with it, since etcd takes it over by itself.
 *
 * Thread: the core's. The worker writes the file. */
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
