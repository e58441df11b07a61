/* Selects the OpenSSL library context for TLS sessions. Before version 3.2, OpenSSL tries about eighty key decoders
 * for each certificate it receives. That costs a third of an RSA signature and makes threads contend. On those
 * versions, sessions use their own library context, with the default provider restricted to the key types that TLS
 * needs and Go accepts. Later versions cache the lookup. */
#include "base/check.h"
#include "base/net/tls/tls_impl.h"
#include <openssl/core_dispatch.h>
#include <openssl/provider.h>
#include <string.h>

#define VERSION_THAT_REMEMBERS 0x30200000UL

#define MOST 8

static OSSL_PROVIDER *whole;
static OSSL_ALGORITHM decoders[MOST + 1], keys[MOST + 1]; /* each ends with an empty entry */

static bool is_one_of(const char *const *names, const char *aliases)
{
    size_t len = strcspn(aliases, ":");
    while (*names != NULL && (strlen(*names) != len || memcmp(*names, aliases, len) != 0)) {
        names++;
    }
    return *names != NULL;
}

/* Copies the default provider's algorithms that are in `names` and have `property`. */
static void choose(OSSL_ALGORITHM *out, int operation, const char *const *names, const char *property)
{
    int transient;
    size_t count = 0;
    const OSSL_ALGORITHM *all = OSSL_PROVIDER_query_operation(whole, operation, &transient);
    for (; all->algorithm_names != NULL; all++) {
        if (is_one_of(names, all->algorithm_names) && strstr(all->property_definition, property) != NULL) {
            CHECK(count < MOST);
            out[count++] = *all;
        }
    }
    CHECK(count > 0, "OpenSSL provides no key types");
}

static const OSSL_ALGORITHM *query(void *context, int operation, int *transient)
{
    (void)context;
    *transient = 0;
    return operation == OSSL_OP_DECODER   ? decoders
           : operation == OSSL_OP_KEYMGMT ? keys
                                          : OSSL_PROVIDER_query_operation(whole, operation, transient);
}

/* Passes on the default provider's TLS groups and signature algorithms. */
static int get_capabilities(void *context, const char *capability, OSSL_CALLBACK *callback, void *arg)
{
    (void)context;
    return OSSL_PROVIDER_get_capabilities(whole, capability, callback, arg);
}

static int begin(const OSSL_CORE_HANDLE *handle, const OSSL_DISPATCH *core, const OSSL_DISPATCH **functions,
                 void **context)
{
    static const OSSL_DISPATCH own[] = {{OSSL_FUNC_PROVIDER_QUERY_OPERATION, (void (*)(void))query},
                                        {OSSL_FUNC_PROVIDER_GET_CAPABILITIES, (void (*)(void))get_capabilities},
                                        {0, NULL}};
    (void)handle, (void)core;
    *functions = own;
    *context = OSSL_PROVIDER_get0_provider_ctx(whole);
    return 1;
}

static OSSL_LIB_CTX *library;

static void make_library(void)
{
    static const char *const signers[] = {"RSA", "EC", "ED25519", NULL};
    static const char *const all[] = {"RSA", "RSA-PSS", "EC", "ED25519", "X25519", "HMAC", NULL};
    if (OpenSSL_version_num() >= VERSION_THAT_REMEMBERS) {
        return;
    }
    /* A context of our own would bypass a configuration that selects another provider, as FIPS mode does. */
    if (EVP_default_properties_is_fips_enabled(NULL) || !OSSL_PROVIDER_available(NULL, "default")) {
        return;
    }
    whole = OSSL_PROVIDER_load(NULL, "default");
    library = OSSL_LIB_CTX_new();
    CHECK(whole != NULL && library != NULL, "OpenSSL has no default provider");
    choose(decoders, OSSL_OP_DECODER, signers, "structure=SubjectPublicKeyInfo");
    choose(keys, OSSL_OP_KEYMGMT, all, "");
    CHECK(OSSL_PROVIDER_add_builtin(library, "kedge", begin) == 1 && OSSL_PROVIDER_load(library, "kedge") != NULL);
}

OSSL_LIB_CTX *tls_library(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, make_library);
    return library;
}
