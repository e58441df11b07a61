/* Collects peer URLs from a starting member's flags and files. */
#include "core/start/start_impl.h"

static int add_entry(void *urls, const struct raft_entry *entry)
{
    peer_urls_add_entry(urls, entry);
    return 0;
}

static void add_files(struct start *start)
{
    struct peer_urls *urls = &start->urls;
    peer_urls_add_snap_files(urls, start->settings.wal.fs, start->settings.snap_dir);
    if (start->wal != NULL) {
        (void)wal_replay(start->wal, start->contents.first_index, add_entry, urls, NULL);
    } else if (start->salvaged) {
        (void)wal_salvage_replay(&start->salvage, start->salvage.first_index, add_entry, urls, NULL);
    }
}

/* URLs are only ever added, because an action may set aside the files that named them. */
void start_collect_urls(struct start *start)
{
    const struct start_settings *settings = &start->settings;
    start->urls.own = &settings->self.peer_urls;
    for (size_t k = 0; k < settings->initial_count; k++) {
        const struct start_member *m = &settings->initial[k];
        for (size_t i = 0; i < m->peer_urls.count && strcmp(m->name, settings->self.name) != 0; i++) {
            peer_urls_add(&start->urls, m->peer_urls.items[i].text);
        }
    }
    if (start->kv != NULL) {
        size_t count;
        const struct kv_member *members = kv_members(start->kv, &count);
        for (size_t i = 0; i < count; i++) {
            peer_urls_add_members(&start->urls, &members[i], members[i].id != start->facts.files.self.node_id);
        }
    }
    if (!start->urls_read) {
        start->urls_read = true;
        add_files(start);
    }
    /* A member that founded a second cluster knows the first one only from the member that called it. */
    if (start->facts.files.damage == START_ENTRIES_LOST) {
        peer_urls_add_text(&start->urls, start->cause);
    }
}
