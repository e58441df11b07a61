/* Chains that were found good. Clients come again and again with the same certificate, after a restart all at once: its chain is
 * looked for once, as long as the files are the same, and all who show it share one copy, since a session keeps what the
 * other side has shown as long as it lives (6 KB). What depends on the moment or on who asks is looked at each time:
 * dates, revocation, hosts and names. */
#include "base/check.h"
#include "base/net/tls/tls_impl.h"
#include <openssl/evp.h>
#include <string.h>

#define PLACES 64
#define MOST_SHOWN 4 /* of a longer list nothing is remembered */
#define DIGEST_BYTES 32

struct known {
    uint8_t digests[MOST_SHOWN][DIGEST_BYTES];
    STACK_OF(X509) * shown, *chain; /* chain: up to an authority; NULL = nothing is remembered here */
};

/* Of one context, with which it goes. */
struct tls_known {
    pthread_mutex_t lock;
    struct known places[PLACES]; /* by a byte of the digest: of those that share a place the last one stands */
};

static void forget(struct known *k)
{
    sk_X509_pop_free(k->shown, X509_free);
    sk_X509_pop_free(k->chain, X509_free);
    *k = (struct known){0};
}

static void free_known(void *parent, void *pointer, CRYPTO_EX_DATA *data, int index, long number, void *arg)
{
    struct tls_known *known = pointer;
    (void)parent, (void)data, (void)index, (void)number, (void)arg;
    for (size_t i = 0; known != NULL && i < PLACES; i++) {
        forget(&known->places[i]);
    }
    free(known);
}

static int context_index;

static void make_index(void)
{
    context_index = SSL_CTX_get_ex_new_index(0, NULL, NULL, NULL, free_known);
    CHECK(context_index >= 0);
}

void tls_chain_cache_init(SSL_CTX *context)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    struct tls_known *known = mem_zalloc(sizeof *known);
    pthread_once(&once, make_index);
    pthread_mutex_init(&known->lock, NULL);
    CHECK(SSL_CTX_set_ex_data(context, context_index, known) == 1);
}

/* Where what was shown is remembered, if it is; NULL: too much was shown. */
static struct known *place_of(struct tls_known *known, const STACK_OF(X509) * shown,
                              uint8_t digests[MOST_SHOWN][DIGEST_BYTES])
{
    int count = sk_X509_num(shown);
    memset(digests, 0, MOST_SHOWN * DIGEST_BYTES);
    for (int i = 0; i < count && count <= MOST_SHOWN; i++) {
        CHECK(X509_digest(sk_X509_value(shown, i), EVP_sha256(), digests[i], NULL) == 1);
    }
    return count > MOST_SHOWN ? NULL : &known->places[digests[0][0] % PLACES];
}

static bool all_in_time(const STACK_OF(X509) * chain)
{
    bool good = true;
    for (int i = 0; i < sk_X509_num(chain) && good; i++) {
        good = tls_in_time(sk_X509_value(chain, i));
    }
    return good;
}

/* The session takes what it keeps out of the list that is being judged. */
static void share(const struct known *k, X509_STORE_CTX *store)
{
    STACK_OF(X509) *shown = X509_STORE_CTX_get0_untrusted(store);
    for (int i = 0; i < sk_X509_num(shown); i++) {
        X509 *own = sk_X509_value(shown, i), *shared = sk_X509_value(k->shown, i);
        X509_up_ref(shared);
        sk_X509_set(shown, i, shared);
        X509_free(own);
    }
    X509_STORE_CTX_set_cert(store, sk_X509_value(shown, 0));
    X509_STORE_CTX_set0_verified_chain(store, X509_chain_up_ref(k->chain));
    X509_STORE_CTX_set_error(store, X509_V_OK);
}

bool tls_chain_cache_find(SSL_CTX *context, X509_STORE_CTX *store)
{
    uint8_t digests[MOST_SHOWN][DIGEST_BYTES];
    struct tls_known *known = SSL_CTX_get_ex_data(context, context_index);
    const struct known *k = place_of(known, X509_STORE_CTX_get0_untrusted(store), digests);
    pthread_mutex_lock(&known->lock);
    bool found =
        k != NULL && k->chain != NULL && memcmp(k->digests, digests, sizeof digests) == 0 && all_in_time(k->chain);
    if (found) {
        share(k, store);
    }
    pthread_mutex_unlock(&known->lock);
    return found;
}

void tls_chain_cache_add(SSL_CTX *context, X509_STORE_CTX *store)
{
    uint8_t digests[MOST_SHOWN][DIGEST_BYTES];
    struct tls_known *known = SSL_CTX_get_ex_data(context, context_index);
    STACK_OF(X509) *shown = X509_STORE_CTX_get0_untrusted(store);
    struct known *k = place_of(known, shown, digests);
    if (k != NULL) {
        pthread_mutex_lock(&known->lock);
        forget(k);
        memcpy(k->digests, digests, sizeof digests);
        k->shown = X509_chain_up_ref(shown);
        k->chain = X509_STORE_CTX_get1_chain(store);
        pthread_mutex_unlock(&known->lock);
    }
}
