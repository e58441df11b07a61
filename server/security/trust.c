/* Reloads the certificate files, and applies the CA file to the connections that are already open. */
#include "server/security/trust.h"

#include "base/text/escape.h"
#include "core/health/vitals.h"

#define REFRESH_MS 5000
#define PEER_GRACE_MS 1000 /* a forwarded proposal that is lost makes its client wait for a timeout */
#define CLOSED_AT_ONCE 100 /* law 4 */

static void refresh(struct loop_work *work)
{
    struct trust *trust = container_of(work, struct trust, work);
    for (size_t i = 0; i < TRUST_CONTEXTS; i++) {
        if (trust->contexts[i] != NULL) {
            tls_refresh(trust->contexts[i]);
        }
    }
}

static void refreshed(struct loop_work *work)
{
    struct trust *trust = container_of(work, struct trust, work);
    size_t closed = 0;
    trust->refreshing = false;
    for (size_t i = 0; i < TRUST_CONTEXTS; i++) {
        if (trust->contexts[i] != NULL) {
            closed += tls_close_untrusted(trust->contexts[i], CLOSED_AT_ONCE - closed,
                                          i >= TRUST_FROM_PEERS ? PEER_GRACE_MS : 0);
        }
    }
    if (closed > 0) {
        log_info("closed connections whose CA is no longer trusted", log_int("connections", (int64_t)closed));
    }
    const uint64_t pause_ms = closed == CLOSED_AT_ONCE ? 1 : closed > 0 ? PEER_GRACE_MS : REFRESH_MS;
    loop_timer_set(trust->loop, &trust->timer, loop_now_ms(trust->loop) + pause_ms);
}

static void start_refresh(struct trust *trust)
{
    bool any = false;
    for (size_t i = 0; i < TRUST_CONTEXTS; i++) {
        any |= trust->contexts[i] != NULL;
    }
    if (any && !trust->refreshing) {
        trust->refreshing = true;
        loop_work_start(trust->loop, &trust->work);
    }
}

static void due(struct loop_timer *timer)
{
    start_refresh(container_of(timer, struct trust, timer));
}

void trust_start(struct trust *trust, struct loop *loop, const struct certificates *certificates,
                 struct tls *to_members)
{
    *trust = (struct trust){.loop = loop,
                            .timer.fire = due,
                            .work = {.run = refresh, .done = refreshed},
                            .contexts = {[TRUST_CLIENTS] = certificates->clients,
                                         [TRUST_CLIENTS_OR_PLAIN] = certificates->clients_or_plain,
                                         [TRUST_METRICS] = certificates->metrics,
                                         [TRUST_FROM_PEERS] = certificates->members,
                                         [TRUST_TO_PEERS] = to_members}};
    start_refresh(trust);
}

/* --- health stats ------------------------------------------------------------------------------------------------- */

static Kedgepb__OldCaUser *add_user(Kedgepb__Vitals *vitals, struct arena *arena, const char *ca)
{
    Kedgepb__OldCaUser *user = vitals_new(arena, OldCaUser, old_ca_user);
    user->ca = arena_printf(arena, "%s", ca);
    return vitals->old_ca_users[vitals->n_old_ca_users++] = user;
}

/* The subject of the old CA that issued the context's own certificate, or NULL. */
static const char *old_issuer(struct tls *tls, struct arena *arena)
{
    size_t count;
    const struct tls_certificate *all = tls_certificates(tls, arena, &count);
    for (size_t i = 0; i < count; i++) {
        if (all[i].old && all[i].in_chain) {
            return all[i].subject;
        }
    }
    return NULL;
}

static void report_clients(struct tls *tls, Kedgepb__Vitals *vitals, struct arena *arena)
{
    size_t count;
    const struct tls_ca_user *users = tls_old_ca_users(tls, arena, &count);
    for (size_t i = 0; i < count; i++) {
        Kedgepb__OldCaUser *user = add_user(vitals, arena, users[i].ca);
        user->host = arena_printf(arena, "%s", users[i].host);
        user->common_name = arena_alloc(arena, ESCAPE_NAME);
        escape_text_into(user->common_name, ESCAPE_NAME, bytes_str(users[i].common_name));
        user->connections = (uint32_t)users[i].connections;
        user->last_seen = users[i].seen_s;
    }
}

static void report_reload_error(const struct trust *trust, Kedgepb__Vitals *vitals, struct arena *arena)
{
    for (size_t i = 0; i < TRUST_CONTEXTS && *vitals->certificate_error == '\0'; i++) {
        const char *error = trust->contexts[i] == NULL ? "" : tls_reload_error(trust->contexts[i], arena);
        vitals->certificate_error = arena_alloc(arena, ESCAPE_NAME);
        escape_text_into(vitals->certificate_error, ESCAPE_NAME, bytes_str(error)); /* protobuf needs valid UTF-8 */
    }
}

/* A member reports its own certificate instead of its peers' connections. Those stay open after a peer has got a new
 * certificate, and come back at once when they are closed. */
void trust_report(struct trust *trust, Kedgepb__Vitals *vitals, struct arena *arena)
{
    const char *own = NULL;
    vitals->old_ca_users = arena_alloc(arena, (TRUST_CONTEXTS * TLS_CALLERS_LISTED + 1) * sizeof(Kedgepb__OldCaUser *));
    for (size_t i = 0; i < TRUST_CONTEXTS && own == NULL; i++) {
        own = trust->contexts[i] == NULL ? NULL : old_issuer(trust->contexts[i], arena);
    }
    if (own != NULL) {
        add_user(vitals, arena, own)->member = true;
    }
    for (size_t i = 0; i < TRUST_FROM_PEERS; i++) {
        if (trust->contexts[i] != NULL) {
            report_clients(trust->contexts[i], vitals, arena);
        }
    }
    vitals->reports_old_cas = true;
    report_reload_error(trust, vitals, arena);
    start_refresh(trust);
}
