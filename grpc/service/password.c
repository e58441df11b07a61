/* Runs bcrypt on the thread pool, caches verified passwords, and delays repeated failures. */
#include "grpc/service/password.h"

#include "base/check.h"
#include "base/containers/list.h"
#include "base/error.h"
#include "base/net/loop.h"
#include <crypt.h>
#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>
#include <stdio.h>
#include <stdlib.h>

#define POOL_THREADS 4 /* libuv's default, unless UV_THREADPOOL_SIZE is set */
#define WAITING_MAX 1024
#define PASSWORD_BYTES_MAX 72 /* bcrypt ignores any further bytes */
#define DIGEST_BYTES 32
#define REMEMBERED 4096 /* cache slots for verified passwords */
#define GUESSERS 1024   /* slots that track failures per user and address */

/* Throttling per user and address: the number of different unverified passwords that get no delay, the extra delay for
 * each further one, the longest delay, and the number of attempts that may be delayed at once. */
#define FREE_GUESSES 16
#define GUESS_STEP_MS 100
#define GUESS_MAX_MS 2000
#define GUESS_WAITING_MAX 256
#define GUESS_FORGET_MS 60000

struct guesser {
    uint64_t who; /* digest of user and address */
    uint64_t last_ms;
    unsigned unknown, waiting;
    uint8_t last[DIGEST_BYTES]; /* digest of the last password that was not in the cache */
    bool last_is_wrong;         /* that password failed, so a repeat needs no bcrypt run */
};

struct passwords {
    struct loop *loop;
    size_t *work_count;
    unsigned cost, running, running_max, waiting_count;
    struct list waiting; /* of password_job.node */
    uint8_t key[DIGEST_BYTES];
    uint8_t remembered[REMEMBERED][DIGEST_BYTES];
    struct guesser guessers[GUESSERS];
};

struct password_job {
    struct list node;
    struct loop_timer timer;
    struct loop_work work;
    struct passwords *passwords;
    password_done *done; /* NULL once the job is canceled */
    void *owner;
    struct guesser *guesser; /* only for password_check */
    uint64_t guesser_who;
    uint8_t digest[DIGEST_BYTES]; /* only for password_check */
    char password[PASSWORD_BYTES_MAX + 2];
    char setting[CRYPT_OUTPUT_SIZE]; /* the stored hash to verify, or the salt for a new hash */
    char hash[CRYPT_OUTPUT_SIZE];
    int error;
    bool checks, delayed, runs;
};

struct passwords *passwords_new(struct loop *loop, unsigned cost, size_t *work_count)
{
    struct passwords *p = mem_zalloc(sizeof *p);
    const char *threads = getenv("UV_THREADPOOL_SIZE");
    unsigned pool = threads == NULL || atoi(threads) <= 0 ? POOL_THREADS : (unsigned)atoi(threads);
    p->loop = loop;
    p->work_count = work_count;
    p->cost = cost < PASSWORD_COST_MIN || cost > PASSWORD_COST_MAX ? PASSWORD_COST : cost;
    p->running_max = pool < 2 ? 1 : pool / 2;
    list_init(&p->waiting);
    CHECK(RAND_bytes(p->key, sizeof p->key) == 1, "failed to get random bytes from the system");
    return p;
}

void passwords_free(struct passwords *p)
{
    if (p == NULL) {
        return;
    }
    CHECK(p->running == 0 && list_empty(&p->waiting));
    OPENSSL_cleanse(p, sizeof *p);
    free(p);
}

static void job_free(struct password_job *job)
{
    OPENSSL_cleanse(job, sizeof *job);
    free(job);
}

/* --- on the thread pool ------------------------------------------------------------------------------------------- */

/* Sets the bcrypt variant ("$2a$", "$2b$"). Go treats all alike, but libcrypt emulates an old bug for some of them. */
static void set_letter(char *text, char letter)
{
    if (text[0] == '$' && text[1] == '2' && text[2] != '$' && text[2] != '\0') {
        text[2] = letter;
    }
}

static void run(struct loop_work *work)
{
    struct password_job *job = container_of(work, struct password_job, work);
    struct crypt_data *data = mem_zalloc(sizeof *data);
    set_letter(job->setting, 'b');
    const char *hash = crypt_r(job->password, job->setting, data);
    job->error = hash == NULL || hash[0] == '*' ? ERR_AUTH_FAILED : 0;
    if (job->error == 0 && job->checks) {
        size_t len = strlen(hash);
        bool same = len == strlen(job->setting) && CRYPTO_memcmp(hash, job->setting, len) == 0;
        job->error = same ? 0 : ERR_AUTH_FAILED;
    } else if (job->error == 0) {
        snprintf(job->hash, sizeof job->hash, "%s", hash);
        set_letter(job->hash, 'a');
    }
    OPENSSL_cleanse(data, sizeof *data);
    free(data);
}

