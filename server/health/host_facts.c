/* Adds to a member's health stats what only the server knows. */
#include "server/health/host_facts.h"

#include "core/health/flood.h"
#include "server/settings/shared_settings.h"

/* The transport has no entry for a member whose URLs it cannot use. */
static bool lacks_tls_for(const struct peers *peers, uint64_t id)
{
    const struct kv_member *member = kv_member(core_kv(peers->member->core), id);
    return peers->tls == NULL && member != NULL && member->peer_url_count > 0 &&
           bytes_has_prefix(bytes_str(member->peer_urls[0]), bytes_str("https:"));
}

static void explain_link(const struct peers *peers, Kedgepb__Link *link, struct arena *arena)
{
    static const Kedgepb__Link__Cause causes[] = {
        [PEER_CAUSE_OTHER] = KEDGEPB__LINK__CAUSE__UNKNOWN,
        [PEER_CAUSE_NOT_LISTENING] = KEDGEPB__LINK__CAUSE__NOT_LISTENING,
        [PEER_CAUSE_NO_RESPONSE] = KEDGEPB__LINK__CAUSE__NO_RESPONSE,
        [PEER_CAUSE_NAME_LOOKUP] = KEDGEPB__LINK__CAUSE__NAME_LOOKUP,
        [PEER_CAUSE_CERTIFICATE] = KEDGEPB__LINK__CAUSE__CERTIFICATE,
        [PEER_CAUSE_PROTOCOL] = KEDGEPB__LINK__CAUSE__PROTOCOL,
        [PEER_CAUSE_CLUSTER_ID] = KEDGEPB__LINK__CAUSE__CLUSTER_ID,
        [PEER_CAUSE_VERSION] = KEDGEPB__LINK__CAUSE__VERSION,
        [PEER_CAUSE_REMOVED] = KEDGEPB__LINK__CAUSE__REMOVED,
        [PEER_CAUSE_UNKNOWN_SENDER] = KEDGEPB__LINK__CAUSE__UNKNOWN_SENDER,
    };
    const struct peer_failure *failure = peer_last_failure(peers->transport, link->to);
    if (failure != NULL) {
        link->cause = causes[failure->cause];
        link->error = arena_printf(arena, "%s", failure->text);
    } else if (lacks_tls_for(peers, link->to)) {
        link->cause = KEDGEPB__LINK__CAUSE__PROTOCOL;
        link->error =
            arena_printf(arena, "its peer URL is https, but %s has no peer certificate", peers->member->config->name);
    }
}

static struct shared_settings settings_of(const struct host_facts *facts)
{
    const struct member *member = facts->peers->member;
    return (struct shared_settings){.config = member->config,
                                    .signer = member->signer,
                                    .client_tls = facts->trust.contexts[TRUST_CLIENTS],
                                    .peer_tls = facts->trust.contexts[TRUST_FROM_PEERS],
                                    .auth_enabled = kv_auth(core_kv(facts->vitals->core))->enabled};
}

static void complete(struct vitals_host *host, Kedgepb__Vitals *vitals, struct arena *arena)
{
    struct host_facts *facts = container_of(host, struct host_facts, host);
    vitals->cluster_name = arena_printf(arena, "%s", facts->peers->member->config->cluster_name);
    const char *unlisted = member_unlisted_peer_urls(facts->peers->member, core_kv(facts->vitals->core), arena);
    if (unlisted != NULL) {
        vitals->history->unlisted_peer_urls = arena_printf(arena, "%s", unlisted);
    }
    vitals->backups = backup_report(&facts->backups, arena);
    cert_expiry_report(facts->expiry, vitals, arena);
    trust_report(&facts->trust, vitals, arena);
    client_expiry_report(&facts->clients, vitals, arena);
    refusals_report(facts->refusals, loop_now_ms(facts->peers->member->loop), vitals, arena);
    disk_space_report(&facts->disks, vitals, arena);
    shared_settings_report(settings_of(facts), vitals, arena);
    if (facts->audit->broken != NULL) {
        vitals->audit_error = arena_printf(arena, "%s", facts->audit->broken);
    }
    for (size_t i = 0; i < vitals->n_links; i++) {
        if (!vitals->links[i]->reached) {
            explain_link(facts->peers, vitals->links[i], arena);
        }
    }
}

static void print_metrics(struct metrics_source *source, struct buffer *out)
{
    const struct host_facts *facts = container_of(source, struct host_facts, metrics);
    struct arena arena = {0};
    const struct kv_stats kv = kv_stats(core_kv(facts->vitals->core));
    const Kedgepb__Flood *flood = vitals_flood(facts->vitals, &arena);
    refusals_metrics(facts->refusals, out);
    disk_space_metrics(&facts->disks, out);
    shared_settings_metrics(settings_of(facts), out);
    metrics_gauge(out, "kedge_quota_flood_seconds_left",
                  "During a flood of writes, the time until the database reaches its quota; otherwise 0.",
                  flood_kind_of(flood, kv.size_bytes, kv.quota_bytes) == FLOOD_NONE ? 0 : (double)flood->full_in_s);
    arena_free(&arena);
}

void host_facts_start(struct host_facts *facts, struct vitals *vitals, struct peers *peers, struct backup *backup,
                      struct cert_expiry *expiry, const struct certificates *certificates, const struct audit *audit)
{
    *facts = (struct host_facts){.host.complete = complete,
                                 .peers = peers,
                                 .expiry = expiry,
                                 .audit = audit,
                                 .vitals = vitals,
                                 .refusals = &certificates->refusals,
                                 .metrics.print = print_metrics};
    trust_start(&facts->trust, peers->member->loop, certificates, peers->tls);
    disk_space_start(&facts->disks, peers->member);
    backup_report_start(&facts->backups, backup);
    vitals->host = &facts->host;
    peers->vitals = vitals;
}
