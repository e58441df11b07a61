/* The rule for clients that cannot connect because of a certificate. */
#include "core/health/rules.h"

#include <inttypes.h>

/* A client that is locked out keeps trying. A mistyped command or a scan fails a few times, or all at once. */
#define LEAST_HANDSHAKES 5
#define LEAST_SPAN_MS 5000

static bool is_locked_out(const Kedgepb__RefusedClient *client)
{
    return client->handshakes >= LEAST_HANDSHAKES && client->first_ms >= client->last_ms + LEAST_SPAN_MS;
}

void check_clients(struct report *report)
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
