/* What the files of the bed share. */
#ifndef TESTS_SUPPORT_RAFT_FIXTURE_IMPL_H
#define TESTS_SUPPORT_RAFT_FIXTURE_IMPL_H

#include "tests/support/raft_fixture.h"

/* raft_fixture_disk.c */
void bed_store_copy(struct raft_fixture_store *to, const struct raft_fixture_store *from);
void bed_log_cut(struct raft_fixture_member *m, size_t count); /* keeps so many */
void bed_log_append(struct raft_fixture_member *m, const struct raft_entry *e);
void bed_log_begin(struct raft_fixture_member *m, struct raft_position start);
void bed_job_start(struct raft_fixture_member *m, const struct raft_update *u);
void bed_job_end(struct raft_fixture_member *m, bool written); /* the oldest */

/* raft_fixture_packets.c */
struct raft_fixture_packet *bed_packet_add(struct raft_fixture *bed, const struct raft_message *message);
void bed_send_snapshot(struct raft_fixture_member *m, const struct raft_message *wish);

/* raft_fixture_text.c */
void bed_write_down(struct raft_fixture_member *m, const struct raft_update *u);

#endif
