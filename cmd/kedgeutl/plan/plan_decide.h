/* Decides which steps make a running cluster agree with cluster.yaml. The decision reads only its argument, and no
 * progress is stored, so a new plan continues after any prefix of an earlier one.
 *
 * The steps run later, when other members may be down. So each step that stops or removes a voter follows one that
 * checks the quorum, and whether a host has data is a condition among the steps. */
#ifndef CMD_KEDGEUTL_PLAN_PLAN_DECIDE_H
#define CMD_KEDGEUTL_PLAN_PLAN_DECIDE_H

#include "base/arena.h"

/* One peer address of cluster.yaml, of the member list, or of both. A member that moves has two, with one name. */
struct plan_member {
    const char *name;
    bool wanted; /* cluster.yaml has it */
    uint64_t id; /* 0 = it is not in the member list */
    bool learner, started, leader;
    bool up; /* it responds, and has its data */

    /* For a wanted member that is up: */
    bool opaque;                       /* its release cannot report its files */
    bool cut_off;                      /* it has no leader */
    bool old_certificates, old_files;  /* on its host's disk */
    bool old_settings, old_client_url; /* in its process */
};

struct plan_cluster {
    struct plan_member *members;
    size_t count;
};

/* steps.sh has the commands. A step that fails ends the run. */
enum plan_action {
    PLAN_CHECK_HOST,     /* the host's files, if any, are this member's, and came from the directory */
    PLAN_CHECK_NEW_HOST, /* the same, but they may be those of any member of this cluster */
    PLAN_CHECK_OLD_HOST, /* the host's files are those of this member, which leaves */
    PLAN_CHECK_CONFIG,   /* the new files pass --check-config on the host */
    PLAN_CHECK_IDLE,     /* no member runs on the host */
    PLAN_CHECK_GONE,     /* nothing responds at the member's address */
    PLAN_SAFE_TO_STOP,
    PLAN_WAIT, /* until all members have caught up */
    PLAN_COPY_CERTIFICATES,
    PLAN_COPY,   /* all files */
    PLAN_REVIVE, /* checks, copies and starts; a member that runs is restarted only if it is safe to stop */
    PLAN_START,
    PLAN_RESTART,
    PLAN_STOP,
    PLAN_DISABLE,
    PLAN_RETIRE, /* stops and disables; it may fail if the member was down */
    PLAN_ADD,    /* as a learner */
    PLAN_PROMOTE,
    PLAN_REMOVE,
    PLAN_READDRESS,  /* gives `former` this member's peer URL */
    PLAN_ANNOUNCE,   /* tells the operator that clients can use the member */
    PLAN_WITHDRAW,   /* or that they no longer can */
    PLAN_IF_DATA,    /* the host has a WAL */
    PLAN_IF_MOVED,   /* the host has the data of `former` */
    PLAN_IF_CUT_OFF, /* the member still says that it has no leader */
    PLAN_ELSE,
    PLAN_END,
    PLAN_IF_REACHABLE, /* the host responds; it can enclose one of the other conditions */
    PLAN_END_REACHABLE,
};

struct plan_step {
    enum plan_action action;
    const struct plan_member *member; /* NULL for PLAN_WAIT */
    const struct plan_member *former; /* the same member at its old address, or NULL */
};

struct plan {
    struct plan_step *steps;
    size_t count;
    bool quorum; /* without one, the steps change no membership */
    size_t voters_before, voters_after;
    bool omits_restarts; /* the cluster has too few voters to serve during one */
};

/* The member of the cluster that moves to this one's address, or NULL. */
const struct plan_member *plan_former(const struct plan_cluster *cluster, const struct plan_member *member);
/* Whether the member is a voter that leaves the cluster, and does not just move. */
bool plan_removes_voter(const struct plan_cluster *cluster, const struct plan_member *member);
/* The steps are in the arena, and point into the cluster. */
struct plan plan_decide(struct arena *arena, const struct plan_cluster *cluster);

#endif
