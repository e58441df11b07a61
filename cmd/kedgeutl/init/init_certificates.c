/* Decides which certificates of the members and clients to issue. */
#include "base/check.h"
#include "cmd/kedgeutl/init/init.h"
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <time.h>

/* A member or a client. */
struct holder {
    const char *directory, *certificate, *key, *common_name;
    const struct init_member *member; /* NULL for a client */
    const struct init_ca *ca;
};

static struct holder of_member(struct init *init, const struct init_member *member)
{
    return (struct holder){
        init_member_directory(init->arena, member->name), "member.crt", "member.key", INIT_MEMBER_CN, member,
        init_rotation_member_ca(&init->rotation)};
}

static struct holder of_client(struct init *init, const struct init_client *client)
{
    return (struct holder){client->directory, "client.crt", "client.key",
                           client->user,      NULL,         init_rotation_client_ca(&init->rotation)};
}

static struct holder holder_at(struct init *init, size_t index)
{
    const struct init_members *members = &init->cluster.members;
    return index < members->count ? of_member(init, &members->items[index])
                                  : of_client(init, &init->cluster.clients[index - members->count]);
}

static BIO *open_file(struct init *init, const char *directory, const char *name)
{
    const char *text = init_tree_read(&init->tree, directory, name);
    BIO *in = BIO_new_mem_buf(text == NULL ? "" : text, -1);
    CHECK(in != NULL);
    return in;
}

/* NULL if the file is missing or invalid. */
static X509 *read_certificate(struct init *init, const char *directory, const char *name)
{
    BIO *in = open_file(init, directory, name);
    X509 *certificate = PEM_read_bio_X509(in, NULL, NULL, INIT_NO_PASSWORD);
    BIO_free(in);
    return certificate;
}

static bool has_name(const X509 *certificate, const char *common_name)
{
    char name[65] = "";
    X509_NAME_get_text_by_NID(X509_get_subject_name(certificate), NID_commonName, name, sizeof name);
    return strcmp(name, common_name) == 0;
}

bool init_certificates_is_client(struct init *init, const char *name)
{
    X509 *certificate = read_certificate(init, arena_printf(init->arena, "clients/%s", name), "client.crt");
    const bool is_client = certificate != NULL && has_name(certificate, name);
    X509_free(certificate);
    return is_client;
}

static bool names_hosts(X509 *certificate, const struct url_list *urls)
{
    bool all = true;
    for (size_t i = 0; all && i < urls->count; i++) {
        const char *host = urls->items[i].host;
        all = (init_host_is_address(host) ? X509_check_ip_asc(certificate, host, 0)
                                          : X509_check_host(certificate, host, 0, 0, NULL)) == 1;
    }
    return all;
}

/* The key is missing if a run was interrupted between the two files, or if only the certificate was pulled. */
static bool has_key(struct init *init, const struct holder *holder, const char *directory, X509 *certificate)
{
    BIO *in = open_file(init, directory, holder->key);
    EVP_PKEY *key = PEM_read_bio_PrivateKey(in, NULL, NULL, INIT_NO_PASSWORD);
    const bool matches = key != NULL && X509_check_private_key(certificate, key) == 1;
    EVP_PKEY_free(key);
    BIO_free(in);
    return matches;
}

static bool is_from(const struct init_ca *ca, X509 *certificate)
{
    return X509_verify(certificate, X509_get0_pubkey(ca->certificate)) == 1;
}

static bool fits(const struct holder *holder, X509 *certificate)
{
    const struct init_member *member = holder->member;
    return has_name(certificate, holder->common_name) && is_from(holder->ca, certificate) &&
           (member == NULL ||
            (names_hosts(certificate, &member->peer_urls) && names_hosts(certificate, &member->client_urls)));
}

