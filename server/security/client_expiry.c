/* Reports the clients whose certificates expire soon. */
#include "server/security/client_expiry.h"

#include "base/text/escape.h"
#include "core/health/vitals.h"
#include "grpc/metrics/metrics_format.h"
#include <time.h>

#define DAY_S 86400

static struct tls_expiring list_clients(const struct client_expiry *expiry)
{
    const struct certificates *certificates = expiry->certificates;
    struct tls *const servers[] = {certificates->clients, certificates->clients_or_plain, certificates->metrics};
    struct tls_expiring list = {.now_s = time(NULL)};
    for (size_t i = 0; i < sizeof servers / sizeof servers[0]; i++) {
        if (servers[i] != NULL) {
            tls_list_expiring(servers[i], &list);
        }
    }
    return list;
}

static double days_left(const struct tls_expiring *list, size_t index)
{
    return (double)(list->items[index].caller.validity.not_after - list->now_s) / DAY_S;
}

static void print_first(struct metrics_source *source, struct buffer *out)
{
    const struct tls_expiring list = list_clients(container_of(source, struct client_expiry, metrics));
    metrics_head(out, "kedge_client_certificate_min_days_left", "gauge",
                 "Days until the first client certificate that is overdue for renewal expires.");
    if (list.count > 0 && list.items[0].overdue) {
        buffer_printf(out, "kedge_client_certificate_min_days_left %.4f\n", days_left(&list, 0));
    }
}

static void print_each(struct metrics_source *source, struct buffer *out)
{
    const struct tls_expiring list = list_clients(container_of(source, struct client_expiry, named_metrics));
    metrics_head(out, "kedge_client_certificate_days_left", "gauge",
                 "Days until a client certificate that is overdue for renewal expires.");
    for (size_t i = 0; i < list.count && list.items[i].overdue; i++) {
        buffer_printf(out, "kedge_client_certificate_days_left{address=\"");
        escape_label(out, bytes_str(list.items[i].caller.host), ESCAPE_NAME);
        buffer_printf(out, "\",client=\"");
        escape_label(out, bytes_str(list.items[i].caller.name), ESCAPE_NAME);
        buffer_printf(out, "\"} %.4f\n", days_left(&list, i));
    }
}

void client_expiry_start(struct client_expiry *expiry, const struct certificates *certificates,
                         struct metrics_endpoint *endpoint)
{
    *expiry = (struct client_expiry){.certificates = certificates,
                                     .metrics.print = print_first,
                                     .named_metrics = {.print = print_each, .names_keys = true}};
    metrics_endpoint_add(endpoint, &expiry->metrics);
    metrics_endpoint_add(endpoint, &expiry->named_metrics);
}

/* Protobuf needs valid UTF-8. */
static char *escaped(struct arena *arena, const char *text)
{
    char *out = arena_alloc(arena, ESCAPE_NAME);
    escape_text_into(out, ESCAPE_NAME, bytes_str(text));
    return out;
}

void client_expiry_report(const struct client_expiry *expiry, Kedgepb__Vitals *vitals, struct arena *arena)
{
    const struct tls_expiring list = list_clients(expiry);
    vitals->expiring_clients = arena_alloc(arena, (list.count + 1) * sizeof(Kedgepb__ExpiringClient *));
    vitals->n_expiring_clients = list.count;
    for (size_t i = 0; i < list.count; i++) {
        const struct tls_caller *caller = &list.items[i].caller;
        Kedgepb__ExpiringClient *client = vitals->expiring_clients[i] =
            vitals_new(arena, ExpiringClient, expiring_client);
        client->host = escaped(arena, caller->host);
        client->common_name = escaped(arena, caller->name);
        client->not_after = caller->validity.not_after;
        client->of_issuer = caller->validity.of_issuer;
        client->overdue = list.items[i].overdue;
        client->connected = list.items[i].connected;
        client->last_seen = client->connected ? list.now_s : caller->seen_s;
    }
}
