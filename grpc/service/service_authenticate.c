/* Auth.Authenticate: exchanges a password for a token. The password is verified here and never leaves this member. A
 * simple token is then replicated through the Raft log; a JWT is signed on the thread pool and needs no replication. If
 * users or roles changed in the meantime, the password is verified again.
 *
 * A member that cannot serve (core_refusal) gives kedgectl a token without Raft, for a status or a snapshot. It checks
 * its local users, which are no staler than the data that the token can read. */
#include "grpc/service/services.h"

#include "base/check.h"
#include "base/log.h"
#include "grpc/service/password.h"
#include "grpc/status_client.h"
#include <openssl/crypto.h>
#include <openssl/rand.h>
#include <stdlib.h>

/* A JWT that is being signed on a worker thread. It can outlive its call. */
struct signing {
    struct loop_work work;
    struct authenticate_call *caller; /* NULL once the call is canceled */
    size_t *work_count;
    const struct auth_signer *signer;
    struct auth_who who;
    struct bytes password_hash;
    struct arena arena;
    char *token;
    int error;
};

struct authenticate_call {
    struct core_request request; /* the barrier, then the proposal */
    struct password_job *job;
    struct signing *signing;
    struct call *call;
    struct services *services;
    char *name, *password;
    bool local;
    uint64_t revision;          /* the auth revision at which the password was checked */
    struct bytes password_hash; /* the user's hash at that revision */
};

static struct auth *users(const struct authenticate_call *a)
{
    return kv_auth(core_kv(a->services->core));
}

void service_wipe(char *secret)
{
    OPENSSL_cleanse(secret, strlen(secret));
}

/* Logs at most one failure per second, so that password guessing cannot fill the disk. */
static void log_failure(struct authenticate_call *a, int error)
{
    struct services *services = a->services;
    uint64_t now_ms = loop_now_ms(services->loop);
    if (error != ERR_AUTH_FAILED && error != ERR_NO_PASSWORD_USER) {
        return;
    }
    uint64_t others = 0;
    if (!log_limit_allows(&services->auth_failures, log_source(a->call->peer, a->name), now_ms, &others)) {
        return;
    }
    log_warn("invalid authentication was requested", log_str("user", a->name), log_str("remote", a->call->peer),
             log_str("error", error_text(error)), log_uint("others", others));
}

static void fail(struct authenticate_call *a, int error)
{
    log_failure(a, error);
    service_wipe(a->password);
    call_fail(a->call, error);
}

static void check(struct authenticate_call *a);

static void reply(struct authenticate_call *a, char *token)
{
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    Etcdserverpb__AuthenticateResponse response = ETCDSERVERPB__AUTHENTICATE_RESPONSE__INIT;
    core_header(a->services->core, &header, true);
    response.header = &header;
    response.token = token;
    service_wipe(a->password);
    call_reply(a->call, &response.base);
}

static void sign(struct loop_work *work)
{
    struct signing *s = container_of(work, struct signing, work);
    s->error = s->signer->sign(s->signer, &s->who, s->password_hash, &s->arena, &s->token);
}

static void is_signed(struct loop_work *work)
{
    struct signing *s = container_of(work, struct signing, work);
    struct authenticate_call *a = s->caller;
    --*s->work_count;
    if (a != NULL) {
        a->signing = NULL;
    }
    if (a != NULL && s->error != 0) {
        fail(a, s->error);
    } else if (a != NULL) {
        reply(a, s->token);
    }
    arena_free(&s->arena);
    free(s);
}

static void start_signing(struct authenticate_call *a)
{
    struct signing *s = mem_zalloc(sizeof *s);
    s->work.run = sign;
    s->work.done = is_signed;
    s->caller = a;
    s->work_count = server_work_count(a->services->server);
    s->signer = users(a)->signer;
    s->who = (struct auth_who){.name = arena_printf(&s->arena, "%s", a->name), .revision = a->revision};
    s->password_hash = arena_copy(&s->arena, a->password_hash);
    a->signing = s;
    ++*s->work_count;
    loop_work_start(a->services->loop, &s->work);
}

static void assigned(struct core_request *request, int error, ProtobufCMessage *response)
{
    struct authenticate_call *a = request->owner;
    if (error != 0) {
        fail(a, error);
    } else if (a->revision != users(a)->revision) {
        check(a);
    } else if (users(a)->signer != NULL) {
        start_signing(a);
    } else {
        service_wipe(a->password);
        call_reply(a->call, response);
    }
}

