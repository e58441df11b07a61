/* Records the times of requests in the timeline, and looks them up. */
#include "base/canary.h"
#include "kv/kv_impl.h"

/* A request has the time of its proposal, unless etcd or an older kedge proposed it. Returns 0 if it has none, or one from
 * a slow clock, which would put the write into a restore to an earlier time. */
static int64_t proposal_time_s(const struct kv_apply *apply)
{
    const Etcdserverpb__RequestHeader *header = apply->request->header;
    if (header == NULL || CANARY(WRITES_DATED_BY_APPLY)) {
        return 0;
    }
    const bool is_backdated = header->time < apply->wall_s && apply->has_slow_clock != NULL &&
                              apply->has_slow_clock(apply->clock_arg, apply->request_id);
    return is_backdated ? 0 : header->time;
}

/* The time of the apply replaces a missing time, and one from a clock that is ahead. */
void kv_note_time(struct kv *kv, const struct kv_apply *apply)
{
    const Etcdserverpb__InternalRaftRequest *request = apply->request;
    const int64_t proposed_s = proposal_time_s(apply);
    struct moment moment = {.time_s = apply->wall_s, .index = kv->applied_index, .revision = kv->revision};
    if (proposed_s <= 0) {
        moment.late = apply->late && !CANARY(WRITES_DATED_BY_APPLY);
    } else if (kv->timeline.count == 0 && kv->revision > 1) {
        /* The backend came from a snapshot, whose last writes may have been proposed after this request. */
        moment.late = proposed_s < apply->wall_s;
    } else if (proposed_s < apply->wall_s) {
        moment.time_s = proposed_s;
    }
    /* These change no data, and come with every start of a member. */
    const bool needless = request->cluster_member_attr_set != NULL || request->cluster_version_set != NULL;
    struct timeline_change change;
    if (apply->wall_s > 0 && apply->index > kv->applied_index && !(proposed_s <= 0 && moment.late && needless) &&
        timeline_note(&kv->timeline, moment, apply->wall_s, kv->stored_index, &change)) {
        batch_put(kv, BACKEND_KEDGE, change.put.key, change.put.value);
        if (change.gone.key.len > 0) {
            batch_delete(kv, BACKEND_KEDGE, change.gone.key);
        }
    }
}

int64_t kv_time_of(struct kv *kv, int64_t revision)
{
    struct backend_read *read;
    if (backend_read_begin(kv->backend, &read) != 0) {
        return 0;
    }
    int64_t time_s = timeline_time(&kv->timeline, read, revision);
    backend_read_end(read);
    return time_s;
}

int kv_moment_at(struct kv *kv, int64_t time_s, struct moment *out)
{
    struct backend_read *read;
    int error = backend_read_begin(kv->backend, &read);
    if (error == 0) {
        error = timeline_at(&kv->timeline, read, time_s, out);
        backend_read_end(read);
    }
    return error;
}

int64_t kv_last_write_s(const struct kv *kv)
{
    return kv->timeline.last.time_s;
}
