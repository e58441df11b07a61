/* Hosts the backup agent (core/backup/agent.h) in the server: a thread for each job queue, a timer, the peer endpoints,
 * metrics, and the gRPC service kedgepb.Backup. The agent makes all decisions.
 *
 * Thread: the event loop. */
#ifndef SERVER_BACKUP_BACKUP_H
#define SERVER_BACKUP_BACKUP_H

#include "core/backup/agent.h"
#include "grpc/metrics/metrics_endpoint.h"
#include "grpc/service/services.h"
#include "server/member/member.h"

struct backup_thread {
    struct loop *loop;
    pthread_t thread;
    struct mailbox jobs, finished;
    struct loop_hook hook;
    size_t waiting; /* jobs posted whose results have not come back */
    bool started;
};

void backup_thread_start(struct backup_thread *thread, struct loop *loop);
void backup_thread_post(struct backup_thread *thread, struct backup_job *job);
void backup_thread_deliver(
    struct backup_thread *thread); /* calls `done` of the finished jobs, as the event loop does */
/* Returns false if the thread hangs. It is then abandoned until the process exits. */
bool backup_thread_stop(struct backup_thread *thread);

struct backup {
    struct backup_host host;
    struct member *member;
    struct backup_agent_config settings;
    struct backup_agent *agent;
    struct backup_thread threads[BACKUP_QUEUES];
    struct loop_hook hook;
    struct loop_timer timer;
    uint64_t next_write_ns; /* earliest time of the next write; owned by the write thread */

    struct loop_timer space_timer;
    struct loop_work space_work;
    bool has_space; /* owned by the pool thread while the job runs */

    struct metrics_source metrics;
};

/* Call after peers_start and services_register. */
void backup_start(struct backup *backup, struct member *member, struct services *services);
/* Aborts the current backup and starts no more. The event loop continues. */
void backup_abort(struct backup *backup);
/* Call after the event loop has stopped. Archives the last writes, and waits a few seconds for that at most. */
void backup_stop(struct backup *backup);

/* For struct pages: handles another member's request on the peer port. owner is the struct backup. */
bool backup_handle_peer_request(void *owner, struct http1_request *request);

/* backup_calls.c */
void backup_calls_register(struct backup *backup, struct services *services);

#endif
