/* Remembers which CA each connection was verified with, so that a CA's users can be listed and, once the CA is removed
 * from the CA file, disconnected. */
#include "base/check.h"
#include "base/net/tls/tls_impl.h"
#include <stdio.h>
#include <time.h>

void tls_key_id_of(const X509 *certificate, struct tls_key_id *out)
{
    CHECK(X509_pubkey_digest(certificate, EVP_sha256(), out->digest, NULL) == 1);
}

/* The caller holds the inventory's lock. Of several certificates for one key, any will do. */
static const struct tls_certificate *find_ca(const struct tls *tls, const struct tls_key_id *key)
{
    for (size_t i = 0; i < tls->inventory.count; i++) {
        const struct tls_certificate *ca = &tls->inventory.items[i];
        if (ca->position == TLS_CA && memcmp(&ca->key, key, sizeof *key) == 0) {
            return ca;
        }
    }
    return NULL;
}

static bool is_old(const struct tls *tls, const struct tls_key_id *key)
{
    const struct tls_certificate *ca = find_ca(tls, key);
    return ca != NULL && ca->old;
}

/* A CA may be missing only because its PEM block is damaged. If every member got that file, closing the connections
 * would turn a bad copy into an outage. */
static bool was_removed(const struct tls *tls, const struct tls_key_id *key)
{
    return !tls->inventory.ca_damaged && find_ca(tls, key) == NULL;
}

static struct tls_caller caller_of(const struct tls_trust *trust)
{
    const struct connection *connection = trust->connection;
    const struct bytes name = connection->common_name;
    struct tls_caller caller = {.ca = trust->ca, .seen_s = time(NULL)};
    snprintf(caller.host, sizeof caller.host, "%.*s", tls_host_length(connection->peer), connection->peer);
    snprintf(caller.name, sizeof caller.name, "%.*s", (int)name.len, name.len == 0 ? "" : (const char *)name.data);
    return caller;
}

int tls_host_length(const char *peer)
{
    const char *colon = strrchr(peer, ':');
    return colon == NULL ? (int)strlen(peer) : (int)(colon - peer);
}

static bool is_same_client(const struct tls_caller *a, const struct tls_caller *b)
{
    return strcmp(a->host, b->host) == 0 && strcmp(a->name, b->name) == 0;
}

/* A client that connects briefly, such as a cron job, is remembered until it returns with a newer certificate. */
static void remember(struct tls *tls, const struct tls_trust *trust)
{
    const struct tls_caller caller = caller_of(trust);
    struct tls_caller *slot = &tls->callers[0];
    for (size_t i = 1; i < TLS_CA_USERS && !is_same_client(slot, &caller); i++) {
        struct tls_caller *other = &tls->callers[i];
        slot = is_same_client(other, &caller) || other->seen_s < slot->seen_s ? other : slot;
    }
    pthread_mutex_lock(&tls->inventory_lock);
    const bool old = is_old(tls, &trust->ca);
    pthread_mutex_unlock(&tls->inventory_lock);
    if (old) {
        *slot = caller;
    } else if (is_same_client(slot, &caller)) {
        *slot = (struct tls_caller){0};
    }
}

void tls_trust_add(struct tls *tls, struct tls_trust *trust, struct connection *connection, const struct tls_key_id *ca)
{
    if (!tls->options.verify || *tls->options.ca_file == '\0') {
        return; /* the system's CAs are not in the inventory */
    }
    trust->connection = connection;
    trust->ca = *ca;
    list_push_back(&tls->trusted, &trust->node);
    if (tls->options.server) {
        remember(tls, trust);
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
        if (count < most && was_removed(tls, &trust->ca) &&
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
    struct tls_caller callers[TLS_CA_USERS];
    size_t connections[TLS_CA_USERS], count;
};

static void count_user(struct user_list *list, const struct tls_caller *caller, size_t connections)
{
    size_t at = 0;
    while (at < list->count && !(is_same_client(&list->callers[at], caller) &&
                                 memcmp(&list->callers[at].ca, &caller->ca, sizeof caller->ca) == 0)) {
        at++;
    }
    if (at == list->count && at < TLS_CA_USERS) {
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
        if (is_old(tls, &trust->ca)) {
            const struct tls_caller caller = caller_of(trust);
            count_user(&list, &caller, 1);
        }
    }
    for (size_t i = 0; i < TLS_CA_USERS; i++) {
        if (tls->callers[i].seen_s != 0 && is_old(tls, &tls->callers[i].ca)) {
            count_user(&list, &tls->callers[i], 0);
        }
    }
    struct tls_ca_user *users = arena_alloc(arena, (list.count + 1) * sizeof *users);
    for (size_t i = 0; i < list.count; i++) {
        const struct tls_caller *caller = &list.callers[i];
        users[i] = (struct tls_ca_user){.ca = arena_printf(arena, "%s", find_ca(tls, &caller->ca)->subject),
                                        .host = arena_printf(arena, "%s", caller->host),
                                        .common_name = arena_printf(arena, "%s", caller->name),
                                        .connections = list.connections[i],
                                        .seen_s = caller->seen_s};
    }
    pthread_mutex_unlock(&tls->inventory_lock);
    *count = list.count;
    return users;
}
