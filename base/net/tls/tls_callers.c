/* Remembers clients' certificates, and decides which are overdue for renewal. */
#include "base/net/tls/tls_callers.h"

#include "base/rings.h"
#include <string.h>

#define HOUR_S INT64_C(3600)
#define DAY_S (24 * HOUR_S)
#define EXPIRING_S (30 * DAY_S)
#define SHORT_LIVED_S (8 * DAY_S) /* nobody renews by hand every week; the extra day allows for backdating */
#define ABSENT_S (25 * HOUR_S)    /* a daily job stays listed between its runs */
#define HOSTS_PER_CERTIFICATE 8   /* a job that runs in a new pod every minute must not displace the other clients */

/* --- one caller --------------------------------------------------------------------------------------------------- */

static int64_t lifetime_s(const struct tls_caller *caller)
{
    return caller->validity.not_after - caller->validity.not_before;
}

static bool is_short_lived(const struct tls_caller *caller)
{
    return lifetime_s(caller) < SHORT_LIVED_S;
}

/* Programs that renew certificates usually do so after 50% to 90% of the lifetime. */
static bool is_late(const struct tls_caller *caller, int64_t at_s)
{
    const int64_t left_s = caller->validity.not_after - at_s;
    return left_s < EXPIRING_S && left_s * 10 < lifetime_s(caller);
}

/* Whether a client that is not connected is expected to return with this certificate. */
static bool is_expected(const struct tls_caller *caller, int64_t now_s)
{
    int64_t wait_s = caller->renewal == TLS_MAYBE_RENEWED ? HOUR_S : ABSENT_S;
    wait_s = lifetime_s(caller) < wait_s ? lifetime_s(caller) : wait_s;
    /* After the expiry, the client may be absent only because it is refused. */
    const bool locked_out = is_late(caller, caller->seen_s) && caller->validity.not_after <= caller->seen_s + wait_s;
    return caller->renewal != TLS_RENEWED &&
           now_s < (locked_out ? caller->validity.not_after : caller->seen_s) + wait_s;
}

/* Connections routinely outlive a short-lived certificate, so only a handshake shows that it was not renewed. */
static bool is_overdue(const struct tls_caller *caller, bool connected, int64_t now_s)
{
    return connected ? !is_short_lived(caller) && is_late(caller, now_s)
                     : is_expected(caller, now_s) && is_late(caller, caller->seen_s);
}

bool tls_callers_same_client(const struct tls_caller *a, const struct tls_caller *b)
{
    return strcmp(a->host, b->host) == 0 && strcmp(a->name, b->name) == 0;
}

static bool is_same_certificate(const struct tls_caller *a, const struct tls_caller *b)
{
    return a->validity.not_after == b->validity.not_after && a->validity.not_before == b->validity.not_before &&
           strcmp(a->name, b->name) == 0 && memcmp(&a->ca, &b->ca, sizeof a->ca) == 0;
}

/* --- the table ---------------------------------------------------------------------------------------------------- */

static bool could_replace(const struct tls_caller *next, const struct tls_caller *old)
{
    return (next->validity.not_after > old->validity.not_after ||
            next->validity.not_before > old->validity.not_before) &&
           !is_late(next, next->seen_s) && strcmp(next->name, old->name) == 0;
}

/* Only a certificate's first appearance counts as a renewal: on any host, because pods change their addresses, and
 * again on each host. So if two clients share a name, the one that has renewed cannot keep hiding the other. */
static void mark_renewed(struct tls_callers *callers, const struct tls_caller *caller)
{
    bool known = false, known_on_host = false;
    for (size_t i = 0; i < callers->count; i++) {
        if (is_same_certificate(&callers->items[i], caller)) {
            known = true;
            known_on_host |= tls_callers_same_client(&callers->items[i], caller);
        }
    }
    for (size_t i = 0; i < callers->count; i++) {
        struct tls_caller *old = &callers->items[i];
        if (old->renewal == TLS_RENEWED || !could_replace(caller, old)) {
            continue;
        }
        if (tls_callers_same_client(old, caller)) {
            old->renewal = known_on_host ? TLS_MAYBE_RENEWED : TLS_RENEWED;
        } else if (!known) {
            old->renewal = TLS_RENEWED;
        }
    }
}

static struct tls_caller *less_recent(struct tls_caller *a, struct tls_caller *b)
{
    return a == NULL || b->seen_s < a->seen_s ? b : a;
}

