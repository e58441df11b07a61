/* Generates the ca.crt files: the cluster's own CAs, followed by those that the operator has added. */
#include "base/check.h"
#include "cmd/kedgeutl/init/init.h"
#include <openssl/pem.h>

/* Stops at the first invalid certificate. `text` may be NULL. */
static STACK_OF(X509) * parse(const char *text)
{
    STACK_OF(X509) *all = sk_X509_new_null();
    BIO *in = BIO_new_mem_buf(text == NULL ? "" : text, -1);
    CHECK(all != NULL && in != NULL);
    for (X509 *each; (each = PEM_read_bio_X509(in, NULL, NULL, INIT_NO_PASSWORD)) != NULL;) {
        CHECK(sk_X509_push(all, each) > 0);
    }
    BIO_free(in);
    return all;
}

static bool has_key_of(X509 *certificate, const X509 *ca)
{
    return X509_PUBKEY_eq(X509_get_X509_PUBKEY(certificate), X509_get_X509_PUBKEY(ca)) == 1;
}

static bool has_subject_of(X509 *certificate, const X509 *ca)
{
    return X509_subject_name_cmp(certificate, ca) == 0;
}

static bool is_signed_by(X509 *certificate, const X509 *ca)
{
    return X509_verify(certificate, X509_get0_pubkey(ca)) == 1;
}

static bool matches_file(struct init *init, const char *directory, X509 *certificate,
                         bool (*matches)(X509 *, const X509 *))
{
    STACK_OF(X509) *cas = parse(init_tree_read(&init->tree, directory, "ca.crt"));
    const bool found = sk_X509_num(cas) > 0 && matches(certificate, sk_X509_value(cas, 0));
    sk_X509_pop_free(cas, X509_free);
    return found;
}

/* In the last stage of a rotation, the old CA is not loaded. It is then in ca/ or already retired. */
static bool matches_own_ca(struct init *init, X509 *certificate, bool (*matches)(X509 *, const X509 *))
{
    const X509 *old = init->rotation.old.certificate, *next = init->rotation.next.certificate;
    if ((next != NULL && matches(certificate, next)) ||
        (old != NULL ? matches(certificate, old) : matches_file(init, "ca", certificate, matches))) {
        return true;
    }
    const char **name = init_tree_list(&init->tree, ".", INIT_RETIRED);
    while (*name != NULL && !matches_file(init, arena_printf(init->arena, "%s/ca", *name), certificate, matches)) {
        name++;
    }
    return *name != NULL;
}

bool init_trust_is_own(struct init *init, X509 *certificate)
{
    return matches_own_ca(init, certificate, is_signed_by);
}

/* The other CAs as PEM, each once. */
static const char *extras_in(struct init *init, STACK_OF(X509) * all)
{
    const char *extras = "";
    for (int i = 0; i < sk_X509_num(all); i++) {
        const char *pem = init_certificate_pem(init->arena, sk_X509_value(all, i));
        if (!matches_own_ca(init, sk_X509_value(all, i), has_key_of) && strstr(extras, pem) == NULL) {
            extras = arena_printf(init->arena, "%s%s", extras, pem);
        }
    }
    return extras;
}

static STACK_OF(X509) * read_cas(struct init *init, const char *directory, const char *name)
{
    const char *text = init_tree_read(&init->tree, directory, name);
    STACK_OF(X509) *all = parse(text);
    int blocks = 0;
    for (const char *at = text; at != NULL && (at = strstr(at, "-----BEGIN")) != NULL; at++) {
        blocks++;
    }
    if (blocks != sk_X509_num(all)) {
        init_fail(init, "%s/%s/%s has a PEM block that is not a valid certificate; remove it", init->root, directory,
                  name);
    }
    return all;
}

const char *init_trust_extras(struct init *init, const char *directory)
{
    STACK_OF(X509) *all = read_cas(init, directory, "ca.crt");
    const char *extras = extras_in(init, all);
    sk_X509_pop_free(all, X509_free);
    return extras;
}

