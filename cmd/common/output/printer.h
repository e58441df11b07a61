/* Prints responses in etcdctl's five output formats (output.tsv): simple, fields, json, table and protobuf. Each
 * function appends to `out` and returns 0. If the format does not support the response, it prints an error and
 * returns an exit status. A response that has no table form is printed in the simple format. etcdctl fails in that
 * case after it has run the request, which affects everyone who sets ETCDCTL_WRITE_OUT=table.
 *
 * kedge adds the format kubernetes, for the commands that print stored values. */
#ifndef CMD_COMMON_OUTPUT_PRINTER_H
#define CMD_COMMON_OUTPUT_PRINTER_H

#include "base/arena.h"
#include "base/bytes.h"
#include "kv/rpc.pb-c.h"

enum print_format { PRINT_SIMPLE, PRINT_FIELDS, PRINT_JSON, PRINT_TABLE, PRINT_PROTOBUF, PRINT_KUBERNETES };

struct cli_call;
struct kubernetes_keys;

struct printer {
    enum print_format format;
    bool hex;                           /* --hex */
    bool value_only;                    /* --print-value-only */
    bool count_only;                    /* --count-only */
    const struct kubernetes_keys *keys; /* --encryption-provider-config, or NULL */
    struct buffer out;
    struct arena *arena;
};

/* Looks up one of etcdctl's formats by name, such as "simple". Returns false if there is none. */
bool printer_find_format(const char *name, enum print_format *out);
/* Sets the format and the keys from kedgectl's flags. Returns 0, or prints an error and returns an exit status. */
int printer_select_format(struct printer *p, struct cli_call *call);
/* True for human-readable formats, which may include extra messages. */
static inline bool printer_is_text(const struct printer *p)
{
    return p->format == PRINT_SIMPLE || p->format == PRINT_TABLE;
}
/* Writes what was printed to stdout and flushes it. */
void printer_flush(struct printer *p);
void printer_free(struct printer *p);

int printer_get(struct printer *p, const Etcdserverpb__RangeResponse *r);
int printer_put(struct printer *p, const Etcdserverpb__PutResponse *r);
int printer_delete(struct printer *p, const Etcdserverpb__DeleteRangeResponse *r);
int printer_txn(struct printer *p, const Etcdserverpb__TxnResponse *r);
int printer_watch(struct printer *p, const Etcdserverpb__WatchResponse *r);
int printer_grant(struct printer *p, const Etcdserverpb__LeaseGrantResponse *r);
int printer_revoke(struct printer *p, int64_t id, const Etcdserverpb__LeaseRevokeResponse *r);
int printer_keep_alive(struct printer *p, const Etcdserverpb__LeaseKeepAliveResponse *r);
int printer_time_to_live(struct printer *p, const Etcdserverpb__LeaseTimeToLiveResponse *r, bool keys);
int printer_leases(struct printer *p, const Etcdserverpb__LeaseLeasesResponse *r);
int printer_members(struct printer *p, const Etcdserverpb__MemberListResponse *r);
/* The fields that all membership responses share. */
struct member_answer {
    const ProtobufCMessage *message; /* the complete response */
    const Etcdserverpb__ResponseHeader *header;
    const Etcdserverpb__Member *added; /* NULL except for MemberAdd */
    Etcdserverpb__Member *const *members;
    size_t count;
};
/* `done` is the action as the simple format prints it, such as "removed from". */
int printer_member_change(struct printer *p, const char *done, uint64_t id, const struct member_answer *answer);
int printer_move_leader(struct printer *p, uint64_t from, uint64_t to, const Etcdserverpb__MoveLeaderResponse *r);
/* action: "validate", "enable", "cancel". */
int printer_downgrade(struct printer *p, const char *action, const Etcdserverpb__DowngradeResponse *r);
int printer_alarms(struct printer *p, const Etcdserverpb__AlarmResponse *r);

/* User and role responses (print_auth.c). None has a table format, and some have no fields format. As in etcdctl, an
 * unsupported format is reported after the request has run. */
int printer_auth_status(struct printer *p, const Etcdserverpb__AuthStatusResponse *r);
/* Prints the result of a change: `done` in the simple format, and the response header in the others. */
int printer_auth_change(struct printer *p, const char *done, const ProtobufCMessage *message,
                        const Etcdserverpb__ResponseHeader *header);
int printer_user(struct printer *p, const char *name, const Etcdserverpb__AuthUserGetResponse *r);
int printer_users(struct printer *p, const Etcdserverpb__AuthUserListResponse *r);
int printer_role(struct printer *p, const char *name, const Etcdserverpb__AuthRoleGetResponse *r);
int printer_roles(struct printer *p, const Etcdserverpb__AuthRoleListResponse *r);

/* Per-endpoint results. */
struct endpoint_health {
    const char *endpoint;
    bool healthy;
    const char *took;  /* such as "3.6ms"; "" if no request was sent */
    const char *error; /* "" = none */
};
struct endpoint_status {
    const char *endpoint;
    const Etcdserverpb__StatusResponse *status;
};
struct endpoint_hash {
    const char *endpoint;
    const Etcdserverpb__HashKVResponse *hash;
};
/* In the simple format, unhealthy endpoints are reported on stderr. */
int printer_health(struct printer *p, const struct endpoint_health *items, size_t count);
int printer_status(struct printer *p, const struct endpoint_status *items, size_t count);
int printer_hashes(struct printer *p, const struct endpoint_hash *items, size_t count);

const char *printer_event_name(int type);

#endif
