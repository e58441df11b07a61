/* Grants, queues and revokes claims on the memory for requests in flight. */
#include "base/net/http/request_memory.h"

#include "base/budget.h"
#include "base/check.h"

#define MIB ((size_t)1024 * 1024)
#define MEDIUM_CLAIM_BYTES (MIB / 2)

#define WAIT_MS 30000
#define STALL_MS 2000           /* how far a sender may fall behind */
#define SLOWEST_BYTES_PER_MS 64 /* the minimum speed at which a sender does not fall behind */
#define KEEP_MS 20000           /* longer than a write waits for Raft, so that its outcome is reported */
#define EXCUSE_MS 20000         /* shorter than WAIT_MS, so that the first waiters still get their turn */
#define RECHECK_MS 100

static const size_t limits[SHARE_KINDS] = {
    [SHARE_BUFFERED] = 64 * MIB,
    [SHARE_MEDIUM] = 32 * MIB,
    [SHARE_LARGE] = 96 * MIB,
    [SHARE_DECODED] = 64 * MIB,
};

static uint64_t now_ms(const struct memory_share *share)
{
    return loop_now_ms(share->memory->loop);
}

static void process_soon(struct request_memory *memory)
{
    loop_timer_set(memory->loop, &memory->timer, loop_now_ms(memory->loop));
    loop_again(memory->loop);
}

static bool fits(const struct memory_share *share, size_t bytes)
{
    return share->used == 0 || share->used + bytes <= share->limit;
}

static void grant(struct memory_share *share, struct memory_claim *claim, size_t bytes)
{
    claim->share = share;
    claim->bytes = bytes;
    claim->waiting = false;
    claim->granted_ms = now_ms(share);
    /* A decoding claim is never overdue: decoding always finishes, and a worker thread cannot be interrupted. */
    claim->due_ms = share == &share->memory->shares[SHARE_DECODED] ? UINT64_MAX : now_ms(share) + STALL_MS;
    share->used += bytes;
    list_push_back(&share->holders, &claim->node);
}

static bool ask(struct memory_share *share, struct memory_claim *claim, size_t bytes)
{
    CHECK(claim->share == NULL);
    bool first = list_empty(&share->waiters);
    if (first && fits(share, bytes)) {
        grant(share, claim, bytes);
        return true;
    }
    claim->share = share;
    claim->bytes = bytes;
    claim->waiting = true;
    claim->due_ms = now_ms(share) + WAIT_MS;
    list_push_back(&share->waiters, &claim->node);
    if (first) {
        process_soon(share->memory);
    }
    return false;
}

static void resize(struct memory_claim *claim, size_t bytes)
{
    struct memory_share *share = claim->share;
    share->used = share->used - claim_held(claim) + bytes;
    claim->bytes = bytes;
    if (!list_empty(&share->waiters)) {
        process_soon(share->memory);
    }
}

bool claim_to_receive(struct request_memory *memory, struct memory_claim *claim, size_t bytes)
{
    return ask(&memory->shares[bytes <= MEDIUM_CLAIM_BYTES ? SHARE_MEDIUM : SHARE_LARGE], claim, bytes);
}

/* Claims more than half of the share, so that only one decoding claim fits at a time. */
bool claim_to_decode(struct request_memory *memory, struct memory_claim *claim)
{
    struct memory_share *share = &memory->shares[SHARE_DECODED];
    return ask(share, claim, share->limit / 2 + 1);
}

bool claim_at_once(struct request_memory *memory, struct memory_claim *claim, size_t bytes)
{
    struct memory_share *share = &memory->shares[SHARE_MEDIUM];
    CHECK(claim->share == NULL);
    if (!fits(share, bytes)) {
        return false;
    }
    grant(share, claim, bytes);
    claim_keep(claim, bytes);
    return true;
}

void claim_buffered(struct request_memory *memory, struct memory_claim *claim, size_t bytes)
{
    struct memory_share *share = &memory->shares[SHARE_BUFFERED];
    if (bytes == 0) {
        claim_release(claim);
    } else if (claim->share == NULL) {
        grant(share, claim, bytes);
    } else {
        resize(claim, bytes);
    }
    if (share->used > share->limit) {
        process_soon(memory);
    }
}

uint64_t sender_due_ms(uint64_t due_ms, uint64_t now, size_t received)
{
    return earlier((due_ms > now ? due_ms : now) + received / SLOWEST_BYTES_PER_MS, now + STALL_MS);
}

