/* The rules of a restore or recovery (docs/internals/backup-and-restore.md), for three hosts and two commands, with
 * crashes, restarts, partitions, wrong clocks, removals, and clients at every member. chaos/model/run checks it.
 *
 *   -DWITHOUT=NP  removes part P of rule N      -DDISKS    two hosts can lose their disks, and bootstrap again
 *   -DONLY=NAME   checks only this property     -DREPLACE  the operator can run `member replace` once
 *   -DSTRICT=N    does not accept known limit N
 *
 * History 0 is the old cluster, and command N creates history N. Raft is abstracted: a history has a leader, and serves
 * its clients, while a quorum of its voters runs. Time is the number of commands that have run.
 *
 * A meeting of two members is one step, so no description is out of date when it arrives. No meeting has to happen,
 * which covers every partition. A partition can also hide a peer's objection, so no start or join waits for one. */
#ifndef WITHOUT
#define WITHOUT 0
#endif
#ifndef ONLY
#define ONLY all
#endif
#ifndef STRICT
#define STRICT 0
#endif
#define RULE(n, part) (WITHOUT != 10 * n + part)
#define REQUIRE(property, condition) assert((ONLY != all && ONLY != property) || (condition))

/* The known limits of the rules:
 *   1. A recovery of a restore can take the original cluster for a second bootstrap, and stop it while pending.
 *   2. A recovery of a pending restore that ran on a second bootstrap does not recognize that bootstrap.
 *   3. `member replace` also drops the later writes of a member that keeps serving, unless that member sees its learner. */
#define LIMIT(n) (STRICT != n)

#define BOOT 3 /* the history of a second bootstrap, which has the member IDs of history 0 */
#define EMPTY 4
#define EVERYONE 7

mtype = { recover, restore, majority };
mtype = { all,
    standing_side_serves,  /* only a later command stops a side that has acknowledged a write */
    recovery_beats_empty,  /* a second bootstrap never keeps a recovery from serving */
    old_data_stays_hidden, /* no client reads from an old member that has met a standing recovery */
    newer_writes_stay,     /* a write is set aside only on a command that came after it */
    clock_only_delays,     /* a wrong clock alone overtakes nothing */
    quorum_goes_on,        /* no restore, and no pending recovery, stops a cluster that serves */
    overtaken_stays,       /* no client reads from an overtaken restore or recovery */
    one_side_is_left,      /* two sides never end each other */
    one_majority           /* with --require-majority, at most one history serves */
};

/* By host. */
byte history[3];
byte written[3]; /* the time of the last write in its log; a command or a membership change counts as a write */
bool up[3], overtaken[3], dismissed[3];
bool warned[3];  /* it has seen the other side's leader without a learner for it */

/* By history. A set has a bit for each host, or for each history. */
mtype kind[5];
byte voters[5], expected[5], added[5]; /* the command expects a host; `member replace` adds a learner for it */
byte removed[5];                       /* the histories whose member IDs a recovery lists as removed */
byte replaced[5];                      /* the history that the command found on its host */
bool pending[5];

byte commands, lost_disks;
byte outcast; /* the host that `member replace` can name */
bool replace_ran;
byte was; /* 0 between steps */

/* Only the properties read these. */
bool newest[3];    /* the host has an acknowledged write from after the last command */
bool condemned[3]; /* `member replace` ran when the host's side already had writes of its own */
bool met[3];       /* it has met a standing recovery that replaced its history */
bool beaten[5];    /* a cluster that served has met this history while it was pending */
bool excused[5];   /* the operator has run `member replace` against it */
byte ended_by[5] = EMPTY;

/* --- Raft --------------------------------------------------------------------------------------------------------- */

#define BIT(n) (1 << (n))
#define HAS(set, n) ((set) >> (n) & 1)
#define SIZE(set) (HAS(set, 0) + HAS(set, 1) + HAS(set, 2))
#define IS_QUORUM(set, x) (2 * SIZE((set) & voters[x]) > SIZE(voters[x]))
#define NEXT(h, n) ((h + n) % 3)
#define PAIRED(h, p) (up[p] && history[h] == history[p])
#define MEETS(h, p) (up[p] && history[h] != history[p])
#define VOTES(h) HAS(voters[history[h]], h)
#define LONE(h) (voters[history[h]] == BIT(h))
#define HELPS(p, h) (PAIRED(h, p) && VOTES(p))
#define SERVES(h) (up[h] && VOTES(h) && (LONE(h) || HELPS(NEXT(h, 1), h) || HELPS(NEXT(h, 2), h)))

/* --- the rules ---------------------------------------------------------------------------------------------------- */

