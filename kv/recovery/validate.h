/* Checks, record by record and without a backend, that kv_open would accept the data. Used by restore and by backup
 * verification.
 *
 * Any thread, one at a time. Holds users, roles and alarms, and nothing of table key. */
#ifndef KV_RECOVERY_VALIDATE_H
#define KV_RECOVERY_VALIDATE_H

#include "kv/backend/backend.h"

struct kv_validation_facts {
    int64_t last_revision;    /* of the last row of table key; 0 = none */
    uint64_t rows;            /* of table key */
    int64_t revision;         /* current, as kv_open would have it; 1 = nothing was ever written */
    int64_t compact_revision; /* -1 = never compacted */
    uint64_t index, term;     /* of the log; 0 = there is none */
    uint64_t leases, users, roles, alarms, members;
    bool auth_enabled;
    bool cluster_too_new;     /* of a later version than this program's */
    char cluster_version[64]; /* "" = not set */
    bool kubernetes;          /* keys under /registry/ */
};

struct kv_validation;

struct kv_validation *kv_validation_new(void);
void kv_validation_free(struct kv_validation *content); /* NULL is allowed */

/* Each row, tables in any order, each table's rows ascending. 0 or ERR_CORRUPT_DATA. */
int kv_validation_row(struct kv_validation *content, enum backend_table table, struct bytes key, struct bytes value);
/* "table lease: a row is no lease": after an error. */
const char *kv_validation_reason(const struct kv_validation *content);

/* After the last row. Does not judge whether members of this program may serve it: see auth_enabled,
 * cluster_too_new. */
void kv_validation_facts(const struct kv_validation *content, struct kv_validation_facts *out);

#endif