/* Only a client's latest handshake says which CA it uses. */
static void release_old_ca(struct tls_callers *callers, const struct tls_caller *caller)
{
    struct tls_caller *oldest = NULL;
    size_t count = 0;
    for (size_t i = 0; i < callers->count; i++) {
        struct tls_caller *other = &callers->items[i];
        other->old_ca = other->old_ca && !tls_callers_same_client(other, caller);
        if (other->old_ca) {
            oldest = less_recent(oldest, other);
            count++;
        }
    }
    if (caller->old_ca && count == TLS_CALLERS_LISTED) {
        oldest->old_ca = false;
    }
}

static struct tls_caller *less_needed(struct tls_caller *a, struct tls_caller *b, int64_t now_s)
{
    if (a->old_ca != b->old_ca) {
        return a->old_ca ? b : a;
    }
    const bool overdue = is_overdue(a, false, now_s);
    if (overdue != is_overdue(b, false, now_s)) {
        return overdue ? b : a;
    }
    if (overdue && a->validity.not_after != b->validity.not_after) {
        return a->validity.not_after < b->validity.not_after ? b : a;
    }
    return less_recent(a, b);
}

static struct tls_caller *least_needed(struct tls_callers *callers, int64_t now_s)
{
    struct tls_caller *spare = &callers->items[0];
    for (size_t i = 1; i < callers->count; i++) {
        spare = less_needed(spare, &callers->items[i], now_s);
    }
    return spare;
}

static struct tls_caller *slot_for(struct tls_callers *callers, const struct tls_caller *caller)
{
    struct tls_caller *oldest_host = NULL;
    size_t hosts = 0;
    for (size_t i = 0; i < callers->count; i++) {
        struct tls_caller *other = &callers->items[i];
        if (!other->old_ca && is_same_certificate(other, caller)) {
            if (tls_callers_same_client(other, caller)) {
                return other;
            }
            oldest_host = less_recent(oldest_host, other);
            hosts++;
        }
    }
    if (hosts >= HOSTS_PER_CERTIFICATE) {
        return oldest_host;
    }
    if (callers->count < RING_SIZE(TLS_CALLERS, 4)) {
        return &callers->items[callers->count++];
    }
    RING_WRAPS_IF("client certificates", true);
    return least_needed(callers, caller->seen_s);
}

void tls_callers_remember(struct tls_callers *callers, const struct tls_caller *caller)
{
    mark_renewed(callers, caller);
    release_old_ca(callers, caller);
    *slot_for(callers, caller) = *caller;
}

/* --- the list of expiring certificates ---------------------------------------------------------------------------- */

static bool is_more_urgent(const struct tls_expiring_client *a, const struct tls_expiring_client *b)
{
    return a->overdue != b->overdue ? a->overdue : a->caller.validity.not_after < b->caller.validity.not_after;
}

void tls_expiring_offer(struct tls_expiring *list, const struct tls_caller *caller, bool connected)
{
    if (caller->validity.not_after - list->now_s >= EXPIRING_S || !(connected || is_expected(caller, list->now_s))) {
        return;
    }
    const struct tls_expiring_client client = {*caller, connected, is_overdue(caller, connected, list->now_s)};
    size_t at = 0;
    while (at < list->count && !tls_callers_same_client(&list->items[at].caller, caller)) {
        at++;
    }
    if (at < list->count) {
        list->items[at].connected |= connected && is_same_certificate(&list->items[at].caller, caller);
    } else if (at == TLS_CALLERS_LISTED) {
        at--;
    }
    if (at == list->count) {
        list->count++;
    } else if (!is_more_urgent(&client, &list->items[at])) {
        return;
    }
    for (; at > 0 && is_more_urgent(&client, &list->items[at - 1]); at--) {
        list->items[at] = list->items[at - 1];
    }
    list->items[at] = client;
}

static bool has_renewed(const struct tls_callers *callers, const char *name)
{
    for (size_t i = 0; i < callers->count; i++) {
        const struct tls_caller *old = &callers->items[i];
        if (old->renewal == TLS_RENEWED && is_short_lived(old) && strcmp(old->name, name) == 0) {
            return true;
        }
    }
    return false;
}

void tls_expiring_drop_renewing(struct tls_expiring *list, const struct tls_callers *callers)
{
    size_t kept = 0;
    for (size_t i = 0; i < list->count; i++) {
        const struct tls_expiring_client client = list->items[i];
        if (client.overdue || !is_short_lived(&client.caller) || !has_renewed(callers, client.caller.name)) {
            list->items[kept++] = client;
        }
    }
    list->count = kept;
}