#define COMMANDED(x) (x == 1 || x == 2)
#define PENDING(h) pending[history[h]]
#define STANDS(h) (COMMANDED(history[h]) && !PENDING(h))
#define IS_RECOVERY(h) (kind[history[h]] == recover)
#define REMOVES(p, h) HAS(removed[history[p]], history[h])
#define IS_SECOND_BOOTSTRAP(p, h) (REMOVES(h, p) && !COMMANDED(history[p]) && replaced[history[h]] != history[p])

/* A wrong clock can make any write look newer than the command. It can also make a write undatable, so no step has to
 * follow from a write that is older. */
#define LOOKS_NEWER(p, h) (!PENDING(p))
#define IS_OLDER(h, p) (written[h] < history[p])

/* Rules 1, 4 and 6. Of two pending commands that both serve, neither overtakes the other. */
#define CAN_FALL(h) ((PENDING(h) && (LONE(h) || !SERVES(h))) || (!RULE(1, 1) && LONE(h)))
#define IS_EXEMPT(p, h) ((RULE(1, 2) && IS_SECOND_BOOTSTRAP(p, h)) || (PENDING(p) && LONE(p) && SERVES(h)))
#define OVERTAKES(p, h) (MEETS(h, p) && CAN_FALL(h) && !IS_EXEMPT(p, h) && \
    (SERVES(p) || (!RULE(4, 1) && LOOKS_NEWER(p, h))))
#define DELAYS(p, h) (MEETS(h, p) && PENDING(h) && LONE(h) && !IS_EXEMPT(p, h) && LOOKS_NEWER(p, h))

/* Rules 2, 3 and 6. A command gives each member a new ID, so two recoveries of one history do not list each other. */
#define IS_OLD_MEMBER(h, p) (REMOVES(p, h) || (!RULE(2, 2) && IS_RECOVERY(p) && IS_RECOVERY(h)))
#define DISMISSES(p, h) (RULE(2, 1) && VOTES(p) && IS_OLD_MEMBER(h, p) && \
    (STANDS(p) || IS_SECOND_BOOTSTRAP(h, p) || !RULE(6, 3)))
#define DURABLE RULE(3, 1)

/* Rule 5. A pending command has acknowledged nothing, so it may also give way to an earlier one of the same data. */
#define LOSES_NOTHING(h, p) (history[h] == EMPTY || IS_OLDER(h, p) || (PENDING(h) && SERVES(p)) || !RULE(5, 1))
#define MAY_JOIN(h, p) (HAS(expected[history[p]], h) && (VOTES(p) || !(PENDING(h) || LONE(h))) && LOSES_NOTHING(h, p))
#define HAS_OWN_WRITES(h, p) (!PENDING(h) && (COMMANDED(history[p]) -> !IS_OLDER(h, p) : COMMANDED(history[h])))
#define MAY_BECOME_LEARNER(h, p) (HAS(added[history[p]], h) && SERVES(p) && \
    (PENDING(h) -> overtaken[h] : !HAS_OWN_WRITES(h, p) || warned[h] || !RULE(5, 2)))
/* The leader's member list is current. A follower's may lack a learner that was added long ago. */
#define SHOWS_NO_LEARNER(p, h) (SERVES(p) && (!HAS(added[history[p]], h) || (!RULE(5, 3) && !LONE(p))))

/* --- the steps ---------------------------------------------------------------------------------------------------- */

#define MARKED(h) (overtaken[h] || dismissed[h])
#define KEEPS(h, x) (history[h] == x && !MARKED(h))
#define KEEPERS(x) (KEEPS(0, x) | KEEPS(1, x) << 1 | KEEPS(2, x) << 2)
#define IS_GONE(x) (history[0] != x && history[1] != x && history[2] != x)
#define MAY_END(y, x) ((x == 1 && y == 2) || excused[x])

/* A member of history x has stopped for good because of history y. */
inline judge(x, y) {
    if
    :: x != EMPTY && ended_by[x] == EMPTY && (IS_GONE(x) || !IS_QUORUM(KEEPERS(x) | expected[x], x)) ->
        ended_by[x] = y;
        REQUIRE(one_side_is_left, ended_by[y] != x || replace_ran);
        REQUIRE(standing_side_serves, !COMMANDED(x) || pending[x] || MAY_END(y, x))
    :: else
    fi
}

inline set_aside(h, x) {
    was = history[h];
    history[h] = x; written[h] = (COMMANDED(x) -> x : 0);
    overtaken[h] = false; dismissed[h] = false; warned[h] = false;
    newest[h] = false; condemned[h] = false; met[h] = false
}

