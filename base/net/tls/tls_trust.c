/* Remembers what each connection was verified with. That serves to list expiring certificates and the users of a CA,
 * and to disconnect those users once the CA is removed from the CA file. */
#include "base/check.h"
#include "base/net/tls/tls_impl.h"
#include <stdio.h>
#include <time.h>

void tls_key_id_of(const X509 *certificate, struct tls_key_id *out)
{
    CHECK(X509_pubkey_digest(certificate, EVP_sha256(), out->digest, NULL) == 1);
}

/* The caller holds the inventory's lock. Of several certificates for one key, it returns the last to expire. */
static const struct tls_certificate *find_ca(const struct tls *tls, const struct tls_key_id *key)
{
    const struct tls_certificate *found = NULL;
    for (size_t i = 0; i < tls->inventory.count; i++) {
        const struct tls_certificate *ca = &tls->inventory.items[i];
        if (ca->position == TLS_CA && memcmp(&ca->key, key, sizeof *key) == 0 &&
            (found == NULL || ca->not_after > found->not_after)) {
            found = ca;
        }
    }
    return found;
}

static bool is_old(const struct tls *tls, const struct tls_key_id *key)
{
    const struct tls_certificate *ca = find_ca(tls, key);
    return ca != NULL && ca->old;
}

/* A CA may be missing only because its PEM block is damaged. If every member got that file, closing the connections
 * would turn a bad copy into an outage. The system's CAs are never in the inventory. */
static bool was_removed(const struct tls *tls, const struct tls_key_id *key)
{
    return *tls->options.ca_file != '\0' && !tls->inventory.ca_damaged && find_ca(tls, key) == NULL;
}

static struct tls_caller caller_of(const struct connection *connection, const struct tls_verify_result *verified)
{
    const struct bytes name = connection->common_name;
    struct tls_caller caller = {.ca = verified->ca, .validity = verified->validity, .seen_s = time(NULL)};
    snprintf(caller.host, sizeof caller.host, "%.*s", tls_host_length(connection->peer), connection->peer);
    snprintf(caller.name, sizeof caller.name, "%.*s", (int)name.len, name.len == 0 ? "" : (const char *)name.data);
    return caller;
}

int tls_host_length(const char *peer)
{
    const char *colon = strrchr(peer, ':');
    return colon == NULL ? (int)strlen(peer) : (int)(colon - peer);
}

/* Some clients, such as cron jobs, connect only briefly. */
static void remember(struct tls *tls, struct tls_caller caller)
{
    pthread_mutex_lock(&tls->inventory_lock);
    caller.old_ca = is_old(tls, &caller.ca);
    pthread_mutex_unlock(&tls->inventory_lock);
    if (tls->callers == NULL) {
        tls->callers = mem_zalloc(sizeof *tls->callers);
    }
    tls_callers_remember(tls->callers, &caller);
}

void tls_trust_add(struct tls *tls, struct tls_trust *trust, struct connection *connection,
                   const struct tls_verify_result *verified)
{
    if (!tls->options.verify) {
        return;
    }
    trust->connection = connection;
    trust->caller = caller_of(connection, verified);
    list_push_back(&tls->trusted, &trust->node);
    if (tls->options.server) {
        remember(tls, trust->caller);
    }
}

static void close_gracefully(struct tls *tls, struct tls_trust *trust, uint64_t grace_ms)
{
    struct connection *connection = trust->connection;
    trust->close_at_ms = loop_now_ms(connection->loop) + grace_ms;
    list_push_back(&tls->trusted, &trust->node);
    if (tls->options.server) {
        connection_close_when_drained(connection);
    } else {
        connection->transport->finish(connection); /* the server closes in turn, after what it has already sent */
    }
}

