/* The kinds of findings. Their names are stable, because scripts match them. Among findings of equal severity, the
 * diagnosis reports them in this order.
 *
 * Any thread. */
#ifndef CORE_HEALTH_FINDING_KINDS_H
#define CORE_HEALTH_FINDING_KINDS_H

#include "core/health/vitals.pb-c.h"

/* X(identifier, name, usual severity, anchor in docs/guides/troubleshooting.md) */
#define FINDING_KINDS(X)                                                                                               \
    X(FILES_MISSING, "files-missing", CRITICAL, "data-directory-deleted-or-moved")                                     \
    X(HISTORY_CONFLICT, "history-conflict", CRITICAL, "two-histories")                                                 \
    X(RESTORE_WAITING, "restore-waiting", CRITICAL, "restore-waiting")                                                 \
    X(NO_LEADER, "no-leader", CRITICAL, "no-leader")                                                                   \
    X(NOT_JOINED, "not-joined", CRITICAL, "no-leader")                                                                 \
    X(CORRUPT_ALARM, "corrupt-alarm", CRITICAL, "data-corruption-corrupt-alarm")                                       \
    X(DATA_DIFFERS, "data-differs", CRITICAL, "members-have-different-data")                                           \
    X(VOTERS_DIFFER, "voters-differ", CRITICAL, "members-list-different-voters")                                       \
    X(NOSPACE_ALARM, "nospace-alarm", CRITICAL, "no-space-database-space-exceeded")                                    \
    X(AUDIT_LOG_BLOCKED, "audit-log-blocked", CRITICAL, "audit-log-blocked")                                           \
    X(CORRUPT_FILES, "corrupt-files", CRITICAL, "corrupt-files-and-repairs")                                           \
    X(CERTIFICATE_EXPIRED, "certificate-expired", CRITICAL, "expired-certificate")                                     \
    X(CERTIFICATE_NOT_YET_VALID, "certificate-not-yet-valid", CRITICAL, "expired-certificate")                         \
    X(SLOW_WRITES, "slow-writes", WARNING, "slow-requests")                                                            \
    X(RESTORE_OVERTAKEN, "restore-overtaken", WARNING, "restore-overtaken")                                            \
    X(PEER_CERTIFICATE, "peer-certificate-refused", WARNING, "peer-refused")                                           \
    X(PEER_PROTOCOL, "peer-protocol-mismatch", WARNING, "peer-refused")                                                \
    X(PEER_CLUSTER_ID, "cluster-id-mismatch", WARNING, "cluster-id-mismatch")                                          \
    X(PEER_VERSION, "peer-version-refused", WARNING, "peer-refused")                                                   \
    X(PEER_REMOVED, "member-removed", WARNING, "peer-refused")                                                         \
    X(PEER_URL_MISMATCH, "peer-url-mismatch", WARNING, "wrong-peer-urls")                                              \
    X(MEMBER_DOWN, "member-down", WARNING, "member-down")                                                              \
    X(MEMBER_NOT_STARTED, "member-not-started", WARNING, "member-down")                                                \
    X(MEMBER_UNREACHABLE, "member-unreachable", WARNING, "member-unreachable")                                         \
    X(CLIENT_REFUSED, "client-refused", WARNING, "member-unreachable")                                                 \
    X(CLIENTS_LOCKED_OUT, "clients-locked-out", WARNING, "clients-locked-out")                                         \
    X(NETWORK_PARTITION, "network-partition", WARNING, "network-partition")                                            \
    X(MEMBER_WITHOUT_LEADER, "member-without-leader", WARNING, "network-partition")                                    \
    X(DISK_FULL, "disk-full", WARNING, "no-space-database-space-exceeded")                                             \
    X(DISK_LOW, "disk-low", WARNING, "disk-almost-full")                                                               \
    X(SLOW_DISK, "slow-disk", WARNING, "slow-requests")                                                                \
    X(REPAIR_DECLINED, "repair-declined", WARNING, "corrupt-files-and-repairs")                                        \
    X(REPAIR_IN_PROGRESS, "repair-in-progress", WARNING, "corrupt-files-and-repairs")                                  \
    X(MEMBER_BEHIND, "member-behind", WARNING, "member-behind")                                                        \
    X(QUOTA_TOO_SMALL, "quota-too-small", WARNING, "quota-too-small")                                                  \
    X(QUOTA_FLOOD, "quota-flood", WARNING, "quota-almost-reached")                                                     \
    X(QUOTA_NEAR, "quota-near", WARNING, "quota-almost-reached")                                                       \
    X(QUOTA_GROWTH, "quota-growth", WARNING, "quota-almost-reached")                                                   \
    X(BACKUP_DESTINATION, "backup-destination-unavailable", WARNING, "backup-failed")                                  \
    X(BACKUP_FAILING, "backup-failing", WARNING, "backup-failed")                                                      \
    X(BACKUP_OVERDUE, "backup-overdue", WARNING, "backup-overdue")                                                     \
    X(BACKUP_DAMAGED, "backup-damaged", WARNING, "damaged-backup")                                                     \
    X(BACKUP_RETENTION, "backup-retention-failing", WARNING, "old-backups-not-removed")                                \
    X(ARCHIVE_FAILING, "wal-archive-failing", WARNING, "wal-archive-behind")                                           \
    X(ARCHIVE_LAGGING, "wal-archive-lagging", WARNING, "wal-archive-behind")                                           \
    X(CERTIFICATE_RELOAD, "certificate-reload-failed", WARNING, "certificates-not-reloaded")                           \
    X(CERTIFICATE_EXPIRING, "certificate-expiring", WARNING, "expired-certificate")                                    \
    X(CLIENT_CERTIFICATE, "client-certificate-expiring", WARNING, "client-certificate-expiring")                       \
    X(SCRUB_FAILED, "scrub-failed", WARNING, "corrupt-files-and-repairs")                                              \
    X(LEADER_UNSTABLE, "leader-unstable", WARNING, "unstable-leader")                                                  \
    X(CLOCK_SKEW, "clock-skew", WARNING, "clock-skew")                                                                 \
    X(SETTINGS_DIFFER, "settings-differ", WARNING, "settings-differ")                                                  \
    X(MIGRATION, "migration-in-progress", WARNING, "migration-or-upgrade-in-progress")                                 \
    X(UPGRADE, "upgrade-in-progress", WARNING, "migration-or-upgrade-in-progress")

#define FINDING_IDENTIFIER(identifier, name, severity, anchor) FINDING_##identifier,
enum finding_kind { FINDING_KINDS(FINDING_IDENTIFIER) FINDING_KIND_COUNT };
#undef FINDING_IDENTIFIER

struct finding_kind_info {
    const char *name;
    Kedgepb__Severity severity;
    const char *anchor;
};

extern const struct finding_kind_info finding_kinds[FINDING_KIND_COUNT];

#endif