/* --- the cache of verified passwords ------------------------------------------------------------------------------ */

static void digest(const struct passwords *p, struct bytes first, const char *second, uint8_t out[DIGEST_BYTES])
{
    struct buffer text = {0};
    uint64_t len = first.len;
    buffer_append(&text, (const uint8_t *)&len, sizeof len);
    buffer_append(&text, first.data, first.len);
    buffer_append(&text, (const uint8_t *)second, strlen(second));
    CHECK(HMAC(EVP_sha256(), p->key, sizeof p->key, text.data, text.len, out, NULL) != NULL);
    OPENSSL_cleanse(text.data, text.len);
    buffer_free(&text);
}

static uint64_t number(const uint8_t digest_bytes[DIGEST_BYTES])
{
    uint64_t n;
    memcpy(&n, digest_bytes, sizeof n);
    return n;
}

static bool is_remembered(const struct passwords *p, const uint8_t key[DIGEST_BYTES])
{
    return CRYPTO_memcmp(p->remembered[number(key) % REMEMBERED], key, DIGEST_BYTES) == 0;
}

/* --- throttling of guesses ---------------------------------------------------------------------------------------- */

static struct guesser *guesser_of(struct passwords *p, const char *user, const char *peer)
{
    uint8_t key[DIGEST_BYTES];
    const char *port = strrchr(peer, ':');
    digest(p, bytes_of(peer, port == NULL ? strlen(peer) : (size_t)(port - peer)), user, key);
    struct guesser *g = &p->guessers[number(key) % GUESSERS];
    uint64_t now_ms = loop_now_ms(p->loop);
    if (g->who != number(key) || now_ms - g->last_ms > GUESS_FORGET_MS) {
        *g = (struct guesser){.who = number(key)};
    }
    g->last_ms = now_ms;
    return g;
}

/* Repeating the last password does not count as a guess: many clients may share it, or one may keep retrying. */
static void count_guess(struct guesser *g, const uint8_t key[DIGEST_BYTES])
{
    if (CRYPTO_memcmp(g->last, key, DIGEST_BYTES) != 0) {
        memcpy(g->last, key, DIGEST_BYTES);
        g->last_is_wrong = false;
        g->unknown++;
    }
}

static uint64_t penalty_ms(const struct guesser *g)
{
    uint64_t ms = g->unknown <= FREE_GUESSES ? 0 : (uint64_t)(g->unknown - FREE_GUESSES) * GUESS_STEP_MS;
    return ms < GUESS_MAX_MS ? ms : GUESS_MAX_MS;
}

/* Returns the job's guesser, or NULL if its slot now tracks another user or address. */
static struct guesser *still(const struct password_job *job)
{
    return job->guesser != NULL && job->guesser->who == job->guesser_who ? job->guesser : NULL;
}

/* --- the queue ---------------------------------------------------------------------------------------------------- */

static void begin_next(struct passwords *p);

static void over(struct password_job *job)
{
    struct guesser *g = still(job);
    if (job->checks && job->error == 0) {
        memcpy(job->passwords->remembered[number(job->digest) % REMEMBERED], job->digest, DIGEST_BYTES);
    }
    if (g != NULL) {
        bool is_last = CRYPTO_memcmp(g->last, job->digest, DIGEST_BYTES) == 0;
        g->last_is_wrong = is_last ? job->error != 0 : g->last_is_wrong;
        g->unknown = job->error == 0 ? 0 : g->unknown;
    }
    if (job->done != NULL) {
        job->done(job->owner, job->error, job->hash);
    }
    job_free(job);
}

static void ran(struct loop_work *work)
{
    struct password_job *job = container_of(work, struct password_job, work);
    struct passwords *p = job->passwords;
    p->running--;
    --*p->work_count;
    over(job);
    begin_next(p);
}

