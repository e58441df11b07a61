/* Checks and removes the file that allows a bootstrap. */
#include "server/startup/bootstrap_file.h"

#include "base/os/dir.h"
#include "base/os/read_file.h"
#include "base/os/thread.h"
#include "base/text/shell.h"
#include "raft/ids.h"
#include "server/process/refuse.h"
#include "server/startup/bootstrap.h"
#include "snapshot/backup/backup_catalog.h"

#include <errno.h>
#include <unistd.h>

#define MAX_FILE_BYTES 4096
#define SILENCE_MS 10000
#define POLL_MS 500

bool bootstrap_file_is_gone(const struct config *config)
{
    return *config->bootstrap_file != '\0' && access(config->bootstrap_file, F_OK) != 0;
}

void bootstrap_file_remove(const struct config *config)
{
    const char *path = config->bootstrap_file;
    if (*path == '\0') {
        return;
    }
    if (unlink(path) == 0) {
        (void)dir_sync_of(path);
    } else if (errno != ENOENT && access(path, F_OK) == 0) {
        log_warn("failed to remove the bootstrap file", log_str("path", path), log_str("error", strerror(errno)),
                 log_str("advice",
                         "remove it yourself; while it exists, this member bootstraps a new cluster if it loses "
                         "its data"));
    }
}

static bool is_from_init(const char *path)
{
    struct buffer text = {0};
    const bool has_mark = read_file(path, MAX_FILE_BYTES, &text, NULL) == 0 &&
                          bytes_has_prefix(buffer_bytes(&text), bytes_str(BOOTSTRAP_FILE_MARK));
    buffer_free(&text);
    return has_mark;
}

/* `init` chooses a random token, so another cluster on the same addresses has another ID. */
static uint64_t initial_cluster_id(struct config *config)
{
    uint64_t *ids = arena_alloc(&config->arena, (config->initial_member_count + 1) * sizeof *ids);
    for (size_t i = 0; i < config->initial_member_count; i++) {
        const struct url_list *urls = &config->initial_members[i].peer_urls;
        ids[i] = ids_member(bootstrap_url_texts(&config->arena, urls), urls->count, config->initial_cluster_token);
    }
    return ids_cluster(ids, config->initial_member_count);
}

struct search {
    struct backup_store store;
    uint64_t cluster_id;
    int error;
    bool found;
};

static void *search_backups(void *arg)
{
    struct search *search = arg;
    struct backup_catalog catalog;
    search->error = backup_catalog_read(&search->store, &catalog);
    for (size_t i = 0; i < catalog.count; i++) {
        search->found |= catalog.lineages[i].cluster_id == search->cluster_id;
    }
    backup_catalog_free(&catalog);
    return NULL;
}

/* A destination that hangs must not keep a new cluster from starting. Returns false after a silence of SILENCE_MS. */
static bool wait_for_search(pthread_t thread, struct backup_target *target)
{
    uint64_t moved = 0;
    for (unsigned silent_ms = 0; silent_ms < SILENCE_MS;) {
        if (thread_join_within(thread, POLL_MS)) {
            return true;
        }
        const uint64_t before = moved;
        moved = atomic_load(&target->moved);
        silent_ms = moved == before ? silent_ms + POLL_MS : 0;
    }
    return false;
}

static bool has_backups(const struct config *config, uint64_t cluster_id)
{
    static struct search search; /* the thread outlives this call if a mount hangs */
    struct backup_target *target = backup_target_new(config->backup_dir, config->backup_credentials);
    pthread_t thread;
    search.store.target = target;
    search.cluster_id = cluster_id;
    log_info("looking for backups of this cluster before bootstrapping it");
    thread_start(&thread, "backup-search", search_backups, &search);
    const bool done = wait_for_search(thread, target);
    if (!done || search.error != 0) {
        log_warn("cannot tell from the backups whether this cluster was bootstrapped before",
                 log_str("error", done ? search.store.reason : "the destination does not respond"));
    }
    if (!done) {
        atomic_store(&target->stop, true);
        pthread_detach(thread);
        return false;
    }
    target->ops->free(target);
    return search.found;
}

void bootstrap_file_remove_stale(struct config *config)
{
    const char *path = config->bootstrap_file;
    if (*config->backup_dir == '\0' || !is_from_init(path) || !has_backups(config, initial_cluster_id(config))) {
        return;
    }
    log_info("removing the bootstrap file, because the backups show that the cluster exists", log_str("path", path));
    bootstrap_file_remove(config);
    if (!bootstrap_file_is_gone(config)) {
        refuse_start(
            "the backups show that this cluster was bootstrapped before", path, "the bootstrap file cannot be removed",
            arena_printf(&config->arena, "run `rm %s`, and start the member again", shell_quote(&config->arena, path)));
    }
}
