/* The kubernetes format of get and watch: one line of JSON for each object. */
#include "base/cli/cli.h"
#include "cmd/common/kubernetes/decode.h"
#include "cmd/common/output/print.h"

enum outcome { PRINTED, UNDECODABLE, ENCRYPTED };

/* With an `event` type, prints the object as the API server's watch does. */
static enum outcome print_object(struct printer *p, const Mvccpb__KeyValue *kv, int64_t revision, const char *event)
{
    struct arena arena = {0};
    const struct bytes key = bytes_of(kv->key.data, kv->key.len);
    const struct kubernetes_object object =
        kubernetes_decode(&arena, p->keys, key, bytes_of(kv->value.data, kv->value.len));
    if (object.tree == NULL || object.warning != NULL) {
        kubernetes_warn(key, object.tree == NULL ? object.error : object.warning);
    }
    if (object.tree != NULL) {
        kubernetes_set_revision(&arena, object.tree, revision);
        if (event != NULL) {
            buffer_printf(&p->out, "{\"type\":\"%s\",\"object\":", event);
        }
        json_tree_print(&p->out, object.tree);
        buffer_printf(&p->out, "%s\n", event != NULL ? "}" : "");
    }
    arena_free(&arena);
    return object.tree != NULL ? PRINTED : object.encrypted ? ENCRYPTED : UNDECODABLE;
}

int print_kubernetes_get(struct printer *p, const Etcdserverpb__RangeResponse *r)
{
    size_t failed = 0;
    for (size_t i = 0; i < r->n_kvs; i++) {
        failed += print_object(p, r->kvs[i], r->kvs[i]->mod_revision, NULL) != PRINTED;
    }
    printer_flush(p);
    return failed == 0 ? CLI_OK
                       : cli_fail(CLI_ERROR, "could not decode %zu of %zu values. To see their bytes, use -w json",
                                  failed, r->n_kvs);
}

int print_kubernetes_watch(struct printer *p, const Etcdserverpb__WatchResponse *r)
{
    for (size_t i = 0; i < r->n_events; i++) {
        const Mvccpb__Event *event = r->events[i];
        const Mvccpb__KeyValue *kv = event->kv;
        if (kv == NULL) {
            continue;
        }
        enum outcome outcome = UNDECODABLE;
        if (event->type == MVCCPB__EVENT__EVENT_TYPE__PUT) {
            outcome = print_object(p, kv, kv->mod_revision, kv->version == 1 ? "ADDED" : "MODIFIED");
        } else if (event->prev_kv != NULL) {
            outcome = print_object(p, event->prev_kv, kv->mod_revision, "DELETED");
        } else {
            kubernetes_warn(bytes_of(kv->key.data, kv->key.len), "was deleted, and its last value is compacted");
        }
        if (outcome == ENCRYPTED && p->keys != NULL) {
            printer_flush(p);
            return cli_fail(CLI_ERROR, "could not decrypt the event at revision %lld", (long long)kv->mod_revision);
        }
    }
    return CLI_OK;
}
