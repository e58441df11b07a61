/* Certificate policies (RFC 5280, section 6.1). TLS asks for no particular policy, so a chain fails only if a CA
 * requires an explicit policy and none is valid down to the leaf. The deepest level of the RFC's policy tree decides
 * that, so only this level is kept, as the set of policies that the next certificate may assert. */
#include "base/net/tls/tls_x509.h"

typedef STACK_OF(ASN1_OBJECT) policy_set;

struct state {
    policy_set *expected;
    /* The number of further certificates before each rule takes effect. */
    int64_t require_explicit, inhibit_mapping, inhibit_any;
    int64_t *budget;
};

static bool is_any(const ASN1_OBJECT *policy)
{
    return OBJ_obj2nid(policy) == NID_any_policy;
}

static bool contains(const struct state *s, const policy_set *set, const ASN1_OBJECT *policy)
{
    for (int i = 0; i < sk_ASN1_OBJECT_num(set) && --*s->budget >= 0; i++) {
        if (OBJ_cmp(sk_ASN1_OBJECT_value(set, i), policy) == 0) {
            return true;
        }
    }
    return false;
}

static bool is_expected(const struct state *s, const ASN1_OBJECT *policy)
{
    return contains(s, s->expected, policy) || contains(s, s->expected, OBJ_nid2obj(NID_any_policy));
}

static void add(const struct state *s, policy_set *set, const ASN1_OBJECT *policy)
{
    if (!contains(s, set, policy)) {
        sk_ASN1_OBJECT_push(set, OBJ_dup(policy));
    }
}

static void replace(struct state *s, policy_set *next)
{
    sk_ASN1_OBJECT_pop_free(s->expected, ASN1_OBJECT_free);
    s->expected = next;
}

static void apply_policies(struct state *s, const X509 *certificate, bool any_allowed)
{
    CERTIFICATEPOLICIES *policies = tls_extension(certificate, NID_certificate_policies);
    policy_set *next = sk_ASN1_OBJECT_new_null();
    for (int i = 0; i < sk_POLICYINFO_num(policies); i++) {
        const ASN1_OBJECT *policy = sk_POLICYINFO_value(policies, i)->policyid;
        if (!is_any(policy) && is_expected(s, policy)) {
            add(s, next, policy);
        }
        for (int j = 0; any_allowed && is_any(policy) && j < sk_ASN1_OBJECT_num(s->expected); j++) {
            add(s, next, sk_ASN1_OBJECT_value(s->expected, j));
        }
    }
    CERTIFICATEPOLICIES_free(policies);
    replace(s, next);
}

/* Returns false if the CA maps to or from anyPolicy. */
static bool apply_mappings(struct state *s, const X509 *certificate)
{
    POLICY_MAPPINGS *mappings = tls_extension(certificate, NID_policy_mappings);
    policy_set *next = sk_ASN1_OBJECT_new_null(), *mapped = sk_ASN1_OBJECT_new_null();
    bool valid = true;
    for (int i = 0; i < sk_POLICY_MAPPING_num(mappings); i++) {
        const POLICY_MAPPING *mapping = sk_POLICY_MAPPING_value(mappings, i);
        sk_ASN1_OBJECT_push(mapped, mapping->issuerDomainPolicy);
        if (s->inhibit_mapping > 0) {
            valid = valid && !is_any(mapping->issuerDomainPolicy) && !is_any(mapping->subjectDomainPolicy);
            if (is_expected(s, mapping->issuerDomainPolicy)) {
                add(s, next, mapping->subjectDomainPolicy);
            }
        }
    }
    for (int i = 0; i < sk_ASN1_OBJECT_num(s->expected); i++) {
        if (!contains(s, mapped, sk_ASN1_OBJECT_value(s->expected, i))) {
            add(s, next, sk_ASN1_OBJECT_value(s->expected, i));
        }
    }
    sk_ASN1_OBJECT_free(mapped);
    sk_POLICY_MAPPING_pop_free(mappings, POLICY_MAPPING_free);
    replace(s, next);
    return valid;
}

static void count_down(int64_t *counter, bool counts, const ASN1_INTEGER *limit)
{
    int64_t value = tls_integer(limit);
    *counter -= counts && *counter > 0;
    *counter = value >= 0 && value < *counter ? value : *counter;
}

static void apply_constraints(struct state *s, const X509 *certificate, bool counts)
{
    POLICY_CONSTRAINTS *constraints = tls_extension(certificate, NID_policy_constraints);
    ASN1_INTEGER *inhibit_any = tls_extension(certificate, NID_inhibit_any_policy);
    count_down(&s->require_explicit, counts, constraints == NULL ? NULL : constraints->requireExplicitPolicy);
    count_down(&s->inhibit_mapping, counts, constraints == NULL ? NULL : constraints->inhibitPolicyMapping);
    count_down(&s->inhibit_any, counts, inhibit_any);
    POLICY_CONSTRAINTS_free(constraints);
    ASN1_INTEGER_free(inhibit_any);
}

bool tls_policies_valid(X509 *const *chain, size_t count, int64_t *budget)
{
    if (count == 1) {
        return true;
    }
    struct state s = {sk_ASN1_OBJECT_new_null(), (int64_t)count, (int64_t)count, (int64_t)count, NULL};
    s.budget = budget;
    add(&s, s.expected, OBJ_nid2obj(NID_any_policy));
    bool valid = true, have_policies = true; /* Go ignores mappings below a certificate without policies */
    for (size_t i = count - 1; i-- > 0 && valid;) {
        bool self_issued = i > 0 && tls_same_name(X509_get_issuer_name(chain[i]), X509_get_subject_name(chain[i]));
        have_policies = have_policies && X509_get_ext_by_NID(chain[i], NID_certificate_policies, -1) >= 0;
        apply_policies(&s, chain[i], s.inhibit_any > 0 || self_issued);
        valid = i == 0 || !have_policies || apply_mappings(&s, chain[i]);
        apply_constraints(&s, chain[i], !self_issued);
    }
    valid = valid && *budget >= 0 && (s.require_explicit > 0 || sk_ASN1_OBJECT_num(s.expected) > 0);
    replace(&s, NULL);
    return valid;
}
