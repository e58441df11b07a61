/* Finds the members to which this one can forward calls. */
#include "server/forward/targets.h"

#include "base/check.h"
#include "base/log.h"
#include <inttypes.h>
#include <openssl/rand.h>
#include <stdio.h>
#include <stdlib.h>

#define PROBE_MS 250
#define SEARCH_ROUNDS 8 /* calls wait no longer for the first permit */

static struct loop *loop_of(const struct forward_targets *targets)
{
    return targets->peers->member->loop;
}

/* --- one member --------------------------------------------------------------------------------------------------- */

static void close_client(struct forward_target *target)
{
    struct client *client = target->client;
    target->ready = false;
    target->client = NULL;
    if (client != NULL) {
        client_free(client);
    }
}

static void open_client(struct forward_target *target)
{
    const struct peers *peers = target->targets->peers;
    const struct kv_member *member = kv_member(core_kv(peers->member->core), target->probe.to);
    size_t listed = member == NULL ? 0 : member->peer_url_count, count = 0;
    const char **urls = mem_zalloc((listed + 1) * sizeof *urls);
    target->secure = true;
    for (size_t i = 0; i < listed; i++) {
        bool tls = client_uses_tls(member->peer_urls[i], false);
        if (!tls || peers->tls != NULL) {
            urls[count++] = member->peer_urls[i];
            target->secure = target->secure && tls;
        }
    }
    if (count > 0) {
        const struct client_options options = {
            .endpoints = urls, .shared_tls = peers->tls, .window_bytes = FORWARD_WINDOW_BYTES, .fail_fast = true};
        target->client = client_new(peers->member->loop, &options);
        target->ready = true;
    }
    free(urls);
}

static void end_search(struct forward_targets *targets)
{
    if (targets->searching && forward_targets_pick(targets, false) == NULL) {
        log_warn("no other member accepts forwarded calls; refusing client requests until one does");
    }
    targets->searching = false;
}

static bool any_outstanding(struct forward_targets *targets)
{
    list_each(node, &targets->members)
    {
        if (container_of(node, struct forward_target, node)->probed_ms != 0) {
            return true;
        }
    }
    return false;
}

/* A failed probe ends the calls at that member, so that no forwarded watch stays silent. */
static void probed(struct peer_call *probe, int error)
{
    struct forward_target *target = probe->owner;
    struct forward_targets *targets = target->targets;
    bool permitted = error == 0 && probe->status == 204;
    target->confirmed_ms = permitted ? target->probed_ms : 0;
    target->probed_ms = 0;
    if (!permitted || !target->ready) {
        close_client(target);
    }
    if (permitted && !target->ready) {
        open_client(target);
    }
    if (!any_outstanding(targets)) {
        end_search(targets);
    }
    targets->on_change(targets);
}

static void add_if_new(struct forward_targets *targets, uint64_t id)
{
    list_each(node, &targets->members)
    {
        if (container_of(node, struct forward_target, node)->probe.to == id) {
            return;
        }
    }
    struct forward_target *target = mem_zalloc(sizeof *target);
    target->targets = targets;
    target->probe = (struct peer_call){.to = id,
                                       .method = "POST",
                                       .body = bytes_str(targets->secret),
                                       .timeout_ms = targets->timeout_ms,
                                       .done = probed,
                                       .owner = target};
    list_push_back(&targets->members, &target->node);
}

/* --- all members -------------------------------------------------------------------------------------------------- */

/* Learners are asked too, because this member may have missed their promotion. */
static void probe_all(struct forward_targets *targets)
{
    const struct peers *peers = targets->peers;
    uint64_t now_ms = loop_now_ms(loop_of(targets));
    for (size_t i = 0; i < peers->known_count; i++) {
        add_if_new(targets, peers->known[i]);
    }
    list_each(node, &targets->members)
    {
        struct forward_target *target = container_of(node, struct forward_target, node);
        if (target->probed_ms == 0) {
            target->probed_ms = now_ms;
            target->probe.path =
                targets->recovered ? FORWARD_PERMIT_PATH "?" FORWARD_RECOVERED_QUERY : FORWARD_PERMIT_PATH;
            peer_call_start(peers->transport, &target->probe);
        }
    }
    loop_timer_set(loop_of(targets), &targets->timer, now_ms + PROBE_MS);
}

static void next_round(struct loop_timer *timer)
{
    struct forward_targets *targets = container_of(timer, struct forward_targets, timer);
    if (!targets->on_round(targets)) {
        forward_targets_stop(targets);
        return;
    }
    if (++targets->rounds == SEARCH_ROUNDS) {
        end_search(targets);
        targets->on_change(targets);
    }
    probe_all(targets);
}

void forward_targets_start(struct forward_targets *targets)
{
    uint64_t random[2];
    if (targets->secret[0] != '\0') {
        return;
    }
    CHECK(RAND_bytes((uint8_t *)random, sizeof random) == 1, "failed to get random bytes from the system");
    snprintf(targets->secret, sizeof targets->secret, "%016" PRIx64 "%016" PRIx64, random[0], random[1]);
    list_init(&targets->members);
    targets->rounds = 0;
    targets->timer.fire = next_round;
    probe_all(targets);
    targets->searching = any_outstanding(targets);
}

void forward_targets_stop(struct forward_targets *targets)
{
    struct list *node;
    if (targets->secret[0] == '\0') {
        return;
    }
    if (targets->current != NULL) {
        log_info("stopped forwarding client requests");
    }
    targets->secret[0] = '\0';
    targets->current = NULL;
    targets->searching = false;
    loop_timer_stop(loop_of(targets), &targets->timer);
    while ((node = list_pop_front(&targets->members)) != NULL) {
        struct forward_target *target = container_of(node, struct forward_target, node);
        peer_call_cancel(&target->probe);
        close_client(target);
        free(target);
    }
}

bool forward_target_lags(const struct forward_target *target)
{
    struct forward_targets *targets = target->targets;
    if (target->probed_ms == 0 || loop_now_ms(loop_of(targets)) < target->probed_ms + targets->late_ms) {
        return false;
    }
    list_each(node, &targets->members)
    {
        const struct forward_target *other = container_of(node, struct forward_target, node);
        if (other->ready && other->confirmed_ms > target->probed_ms) {
            return true;
        }
    }
    return false;
}

/* Calls stay with one member, because a token expires at the members where it is not used. */
static int preference(const struct forward_targets *targets, const struct forward_target *target)
{
    return 2 * !forward_target_lags(target) + (target == targets->current);
}

struct forward_target *forward_targets_pick(struct forward_targets *targets, bool needs_tls)
{
    struct forward_target *best = NULL;
    if (targets->secret[0] == '\0') {
        return NULL;
    }
    list_each(node, &targets->members)
    {
        struct forward_target *target = container_of(node, struct forward_target, node);
        if (target->ready && (target->secure || !needs_tls) &&
            (best == NULL || preference(targets, target) > preference(targets, best))) {
            best = target;
        }
    }
    if (best != NULL && best != targets->current) {
        log_info("forwarding client requests to another member", log_hex("remote-member-id", best->probe.to));
        targets->current = best;
    }
    return best;
}

void forward_targets_confirm(const struct forward_targets *targets, struct http1_request *request)
{
    if (forward_secret_matches(targets->secret, request->body)) {
        http1_respond_text(request, 204, NULL, "");
    } else {
        http1_error(request, 403, "this member did not ask to forward calls");
    }
}
