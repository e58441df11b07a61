/* The search for a certificate chain. The input is certificates in DER, with the leaf first. The last one is trusted. */
#include "base/check.h"
#include "base/net/tls/tls_impl.h"
#include "base/net/tls/tls_x509.h"
#include <openssl/err.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Mutation breaks signatures, so the search seldom reaches these checks. */
static void check_unsigned(struct arena *arena, const STACK_OF(X509) * sent)
{
    size_t count = (size_t)sk_X509_num(sent);
    X509 **chain = arena_alloc(arena, count * sizeof(X509 *));
    int64_t budget = 10000;
    for (size_t i = 0; i < count; i++) {
        chain[i] = sk_X509_value(sent, (int)i);
    }
    tls_constraints_error(arena, chain, count, &budget);
    tls_policies_valid(chain, count, &budget);
}

static void search(struct arena *arena, STACK_OF(X509) * sent, X509 *root)
{
    X509_STORE *trusted = X509_STORE_new();
    X509_STORE_CTX *store = X509_STORE_CTX_new();
    X509 *leaf = sk_X509_value(sent, 0);
    CHECK(X509_STORE_add_cert(trusted, root) == 1 && X509_STORE_CTX_init(store, trusted, leaf, sent) == 1);
    if (tls_chain_verify(arena, store, NID_client_auth).text == NULL) {
        bool anchored = X509_cmp(leaf, root) == 0;
        for (int i = 0; i < sk_X509_num(sent) && !anchored; i++) {
            anchored = X509_verify(sk_X509_value(sent, i), X509_get0_pubkey(root)) == 1;
        }
        CHECK(anchored, "a chain was accepted without a signature by the trusted key");
    }
    X509_STORE_CTX_free(store);
    X509_STORE_free(trusted);
}

/* The next certificate, or NULL if there is none or a handshake would reject it as malformed. */
static X509 *next(const uint8_t **at, const uint8_t *end)
{
    X509 *certificate = X509_new_ex(tls_library(), NULL);
    if (d2i_X509(&certificate, at, end - *at) == NULL || tls_syntax_error(certificate) != NULL) {
        X509_free(certificate);
        return NULL;
    }
    return certificate;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *end = data + size;
    STACK_OF(X509) *sent = sk_X509_new_null();
    struct arena arena = {0};
    for (X509 *certificate; (certificate = next(&data, end)) != NULL;) {
        sk_X509_push(sent, certificate);
    }
    if (sk_X509_num(sent) >= 2) {
        check_unsigned(&arena, sent);
        X509 *root = sk_X509_pop(sent);
        search(&arena, sent, root);
        X509_free(root);
    }
    sk_X509_pop_free(sent, X509_free);
    arena_free(&arena);
    ERR_clear_error();
    return 0;
}
