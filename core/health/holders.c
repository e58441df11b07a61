/* Decides which hosts hold writes that the cluster lacks, and remembers them. */
#include "core/health/holders.h"

#include "core/takeover.h"

/* --- the rule ----------------------------------------------------------------------------------------------------- */

/* Data from etcd has no history ID. It cannot belong to a restore, which gives every member a new ID. */
static bool has_other_history(const struct holders_cluster *cluster, const Kedgepb__History *other)
{
    const Kedgepb__History *own = cluster->description;
    if (other->id != 0) {
        return own->id != 0 && own->id != other->id;
    }
    for (size_t i = 0; i < cluster->member_count; i++) {
        if (cluster->members[i].id == other->member_id) {
            return false;
        }
    }
    return own->standing->has_command_age;
}

/* The description's time in transit makes the write look newer, so it never hides one. */
static bool predates_command(const Kedgepb__Standing *own, const Kedgepb__Standing *other)
{
    return own->has_command_age && other->has_write_age && other->write_age_ms > own->command_age_ms;
}

static bool has_missing_writes(const struct holders_cluster *cluster, const Kedgepb__HolderNotice *notice)
{
    const Kedgepb__Standing *other = notice->history->standing;
    return (notice->diverged || has_other_history(cluster, notice->history)) && !other->empty && !other->pending &&
           !predates_command(cluster->description->standing, other);
}

/* --- hosts -------------------------------------------------------------------------------------------------------- */

static uint64_t address_of(const struct kv_member *member)
{
    return takeover_address((const char *const *)member->peer_urls, member->peer_url_count);
}

/* A host may be configured with a name where the list has an address, so the member's name counts too. */
static const struct kv_member *listed_at(const struct holders_cluster *cluster, uint64_t address, const char *name)
{
    const struct kv_member *by_name = NULL;
    for (const struct kv_member *m = cluster->members; m < cluster->members + cluster->member_count; m++) {
        if (address_of(m) == address) {
            return m;
        }
        if (*name != '\0' && strcmp(m->name, name) == 0) {
            by_name = m;
        }
    }
    return by_name;
}

static struct holder *find(struct holders *holders, uint64_t address, uint64_t member_id)
{
    for (struct holder *h = holders->slots; h < holders->slots + HOLDERS_MAX; h++) {
        if (h->heard_ms != 0 && (h->address == address || (member_id != 0 && h->member_id == member_id))) {
            return h;
        }
    }
    return NULL;
}

/* Hosts that the cluster does not list make room first, so that they cannot push a member out. */
static bool is_less_useful(const struct holder *a, const struct holder *b)
{
    if ((a->member_id == 0) != (b->member_id == 0)) {
        return a->member_id == 0;
    }
    return a->heard_ms < b->heard_ms;
}

static struct holder *remember(struct holders *holders, uint64_t address, uint64_t member_id, uint64_t now_ms)
{
    struct holder *slot = find(holders, address, member_id);
    if (slot == NULL) {
        slot = holders->slots;
        for (struct holder *h = holders->slots; h < holders->slots + HOLDERS_MAX; h++) {
            slot = is_less_useful(h, slot) ? h : slot;
        }
        *slot = (struct holder){0};
    }
    slot->heard_ms = now_ms > 0 ? now_ms : 1;
    slot->address = address;
    slot->member_id = member_id;
    return slot;
}

/* A shortened path must not end up in a command, so a text that does not fit is left out. */
static void keep_text(char out[HOLDER_TEXT_BYTES], const char *text)
{
    const size_t len = strlen(text) < HOLDER_TEXT_BYTES ? strlen(text) : 0;
    memcpy(out, text, len);
    out[len] = '\0';
}

static bool lists_voters(const Kedgepb__History *other, const Kedgepb__History *own)
{
    const Kedgepb__Standing *ours = own->standing, *theirs = other->standing;
    for (size_t i = 0; i < own->n_members; i++) {
        bool found = ours->places[i] != KEDGEPB__STANDING__PLACE__VOTER;
        for (size_t k = 0; k < other->n_members && k < theirs->n_addresses; k++) {
            found |= theirs->addresses[k] == ours->addresses[i] || strcmp(other->members[k], own->members[i]) == 0;
        }
        if (!found) {
            return false;
        }
    }
    return true;
}

static void keep_notice(struct holder *slot, const Kedgepb__History *own, const Kedgepb__HolderNotice *notice)
{
    const Kedgepb__History *other = notice->history;
    slot->has_writes = true;
    slot->runs_etcd = false;
    slot->lists_cluster = lists_voters(other, own);
    slot->replaceable = notice->replaceable;
    slot->history = other->id;
    slot->revision = other->revision;
    slot->last_term = notice->last_term;
    slot->last_index = notice->last_index;
    keep_text(slot->name, other->name);
    keep_text(slot->config_file, notice->config_file);
    keep_text(slot->data_dir, notice->data_dir);
    keep_text(slot->wal_dir, notice->wal_dir);
    if (strlen(notice->wal_dir) >= HOLDER_TEXT_BYTES) {
        slot->data_dir[0] = '\0'; /* moving only a part of the files would not work */
    }
}

/* --- what the hosts say ------------------------------------------------------------------------------------------- */