const char *init_trust_extra_subjects(struct init *init)
{
    const char *subjects = "\n";
    for (size_t i = 0; i < init->cluster.members.count; i++) {
        STACK_OF(X509) *all =
            read_cas(init, init_member_directory(init->arena, init->cluster.members.items[i].name), "ca.crt");
        for (int k = 0; k < sk_X509_num(all); k++) {
            if (!matches_own_ca(init, sk_X509_value(all, k), has_subject_of)) {
                subjects = arena_printf(init->arena, "%s%s\n", subjects,
                                        init_certificate_subject(init->arena, sk_X509_value(all, k)));
            }
        }
        sk_X509_pop_free(all, X509_free);
    }
    return subjects;
}

static const char *listed_extras(struct init *init, const char *file)
{
    STACK_OF(X509) *all = read_cas(init, ".", file);
    if (sk_X509_num(all) == 0) {
        init_fail(init, "%s/" INIT_CLUSTER_FILE ": extra-cas names %s/%s, which is missing or has no PEM certificate",
                  init->root, init->root, file);
    }
    const char *extras = extras_in(init, all);
    sk_X509_pop_free(all, X509_free);
    return extras;
}

static void check_edits(struct init *init, const char *directory, const char *found, const char *wanted)
{
    const char *original = init_tree_original(&init->tree, directory, "extra-cas.crt");
    STACK_OF(X509) *all = parse(found);
    for (int i = 0; i < sk_X509_num(all); i++) {
        const char *pem = init_certificate_pem(init->arena, sk_X509_value(all, i));
        if (strstr(wanted, pem) == NULL && (original == NULL || strstr(original, pem) == NULL)) {
            init_fail(init,
                      "%s/%s/ca.crt was edited, so nothing was written: it also has the CA %s.\n"
                      "To keep that CA, save it in %s/extra-cas.crt, and put this into " INIT_CLUSTER_FILE ":\n"
                      "  extra-cas: extra-cas.crt\nTo discard it, delete that ca.crt.",
                      init->root, directory, init_certificate_subject(init->arena, sk_X509_value(all, i)), init->root);
        }
    }
    sk_X509_pop_free(all, X509_free);
}

/* Each run extends an expiring CA again. A file that has an earlier extension keeps it. */
static const char *own_ca(struct init *init, const struct init_ca *ca, const X509 *wanted, STACK_OF(X509) * found)
{
    for (int i = 0; i < sk_X509_num(found); i++) {
        X509 *each = sk_X509_value(found, i);
        if (has_key_of(each, wanted) &&
            (init_ca_lasts(ca, each) || ASN1_TIME_compare(X509_get0_notAfter(each), X509_get0_notAfter(wanted)) > 0)) {
            return init_certificate_pem(init->arena, each);
        }
    }
    return init_certificate_pem(init->arena, wanted);
}

void init_trust_generate(struct init *init, const struct init_ca *ca, const char *directory, const char *extra_cas)
{
    STACK_OF(X509) *found = read_cas(init, directory, "ca.crt");
    const char *extras = extras_in(init, found);
    if (extra_cas != NULL) {
        const char *listed = *extra_cas == '\0' ? "" : listed_extras(init, extra_cas);
        check_edits(init, directory, extras, listed);
        extras = listed;
    }
    init_tree_add(&init->tree, directory, "ca.crt", INIT_PUBLIC,
                  arena_printf(init->arena, "%s%s%s", own_ca(init, ca, ca->certificate, found),
                               ca->also_trusted == NULL ? "" : own_ca(init, ca, ca->also_trusted, found), extras));
    if (extra_cas != NULL && (*extras != '\0' || init_tree_original(&init->tree, directory, "extra-cas.crt") != NULL)) {
        init_tree_add_original(&init->tree, directory, "extra-cas.crt", extras);
    }
    sk_X509_pop_free(found, X509_free);
}