/* A short-lived certificate always expires soon. It is kept for some hours, so that a second run finds nothing to do. */
static bool is_due(const struct init_ca *ca, const X509 *certificate)
{
    const time_t now = time(NULL);
    const time_t left_s = ca->days > INIT_RENEW_DAYS ? (time_t)INIT_RENEW_DAYS * INIT_DAY_S
                                                     : (time_t)ca->days * INIT_DAY_S - INIT_DAY_S / 4;
    return ASN1_TIME_cmp_time_t(X509_get0_notAfter(certificate), now + left_s) <= 0 ||
           ASN1_TIME_cmp_time_t(X509_get0_notBefore(certificate), now) > 0;
}

/* Only a renewal replaces a key that another administrator may have. init itself needs no client's key but the
 * admin's. */
static bool needs_new_key(struct init *init, const struct holder *holder, X509 *certificate)
{
    if (has_key(init, holder, holder->directory, certificate)) {
        return false;
    }
    if (!init_secrets_come_separately(init)) {
        return true;
    }
    if (holder->member != NULL || strcmp(holder->directory, INIT_ADMIN) == 0) {
        init_secrets_note_missing(init, holder->directory, holder->key);
    } else if (init_tree_read(&init->tree, holder->directory, holder->key) != NULL) {
        init_note(init, "Warning: %s/%s/%s is not the key of its certificate. Get the current one before you use it.",
                  init->root, holder->directory, holder->key);
    }
    return false;
}

/* A renewal that is merely due must not keep a run from repairing the cluster. */
static bool is_renewed_now(struct init *init, const struct holder *holder, const X509 *certificate)
{
    if (!is_due(holder->ca, certificate)) {
        return false;
    }
    if (holder->ca->key == NULL) {
        init_note(init, "Warning: %s/%s/%s is due for renewal, which needs the CA's key.", init->root,
                  holder->directory, holder->certificate);
    }
    return holder->ca->key != NULL;
}

static bool must_issue(struct init *init, const struct holder *holder, enum init_issue issue)
{
    X509 *certificate = issue == INIT_ISSUE_ALL ? NULL : read_certificate(init, holder->directory, holder->certificate);
    if (certificate == NULL) {
        return true;
    }
    bool must = false;
    if (fits(holder, certificate)) {
        must = issue == INIT_ISSUE_OWN || (issue == INIT_ISSUE_NEEDED && is_renewed_now(init, holder, certificate)) ||
               needs_new_key(init, holder, certificate);
    } else if (init_trust_is_own(init, certificate)) {
        must = true;
    } else {
        init_note(init, "Warning: %s/%s/%s is from another CA, so init does not renew it. Delete it to get a new one.",
                  init->root, holder->directory, holder->certificate);
    }
    X509_free(certificate);
    return must;
}

static void generate(struct init *init, const struct holder *holder, enum init_issue issue)
{
    init_trust_generate(init, holder->ca, holder->directory, holder->member == NULL ? NULL : holder->member->extra_cas);
    if (issue == INIT_ISSUE_ALL && holder->ca->key == NULL) { /* a rotation that replaces a lost CA */
        issue = INIT_ISSUE_UNFIT;
    }
    if (!must_issue(init, holder, issue)) {
        return;
    }
    if (holder->ca->key == NULL && init->dry_run) {
        init_note(init, "Would write %s/%s/%s, with the CA's key.", init->root, holder->directory, holder->certificate);
        init->lacks_ca_key = true;
    } else if (holder->ca->key == NULL) {
        init_tree_fail(&init->tree, holder->ca->missing_key);
    } else if (holder->member != NULL) {
        init_ca_issue_member(holder->ca, &init->tree, holder->directory, holder->member);
    } else {
        init_ca_issue_client(holder->ca, &init->tree, holder->directory, holder->common_name);
    }
}

/* If the old CA's key is lost, a holder without a certificate gets one from the new CA, ahead of its stage. */
static const struct init_ca *ca_of(struct init *init, const struct holder *holder)
{
    const struct init_rotation *rotation = &init->rotation;
    if (rotation->stage == INIT_STAGE_NONE || holder->ca == &rotation->next) {
        return holder->ca;
    }
    X509 *certificate = read_certificate(init, holder->directory, holder->certificate);
    const bool is_early = certificate == NULL ? rotation->old.key == NULL : is_from(&rotation->next, certificate);
    X509_free(certificate);
    return is_early ? &rotation->next : holder->ca;
}