/* Follows set_aside. The search is much smaller without the traces of a history that no host has. */
inline forget() {
    if
    :: COMMANDED(was) && IS_GONE(was) ->
        kind[was] = 0; voters[was] = 0; expected[was] = 0; added[was] = 0; removed[was] = 0; replaced[was] = 0;
        pending[was] = false; beaten[was] = false; excused[was] = false
    :: else
    fi;
    was = 0
}

inline command(h, what) {
    commands++;
    printf("host %d runs command %d: %e\n", h, commands, what);
    kind[commands] = what; pending[commands] = true;
    voters[commands] = (what == majority && RULE(7, 1) -> EVERYONE : BIT(h));
    expected[commands] = EVERYONE - BIT(h);
    removed[commands] = (what == recover -> BIT(0) | BIT(BOOT) | BIT(history[h]) | removed[history[h]] : 0);
    replaced[commands] = (PENDING(h) -> replaced[history[h]] : history[h]);
    newest[0] = false; newest[1] = false; newest[2] = false;
    set_aside(h, commands); forget()
}

inline append(a, b) {
    pending[history[a]] = false; written[a] = commands; written[b] = commands
}

inline write(a, b) {
    printf("hosts %d and %d acknowledge a write in history %d\n", a, b, history[a]);
    append(a, b); newest[a] = true; newest[b] = true;
    condemned[a] = condemned[a] && LIMIT(3); condemned[b] = condemned[b] && LIMIT(3)
}

inline stop(h, p) {
    REQUIRE(standing_side_serves, !STANDS(h) || MAY_END(history[p], history[h]));
    REQUIRE(quorum_goes_on, !SERVES(h) || PENDING(h) ||
        (IS_RECOVERY(p) && (STANDS(p) || history[h] == BOOT || (LIMIT(1) && replaced[history[p]] != 0))));
    up[h] = false
}

/* The hosts are alike, so the first command can be assumed to run on host 0. */
#define MAY_COMMAND(h) (!up[h] && (commands == 1 || (commands == 0 && h == 0)))

proctype host(byte h) {
end: do
    :: d_step { up[h] -> printf("host %d stops\n", h); up[h] = false }
    :: d_step { !up[h] && history[h] != EMPTY && !MARKED(h) ->
        printf("host %d starts\n", h); up[h] = true; warned[h] = false }
    :: d_step { up[h] && LONE(h) -> write(h, h) }
    :: d_step { MAY_COMMAND(h) && history[h] != EMPTY && history[h] != BOOT -> command(h, recover) }
    :: d_step { MAY_COMMAND(h) -> command(h, restore) }
    :: d_step { MAY_COMMAND(h) -> command(h, majority) }
#ifdef DISKS
    :: d_step { !up[h] && history[h] != EMPTY && lost_disks < 2 ->
        printf("host %d loses its disk\n", h);
        lost_disks++; set_aside(h, EMPTY); forget() }
#endif
    /* A client reads. */
    :: d_step { (met[h] || beaten[history[h]]) && SERVES(h) ->
        printf("host %d serves history %d\n", h, history[h]);
        REQUIRE(old_data_stays_hidden, !met[h]); REQUIRE(overtaken_stays, !beaten[history[h]]) }
    od
}

