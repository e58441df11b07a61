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

/* work_count is the counter of jobs on worker threads, which shutdown waits for (server_work_count). */
struct passwords *passwords_new(struct loop *loop, unsigned cost, size_t *work_count);
/* No job may be running or queued. */
void passwords_free(struct passwords *passwords);

struct password_job;
/* Called later, never from inside the functions below. error is 0, or ERR_AUTH_FAILED for a wrong password. For
 * password_hash, `hash` is the result in etcd's format ("$2a$10$…"), valid until the function returns. */
typedef void password_done(void *owner, int error, const char *hash);

/* Starts to hash a password. Returns 0, ERR_PASSWORD_TOO_LONG or ERR_TOO_MANY_REQUESTS. Wipes its copy when done. */
int password_hash(struct passwords *passwords, const char *password, password_done *done, void *owner,
                  struct password_job **out);
/* Starts to verify a password against the user's stored hash. `peer` is the client's address. */
int password_check(struct passwords *passwords, const char *user, struct bytes hash, const char *peer,
                   const char *password, password_done *done, void *owner, struct password_job **out);
/* Cancels the job; `done` is not called. */
void password_cancel(struct password_job *job);

#endif
