/* The four rules of a restore (docs/internals/backup-and-restore.md), for three hosts and two commands, with crashes,
 * restarts, partitions and one lost disk. chaos/model/run checks it. -DWITHOUT=N removes rule N.
 *
 * History 0 is the old cluster, and command N creates history N. Raft is abstracted: a history has a leader, and accepts a
 * write, while a quorum of its voters runs and is connected. Time is the number of commands that have run. */
#ifndef WITHOUT
#define WITHOUT 0
#endif
#define RULE(n) (WITHOUT != n)
#define EMPTY 3
#define NOBODY 3

byte history[3];
byte written[3];  /* the time of the last write in the host's log; a command counts as a write */
bool newest[3];   /* the host has an acknowledged write from after the last command */
bool up[3], overtaken[3];
byte cut = NOBODY;

byte commands;
byte founder[3];  /* by history, as are the following */
byte claimed[3];  /* a bit for each host that has taken its place in it */
bool majority[3]; /* --require-majority */
bool alone[3];    /* its founder is the only voter */
bool pending[3];  /* it has acknowledged nothing */
bool beaten[3];   /* it has met the proof that the cluster has moved on; only the assertions read this */
bool same_source, disk_lost;

#define NEXT(h, n) ((h + n) % 3)
#define THIRD(h, p) (3 - h - p)
#define LINKED(h, p) (up[p] && cut != h && cut != p)
#define PAIRED(h, p) (LINKED(h, p) && history[h] == history[p])
#define RUNS(h) (up[h] && history[h] != EMPTY)
#define LONE(h) (history[h] != EMPTY && alone[history[h]] && founder[history[h]] == h)
#define PENDING(h) (history[h] != EMPTY && pending[history[h]] && founder[history[h]] == h)
#define QUORUM(h) (RUNS(h) && !alone[history[h]] && (PAIRED(h, NEXT(h, 1)) || PAIRED(h, NEXT(h, 2))))
#define SERVES(h) (QUORUM(h) || (up[h] && LONE(h)))
#define MEETS(h, p) (LINKED(h, p) && history[p] != EMPTY && history[p] != history[h])
#define EXPECTS(p, h) (history[p] != 0 && (claimed[history[p]] & (1 << h)) == 0)
#define MOVED_ON(p, since) (SERVES(p) || (!PENDING(p) && written[p] >= since))

/* Rule 1, for the host's own data and for the objection of a peer that it reaches. */
#define LOSES_NOTHING(h, p) (history[h] == EMPTY || written[h] < history[p] || (PENDING(h) && same_source))
#define OBJECTS(h, p, o) (LINKED(h, o) && history[o] != EMPTY && history[o] != history[p] && MOVED_ON(o, history[p]))
#define MAY_JOIN(h, p) (!RULE(1) || (LOSES_NOTHING(h, p) && !OBJECTS(h, p, THIRD(h, p))))
#define IS_OVERTAKEN(h, p) (MEETS(h, p) && ((PENDING(h) && MOVED_ON(p, history[h])) || (LONE(h) && QUORUM(p))))
#define SPLIT(h, p) (SERVES(p) && history[p] != history[h] && majority[history[h]] && majority[history[p]])

inline restore(h, with_majority) {
    commands++;
    history[h] = commands; written[h] = commands; overtaken[h] = false;
    newest[0] = false; newest[1] = false; newest[2] = false;
    founder[commands] = h; claimed[commands] = 1 << h; pending[commands] = true;
    majority[commands] = with_majority; alone[commands] = !with_majority || !RULE(4)
}

inline write(a, b) {
    assert(!beaten[history[a]]);
    assert(!SPLIT(a, NEXT(a, 1)) && !SPLIT(a, NEXT(a, 2)));
    pending[history[a]] = false;
    written[a] = commands; written[b] = commands; newest[a] = true; newest[b] = true
}

inline overtake(h) {
    /* A majority that has formed without the founder no longer depends on it. */
    beaten[history[h]] = alone[history[h]] || claimed[history[h]] == 1 << h;
    overtaken[h] = RULE(3); up[h] = false
}

#define WITH_PEER(h, p) \
    :: d_step { QUORUM(h) && PAIRED(h, p) -> write(h, p) } \
    :: d_step { up[h] && LONE(h) && PAIRED(h, p) -> /* a promotion */ \
                alone[history[h]] = false; pending[history[h]] = false; written[h] = commands; written[p] = commands } \
    :: d_step { !up[h] && MEETS(h, p) && EXPECTS(p, h) && MAY_JOIN(h, p) -> \
                assert(!newest[h]); \
                history[h] = history[p]; written[h] = history[p]; overtaken[h] = false; \
                claimed[history[p]] = claimed[history[p]] | 1 << h } \
    :: d_step { RUNS(h) && MEETS(h, p) && EXPECTS(p, h) && (!SERVES(h) || !RULE(2)) -> /* it decides again */ \
                assert(!QUORUM(h)); up[h] = false } \
    :: d_step { !QUORUM(h) && IS_OVERTAKEN(h, p) -> overtake(h) }

proctype host(byte h) {
end: do
    :: d_step { up[h] -> up[h] = false }
    :: d_step { !up[h] && history[h] != EMPTY && !overtaken[h] && !IS_OVERTAKEN(h, NEXT(h, 1)) && !IS_OVERTAKEN(h, NEXT(h, 2)) ->
                up[h] = true }
    :: d_step { cut = (cut == h -> NOBODY : h) }
    :: d_step { !up[h] && !disk_lost -> disk_lost = true; history[h] = EMPTY; written[h] = 0; newest[h] = false; overtaken[h] = false }
    :: d_step { !up[h] && commands < 2 -> restore(h, true) }
    :: d_step { !up[h] && commands < 2 -> restore(h, false) }
    :: d_step { up[h] && LONE(h) -> write(h, h) }
    WITH_PEER(h, NEXT(h, 1))
    WITH_PEER(h, NEXT(h, 2))
#ifdef FINISHES
    /* Rules that refuse everything would pass, so this assertion must fail. */
    :: d_step { QUORUM(h) && history[0] == 2 && history[1] == 2 && history[2] == 2 && !pending[1] -> assert(!majority[2]) }
#endif
    od
}

init {
    atomic {
        majority[0] = true;
        if :: same_source = true :: skip fi;
        run host(0); run host(1); run host(2)
    }
}