void holders_note(struct holders *holders, const struct holders_cluster *cluster, const Kedgepb__HolderNotice *notice)
{
    const Kedgepb__History *own = cluster->description, *other = notice->history;
    if (other == NULL || other->standing == NULL) {
        return;
    }
    const struct kv_member *listed = listed_at(cluster, other->standing->address, other->name);
    const uint64_t member_id = listed != NULL ? listed->id : 0;
    if (listed == NULL ? other->standing->cluster_id != own->standing->cluster_id : member_id == own->member_id) {
        return;
    }
    /* An operator has added a member for the host, which has yet to decide whether it joins. */
    if (listed != NULL && *listed->name == '\0' && !notice->declines_place) {
        return;
    }
    if (has_missing_writes(cluster, notice)) {
        keep_notice(remember(holders, other->standing->address, member_id, cluster->now_ms), own, notice);
        return;
    }
    struct holder *earlier = find(holders, other->standing->address, member_id);
    if (earlier != NULL) {
        earlier->has_writes = false;
    }
}

/* A running member has applied its writes. One that has only elected a leader does not describe itself as empty. */
void holders_note_running(struct holders *holders, const struct holders_cluster *cluster, const Kedgepb__History *other)
{
    Kedgepb__HolderNotice notice = KEDGEPB__HOLDER_NOTICE__INIT;
    notice.history = (Kedgepb__History *)(uintptr_t)other;
    if (other->standing != NULL && other->revision > 1 &&
        listed_at(cluster, other->standing->address, other->name) != NULL) {
        holders_note(holders, cluster, &notice);
    }
}

void holders_note_restored(struct holders *holders, const struct holders_cluster *cluster, uint64_t from,
                           uint64_t address, bool has_writes)
{
    const struct kv_member *listed = listed_at(cluster, address, "");
    if (listed != NULL && listed->id != from && listed->client_url_count > 0) {
        struct holder *slot = remember(holders, address, listed->id, cluster->now_ms);
        slot->restored = true;
        slot->restored_writes = has_writes;
    }
}

void holders_note_etcd(struct holders *holders, const struct holders_cluster *cluster, uint64_t id, bool runs)
{
    for (const struct kv_member *m = cluster->members; m < cluster->members + cluster->member_count; m++) {
        if (m->id != id) {
            continue;
        }
        struct holder *slot = find(holders, address_of(m), id);
        if (slot != NULL) {
            *slot = (struct holder){0};
        }
        if (runs) {
            slot = remember(holders, address_of(m), id, cluster->now_ms);
            slot->has_writes = slot->runs_etcd = true;
            keep_text(slot->name, m->name);
        }
    }
}

/* --- forgetting and reporting ------------------------------------------------------------------------------------- */

void holders_update(struct holders *holders, const struct holders_cluster *cluster,
                    bool (*is_connected)(const void *arg, uint64_t id), const void *arg)
{
    for (struct holder *h = holders->slots; h < holders->slots + HOLDERS_MAX; h++) {
        if (h->heard_ms == 0) {
            continue;
        }
        const struct kv_member *listed = listed_at(cluster, h->address, h->name);
        bool is_over = cluster->now_ms >= h->heard_ms + HOLDER_UNLISTED_MS;
        if (listed != NULL) {
            /* etcd accepts messages from any member of its cluster ID, so a connection to it proves nothing. */
            const bool has_joined = h->runs_etcd ? listed->client_url_count > 0 : is_connected(arg, listed->id);
            is_over = has_joined || listed->id != h->member_id;
        }
        h->member_id = listed != NULL ? listed->id : 0;
        if (is_over) {
            *h = (struct holder){0};
        }
    }
}

static Kedgepb__Holder *describe(const struct holder *h, struct arena *arena)
{
    Kedgepb__Holder *out = arena_alloc(arena, sizeof *out);
    kedgepb__holder__init(out);
    out->name = arena_printf(arena, "%s", h->name);
    out->member = h->member_id;
    out->history = h->history;
    out->revision = h->revision;
    out->last_term = h->last_term;
    out->last_index = h->last_index;
    out->runs_etcd = h->runs_etcd;
    out->replaceable = h->replaceable;
    out->lists_cluster = h->lists_cluster;
    out->config_file = arena_printf(arena, "%s", h->config_file);
    out->data_dir = arena_printf(arena, "%s", h->data_dir);
    out->wal_dir = arena_printf(arena, "%s", h->wal_dir);
    return out;
}

void holders_report(const struct holders *holders, Kedgepb__Vitals *out, struct arena *arena)
{
    out->holders = arena_alloc(arena, HOLDERS_MAX * sizeof(Kedgepb__Holder *));
    for (const struct holder *h = holders->slots; h < holders->slots + HOLDERS_MAX; h++) {
        bool has_joined = false;
        for (size_t i = 0; i < out->n_links; i++) {
            Kedgepb__Link *link = out->links[i];
            if (link->to == h->member_id) {
                has_joined = link->reached && !h->runs_etcd;
                link->restored = h->restored && !link->reached;
                link->restored_writes = link->restored && h->restored_writes;
            }
        }
        if (h->has_writes && !has_joined) {
            out->holders[out->n_holders++] = describe(h, arena);
        }
    }
}