/* Returns the cached result of a check (0 or ERR_AUTH_FAILED), or ERR_ABSENT if bcrypt must run. */
static int known(const struct password_job *job)
{
    const struct guesser *g = still(job);
    if (!job->checks) {
        return ERR_ABSENT;
    }
    if (is_remembered(job->passwords, job->digest)) {
        return 0;
    }
    bool wrong = g != NULL && g->last_is_wrong && CRYPTO_memcmp(g->last, job->digest, DIGEST_BYTES) == 0;
    return wrong ? ERR_AUTH_FAILED : ERR_ABSENT;
}

/* Starts queued jobs. A job finishes without bcrypt if an identical check finished while it waited. */
static void begin_next(struct passwords *p)
{
    while (p->running < p->running_max && !list_empty(&p->waiting)) {
        struct password_job *job = list_first(&p->waiting, struct password_job, node);
        list_remove(&job->node);
        p->waiting_count--;
        int answer = known(job);
        if (answer != ERR_ABSENT) {
            job->error = answer;
            over(job);
            continue;
        }
        job->runs = true;
        p->running++;
        ++*p->work_count;
        job->work.run = run;
        job->work.done = ran;
        loop_work_start(p->loop, &job->work);
    }
}

static void wait_for_turn(struct password_job *job)
{
    list_push_back(&job->passwords->waiting, &job->node);
    begin_next(job->passwords);
}

static void end_delay(struct password_job *job)
{
    struct guesser *g = still(job);
    if (job->delayed && g != NULL && g->waiting > 0) {
        g->waiting--;
    }
    job->delayed = false;
}

static void delay_over(struct loop_timer *timer)
{
    struct password_job *job = container_of(timer, struct password_job, timer);
    end_delay(job);
    wait_for_turn(job);
}

static int job_new(struct passwords *p, const char *password, password_done *done, void *owner,
                   struct password_job **out)
{
    if (p->waiting_count >= WAITING_MAX) {
        return ERR_TOO_MANY_REQUESTS;
    }
    struct password_job *job = mem_zalloc(sizeof *job);
    list_init(&job->node);
    job->timer.fire = delay_over;
    job->passwords = p;
    job->done = done;
    job->owner = owner;
    snprintf(job->password, sizeof job->password, "%s", password);
    p->waiting_count++;
    *out = job;
    return 0;
}

int password_hash(struct passwords *p, const char *password, password_done *done, void *owner,
                  struct password_job **out)
{
    char salt[16];
    if (strlen(password) > PASSWORD_BYTES_MAX) {
        return ERR_PASSWORD_TOO_LONG;
    }
    int error = job_new(p, password, done, owner, out);
    if (error != 0) {
        return error;
    }
    struct password_job *job = *out;
    CHECK(RAND_bytes((uint8_t *)salt, sizeof salt) == 1, "failed to get random bytes from the system");
    CHECK(crypt_gensalt_rn("$2b$", p->cost, salt, sizeof salt, job->setting, sizeof job->setting) != NULL);
    loop_timer_set(p->loop, &job->timer, loop_now_ms(p->loop)); /* so that `done` is never called from here */
    return 0;
}

int password_check(struct passwords *p, const char *user, struct bytes hash, const char *peer, const char *password,
                   password_done *done, void *owner, struct password_job **out)
{
    struct guesser *g = guesser_of(p, user, peer);
    uint8_t key[DIGEST_BYTES];
    digest(p, hash, password, key);
    bool remembered = is_remembered(p, key);
    if (!remembered) {
        count_guess(g, key);
    }
    uint64_t delay_ms = remembered ? 0 : penalty_ms(g);
    if (delay_ms > 0 && g->waiting >= GUESS_WAITING_MAX) {
        return ERR_TOO_MANY_REQUESTS;
    }
    int error = job_new(p, password, done, owner, out);
    if (error != 0) {
        return error;
    }
    struct password_job *job = *out;
    job->checks = true;
    job->guesser = g;
    job->guesser_who = g->who;
    snprintf(job->setting, sizeof job->setting, "%.*s", (int)hash.len, (const char *)hash.data);
    memcpy(job->digest, key, sizeof key);
    g->waiting += delay_ms > 0;
    job->delayed = delay_ms > 0;
    loop_timer_set(p->loop, &job->timer, loop_now_ms(p->loop) + delay_ms);
    return 0;
}

void password_cancel(struct password_job *job)
{
    if (job->runs) {
        job->done = NULL;
        return;
    }
    end_delay(job);
    loop_timer_stop(job->passwords->loop, &job->timer);
    list_remove(&job->node);
    job->passwords->waiting_count--;
    job_free(job);
}
