/* Stores where the database came from. An independent database has no record. */
#include "kv/cluster/provenance.h"

#include "kv/kv_impl.h"

static const char row_name[] = "provenance";
static const char copied[] = "copied", adopted[] = "adopted";

enum kv_provenance kv_provenance(const struct kv *kv)
{
    return kv->provenance;
}

struct backend_op kv_provenance_row(enum kv_provenance provenance)
{
    if (provenance == KV_INDEPENDENT) {
        return (struct backend_op){BACKEND_DELETE, BACKEND_KEDGE, bytes_str(row_name), {0}};
    }
    return (struct backend_op){BACKEND_PUT, BACKEND_KEDGE, bytes_str(row_name),
                               bytes_str(provenance == KV_COPIED ? copied : adopted)};
}

void kv_set_provenance(struct kv *kv, enum kv_provenance provenance)
{
    const struct backend_op row = kv_provenance_row(provenance);
    if (row.kind == BACKEND_DELETE) {
        batch_delete(kv, BACKEND_KEDGE, row.key);
    } else {
        batch_put(kv, BACKEND_KEDGE, row.key, row.value);
    }
    kv->provenance = provenance;
}

/* An unknown value, from a later release, counts as the least trusted provenance. */
int provenance_load(struct kv *kv, struct backend_read *read)
{
    struct bytes value;
    int error = backend_get(read, BACKEND_KEDGE, bytes_str(row_name), &value);
    if (error == 0) {
        kv->provenance = bytes_equal(value, bytes_str(copied)) ? KV_COPIED : KV_ADOPTED;
    }
    return error == ERR_ABSENT ? 0 : error;
}