void init_certificates_member(struct init *init, const struct init_member *member, enum init_issue issue)
{
    struct holder holder = of_member(init, member);
    holder.ca = ca_of(init, &holder);
    generate(init, &holder, issue);
}

void init_certificates_all(struct init *init, enum init_issue members, enum init_issue clients)
{
    for (size_t i = 0; i < init->cluster.members.count; i++) {
        init_certificates_member(init, &init->cluster.members.items[i], members);
    }
    for (size_t i = 0; i < init->cluster.client_count; i++) {
        struct init_client *client = &init->cluster.clients[i];
        struct holder holder = of_client(init, client);
        holder.ca = ca_of(init, &holder);
        if (strcmp(client->user, "root") != 0 &&
            init_tree_read(&init->tree, holder.directory, holder.certificate) == NULL &&
            strcmp(client->name, INIT_PROMETHEUS) != 0) {
            init_note(init, "If authentication is enabled, the client %s needs a user of that name.", client->name);
        }
        generate(init, &holder, clients);
        client->changed = init_tree_changes(&init->tree, holder.directory, holder.certificate) ||
                          init_tree_changes(&init->tree, holder.directory, "ca.crt");
    }
}

/* --- renewal directories ------------------------------------------------------------------------------------------ */

/* `more_cas` is appended to ca.crt. */
static void copy_files(struct init *init, const struct holder *holder, const char *from, const char *to,
                       const char *more_cas)
{
    const char *const names[] = {"ca.crt", holder->key, holder->certificate};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        const char *text = init_tree_read(&init->tree, from, names[i]);
        if (text != NULL) {
            init_tree_add(&init->tree, to, names[i], names[i] == holder->key ? INIT_SECRET : INIT_PUBLIC,
                          i > 0 || *more_cas == '\0' ? text : arena_printf(init->arena, "%s\n%s", text, more_cas));
        }
    }
}

void init_certificates_copy(struct init *init, const char *name)
{
    for (size_t i = 0; i < init->cluster.members.count + init->cluster.client_count; i++) {
        const struct holder holder = holder_at(init, i);
        copy_files(init, &holder, holder.directory, arena_printf(init->arena, "%s/%s", name, holder.directory), "");
    }
}

void init_certificates_take_renewals(struct init *init)
{
    const unsigned long number = init_tree_highest_number(&init->tree, ".", INIT_RENEWAL);
    if (number == 0 || init->rotation.stage != INIT_STAGE_NONE) { /* a rotation has replaced all certificates since */
        return;
    }
    for (size_t i = 0; i < init->cluster.members.count + init->cluster.client_count; i++) {
        const struct holder holder = holder_at(init, i);
        const char *from = arena_printf(init->arena, INIT_RENEWAL "%lu/%s", number, holder.directory);
        X509 *renewed = read_certificate(init, from, holder.certificate);
        X509 *current = read_certificate(init, holder.directory, holder.certificate);
        const int order = renewed == NULL || current == NULL
                              ? -1
                              : ASN1_TIME_compare(X509_get0_notBefore(renewed), X509_get0_notBefore(current));
        /* Within one second, the renewal is the later one, unless --update may have issued the other. */
        if ((order > 0 || (order == 0 && init->text == NULL)) && fits(&holder, renewed) &&
            has_key(init, &holder, from, renewed) && init_trust_is_own(init, current)) {
            copy_files(init, &holder, from, holder.directory, init_trust_extras(init, holder.directory));
        }
        X509_free(renewed);
        X509_free(current);
    }
}

int init_certificates_days(struct init *init)
{
    int days = 0, seconds;
    X509 *certificate = read_certificate(init, INIT_ADMIN, "client.crt");
    if (certificate != NULL) {
        ASN1_TIME_diff(&days, &seconds, X509_get0_notBefore(certificate), X509_get0_notAfter(certificate));
    }
    X509_free(certificate);
    return days >= 1 && days <= INIT_MAX_DAYS ? days : INIT_DEFAULT_DAYS;
}
