/* The flags of etcd 3.5 and 3.6 that 3.7 no longer has, so that old command lines keep working. An --experimental-* name
 * maps to a current flag or a feature gate. A removed flag is accepted unless it asks for something that kedge lacks. */
#include "server/config/flags.h"

#include "base/text/gotext.h"

#define OLD "experimental-"

static const struct old_flag {
    const char *name;
    const char *gate; /* NULL = the current flag has the same name */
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

#define NO_V2_API "kedge has no v2 API; move its clients to the v3 API and remove this setting"
#define REMOVED(name, type, harmless, lack)                                                                            \
    {                                                                                                                  \
        name, type, FLAG_MUTE, harmless, NULL, FLAG_NO_FIELD, NULL, lack, FLAG_MAY_DIFFER                              \
    }

/* If a flag has a help text, only its default value is harmless, and the text says why. */
static const struct flag_info removed_flags[] = {
    REMOVED("enable-v2", FLAG_BOOL, "false", NO_V2_API),
    REMOVED("experimental-enable-v2v3", FLAG_STRING, "", NO_V2_API),
    REMOVED("discovery", FLAG_STRING, "",
            "kedge has no v2 discovery; remove this setting, and bootstrap new members with --initial-cluster or "
            "--discovery-endpoints"),
    REMOVED("proxy", FLAG_STRING, "off", "kedge has no v2 proxy; use `kedge gateway` or `kedge grpc-proxy`"),
    REMOVED("discovery-proxy", FLAG_STRING, "", "kedge has no v2 discovery; remove this setting"),
    REMOVED("proxy-dial-timeout", FLAG_STRING, "", NULL),
    REMOVED("proxy-failure-wait", FLAG_STRING, "", NULL),
    REMOVED("proxy-read-timeout", FLAG_STRING, "", NULL),
    REMOVED("proxy-refresh-interval", FLAG_STRING, "", NULL),
    REMOVED("proxy-write-timeout", FLAG_STRING, "", NULL),
    REMOVED("experimental-wait-cluster-ready-timeout", FLAG_STRING, "", NULL),
};
#define REMOVED_COUNT (sizeof removed_flags / sizeof removed_flags[0])

static bool is_named(const char *name, size_t len, const char *known)
{
    return strlen(known) == len && memcmp(known, name, len) == 0;
}

static const struct flag_info *find_removed(const char *name, size_t len)
{
    for (size_t i = 0; i < REMOVED_COUNT; i++) {
        if (is_named(name, len, removed_flags[i].name)) {
            return &removed_flags[i];
        }
    }
    return NULL;
}

static const struct old_flag *find(const char *name, size_t len)
{
    if (is_named(name, len, "snapshot-catch-up-entries")) { /* the spelling in etcd 3.5's configuration file */
        name = "snapshot-catchup-entries";
        len = strlen(name);
    }
    for (size_t i = 0; i < sizeof old_flags / sizeof old_flags[0]; i++) {
        if (is_named(name, len, old_flags[i].name)) {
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
        *prefix = "";
        return find_removed(name, len);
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

static bool is_harmless(struct config *c, const struct flag_info *flag, const char *value)
{
    bool on = true;
    if (flag->type == FLAG_BOOL && gotext_bool(&c->arena, value, &on) == NULL) {
        return !on;
    }
    /* YAML reads an unquoted `off` as false. */
    return flag->help == NULL || *value == '\0' || strcmp(value, flag->preset) == 0 ||
           (strcmp(flag->preset, "off") == 0 && strcmp(value, "false") == 0);
}

/* etcd 3.7 starts despite these variables and keys, and old sample files have `enable-v2: true`. So outside the command
 * line, only a proxy is refused: it would start as a new, empty cluster at the address that its clients use. */
static const char *set_removed(struct config *c, struct flags_given *given, const struct flag_info *flag,
                               const char *value, bool argument)
{
    bool harmless = is_harmless(c, flag, value);
    bool is_proxy = strcmp(flag->name, "proxy") == 0 &&
                    (strcmp(value, "on") == 0 || strcmp(value, "true") == 0 || strcmp(value, "readonly") == 0);
    if (!harmless && (argument || is_proxy)) {
        return flag->help;
    }
    note(c, given,
         arena_printf(&c->arena, "--%s was removed from etcd and has no effect%s%s.", flag->name, harmless ? "" : ": ",
                      harmless ? "" : flag->help));
    return NULL;
}

void flags_print_removed(struct buffer *out)
{
    buffer_printf(out, "| flag | accepted value | reason |\n|---|---|---|\n");
    for (size_t i = 0; i < REMOVED_COUNT; i++) {
        const struct flag_info *flag = &removed_flags[i];
        const char *value = flag->help == NULL ? "any" : *flag->preset == '\0' ? "empty" : flag->preset;
        buffer_printf(out, "| `--%s` | %s | %s |\n", flag->name, value, flag->help == NULL ? "no effect" : flag->help);
    }
}

const char *flags_set_old(struct config *c, struct flags_given *given, const char *name, const char *value,
                          bool argument)
{
    const char *prefix = "";
    const struct flag_info *flag = flags_find_old(name, strlen(name), &prefix);
    if (find_removed(name, strlen(name)) != NULL) {
        return set_removed(c, given, flag, value, argument);
    }
    const char *now = *prefix == '\0' ? flag->name : arena_printf(&c->arena, "feature-gates=%strue", prefix);
    note(c, given,
         arena_printf(&c->arena, "--%s is deprecated in v3.6 and will be decommissioned in v3.7. Use '--%s' instead.",
                      name, now));
    return flags_set(c, flag, arena_printf(&c->arena, "%s%s", prefix, value));
}
