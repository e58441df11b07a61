/* The archived log (snapshot/backup/backup_archive.h) in the simulator: now and then some member brings its log into a target
 * in memory that fails at random, whoever did it before. At the end backups and the log behind them are put together at random
 * revisions, and must have the model's hash.
 *
 * It changes nothing in the members' lives: it has its own random numbers, and its reads of their disks neither count nor
 * fail. */
#ifndef CHAOS_SIM_ARCHIVE_H
#define CHAOS_SIM_ARCHIVE_H

struct sim;
struct sim_archive;

struct sim_archive *sim_archive_new(struct sim *s);
void sim_archive_run(struct sim *s);   /* after each moment */
void sim_archive_check(struct sim *s); /* at the end */
void sim_archive_free(struct sim_archive *a);

#endif
