/* The rules for clients that cannot connect because of a certificate, or soon will be unable to. */
#include "core/health/rules.h"

#include <inttypes.h>

/* A client that is locked out keeps trying. A mistyped command or a scan fails a few times, or all at once. */
#define LEAST_HANDSHAKES 5
#define LEAST_SPAN_MS 5000

static bool is_locked_out(const Kedgepb__RefusedClient *client)
{
    return client->handshakes >= LEAST_HANDSHAKES && client->first_ms >= client->last_ms + LEAST_SPAN_MS;
}

static void check_refused(struct report *report)
{
    const struct cluster_view *view = report->view;
    struct member_set members = view_select(view, NULL);
    const Kedgepb__RefusedClient *latest = NULL;
    uint64_t handshakes = 0;
    bool several = false;
    view_each(member, view)
    {
        for (size_t i = 0; i < member->vitals->n_refused_clients; i++) {
            const Kedgepb__RefusedClient *client = member->vitals->refused_clients[i];
            if (is_locked_out(client)) {
                member_set_add(&members, member);
                handshakes += client->handshakes;
                several |= latest != NULL && strcmp(latest->host, client->host) != 0;
                latest = latest == NULL || client->last_ms < latest->last_ms ? client : latest;
            }
        }
    }
    if (latest == NULL) {
        return;
    }
    const char *who = *latest->host == '\0' ? "Clients"
                                            : view_printf(view, "Clients on %s%s", view_escape(view, latest->host),
                                                          several ? " and other hosts" : "");
    report_finding(
        report, FINDING_CLIENTS_LOCKED_OUT, members,
        view_printf(view, "%s cannot connect to %s: %" PRIu64 " TLS handshakes failed, the last one %s ago (%s).", who,
                    view_names(view, members), handshakes, view_duration(view, (int64_t)(latest->last_ms / 1000)),
                    view_escape(view, latest->error)),
        latest->by_client ? "the client rejects the member's certificate: give it the current CA file, and restart it; "
                            "kube-apiserver reads that file only when it starts"
                          : "give the client a valid certificate from a CA in --trusted-ca-file, and restart it");
}

static const char *describe_expiry(const struct cluster_view *view, const Kedgepb__ExpiringClient *client,
                                   int64_t now_s)
{
    const char *who = *client->common_name == '\0'
                          ? "a client"
                          : view_printf(view, "the client %s", view_escape(view, client->common_name));
    const char *where = *client->host == '\0' ? "" : view_printf(view, " on %s", view_escape(view, client->host));
    const char *when = now_s < client->not_after
                           ? view_printf(view, "expires in %s", view_duration(view, client->not_after - now_s))
                           : view_printf(view, "expired %s ago", view_duration(view, now_s - client->not_after));
    const char *seen = client->connected
                           ? "connected now"
                           : view_printf(view, "last seen %s ago", view_duration(view, now_s - client->last_seen));
    return view_printf(view, "%s of %s%s %s (%s)",
                       client->of_issuer ? "A CA certificate in the chain" : "The certificate", who, where, when, seen);
}

/* On the status page, only the member that serves the page may name its clients. */
static bool is_named(const Kedgepb__ExpiringClient *client)
{
    return *client->host != '\0';
}

static bool is_known_to_differ(const Kedgepb__ExpiringClient *a, const Kedgepb__ExpiringClient *b)
{
    return is_named(a) && is_named(b) ? strcmp(a->host, b->host) != 0 || strcmp(a->common_name, b->common_name) != 0
                                      : a->not_after != b->not_after;
}

static bool comes_before(const Kedgepb__ExpiringClient *a, const Kedgepb__ExpiringClient *b)
{
    if (a->not_after != b->not_after) {
        return a->not_after < b->not_after;
    }
    if (is_named(a) != is_named(b)) {
        return is_named(a);
    }
    return a->connected != b->connected ? a->connected : a->last_seen > b->last_seen;
}

static const char *advice_for(const Kedgepb__ExpiringClient *client)
{
    if (!is_named(client)) {
        return "run kedgectl status as the user root to see which client it is, and renew its certificate";
    }
    return client->connected ? "renew the certificate, then restart the client: an open connection keeps the old one"
                             : "renew the certificate, and let the client connect with the new one";
}

/* It stays a warning after the expiry, because one forgotten client must not block every rolling restart. */
static void check_expiring(struct report *report)
{
    const struct cluster_view *view = report->view;
    struct member_set members = view_select(view, NULL);
    const Kedgepb__ExpiringClient *first = NULL;
    int64_t now_s = 0;
    bool several = false;
    view_each(member, view)
    {
        for (size_t i = 0; i < member->vitals->n_expiring_clients && member->vitals->expiring_clients[i]->overdue;
             i++) {
            const Kedgepb__ExpiringClient *client = member->vitals->expiring_clients[i];
            member_set_add(&members, member);
            several |= first != NULL && (i > 0 || is_known_to_differ(first, client));
            if (first == NULL || comes_before(client, first)) {
                first = client;
                now_s = member->vitals->wall_ms / 1000;
            }
        }
    }
    if (first != NULL) {
        report_finding(report, FINDING_CLIENT_CERTIFICATE, members,
                       view_printf(view, "%s%s.", describe_expiry(view, first, now_s),
                                   several ? "; other clients are affected too" : ""),
                       advice_for(first));
    }
}

void check_clients(struct report *report)
{
    check_refused(report);
    check_expiring(report);
}