/* Generates 16 uniformly random letters. The entry's index, appended later, makes the token unique. */
static void make_prefix(char out[TOKEN_PREFIX_LETTERS + 1])
{
    static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
    const unsigned fair = 256 / 52 * 52;
    for (size_t i = 0; i < TOKEN_PREFIX_LETTERS;) {
        uint8_t byte;
        CHECK(RAND_bytes(&byte, 1) == 1, "failed to get random bytes from the system");
        if (byte < fair) {
            out[i++] = letters[byte % 52];
        }
    }
    out[TOKEN_PREFIX_LETTERS] = '\0';
}

static void assign_locally(struct authenticate_call *a, const Etcdserverpb__InternalRaftRequest *internal)
{
    struct core *core = a->services->core;
    struct auth_entry entry = {.request = internal,
                               .index = kv_applied_index(core_kv(core)),
                               .now_ms = core_now_ms(core),
                               .arena = &a->call->arena};
    if (a->revision != users(a)->revision) {
        check(a);
        return;
    }
    int error = auth_apply(users(a), &entry);
    if (error != 0) {
        fail(a, error);
    } else if (users(a)->signer != NULL) {
        start_signing(a);
    } else {
        reply(a, entry.token);
    }
}

static void propose(struct authenticate_call *a)
{
    char prefix[TOKEN_PREFIX_LETTERS + 1] = "";
    Etcdserverpb__InternalAuthenticateRequest authenticate = ETCDSERVERPB__INTERNAL_AUTHENTICATE_REQUEST__INIT;
    Etcdserverpb__InternalRaftRequest internal = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    if (users(a)->signer == NULL) {
        make_prefix(prefix);
    }
    authenticate.name = a->name;
    authenticate.simple_token = prefix;
    internal.authenticate = &authenticate;
    if (a->local) {
        assign_locally(a, &internal);
        return;
    }
    a->request = (struct core_request){.done = assigned, .owner = a};
    int error = core_propose(a->services->core, &a->request, &internal);
    if (error != 0) {
        fail(a, error);
    }
}

static void checked(void *owner, int error, const char *hash)
{
    (void)hash;
    struct authenticate_call *a = owner;
    a->job = NULL;
    if (error != 0) {
        fail(a, error);
    } else {
        propose(a);
    }
}

static void check(struct authenticate_call *a)
{
    Authpb__User *user = NULL;
    int error = !users(a)->enabled                                          ? ERR_AUTH_NOT_ENABLED
                : auth_user(users(a), a->name, &a->call->arena, &user) != 0 ? ERR_AUTH_FAILED
                : user->options != NULL && user->options->no_password       ? ERR_NO_PASSWORD_USER
                                                                            : 0;
    a->revision = users(a)->revision;
    if (error == 0) {
        a->password_hash = bytes_of(user->password.data, user->password.len);
        error = password_check(a->services->passwords, a->name, a->password_hash, a->call->peer, a->password, checked,
                               a, &a->job);
    }
    if (error != 0) {
        fail(a, error);
    }
}

static void up_to_date(struct core_request *barrier, int error, ProtobufCMessage *response)
{
    (void)response;
    if (error != 0) {
        fail(barrier->owner, error);
    } else {
        check(barrier->owner);
    }
}

static void cancelled(struct call *call, int reason)
{
    (void)reason;
    struct authenticate_call *a = call->state;
    core_cancel(a->services->core, &a->request);
    if (a->job != NULL) {
        password_cancel(a->job);
    }
    if (a->signing != NULL) {
        a->signing->caller = NULL;
    }
    service_wipe(a->password);
}

void service_authenticate(void *service, struct call *call, const ProtobufCMessage *message)
{
    static const struct call_handler handler = {.on_cancel = cancelled};
    const Etcdserverpb__AuthenticateRequest *request = (const Etcdserverpb__AuthenticateRequest *)message;
    struct authenticate_call *a = arena_zalloc(&call->arena, sizeof *a);
    *a = (struct authenticate_call){
        .call = call, .services = service, .name = request->name, .password = request->password};
    a->request.done = up_to_date;
    a->request.owner = a;
    call->state = a;
    call->handler = &handler;
    int error = core_barrier(a->services->core, &a->request);
    a->local = error_is_refusal(error) && call_metadata(call, LOCAL_LOGIN_METADATA).data != NULL;
    if (a->local) {
        check(a);
    } else if (error != 0) {
        fail(a, error);
    }
}
