/* Builds the rows of the "table" output format. The "simple" format prints the same rows, separated by commas. */
#include "base/text/gotext.h"
#include "base/text/human.h"
#include "cmd/common/output/print.h"

static const char *truth(bool value)
{
    return value ? "true" : "false";
}

static const char *number(struct printer *p, uint64_t value)
{
    return arena_printf(p->arena, "%llu", (unsigned long long)value);
}

static const char *joined(struct printer *p, char *const *texts, size_t count, const char *separator)
{
    const char *text = "";
    for (size_t i = 0; i < count; i++) {
        text = arena_printf(p->arena, "%s%s%s", text, i == 0 ? "" : separator, texts[i]);
    }
    return text;
}

/* Returns a key or value for a table cell, quoted if it has unprintable characters. */
static const char *text_of(struct printer *p, ProtobufCBinaryData data)
{
    struct bytes text = bytes_of(data.data, data.len), rest = text;
    struct buffer out = {0};
    uint32_t rune = ' ';
    for (size_t i = 0; p->hex && i < data.len; i++) {
        buffer_printf(&out, "\\x%02x", data.data[i]);
    }
    for (size_t used = 1; !p->hex && rest.len > 0; rest = bytes_skip(rest, used)) {
        used = gotext_decode_rune(rest, &rune);
        if (used == 0 || !gotext_is_print(rune)) {
            gotext_quote(&out, text);
            break;
        }
    }
    struct bytes shown = out.len > 0 ? buffer_bytes(&out) : text;
    const char *copy = arena_printf(p->arena, "%.*s", (int)shown.len, (const char *)shown.data);
    buffer_free(&out);
    return copy;
}

struct table print_table_get(struct printer *p, const Etcdserverpb__RangeResponse *r)
{
    static const char *const headings[] = {"key", "value", "create revision", "mod revision", "version", "lease"};
    struct table t = {.columns = 6, .headings = headings, .arena = p->arena};
    for (size_t i = 0; i < r->n_kvs; i++) {
        const Mvccpb__KeyValue *kv = r->kvs[i];
        const char **row = table_row(&t);
        row[0] = text_of(p, kv->key);
        row[1] = text_of(p, kv->value);
        row[2] = number(p, (uint64_t)kv->create_revision);
        row[3] = number(p, (uint64_t)kv->mod_revision);
        row[4] = number(p, (uint64_t)kv->version);
        row[5] = kv->lease == 0 ? "" : arena_printf(p->arena, "%016llx", (unsigned long long)kv->lease);
    }
    return t;
}

struct table print_table_count(struct printer *p, const Etcdserverpb__RangeResponse *r)
{
    static const char *const headings[] = {"count"};
    struct table t = {.columns = 1, .headings = headings, .arena = p->arena};
    table_row(&t)[0] = number(p, (uint64_t)r->count);
    return t;
}

struct table print_table_members(struct printer *p, const Etcdserverpb__MemberListResponse *r)
{
    static const char *const headings[] = {"ID", "Status", "Name", "Peer Addrs", "Client Addrs", "Is Learner"};
    struct table t = {.columns = 6, .headings = headings, .arena = p->arena};
    for (size_t i = 0; i < r->n_members; i++) {
        const Etcdserverpb__Member *m = r->members[i];
        const char **row = table_row(&t);
        row[0] = arena_printf(p->arena, "%llx", (unsigned long long)m->id);
        row[1] = *m->name == '\0' ? "unstarted" : "started";
        row[2] = m->name;
        row[3] = joined(p, m->peerurls, m->n_peerurls, ",");
        row[4] = joined(p, m->clienturls, m->n_clienturls, ",");
        row[5] = truth(m->islearner);
    }
    return t;
}

struct table print_table_health(struct printer *p, const struct endpoint_health *items, size_t count)
{
    static const char *const headings[] = {"endpoint", "health", "took", "error"};
    struct table t = {.columns = 4, .headings = headings, .arena = p->arena};
    for (size_t i = 0; i < count; i++) {
        const char **row = table_row(&t);
        row[0] = items[i].endpoint;
        row[1] = truth(items[i].healthy);
        row[2] = items[i].took;
        row[3] = items[i].error;
    }
    return t;
}

static void fill_status(struct printer *p, const char **row, const struct endpoint_status *item)
{
    const Etcdserverpb__StatusResponse *s = item->status;
    uint64_t member = s->header == NULL ? 0 : s->header->member_id;
    row[0] = item->endpoint;
    row[1] = arena_printf(p->arena, "%llx", (unsigned long long)member);
    row[2] = s->version;
    row[3] = s->storageversion;
    row[4] = human_bytes(p->arena, (uint64_t)s->dbsize);
    row[5] = human_bytes(p->arena, (uint64_t)s->dbsizeinuse);
    row[6] = arena_printf(p->arena, "%lld%%", (long long)(s->dbsize == 0 ? 0 : 100 - s->dbsizeinuse * 100 / s->dbsize));
    row[7] = human_bytes(p->arena, (uint64_t)s->dbsizequota);
    row[8] = truth(s->leader == member);
    row[9] = truth(s->islearner);
    row[10] = number(p, s->raftterm);
    row[11] = number(p, s->raftindex);
    row[12] = number(p, s->raftappliedindex);
    row[13] = joined(p, s->errors, s->n_errors, ", ");
    row[14] = s->downgradeinfo == NULL ? "" : s->downgradeinfo->targetversion;
    row[15] = truth(s->downgradeinfo != NULL && s->downgradeinfo->enabled);
}

struct table print_table_status(struct printer *p, const struct endpoint_status *items, size_t count)
{
    static const char *const headings[] = {
        "endpoint",
        "ID",
        "version",
        "storage version",
        "db size",
        "in use",
        "percentage not in use",
        "quota",
        "is leader",
        "is learner",
        "raft term",
        "raft index",
        "raft applied index",
        "errors",
        "downgrade target version",
        "downgrade enabled",
    };
    struct table t = {.columns = 16, .headings = headings, .arena = p->arena};
    for (size_t i = 0; i < count; i++) {
        fill_status(p, table_row(&t), &items[i]);
    }
    return t;
}

struct table print_table_hashes(struct printer *p, const struct endpoint_hash *items, size_t count)
{
    static const char *const headings[] = {"endpoint", "hash", "hash_revision"};
    struct table t = {.columns = 3, .headings = headings, .arena = p->arena};
    for (size_t i = 0; i < count; i++) {
        const char **row = table_row(&t);
        row[0] = items[i].endpoint;
        row[1] = number(p, items[i].hash->hash);
        row[2] = number(p, (uint64_t)items[i].hash->hash_revision);
    }
    return t;
}