size_t tls_close_untrusted(struct tls *tls, size_t most, uint64_t grace_ms)
{
    struct list untrusted;
    size_t count = 0;
    list_init(&untrusted);
    pthread_mutex_lock(&tls->inventory_lock);
    list_each(node, &tls->trusted)
    {
        const struct tls_trust *trust = container_of(node, struct tls_trust, node);
        if (count < most && was_removed(tls, &trust->caller.ca) &&
            loop_now_ms(trust->connection->loop) >= trust->close_at_ms) {
            list_remove(node);
            list_push_back(&untrusted, node);
            count++;
        }
    }
    pthread_mutex_unlock(&tls->inventory_lock);
    /* Closing one connection may close others, which then leave the list. */
    while (!list_empty(&untrusted)) {
        struct tls_trust *trust = container_of(list_pop_front(&untrusted), struct tls_trust, node);
        if (grace_ms > 0 && trust->close_at_ms == 0) {
            close_gracefully(tls, trust, grace_ms);
        } else {
            connection_close(trust->connection);
        }
    }
    return count;
}

struct user_list {
    struct tls_caller callers[TLS_CALLERS_LISTED];
    size_t connections[TLS_CALLERS_LISTED], count;
};

static void count_user(struct user_list *list, const struct tls_caller *caller, size_t connections)
{
    size_t at = 0;
    while (at < list->count && !(tls_callers_same_client(&list->callers[at], caller) &&
                                 memcmp(&list->callers[at].ca, &caller->ca, sizeof caller->ca) == 0)) {
        at++;
    }
    if (at == list->count && at < TLS_CALLERS_LISTED) {
        list->callers[list->count++] = *caller;
    }
    if (at < list->count) {
        list->connections[at] += connections;
    }
}

struct tls_ca_user *tls_old_ca_users(struct tls *tls, struct arena *arena, size_t *count)
{
    struct user_list list = {0};
    pthread_mutex_lock(&tls->inventory_lock);
    list_each(node, &tls->trusted)
    {
        const struct tls_trust *trust = container_of(node, struct tls_trust, node);
        if (is_old(tls, &trust->caller.ca)) {
            count_user(&list, &trust->caller, 1);
        }
    }
    for (size_t i = 0; tls->callers != NULL && i < tls->callers->count; i++) {
        const struct tls_caller *caller = &tls->callers->items[i];
        if (caller->old_ca && is_old(tls, &caller->ca)) {
            count_user(&list, caller, 0);
        }
    }
    struct tls_ca_user *users = arena_alloc(arena, (list.count + 1) * sizeof *users);
    for (size_t i = 0; i < list.count; i++) {
        const struct tls_caller *caller = &list.callers[i];
        users[i] = (struct tls_ca_user){.ca = arena_printf(arena, "%s", find_ca(tls, &caller->ca)->subject),
                                        .host = arena_printf(arena, "%s", caller->host),
                                        .common_name = arena_printf(arena, "%s", caller->name),
                                        .connections = list.connections[i],
                                        .seen_s = list.connections[i] > 0 ? time(NULL) : caller->seen_s};
    }
    pthread_mutex_unlock(&tls->inventory_lock);
    *count = list.count;
    return users;
}

/* A member reports the expiry of its CAs itself, except those that look superseded. This client still needs its CA. */
static void offer(const struct tls *tls, struct tls_expiring *list, struct tls_caller caller, bool connected)
{
    const struct tls_certificate *ca = find_ca(tls, &caller.ca);
    if (ca != NULL && ca->superseded && ca->not_after < caller.validity.not_after) {
        caller.validity = (struct tls_validity){ca->not_before, ca->not_after, .of_issuer = true};
    }
    if (ca != NULL || !was_removed(tls, &caller.ca)) {
        tls_expiring_offer(list, &caller, connected);
    }
}

void tls_list_expiring(struct tls *tls, struct tls_expiring *list)
{
    if (tls->callers == NULL) {
        return;
    }
    pthread_mutex_lock(&tls->inventory_lock);
    for (size_t i = 0; i < tls->callers->count; i++) {
        offer(tls, list, tls->callers->items[i], false);
    }
    list_each(node, &tls->trusted)
    {
        offer(tls, list, container_of(node, struct tls_trust, node)->caller, true);
    }
    pthread_mutex_unlock(&tls->inventory_lock);
    tls_expiring_drop_renewing(list, tls->callers);
}