void claim_progress(struct memory_claim *claim, size_t received)
{
    if (claim_held(claim) > 0) {
        claim->due_ms = sender_due_ms(claim->due_ms, now_ms(claim->share), received);
    }
}

void claim_keep(struct memory_claim *claim, size_t bytes)
{
    if (claim_held(claim) > 0) {
        resize(claim, bytes);
        claim->due_ms = now_ms(claim->share) + KEEP_MS;
    }
}

void claim_release(struct memory_claim *claim)
{
    if (claim->share != NULL) {
        list_remove(&claim->node);
        resize(claim, 0);
        claim->share = NULL;
        claim->waiting = false;
    }
}

/* --- the timer ---------------------------------------------------------------------------------------------------- */

/* The timer fires regularly while anybody waits. After a longer gap, the process may have been paused, and the bytes
 * that senders sent meanwhile are still unread. So the gap does not count against them. */
static void forgive_gap(struct memory_share *share, uint64_t gap_ms)
{
    uint64_t latest = now_ms(share) + STALL_MS;
    list_each(node, &share->holders)
    {
        struct memory_claim *claim = container_of(node, struct memory_claim, node);
        if (claim->due_ms < latest) {
            claim->due_ms = earlier(claim->due_ms + gap_ms, latest);
        }
    }
}

static struct memory_claim *overdue_holder(struct memory_share *share)
{
    uint64_t now = now_ms(share);
    list_each(node, &share->holders)
    {
        struct memory_claim *claim = container_of(node, struct memory_claim, node);
        if (claim->due_ms >= now) {
            continue;
        }
        if (claim->excused == NULL || now - claim->granted_ms > EXCUSE_MS || !claim->excused(claim)) {
            return claim;
        }
        claim->due_ms = now + STALL_MS;
    }
    return NULL;
}

static bool revoke_claim(struct memory_claim *claim)
{
    if (claim != NULL) {
        claim_release(claim);
        claim->notify(claim, false);
    }
    return claim != NULL;
}

/* Grants or revokes one claim. False: there is nothing to do for now. */
static bool process_claim(struct memory_share *share)
{
    if (share == &share->memory->shares[SHARE_BUFFERED]) {
        return share->used > share->limit && revoke_claim(list_first(&share->holders, struct memory_claim, node));
    }
    if (list_empty(&share->waiters)) {
        return false;
    }
    struct memory_claim *next = list_first(&share->waiters, struct memory_claim, node);
    if (!fits(share, next->bytes)) {
        return revoke_claim(next->due_ms < now_ms(share) ? next : overdue_holder(share));
    }
    list_remove(&next->node);
    grant(share, next, next->bytes);
    next->notify(next, true);
    return true;
}

static void process_claims(struct loop_timer *timer)
{
    struct request_memory *memory = container_of(timer, struct request_memory, timer);
    struct loop *loop = memory->loop;
    bool work_left = false, waiters = false;
    uint64_t gap_ms = loop_now_ms(loop) - memory->checked_ms;
    memory->checked_ms = loop_now_ms(loop);
    for (size_t i = 0; i < SHARE_KINDS; i++) {
        if (gap_ms > RECHECK_MS && i != SHARE_BUFFERED) {
            forgive_gap(&memory->shares[i], gap_ms - RECHECK_MS);
        }
        while (process_claim(&memory->shares[i])) {
            /* Buffered bytes keep arriving, so their excess cannot be left for later. */
            if (i != SHARE_BUFFERED && loop_late(loop, LOOP_WORK_NS)) {
                work_left = true;
                break;
            }
        }
    }
    for (size_t i = 0; i < SHARE_KINDS; i++) {
        const struct memory_share *share = &memory->shares[i];
        if (!list_empty(&share->waiters)) {
            waiters = true;
            work_left = work_left || fits(share, list_first(&share->waiters, struct memory_claim, node)->bytes);
        }
    }
    if (waiters) {
        loop_timer_set(loop, timer, loop_now_ms(loop) + (work_left ? 1 : RECHECK_MS));
    }
}

void request_memory_init(struct request_memory *memory, struct loop *loop)
{
    *memory = (struct request_memory){.loop = loop, .timer.fire = process_claims};
    for (size_t i = 0; i < SHARE_KINDS; i++) {
        struct memory_share *share = &memory->shares[i];
        share->memory = memory;
        share->limit = limits[i];
        list_init(&share->holders);
        list_init(&share->waiters);
    }
}

void request_memory_close(struct request_memory *memory)
{
    loop_timer_stop(memory->loop, &memory->timer);
}
