/* Images for members that are too far behind, see image.c. */
#ifndef CHAOS_SIM_SNAPSHOT_H
#define CHAOS_SIM_SNAPSHOT_H

#include "core/job.h"

struct sim;
struct sim_snapshot;
struct sim_member;

void sim_snapshot_env(struct core_env *env);
void sim_snapshots_run(struct sim *s);
uint64_t sim_snapshots_due(struct sim *s);
void sim_snapshots_cut(struct sim_member *m); /* it ends: its views are given back */
/* Starts a download for a member that repairs itself; it ends in to->repair. NULL if `from` is stopping. */
struct sim_snapshot *sim_snapshot_download(struct sim_member *from, struct sim_member *to);
void sim_snapshots_free(struct sim *s);

/* CORE_INSTALL: builds a generation from the image at this position, if the member has it. */
int sim_snapshot_build(struct sim_member *m, struct raft_position at, struct kv **kv);
/* CORE_PLACE: what was built has its name on the disk from now on. */
void sim_snapshot_place(struct sim_member *m, struct raft_position at);
void sim_snapshot_remove_files(struct sim_member *m);

#endif
