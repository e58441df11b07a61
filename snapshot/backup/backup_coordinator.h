/* Decides which member takes the cluster's backups. The leader decides, and two members never take a backup at the
 * same time.
 *
 * The leader polls all members over the peer port. When a slot of the schedule is due, it assigns the backup to the
 * reachable voting follower with the smallest ID, or to itself if there is none. A member that cannot take it (it
 * has no destination, or the destination hangs) declines, and the leader tries the next. Each member is tried at
 * most once per slot. While a backup runs, the leader polls its member every second (more often at first), which
 * renews the member's permit.
 *
 * Three rules rule out a second concurrent backup:
 * - A member starts only with a permit from the leader of its own term, and not if it has answered a poll since it
 *   asked for the permit. It aborts if that leader has not polled for BACKUP_PERMIT_MS.
 *   It gives the backup its final name only after one more poll.
 * - A leader that has not heard from the working member for BACKUP_TRUST_MS stops polling it, because a poll might
 *   still arrive and renew the permit. It considers the member dead after BACKUP_SILENT_MS, and assigns nobody else
 *   until then.
 * - A new leader grants no permit until each member has reported that it is idle, or until any earlier permit must
 *   have expired (BACKUP_SILENT_MS). It adopts a backup that is still running.
 *
 * Every request and response carries the last completed slot, and so do the manifests. A new leader therefore
 * neither repeats nor skips a slot. It makes up for the newest slot that was missed while there was no leader, but
 * not for older ones. A last slot that is an hour or more in the future comes from a wrong clock and is ignored.
 *
 * This is a pure state machine: time, membership and responses go in, and orders come out. Members that do not
 * support the protocol (etcd) are never assigned a backup. While such a member leads, no backups are taken. */
#ifndef SNAPSHOT_BACKUP_BACKUP_COORDINATOR_H
#define SNAPSHOT_BACKUP_BACKUP_COORDINATOR_H

#include "snapshot/backup/backup_schedule.h"

#define BACKUP_PERMIT_MS 5000
#define BACKUP_TRUST_MS 5000
#define BACKUP_SILENT_MS 12000 /* > BACKUP_TRUST_MS + BACKUP_ANSWER_MS + BACKUP_PERMIT_MS */
#define BACKUP_POLL_MS 1000
#define BACKUP_ANSWER_MS 1500 /* the timeout of a poll */
#define BACKUP_AHEAD_S 3600
enum { BACKUP_PEERS = 64 };

struct backup_peer {
    uint64_t id;
    bool self, voter, reached;

    /* private */
    bool asked;        /* a poll is in flight */
    bool heard;        /* it has responded since the survey (a poll of all members) started */
    bool clear;        /* it told this leader that it is idle, and has had no order since */
    bool able;         /* it can take a backup, according to its last response */
    bool tried;        /* it was already assigned the current slot */
    bool notify;       /* it must be notified of the last completed slot */
    uint64_t at_ms;    /* when it last got an order to start, or reported a running backup */
    uint64_t retry_ms; /* the earliest time to repeat a poll that failed */
};

enum backup_order_kind { BACKUP_ASK, BACKUP_BEGIN };

struct backup_order {
    enum backup_order_kind kind;
    uint64_t to, term;
    uint64_t number; /* increases within a term, so that a delayed order can be refused */
    uint64_t run;    /* identifies the backup attempt; in BACKUP_ASK, 0 = none of this leader's */
    int64_t slot_s;  /* for BACKUP_BEGIN: the slot to back up */
    int64_t last_s;  /* the last completed slot that the leader knows of; 0 = none */
};

/* A member's response to an order. */
struct backup_report {
    bool able;        /* its destination is responsive */
    uint64_t running; /* the run in progress; 0 = idle */
    int64_t running_slot_s;
    uint64_t finished; /* the last run that ended; 0 = none since the member started */
    bool finished_well;
    int64_t last_s; /* the last completed slot that the member knows of */
    bool known;     /* false: no valid response */
};

struct backup_coordinator {
    const struct backup_schedule *schedule; /* set by the caller before the first tick */
    int64_t missed_s;                       /* the last slot that this leader could not assign; 0 = none */

    /* private */
    bool leads, idle_only; /* idle_only: no schedule, so members are polled only on request */
    uint64_t term, since_ms, survey_ms, orders;
    int64_t since_s, wall_s; /* wall_s: the time of the last tick */
    struct backup_peer peers[BACKUP_PEERS];
    size_t count;
    enum { BACKUP_IDLE, BACKUP_SURVEY, BACKUP_BEGUN, BACKUP_WATCH } state;
    bool surveyed;
    uint64_t runner, run, runs;
    int64_t slot_s, last_s, tried_s; /* the slot in progress; the last one completed; the last one attempted */
    uint64_t poll_ms, begun_ms;
};

struct backup_coordinator_facts {
    uint64_t now_ms;
    int64_t wall_s;
    bool leads;
    uint64_t term;
    const struct backup_peer *peers; /* only id, self, voter and reached are read */
    size_t count;
};

/* Does what is due, and returns the number of orders. `orders` has space for BACKUP_PEERS. Call
 * backup_coordinator_on_response once for each order, with the order's term. */
size_t backup_coordinator_tick(struct backup_coordinator *lead, const struct backup_coordinator_facts *facts,
                               struct backup_order *orders);
void backup_coordinator_on_response(struct backup_coordinator *lead, uint64_t from, uint64_t term,
                                    const struct backup_report *report, uint64_t now_ms);
/* Records a completed slot that this member itself knows of. */
void backup_coordinator_learn(struct backup_coordinator *lead, int64_t last_s, int64_t wall_s);
/* The later of two last slots, ignoring one that is in the future; 0 = none. */
int64_t backup_coordinator_later_s(int64_t a_s, int64_t b_s, int64_t wall_s);

/* Requests an immediate backup. Returns the run's number, or 0: then *busy is the member that is taking a backup, or
 * 0 to retry shortly. */
uint64_t backup_coordinator_request(struct backup_coordinator *lead, uint64_t from, uint64_t now_ms, uint64_t *busy);

/* The milliseconds until backup_coordinator_tick is due if nothing happens; UINT64_MAX = never. */
uint64_t backup_coordinator_wait_ms(const struct backup_coordinator *lead, int64_t wall_s);

#endif
