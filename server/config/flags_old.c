/* The --experimental-* flag names that etcd 3.6 deprecated and 3.7 removed. Each maps to a current flag or a feature
 * gate, so that old command lines keep working. */
#include "server/config/flags.h"

#define OLD "experimental-"

static const struct old_flag {
    const char *name;
    const char *gate; /* NULL = a flag of that name */
} old_flags[] = {
    {"bootstrap-defrag-threshold-megabytes", NULL},
    {"compact-hash-check-enabled", "CompactHashCheck="},
    {"compact-hash-check-time", NULL},
    {"compaction-batch-limit", NULL},
    {"compaction-sleep-interval", NULL},
    {"corrupt-check-time", NULL},
    {"distributed-tracing-address", NULL},
    {"distributed-tracing-instance-id", NULL},
    {"distributed-tracing-sampling-rate", NULL},
    {"distributed-tracing-service-name", NULL},
    {"downgrade-check-time", NULL},
    {"enable-distributed-tracing", NULL},
    {"enable-lease-checkpoint", "LeaseCheckpoint="},
    {"enable-lease-checkpoint-persist", "LeaseCheckpointPersist="},
    {"initial-corrupt-check", "InitialCorruptCheck="},
    {"max-learners", NULL},
    {"memory-mlock", NULL},
    {"peer-skip-client-san-verification", NULL},
    {"set-member-localaddr", "SetMemberLocalAddr="},
    {"snapshot-catchup-entries", NULL},
    {"stop-grpc-service-on-defrag", "StopGRPCServiceOnDefrag="},
    {"txn-mode-write-with-shared-buffer", "TxnModeWriteWithSharedBuffer="},
    {"warning-apply-duration", NULL},
    {"warning-unary-request-duration", NULL},
    {"watch-progress-notify-interval", NULL},
};

static const struct old_flag *find(const char *name, size_t len)
{
    for (size_t i = 0; i < sizeof old_flags / sizeof old_flags[0]; i++) {
        if (strlen(old_flags[i].name) == len && memcmp(old_flags[i].name, name, len) == 0) {
            return &old_flags[i];
        }
    }
    return NULL;
}

const struct flag_info *flags_find_old(const char *name, size_t len, const char **prefix)
{
    const size_t skip = sizeof OLD - 1;
    const struct old_flag *old = len > skip && memcmp(name, OLD, skip) == 0 ? find(name + skip, len - skip) : NULL;
    if (old == NULL) {
        return NULL;
    }
    *prefix = old->gate == NULL ? "" : old->gate;
    return old->gate == NULL ? flags_find(old->name, strlen(old->name)) : flags_find("feature-gates", 13);
}

static void note(struct config *c, struct flags_given *given, const char *warning)
{
    const char **items = arena_alloc(&c->arena, (given->old.count + 1) * sizeof *items);
    for (size_t i = 0; i < given->old.count; i++) {
        items[i] = given->old.items[i];
    }
    items[given->old.count] = warning;
    given->old = (struct string_list){items, given->old.count + 1};
}

const char *flags_set_old(struct config *c, struct flags_given *given, const char *name, const char *value)
{
    const char *prefix = "";
    const struct flag_info *flag = flags_find_old(name, strlen(name), &prefix);
    const char *now = *prefix == '\0' ? flag->name : arena_printf(&c->arena, "feature-gates=%strue", prefix);
    note(c, given,
         arena_printf(&c->arena, "--%s is deprecated in v3.6 and will be decommissioned in v3.7. Use '--%s' instead.",
                      name, now));
    return flags_set(c, flag, arena_printf(&c->arena, "%s%s", prefix, value));
}
