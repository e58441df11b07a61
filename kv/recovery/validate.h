/* Checks, record by record and without a backend, that kv_open would accept the data. Used by restore and by backup
 * verification. Any thread, one at a time. It keeps users, roles and alarms in memory, but no record of table `key`. */
#ifndef KV_RECOVERY_VALIDATE_H
#define KV_RECOVERY_VALIDATE_H

#include "kv/backend/backend.h"

struct kv_validation_facts {
    int64_t last_revision;    /* of the last record in table `key`; 0 = none */
    uint64_t rows;            /* in table `key` */
    int64_t revision;         /* current, as kv_open would compute it; 1 = nothing was ever written */
    int64_t compact_revision; /* -1 = never compacted */
    uint64_t index, term;     /* the log position; 0 = none */
    uint64_t leases, users, roles, alarms, members;
    bool auth_enabled;
    bool cluster_too_new;     /* the cluster version is newer than this program */
    char cluster_version[64]; /* "" = not set */
    bool kubernetes;          /* there are keys under /registry/ */
};

struct kv_validation;

struct kv_validation *kv_validation_new(void);
void kv_validation_free(struct kv_validation *content); /* NULL is allowed */

/* Validates one record. Tables may come in any order, but each table's keys must ascend. 0 or ERR_CORRUPT_DATA. */
int kv_validation_row(struct kv_validation *content, enum backend_table table, struct bytes key, struct bytes value);
/* Describes the last error, as in "table lease: invalid lease record". */
const char *kv_validation_reason(const struct kv_validation *content);

/* Call it after the last record. The caller decides from auth_enabled and cluster_too_new whether to serve the data. */
void kv_validation_facts(const struct kv_validation *content, struct kv_validation_facts *out);

#endif
