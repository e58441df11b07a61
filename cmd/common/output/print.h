/* The output formats that printer.c dispatches to. Each format has its own file. */
#ifndef CMD_COMMON_OUTPUT_PRINT_H
#define CMD_COMMON_OUTPUT_PRINT_H

#include "cmd/common/output/printer.h"
#include "cmd/common/output/table.h"

/* Prints the message as JSON or protobuf. Any other format is an error. */
int print_encoded(struct printer *p, const ProtobufCMessage *message);

void print_simple_get(struct printer *p, const Etcdserverpb__RangeResponse *r);
void print_simple_put(struct printer *p, const Etcdserverpb__PutResponse *r);
void print_simple_delete(struct printer *p, const Etcdserverpb__DeleteRangeResponse *r);
void print_simple_txn(struct printer *p, const Etcdserverpb__TxnResponse *r);
void print_simple_watch(struct printer *p, const Etcdserverpb__WatchResponse *r);
void print_simple_time_to_live(struct printer *p, const Etcdserverpb__LeaseTimeToLiveResponse *r, bool keys);
void print_simple_leases(struct printer *p, const Etcdserverpb__LeaseLeasesResponse *r);
void print_simple_alarms(struct printer *p, const Etcdserverpb__AlarmResponse *r);
void print_simple_health(struct printer *p, const struct endpoint_health *items, size_t count);

void print_fields_header(struct printer *p, const Etcdserverpb__ResponseHeader *h);
void print_fields_text(struct printer *p, const char *name, struct bytes text);
void print_fields_get(struct printer *p, const Etcdserverpb__RangeResponse *r);
void print_fields_put(struct printer *p, const Etcdserverpb__PutResponse *r);
void print_fields_delete(struct printer *p, const Etcdserverpb__DeleteRangeResponse *r);
void print_fields_txn(struct printer *p, const Etcdserverpb__TxnResponse *r);
void print_fields_watch(struct printer *p, const Etcdserverpb__WatchResponse *r);
void print_fields_lease(struct printer *p, const Etcdserverpb__ResponseHeader *h, int64_t id, int64_t ttl);
void print_fields_time_to_live(struct printer *p, const Etcdserverpb__LeaseTimeToLiveResponse *r);
void print_fields_leases(struct printer *p, const Etcdserverpb__LeaseLeasesResponse *r);
void print_fields_members(struct printer *p, const Etcdserverpb__MemberListResponse *r);
void print_fields_alarms(struct printer *p, const Etcdserverpb__AlarmResponse *r);
void print_fields_health(struct printer *p, const struct endpoint_health *items, size_t count);
void print_fields_status(struct printer *p, const struct endpoint_status *items, size_t count);
void print_fields_hashes(struct printer *p, const struct endpoint_hash *items, size_t count);

void print_json_grant(struct printer *p, const Etcdserverpb__LeaseGrantResponse *r);
void print_json_keep_alive(struct printer *p, const Etcdserverpb__LeaseKeepAliveResponse *r);
void print_json_time_to_live(struct printer *p, const Etcdserverpb__LeaseTimeToLiveResponse *r);
void print_json_leases(struct printer *p, const Etcdserverpb__LeaseLeasesResponse *r);
void print_json_watch(struct printer *p, const Etcdserverpb__WatchResponse *r);
void print_json_members(struct printer *p, const struct member_answer *answer);
void print_json_health(struct printer *p, const struct endpoint_health *items, size_t count);
void print_json_status(struct printer *p, const struct endpoint_status *items, size_t count);
void print_json_hashes(struct printer *p, const struct endpoint_hash *items, size_t count);

/* Both report what they cannot decode on standard error. For get, that is an error, whose exit status is returned. */
int print_kubernetes_get(struct printer *p, const Etcdserverpb__RangeResponse *r);
/* Shows a deletion by its previous value, so the watch must ask for those. Fails only for a value that the
 * given keys do not decrypt. */
int print_kubernetes_watch(struct printer *p, const Etcdserverpb__WatchResponse *r);

struct table print_table_get(struct printer *p, const Etcdserverpb__RangeResponse *r);
struct table print_table_count(struct printer *p, const Etcdserverpb__RangeResponse *r);
struct table print_table_members(struct printer *p, const Etcdserverpb__MemberListResponse *r);
struct table print_table_health(struct printer *p, const struct endpoint_health *items, size_t count);
struct table print_table_status(struct printer *p, const struct endpoint_status *items, size_t count);
struct table print_table_hashes(struct printer *p, const struct endpoint_hash *items, size_t count);

#endif
