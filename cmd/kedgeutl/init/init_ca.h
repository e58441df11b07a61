/* The CA of a cluster that `kedgeutl init` sets up, and the certificates that it issues. */
#ifndef CMD_KEDGEUTL_INIT_INIT_CA_H
#define CMD_KEDGEUTL_INIT_INIT_CA_H

#include "cmd/kedgeutl/init/init_cluster.h"
#include "cmd/kedgeutl/init/init_tree.h"
#include <openssl/x509.h>

#define INIT_NO_PASSWORD ((char[]){""}) /* keeps OpenSSL from prompting */

/* Members warn 30 days before a certificate expires. A weekly --update renews it before that. */
enum { INIT_CA_DAYS = 3650, INIT_RENEW_DAYS = 45, INIT_DAY_S = 86400 };

struct init_ca {
    X509 *certificate;
    EVP_PKEY *key;
    const char *missing_key;  /* if key is NULL: the error for a run that must issue a certificate */
    int days;                 /* the validity of the certificates that it issues */
    const char *old_expiry;   /* if init_ca_set_days extended the CA: the date on which its ca.crt expires */
    const X509 *also_trusted; /* during a rotation: the other CA, which ca.crt gets too. Not owned */
};

/* Creates the CA and adds ca/ca.crt and ca/ca.key to the tree. */
void init_ca_create(struct init_ca *ca, struct init_tree *tree, const char *cluster_name);
/* Creates the CA that replaces `old`, under a name of its own, and adds ca.crt and ca.key to the tree's root. */
void init_ca_create_successor(struct init_ca *ca, const struct init_ca *old, struct init_tree *tree);
/* Reads the CA from `directory`. Its key may be missing. Returns NULL or an error. */
const char *init_ca_load(struct init_ca *ca, struct arena *arena, const char *directory);
/* If the CA would expire before certificates of that validity, or soon, it gets a new certificate with the same key and
 * subject. Either certificate then verifies what the CA has signed. */
void init_ca_set_days(struct init_ca *ca, struct arena *arena, int days);
/* Whether this certificate of the CA needs no such extension. */
bool init_ca_lasts(const struct init_ca *ca, const X509 *certificate);
void init_ca_free(struct init_ca *ca);
/* The subject, as members report it. */
const char *init_certificate_subject(struct arena *arena, const X509 *certificate);
const char *init_certificate_pem(struct arena *arena, const X509 *certificate);

/* Adds member.crt and member.key to a directory of the tree. The member's hosts must be valid. */
void init_ca_issue_member(const struct init_ca *ca, struct init_tree *tree, const char *directory,
                          const struct init_member *member);
/* Adds client.crt and client.key. */
void init_ca_issue_client(const struct init_ca *ca, struct init_tree *tree, const char *directory, const char *user);
/* The date on which a certificate that is issued now expires, as YYYY-MM-DD in UTC. */
const char *init_ca_issued_expiry(const struct init_ca *ca, struct arena *arena);

#endif
