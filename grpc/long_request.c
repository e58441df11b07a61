/* Decodes large requests on a worker thread. */
#include "grpc/long_request.h"

#include <stdlib.h>

#define UNCOUNTED_BYTES ((size_t)64 * 1024) /* decoded size that needs no memory claim */
#define FREE_AT_ONCE ((size_t)1024 * 1024)

static int check(const struct long_request *r, const ProtobufCMessage *message)
{
    return message == NULL || r->check == NULL ? 0 : r->check(r->check_owner, message);
}

/* Decodes up to `fields` more fields. Returns false if others remain; r->message is then partial. */
static bool unpack(struct long_request *r, size_t fields)
{
    ProtobufCMessage *message;
    if (r->unpacker == NULL) {
        r->unpacker = pb_unpacker_new(r->type, buffer_bytes(&r->encoded), &r->arena);
    }
    bool more = pb_unpacker_step(r->unpacker, fields, &message, &r->fault) == 1;
    r->message = message;
    r->error = more ? 0 : check(r, message);
    return !more;
}

/* Later fields only add operations, so a transaction that has too many is refused before the rest is built. The steps
 * grow, which keeps the repeated checks cheap. */
static void unpack_all(struct long_request *r)
{
    for (size_t fields = FEW_FIELDS; !unpack(r, fields); fields *= 8) {
        if (check(r, r->message) == ERR_TOO_MANY_OPS) {
            r->error = ERR_TOO_MANY_OPS;
            /* etcd reports malformed input first. The scan builds nothing. */
            if (pb_scan(r->type, buffer_bytes(&r->encoded), (struct pb_limits){0}, &r->fault) != 0) {
                r->message = NULL;
            }
            return;
        }
    }
}

static void decode(struct loop_work *work)
{
    struct long_request *r = container_of(work, struct long_request, work);
    if (r->convert != NULL) {
        r->convert(r);
    }
    if (r->code == GRPC_OK) {
        unpack_all(r);
    }
}

static void decoded(struct loop_work *work)
{
    struct long_request *r = container_of(work, struct long_request, work);
    r->out = false;
    r->finished = true;
    --*r->open;
    claim_keep(&r->claim, sizeof *r + r->arena.total + (r->convert != NULL ? r->encoded.len : 0));
    if (r->owner == NULL) {
        long_request_end(r);
    } else {
        r->done(r);
    }
}

static void hand_out(struct long_request *r, void (*run)(struct loop_work *), void (*done)(struct loop_work *))
{
    r->work.run = run;
    r->work.done = done;
    r->out = true;
    ++*r->open;
    loop_work_start(r->memory->loop, &r->work);
}

static void on_claim(struct memory_claim *claim, bool granted)
{
    struct long_request *r = container_of(claim, struct long_request, claim);
    if (granted) {
        hand_out(r, decode, decoded);
    } else if (r->owner != NULL) {
        r->revoked(r);
    }
}

/* Decoding can enlarge a small request fifty-fold, and its call may keep it long, so a large result needs a claim. */
static bool unpack_small(struct long_request *r)
{
    if (!unpack(r, SMALL_REQUEST_FIELDS)) {
        return false;
    }
    bool kept = r->message != NULL && r->error == 0 && !r->streamed;
    if (kept && r->arena.total > UNCOUNTED_BYTES && !claim_at_once(r->memory, &r->claim, r->arena.total)) {
        r->message = NULL;
        r->code = GRPC_RESOURCE_EXHAUSTED;
        r->reason = REQUEST_MEMORY_TEXT;
    }
    return true;
}

/* Tries to decode on the event loop. Skips a large stream message, because a long packed list is only one field. */
static bool unpack_here(struct long_request *r)
{
    return r->encoded.len <= SMALL_REQUEST_BYTES ? unpack_small(r) : !r->streamed && unpack(r, FEW_FIELDS);
}

bool long_request_begin(struct long_request *r)
{
    r->claim.notify = on_claim;
    if (r->code != GRPC_OK || (r->convert == NULL && unpack_here(r))) {
        r->finished = true;
        return true;
    }
    if (r->encoded.len <= SMALL_REQUEST_BYTES) { /* drop the partial result: no claim covers it during the wait */
        arena_free(&r->arena);
        r->unpacker = NULL;
        r->message = NULL;
    }
    if (claim_to_decode(r->memory, &r->claim)) {
        hand_out(r, decode, decoded);
    }
    return false;
}

/* --- freeing ------------------------------------------------------------------------------------------------------ */

static void free_memory(struct loop_work *work)
{
    struct long_request *r = container_of(work, struct long_request, work);
    arena_free(&r->arena);
    buffer_free(&r->encoded);
    buffer_free(&r->input);
}

static void freed(struct loop_work *work)
{
    struct long_request *r = container_of(work, struct long_request, work);
    --*r->open;
    claim_release(&r->claim);
    free(r);
}

void long_request_end(struct long_request *r)
{
    r->owner = NULL;
    if (r->out) {
        return; /* a worker thread has the request; decoded() calls this function again */
    }
    if (r->claim.waiting) {
        claim_release(&r->claim);
    }
    if (r->arena.total > FREE_AT_ONCE) {
        hand_out(r, free_memory, freed);
        return;
    }
    free_memory(&r->work);
    claim_release(&r->claim);
    free(r);
}
