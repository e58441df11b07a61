/* Decodes the payloads of WAL records: metadata, entries, hard state and snapshot records. */
#include "base/error.h"
#include "base/pb/wire.h"
#include "raft/codec.h"
#include "raft/wal/wal_impl.h"

/* No real log reaches these limits, and counting on from a higher value could overflow. */
#define TERM_MAX INT64_MAX
#define INDEX_MAX INT64_MAX

/* True if the message has each of `fields` once, and otherwise only `optional` fields. Bit n means field number n. */
static bool consists_of(struct bytes in, uint32_t fields, uint32_t optional)
{
    struct wire_field f;
    uint32_t seen = 0;
    int more;
    while ((more = wire_next(&in, &f)) > 0) {
        uint32_t number = f.tag >> 3;
        if (number > 31 || (seen & 1U << number) != 0 || ((fields | optional) & 1U << number) == 0) {
            return false;
        }
        seen |= 1U << number;
    }
    return more == 0 && (seen & fields) == fields;
}

int wal_decode_metadata(struct bytes data, struct wal_metadata *out)
{
    struct wire_field f;
    *out = (struct wal_metadata){0};
    if (!consists_of(data, 1U << 1 | 1U << 2, 0)) {
        return ERR_MALFORMED;
    }
    while (wire_next(&data, &f) > 0) {
        if (f.tag == WIRE_TAG(1, WIRE_VARINT)) {
            out->node_id = f.number;
        } else if (f.tag == WIRE_TAG(2, WIRE_VARINT)) {
            out->cluster_id = f.number;
        } else {
            return ERR_MALFORMED;
        }
    }
    return 0;
}

int wal_decode_entry(struct bytes data, struct raft_entry *entry, struct bytes *content)
{
    if (!consists_of(data, 1U << 2 | 1U << 3, 1U << 1 | 1U << 4) || raft_entry_decode(data, entry, content) != 0 ||
        entry->index == 0 || entry->term == 0 || entry->term > TERM_MAX) {
        return ERR_MALFORMED;
    }
    /* A configuration change without data is really a hard state whose record type is corrupt. */
    return entry->type != RAFT_ENTRY_NORMAL && content->data == NULL ? ERR_MALFORMED : 0;
}

int wal_decode_state(struct bytes data, struct raft_hard_state *out)
{
    if (!consists_of(data, 1U << 1 | 1U << 2 | 1U << 3, 0) || raft_hard_state_decode(data, out) != 0 ||
        out->term == 0 || out->term > TERM_MAX) {
        return ERR_MALFORMED;
    }
    return 0;
}

int wal_decode_snapshot(struct bytes data, struct raft_position *at, struct raft_conf_state *conf)
{
    struct wire_field f;
    *at = (struct raft_position){0};
    *conf = (struct raft_conf_state){0};
    if (!consists_of(data, 1U << 1 | 1U << 2, 1U << 3)) {
        return ERR_MALFORMED;
    }
    while (wire_next(&data, &f) > 0) {
        if (f.tag == WIRE_TAG(1, WIRE_VARINT)) {
            at->index = f.number;
        } else if (f.tag == WIRE_TAG(2, WIRE_VARINT)) {
            at->term = f.number;
        } else if (f.tag == WIRE_TAG(3, WIRE_BYTES)) {
            if (raft_conf_state_decode(f.bytes, conf) != 0) {
                return ERR_MALFORMED;
            }
        } else {
            raft_conf_state_free(conf);
            return ERR_MALFORMED;
        }
    }
    if (at->index > INDEX_MAX || at->term > TERM_MAX) {
        raft_conf_state_free(conf);
        return ERR_MALFORMED;
    }
    return 0;
}

bool wal_record_parses(const struct wal_record *record)
{
    struct wal_metadata ids;
    struct raft_entry entry;
    struct bytes content;
    struct raft_hard_state state;
    struct raft_position at;
    struct raft_conf_state conf;
    switch (record->type) {
    case WAL_RECORD_METADATA:
        return wal_decode_metadata(record->data, &ids) == 0;
    case WAL_RECORD_ENTRY:
        return wal_decode_entry(record->data, &entry, &content) == 0;
    case WAL_RECORD_STATE:
        return wal_decode_state(record->data, &state) == 0;
    case WAL_RECORD_SNAPSHOT:
        if (wal_decode_snapshot(record->data, &at, &conf) != 0) {
            return false;
        }
        raft_conf_state_free(&conf);
        return true;
    default:
        return record->type == WAL_RECORD_CRC && record->data.data == NULL;
    }
}
