#include "tests/support/script_entry.h"

#include "kv/raft_internal.pb-c.h"
#include "kv/v2_request.pb-c.h"
#include "raft/raft.pb-c.h"
#include <stdlib.h>

static const struct kind {
    const char *name;
    enum raft_entry_type type;
    const ProtobufCMessageDescriptor *message;
} kinds[] = {
    {"request", RAFT_ENTRY_NORMAL, &etcdserverpb__internal_raft_request__descriptor},
    {"conf", RAFT_ENTRY_CONF_CHANGE, &raftpb__conf_change__descriptor},
    {"confv2", RAFT_ENTRY_CONF_CHANGE_V2, &raftpb__conf_change_v2__descriptor},
    {"v2", RAFT_ENTRY_NORMAL, &v2pb__request__descriptor},
};

static const struct kind *kind_of(struct bytes head, size_t *count)
{
    const uint8_t *star = memchr(head.data, '*', head.len);
    *count = star == NULL ? 1 : strtoul((const char *)star + 1, NULL, 10); /* a brace follows the head */
    head.len = star == NULL ? head.len : (size_t)(star - head.data);
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        if (script_is(head, kinds[i].name)) {
            return &kinds[i];
        }
    }
    return NULL;
}

size_t script_entries(struct script *script, struct bytes line, struct script_entry out[SCRIPT_ENTRIES_MAX])
{
    size_t found = 0, count;
    for (struct bytes word; (word = script_word(&line)).len > 0;) {
        const uint8_t *brace = memchr(word.data, '{', word.len);
        if (brace == NULL || word.data[word.len - 1] != '}') {
            continue;
        }
        const size_t head_len = (size_t)(brace - word.data);
        const struct bytes head = arena_copy(&script->arena, bytes_of(word.data, head_len + 1));
        const struct kind *kind = kind_of(bytes_of(head.data, head_len), &count);
        const struct bytes fields = bytes_of(brace + 1, word.len - head_len - 2);
        for (; kind != NULL && count > 0 && found < SCRIPT_ENTRIES_MAX && script->budget > 0; count--) {
            out[found++] = (struct script_entry){kind->type, script_message(script, kind->message, fields)};
            script->budget -= script->budget < 1000 ? script->budget : 1000;
        }
    }
    return found;
}

static void generate_request(const struct script_vocabulary *vocabulary, struct random *random, struct buffer *out)
{
    enum { KEY_FIELDS = 10 }; /* the first ones, which deserve more than their share */
    const ProtobufCMessageDescriptor *type = kinds[0].message;
    do {
        const unsigned among = random_below(random, 2) == 0 ? KEY_FIELDS : type->n_fields;
        const ProtobufCFieldDescriptor *field = &type->fields[1 + random_below(random, among - 1)];
        buffer_printf(out, " %s{", field->name);
        script_generate_message(vocabulary, random, field->descriptor, out);
        buffer_printf(out, "}");
    } while (random_below(random, 8) == 0);
    if (random_below(random, 4) == 0) {
        buffer_printf(out, " header{ID=$id username=root auth_revision=100}");
    }
}

static void generate_change(struct random *random, struct buffer *out)
{
    const unsigned id = (unsigned)random_below(random, 6), type = (unsigned)random_below(random, 4);
    buffer_printf(out, "type=%u node_id=%u context={\"id\":%u,\"peerURLs\":[", type, id, id);
    script_pick(random,
                "\"http://h:42380\" \"http://h:42380\" \"http://h:1\",\"http://h:22380\" \"https://h:1\" \"unix://s\" "
                "\"\\xff\" null",
                out);
    script_pick(random, "]} ]} ],\"isLearner\":true} ],\"isLearner\":true} ],\"isPromote\":true}", out);
}

void script_generate_entry(const struct script_vocabulary *vocabulary, struct random *random, struct buffer *out)
{
    const uint64_t draw = random_below(random, 24);
    const struct kind *kind = &kinds[draw < 17 ? 0 : draw < 22 ? 1 : draw - 20];
    buffer_printf(out, " %s%s{", kind->name, random_below(random, 32) == 0 ? "*20" : "");
    if (kind == &kinds[0]) {
        generate_request(vocabulary, random, out);
    } else if (kind == &kinds[1]) {
        generate_change(random, out);
    } else {
        script_generate_message(vocabulary, random, kind->message, out);
    }
    buffer_printf(out, "}");
}
