/* Tracks changed records and copies them into a copy of the backend. */
#include "kv/backend/backend_follow.h"

#include "base/check.h"
#include "base/containers/array.h"
#include "base/error.h"
#include <stdlib.h>

enum { HEAD = 3, OP_COST = 64 /* a record's share of the budget, besides its bytes */ };

void backend_follow_note(struct backend_follow *f, const struct backend_batch *batch)
{
    for (size_t i = 0; i < batch->count; i++) {
        const struct backend_op *op = &batch->ops[i];
        const uint8_t head[HEAD] = {op->table, (uint8_t)(op->key.len >> 8), (uint8_t)op->key.len};
        CHECK(op->key.len <= UINT16_MAX);
        buffer_append(&f->keys, head, sizeof head);
        buffer_append(&f->keys, op->key.data, op->key.len);
    }
    if (batch->index != 0) {
        CHECK(batch->index >= f->index, "the consistent index moves back to %llu", (unsigned long long)batch->index);
        f->index = batch->index;
        f->term = batch->term != 0 ? batch->term : f->term;
    }
}

/* Turns the op into a put of the record's current value, or into a delete if the record is gone. */
static int change(struct backend_read *read, struct backend_op *op)
{
    int error = backend_get(read, (enum backend_table)op->table, op->key, &op->value);
    op->kind = error == ERR_ABSENT ? BACKEND_DELETE : BACKEND_PUT;
    return error == ERR_ABSENT ? 0 : error;
}

static int collect(struct backend_follow *f, struct backend_read *read, size_t budget, struct backend_batch *batch)
{
    size_t capacity = 0;
    while (f->done < f->keys.len && batch->bytes < budget) {
        const uint8_t *at = f->keys.data + f->done;
        struct backend_op op = {.table = at[0], .key = bytes_of(at + HEAD, (size_t)at[1] << 8 | at[2])};
        int error = change(read, &op);
        if (error != 0) {
            return error;
        }
        ARRAY_MAKE_ROOM(batch->ops, batch->count, capacity, 256);
        batch->ops[batch->count++] = op;
        batch->bytes += op.key.len + op.value.len + OP_COST;
        f->done += HEAD + op.key.len;
    }
    return 0;
}

int backend_follow_step(struct backend_follow *f, struct backend *from, struct backend *to, size_t budget_bytes,
                        bool *same)
{
    CHECK(from != to);
    struct backend_batch batch = {0};
    struct backend_read *read;
    int error = backend_read_begin(from, &read);
    if (error != 0) {
        return error;
    }
    error = collect(f, read, budget_bytes, &batch);
    *same = f->done == f->keys.len;
    if (*same) { /* the copy has caught up, so it gets the log position too */
        batch.index = f->index;
        batch.term = f->term;
    }
    if (error == 0 && (batch.count > 0 || batch.index != 0)) {
        error = backend_commit(to, &batch);
    }
    backend_read_end(read);
    free(batch.ops);
    return error;
}

void backend_follow_free(struct backend_follow *f)
{
    buffer_free(&f->keys);
    *f = (struct backend_follow){0};
}
