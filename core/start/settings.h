/* What the start procedure (core/start/start.h) knows of a member's configuration. */
#ifndef CORE_START_SETTINGS_H
#define CORE_START_SETTINGS_H

#include "base/text/url.h"
#include "core/member/marks.h"
#include "core/repair/self_heal.h"
#include "raft/wal/wal.h"

struct start_member {
    const char *name;
    struct url_list peer_urls;
};

/* Everything that this struct points to must outlive the procedure. */
struct start_settings {
    struct start_member self;           /* --name and --initial-advertise-peer-urls */
    const struct start_member *initial; /* --initial-cluster */
    size_t initial_count;
    const char *token;      /* --initial-cluster-token */
    bool joins;             /* --initial-cluster-state=existing */
    bool must_not_found;    /* --bootstrap-file is set, and the file does not exist */
    bool discovers;         /* --discovery-srv: start_host.find_peers may know more peers */
    bool force_new_cluster; /* takes effect at one start only */
    uint64_t lineage_id;    /* random and not 0: the history that a forced or restored cluster starts */
    enum self_heal self_heal;

    struct repair_log log;
    struct wal_config wal;
    const char *snap_dir;
    bool has_unused_wal; /* the data directory has a WAL, although --wal-dir names another directory */
};

#endif
