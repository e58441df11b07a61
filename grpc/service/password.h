/* Hashes and verifies passwords with bcrypt. bcrypt is deliberately slow, so it runs on at most half of the thread
 * pool, with a bounded queue.
 *
 * A verified password is cached while the user's hash is unchanged, as a keyed digest that is useless outside this
 * process. A client that authenticates for every request then costs only a digest. Repeated wrong passwords for one
 * user from one address get a growing delay of up to two seconds; other clients are not delayed.
 *
 * Thread: event loop only. */
#ifndef GRPC_SERVICE_PASSWORD_H
#define GRPC_SERVICE_PASSWORD_H

#include "base/arena.h"
#include "base/bytes.h"

struct loop;
struct passwords;

#define PASSWORD_COST_MIN 4
#define PASSWORD_COST_MAX 31
#define PASSWORD_COST 10

/* work_count: how much is with other threads, for whoever waits for their end (server_work_count). */
struct passwords *passwords_new(struct loop *loop, unsigned cost, size_t *work_count);
/* Nothing may be under way. */
void passwords_free(struct passwords *passwords);

struct password_job;
/* Comes later, never from inside the functions below. error: 0; of a check ERR_AUTH_FAILED. hash: of a new password, as
 * etcd keeps it ("$2a$10$…"), valid until it returns. */
typedef void password_done(void *owner, int error, const char *hash);

/* 0, or at once ERR_PASSWORD_TOO_LONG, ERR_TOO_MANY_REQUESTS. password is copied, and its copy wiped. */
int password_hash(struct passwords *passwords, const char *password, password_done *done, void *owner,
                  struct password_job **out);
/* Is it the user's, whose row has this hash? peer: the client's address. */
int password_check(struct passwords *passwords, const char *user, struct bytes hash, const char *peer,
                   const char *password, password_done *done, void *owner, struct password_job **out);
/* done does not come. */
void password_cancel(struct password_job *job);

#endif
