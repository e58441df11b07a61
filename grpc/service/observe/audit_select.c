/* Selects what the audit log records. */
#include "grpc/service/observe/audit_select.h"

#include "kv/mvcc/writes.h"

#define QUIET_END "/registry/leases0" /* the first key after all that begin with AUDIT_QUIET */

/* Methods whose names begin with one of these change nothing. */
static const char *const readers[] = {
    "Range",        "Watch",    "LeaseKeepAlive", "LeaseTimeToLive", "LeaseLeases", "MemberList", "Status",
    "Hash",         "Snapshot", "AuthStatus",     "UserGet",         "UserList",    "RoleGet",    "RoleList",
    "Authenticate", "Check",    "Usage",          "History",         "Vitals",      "List",       "Leader",
    "Observe",      "Verify",   "Activity",       "Scrub",           "Setup",
};
static const char *const removal_words[] = {"Delete", "Remove", "Revoke", "Compact", "Resign", "Unlock"};

const char *audit_method(const struct call *call)
{
    const char *slash = strrchr(call->route->path, '/');
    return slash == NULL ? call->route->path : slash + 1;
}

static bool is_reader(const char *method, const ProtobufCMessage *request)
{
    if (request != NULL && request->descriptor == &etcdserverpb__alarm_request__descriptor) {
        return ((const Etcdserverpb__AlarmRequest *)request)->action == ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__GET;
    }
    for (size_t i = 0; i < sizeof readers / sizeof readers[0]; i++) {
        if (strncmp(method, readers[i], strlen(readers[i])) == 0) {
            return true;
        }
    }
    return false;
}

static bool is_removal(const char *method)
{
    for (size_t i = 0; i < sizeof removal_words / sizeof removal_words[0]; i++) {
        if (strstr(method, removal_words[i]) != NULL) {
            return true;
        }
    }
    return false;
}

static void name_key(struct audit_named *named, struct bytes key, struct bytes end)
{
    if (named->count < AUDIT_KEYS_NAMED) {
        named->keys[named->count].key = key;
        named->keys[named->count].end = end;
    }
    named->count++;
}

static bool is_quiet(const struct key_write *write)
{
    bool unbounded = write->end.len == 1 && write->end.data[0] == 0;
    return bytes_has_prefix(write->key, bytes_str(AUDIT_QUIET)) && !unbounded &&
           bytes_compare(write->end, bytes_str(QUIET_END)) <= 0;
}

static void name_write(void *arg, const struct key_write *write)
{
    struct audit_named *named = arg;
    named->writes = true;
    named->deletes |= write->put == NULL;
    named->quiet &= is_quiet(write);
    name_key(named, write->key, write->end);
}

/* The array of keys is not cleared, because it is most of the struct. */
static void name_keys(struct audit_named *named, const ProtobufCMessage *request)
{
    named->count = named->operations = 0;
    named->keyed = named->writes = named->deletes = false;
    named->quiet = true;
    if (request == NULL) {
        return;
    }
    if (request->descriptor == &etcdserverpb__range_request__descriptor) {
        const Etcdserverpb__RangeRequest *range = (const Etcdserverpb__RangeRequest *)request;
        name_key(named, bytes_of(range->key.data, range->key.len),
                 bytes_of(range->range_end.data, range->range_end.len));
    } else {
        named->operations = writes_of_request(request, name_write, named);
    }
    named->keyed = named->count > 0 || request->descriptor == &etcdserverpb__txn_request__descriptor;
}

static bool selects_keys(enum audit_level level, const struct audit_named *named)
{
    return level == AUDIT_ALL || (level == AUDIT_DELETES ? named->deletes : !named->quiet);
}

bool audit_selects_call(enum audit_level level, const struct call *call, const ProtobufCMessage *request,
                        struct audit_named *named)
{
    if (level == AUDIT_NONE) {
        return false;
    }
    name_keys(named, request);
    if (named->keyed) {
        return selects_keys(level, named);
    }
    return level == AUDIT_ALL ||
           (level == AUDIT_DELETES ? is_removal(audit_method(call)) : !is_reader(audit_method(call), request));
}

bool audit_selects_write(enum audit_level level, const Etcdserverpb__InternalRaftRequest *request,
                         struct audit_named *named)
{
    name_keys(named, &request->base);
    return level != AUDIT_NONE && (request->lease_revoke != NULL || selects_keys(level, named));
}

bool audit_changes(const struct audit *audit, const struct call *call, const ProtobufCMessage *request)
{
    struct audit_named named;
    return audit_selects_call(audit->level, call, request, &named) &&
           (named.keyed ? named.writes : !is_reader(audit_method(call), request));
}