/* What host h does with its peer p. */
proctype link(byte h, p) {
end: do
    :: d_step { h < p && up[h] && VOTES(h) && HELPS(p, h) -> write(h, p) }
    :: d_step { PAIRED(h, p) && !VOTES(p) && SERVES(h) ->
        printf("host %d is promoted\n", p);
        voters[history[h]] = voters[history[h]] | BIT(p); append(h, p) }
    :: d_step { HAS(expected[history[h]] & ~voters[history[h]], p) && SERVES(h) ->
        printf("host %d removes host %d\n", h, p);
        expected[history[h]] = expected[history[h]] - BIT(p); append(h, h) }
    :: d_step { !MARKED(h) && OVERTAKES(p, h) ->
        printf("host %d overtakes host %d\n", p, h);
        REQUIRE(clock_only_delays, SERVES(p) || !IS_OLDER(p, h));
        stop(h, p);
        /* A majority that has formed without this member no longer depends on it. */
        beaten[history[h]] = beaten[history[h]] || LONE(h) || KEEPERS(history[h]) == BIT(h);
        overtaken[h] = RULE(6, 2);
        expected[history[h]] = (overtaken[h] && beaten[history[h]] -> 0 : expected[history[h]]);
        judge(history[h], history[p]) }
    :: d_step { MEETS(h, p) && !dismissed[h] && DISMISSES(p, h) ->
        printf("host %d dismisses host %d\n", p, h);
        stop(h, p); met[h] = met[h] || (STANDS(p) && REMOVES(p, h)); dismissed[h] = DURABLE;
        judge(history[h], history[p]) }
    :: d_step { up[h] && MEETS(h, p) && REMOVES(p, h) && STANDS(p) && VOTES(p) && !DISMISSES(p, h) ->
        printf("host %d meets host %d, and goes on\n", h, p); met[h] = true }
    :: d_step { up[h] && MEETS(h, p) && MAY_JOIN(h, p) && (!SERVES(h) || PENDING(h) || !RULE(6, 1)) ->
        printf("host %d restarts in order to join host %d\n", h, p); stop(h, p) }
    :: d_step { !up[h] && MEETS(h, p) && (MAY_JOIN(h, p) || MAY_BECOME_LEARNER(h, p)) ->
        printf("host %d leaves history %d, and joins history %d\n", h, history[h], history[p]);
        REQUIRE(newer_writes_stay, !newest[h] || (condemned[h] && HAS(added[history[p]], h)));
        expected[history[p]] = expected[history[p]] & ~BIT(h); added[history[p]] = added[history[p]] & ~BIT(h);
        set_aside(h, history[p]); judge(was, history[p]); forget() }
#ifdef DISKS
    :: d_step { h < p && history[h] == EMPTY && history[p] == EMPTY ->
        printf("hosts %d and %d bootstrap\n", h, p); history[h] = BOOT; history[p] = BOOT }
    :: d_step { history[p] == BOOT && IS_RECOVERY(h) && (OVERTAKES(p, h) || DELAYS(p, h)) ->
        printf("host %d keeps host %d from serving\n", p, h);
        REQUIRE(recovery_beats_empty, LIMIT(2) && replaced[history[h]] == BOOT) }
#endif
#ifdef REPLACE
    :: d_step { h == outcast && MEETS(h, p) && HAS_OWN_WRITES(h, p) && SHOWS_NO_LEARNER(p, h) ->
        printf("host %d shows host %d no learner\n", p, h); warned[h] = true }
    :: d_step { h == outcast && !replace_ran && MEETS(h, p) && SERVES(p) ->
        printf("host %d runs member replace for host %d\n", p, h);
        replace_ran = true; added[history[p]] = BIT(h); append(p, p);
        voters[history[p]] = voters[history[p]] & ~BIT(h); expected[history[p]] = expected[history[p]] & ~BIT(h);
        condemned[h] = !PENDING(h); excused[history[h]] = excused[history[h]] || STANDS(h) }
#endif
    :: d_step { MEETS(h, p) && kind[history[h]] == majority && kind[history[p]] == majority && SERVES(h) && SERVES(p) ->
        printf("hosts %d and %d serve different histories\n", h, p); REQUIRE(one_majority, false) }
    od
}

/* Rules that refuse everything would have every property, so the search must reach each of these outcomes. */
#define FINISHED(x) (KEEPERS(x) == EVERYONE && voters[x] == EVERYONE)
#define REACH(outcome, condition) :: atomic { condition -> printf(outcome) }
proctype outcomes() {
end: do
    REACH("outcome: a recovery finishes\n", kind[1] == recover && FINISHED(1))
    REACH("outcome: a restore finishes\n", kind[1] == restore && FINISHED(1))
    REACH("outcome: a restore with a majority finishes\n", kind[1] == majority && FINISHED(1))
    REACH("outcome: a second command finishes\n", ended_by[1] == 2 && FINISHED(2))
    REACH("outcome: a dismissed member can join\n", dismissed[1] && history[1] == 0 && MEETS(1, 0) && MAY_JOIN(1, 0))
    REACH("outcome: the operator keeps the old side\n",
          kind[2] == recover && replaced[2] == 0 && ended_by[0] == 1 && ended_by[1] == 2 && FINISHED(2))
    REACH("outcome: a serving cluster overtakes\n", overtaken[0] && history[1] == 0 && SERVES(1))
#ifdef DISKS
    REACH("outcome: a recovery beside a second bootstrap finishes\n",
          kind[1] == recover && ended_by[BOOT] == 1 && FINISHED(1))
#endif
#ifdef REPLACE
    REACH("outcome: member replace finishes\n", replace_ran && commands == 1 && ended_by[1] == 0 && FINISHED(0))
#endif
    od
}

init {
    atomic {
        kind[0] = majority; voters[0] = EVERYONE; kind[BOOT] = majority; voters[BOOT] = EVERYONE;
#ifdef REPLACE
        select(outcast : 0 .. 1); /* hosts 1 and 2 are alike */
#endif
        run host(0); run host(1); run host(2);
        run link(0, 1); run link(0, 2); run link(1, 0); run link(1, 2); run link(2, 0); run link(2, 1);
        run outcomes()
    }
}
