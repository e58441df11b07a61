/* Every kind of finding, the states that must raise none, and the gates, on made-up health stats. */
#include "core/health/diagnosis.h"
#include "core/health/finding_kinds.h"
#include "core/health/vitals.h"
#include "kv/cluster/lineage.h"
#include "kv/rpc.pb-c.h"

#include <ctype.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { A, B, C, D, E, MEMBERS_MAX, CERTIFICATES = 4, FIRST_ID = 10 };
enum { LEAF, INTERMEDIATE, ROOT, SPARE };

#define NOW INT64_C(1798127012)
#define DAY INT64_C(86400)
#define CAUSE(name) KEDGEPB__LINK__CAUSE__##name

struct member {
    Kedgepb__Vitals vitals;
    Kedgepb__Link link[MEMBERS_MAX], *links[MEMBERS_MAX];
    Kedgepb__Certificate certificate[CERTIFICATES], *certificates[CERTIFICATES];
    Kedgepb__Alarm alarm, *alarms[1];
    Kedgepb__StoredBackup backup, *stored[1];
    Kedgepb__Backups backups;
    Kedgepb__Pace writes, syncs;
    Kedgepb__Flood flood;
    Kedgepb__Growth growth;
    Kedgepb__Integrity integrity;
    Kedgepb__Repair repair;
    Kedgepb__Scrub scrub;
    Kedgepb__History history, *conflicts[MEMBERS_MAX];
};

static struct arena arena;
static struct member m[MEMBERS_MAX];
static struct diagnosis_member members[MEMBERS_MAX];
static size_t count;

static void set_up_certificates(struct member *member)
{
    static char *const subjects[] = {"CN=member", "CN=issuing", "CN=root", "CN=spare"};
    for (size_t i = 0; i < CERTIFICATES; i++) {
        Kedgepb__Certificate *certificate = member->certificates[i] = &member->certificate[i];
        kedgepb__certificate__init(certificate);
        certificate->use = "peer";
        certificate->position = (Kedgepb__Certificate__Position)(i < ROOT ? i : ROOT);
        certificate->file = i < ROOT ? "peer.crt" : "ca.crt";
        certificate->subject = subjects[i];
        certificate->issuer = subjects[i < ROOT ? i + 1 : i];
        certificate->not_before = NOW - 400 * DAY;
        certificate->not_after = NOW + 31 * DAY;
    }
    member->vitals.certificates = member->certificates;
    member->vitals.n_certificates = CERTIFICATES;
}

static void configure_other_peer_url(size_t index)
{
    static Kedgepb__History history = KEDGEPB__HISTORY__INIT;
    history.peer_urls = "http://localhost:2380";
    history.unlisted_peer_urls = "http://a:1";
    m[index].vitals.history = &history;
}

static void configure(size_t index, char *value, bool must_agree)
{
    Kedgepb__Vitals *v = &m[index].vitals;
    v->settings = arena_alloc(&arena, sizeof(Kedgepb__Setting *));
    v->n_settings = 1;
    Kedgepb__Setting *setting = v->settings[0] = vitals_new(&arena, Setting, setting);
    setting->name = "backup-dir";
    setting->value = value;
    setting->hash = (uint8_t)value[1];
    setting->must_agree = must_agree;
    setting->has_names = true;
}

static void set_up_member(size_t index)
{
    struct member *member = &m[index];
    Kedgepb__Vitals *v = &member->vitals;
    *member = (struct member){.vitals = KEDGEPB__VITALS__INIT,
                              .alarm = KEDGEPB__ALARM__INIT,
                              .backup = KEDGEPB__STORED_BACKUP__INIT,
                              .backups = KEDGEPB__BACKUPS__INIT,
                              .integrity = KEDGEPB__INTEGRITY__INIT,
                              .repair = KEDGEPB__REPAIR__INIT,
                              .scrub = KEDGEPB__SCRUB__INIT,
                              .alarms = {&member->alarm},
                              .stored = {&member->backup}};
    v->id = FIRST_ID + index;
    v->program = "kedge 0.1.0";
    v->leader = FIRST_ID + B;
    v->leader_ms = v->uptime_ms = 1000000;
    v->applied = 70000;
    v->quota = 2000000000;
    v->wall_ms = NOW * 1000;
    v->writes = &member->writes;
    v->syncs = &member->syncs;
    v->flood = &member->flood;
    v->growth = &member->growth;
    v->alarms = member->alarms;
    v->links = member->links;
    v->integrity = &member->integrity;
    v->integrity->repair = &member->repair;
    v->integrity->scrub = &member->scrub;
    v->backups = &member->backups;
    v->backups->last_success = NOW - 600;
    v->backups->archive_enabled = true;
    v->backups->stored = member->stored;
    v->backups->n_stored = 1;
    member->backup.name = "first";
    for (size_t to = 0; to < count; to++) {
        kedgepb__link__init(&member->link[to]);
        member->link[to].to = FIRST_ID + to;
        member->link[to].reached = true;
        if (to != index) {
            v->links[v->n_links++] = &member->link[to];
        }
    }
    set_up_certificates(member);
}

/* A healthy cluster, in which b leads. */
static void reset(size_t size)
{
    static const char *const names[] = {"a", "b", "c", "d", "e"};
    arena_free(&arena);
    count = size;
    for (size_t i = 0; i < count; i++) {
        set_up_member(i);
        members[i] = (struct diagnosis_member){.id = FIRST_ID + i, .name = names[i], .vitals = &m[i].vitals};
    }
}

static void cut(size_t x, size_t y, Kedgepb__Link__Cause cause)
{
    m[x].link[y].reached = m[y].link[x].reached = false;
    m[x].link[y].cause = m[y].link[x].cause = cause;
}

static void isolate(size_t index, Kedgepb__Link__Cause cause)
{
    for (size_t i = 0; i < count; i++) {
        cut(index, i, cause);
    }
    m[index].vitals.leader = 0;
}

static void lose(size_t index, Kedgepb__Link__Cause cause)
{
    isolate(index, cause);
    members[index].vitals = NULL;
}

static void lose_leader(uint64_t ms)
{
    for (size_t i = 0; i < count; i++) {
        m[i].vitals.leader = 0;
        m[i].vitals.leader_ms = ms;
    }
}

static void raise_alarm(uint64_t id, int32_t type)
{
    m[A].alarm.member = m[B].alarm.member = id;
    m[A].alarm.type = m[B].alarm.type = type;
    m[A].vitals.n_alarms = m[B].vitals.n_alarms = 1;
}

static void repair(size_t index, char *state)
{
    m[index].repair.state = state;
    m[index].repair.cause = "bad checksum";
    m[index].repair.time = NOW - 5;
}

static void refuse_client(size_t index, uint64_t handshakes, uint64_t span_ms)
{
    Kedgepb__RefusedClient **list = m[index].vitals.refused_clients = arena_alloc(&arena, sizeof(void *));
    *list = vitals_new(&arena, RefusedClient, refused_client);
    (*list)->host = "10.0.0.9";
    (*list)->handshakes = handshakes;
    (*list)->last_ms = 1000;
    (*list)->first_ms = 1000 + span_ms;
    m[index].vitals.n_refused_clients = 1;
}

static void serve_client(size_t index, char *name, int64_t left_s, bool overdue)
{
    Kedgepb__ExpiringClient **list = m[index].vitals.expiring_clients = arena_alloc(&arena, sizeof(void *));
    *list = vitals_new(&arena, ExpiringClient, expiring_client);
    (*list)->host = "10.0.0.9";
    (*list)->common_name = name;
    (*list)->not_after = NOW + left_s;
    (*list)->overdue = overdue;
    (*list)->connected = true;
    m[index].vitals.n_expiring_clients = 1;
}

static void give_disk(size_t index, uint64_t free_bytes)
{
    Kedgepb__Disk **list = m[index].vitals.disks = arena_alloc(&arena, sizeof(void *));
    *list = vitals_new(&arena, Disk, disk);
    (*list)->free_bytes = free_bytes;
    (*list)->needed_bytes = 300000000;
    m[index].vitals.n_disks = 1;
}

static void give_history(size_t index, uint64_t id, enum kv_lineage_origin origin, int64_t start_s, uint64_t keys)
{
    static char *names[] = {"a", "b", "c", "d", "e"};
    Kedgepb__History *history = m[index].vitals.history = &m[index].history;
    kedgepb__history__init(history);
    history->id = id;
    history->origin = origin;
    history->start = start_s;
    history->keys = keys;
    history->revision = (int64_t)keys + 1;
    history->members = names;
    history->n_members = history->voters = (uint32_t)count;
    history->member_id = FIRST_ID + index;
    history->name = names[index];
    history->peer_urls = arena_printf(&arena, "http://%s:2380", names[index]);
    history->client_url = arena_printf(&arena, "http://%s:2379", names[index]);
}

static void wait_after_restore(void)
{
    static Kedgepb__Standing standing = KEDGEPB__STANDING__INIT;
    standing.pending = true;
    standing.restored_revision = 4;
    give_history(A, 2, KV_LINEAGE_RESTORE, 0, 3);
    m[A].history.standing = &standing;
    m[A].vitals.leader = 0;
    lose(B, CAUSE(NOT_LISTENING));
    lose(C, CAUSE(NOT_LISTENING));
}

/* a and b have bootstrapped again, and c has the data. */
static void split_histories(void)
{
    isolate(C, CAUSE(CLUSTER_ID));
    give_history(C, 1, KV_LINEAGE_BOOTSTRAP, NOW - DAY, 30);
    for (size_t i = A; i <= B; i++) {
        give_history(i, 2, KV_LINEAGE_BOOTSTRAP, NOW, i);
        m[i].vitals.conflicts = m[i].conflicts;
        m[i].conflicts[m[i].vitals.n_conflicts++] = &m[C].history;
        m[C].vitals.conflicts = m[C].conflicts;
        m[C].conflicts[m[C].vitals.n_conflicts++] = &m[i].history;
    }
}

/* Compares the findings, as "kind/severity/members ...", and a part of the first sentence. Then resets the cluster. */
static void expect(const char *findings, const char *text)
{
    const struct diagnosis d = diagnose(&arena, members, count);
    const char *got = "";
    for (size_t i = 0; i < d.finding_count; i++) {
        const Kedgepb__Finding *f = d.findings[i];
        got = arena_printf(&arena, "%s%s%s/%s/", got, i == 0 ? "" : " ", f->kind,
                           f->severity == KEDGEPB__SEVERITY__CRITICAL ? "critical" : "warning");
        for (size_t j = 0; j < f->n_members; j++) {
            got = arena_printf(&arena, "%s%c", got, (int)('a' + f->members[j] - FIRST_ID));
        }
        assert_true(*f->next != '\0');
    }
    assert_string_equal(got, findings);
    if (strstr(d.sentence, text) == NULL) {
        fail_msg("\"%s\" lacks \"%s\"", d.sentence, text);
    }
    assert_int_equal(d.healthy, strncmp(text, "Healthy", 7) == 0);
    assert_int_equal(d.severity == KEDGEPB__SEVERITY__OK, *findings == '\0');
    reset(3);
}

static bool advises_start(void)
{
    const struct diagnosis d = diagnose(&arena, members, count);
    bool found = false;
    for (size_t i = 0; i < d.finding_count; i++) {
        found |= strstr(d.findings[i]->next, "start it") != NULL || strstr(d.findings[i]->next, "start the") != NULL;
    }
    return found;
}

/* --- every kind --------------------------------------------------------------------------------------------------- */

/* Each of these causes the finding and returns "severity/members sentence", or NULL if the kind is not its own. */
static const char *cause_histories(enum finding_kind kind)
{
    switch (kind) {
    case FINDING_HISTORY_CONFLICT:
        split_histories();
        return "critical/cba History 1 runs on c, was bootstrapped at 2026-12-23T15:43:32Z, and has at least 30 keys "
               "at "
               "revision 31 (members: a, b, c). History 2 runs on b and a, was bootstrapped at 2026-12-24T15:43:32Z";
    case FINDING_RESTORE_WAITING:
        wait_after_restore();
        return "critical/a a was restored to revision 4, and waits until 2 of the 3 members run.";
    case FINDING_RESTORE_OVERTAKEN:
        lose(C, CAUSE(NOT_LISTENING));
        m[A].vitals.links[1]->restored = true;
        return "warning/c The restore on c will not take effect, because the cluster has moved on.";
    default:
        return NULL;
    }
}

static const char *cause_connectivity(enum finding_kind kind)
{
    switch (kind) {
    case FINDING_NO_LEADER:
        lose(B, CAUSE(NOT_LISTENING));
        lose(C, CAUSE(NOT_LISTENING));
        return "critical/bc b and c are not answering, and a quorum needs 2 of 3 members.";
    case FINDING_NOT_JOINED:
        count = 0;
        return "critical/ waiting to join";
    case FINDING_PEER_CERTIFICATE:
        lose(C, CAUSE(CERTIFICATE));
        m[A].link[C].error = "unknown CA";
        return "warning/c c cannot connect to a and b because a peer certificate is refused (a reports: unknown CA).";
    case FINDING_PEER_PROTOCOL:
        isolate(C, CAUSE(PROTOCOL));
        return "warning/c only one side uses TLS";
    case FINDING_PEER_CLUSTER_ID:
        isolate(C, CAUSE(CLUSTER_ID));
        m[C].vitals.id = 99;
        m[C].vitals.applied = 900000;
        return "warning/c their cluster IDs differ";
    case FINDING_PEER_VERSION:
        lose(C, CAUSE(VERSION));
        return "warning/c their versions are incompatible";
    case FINDING_PEER_REMOVED:
        isolate(A, CAUSE(REMOVED));
        return "warning/a removed from the cluster";
    case FINDING_MEMBER_DOWN:
        lose(C, CAUSE(NOT_LISTENING));
        return "warning/c The cluster is available, but c is not answering.";
    case FINDING_MEMBER_NOT_STARTED:
        lose(C, CAUSE(NOT_LISTENING));
        members[C].name = "";
        return "warning/c is not started yet";
    case FINDING_MEMBER_UNREACHABLE:
        members[C].vitals = NULL;
        return "warning/c c is not reachable from here";
    case FINDING_CLIENT_REFUSED:
        members[C].vitals = NULL;
        members[C].refused = "certificate has expired";
        return "warning/c c is running, but this client cannot connect: certificate has expired.";
    case FINDING_CLIENTS_LOCKED_OUT:
        refuse_client(A, 30, 20000);
        refuse_client(C, 5, 5000);
        return "warning/ac Clients on 10.0.0.9 cannot connect to a and c: 35 TLS handshakes failed";
    case FINDING_NETWORK_PARTITION:
        isolate(C, CAUSE(NO_RESPONSE));
        m[C].vitals.applied = 1;
        return "warning/c c cannot reach a and b.";
    case FINDING_MEMBER_WITHOUT_LEADER:
        m[C].vitals.leader = 0;
        return "warning/c c has no leader";
    default:
        return NULL;
    }
}

/* C lacks a voter. */
static void give_voters(void)
{
    static uint64_t voters[] = {FIRST_ID + A, FIRST_ID + B, FIRST_ID + C};
    for (size_t i = A; i <= C; i++) {
        give_history(i, 1, KV_LINEAGE_BOOTSTRAP, NOW - DAY, 3);
        m[i].vitals.voters = voters + (i == C);
        m[i].vitals.n_voters = 3 - (i == C);
        m[i].vitals.voters_since = m[i].vitals.applied;
    }
}

static const char *cause_storage(enum finding_kind kind)
{
    switch (kind) {
    case FINDING_CORRUPT_ALARM:
        raise_alarm(FIRST_ID + C, ETCDSERVERPB__ALARM_TYPE__CORRUPT);
        return "critical/c CORRUPT alarm";
    case FINDING_DATA_DIFFERS:
        m[A].vitals.hash_difference = vitals_new(&arena, HashDifference, hash_difference);
        m[A].vitals.hash_difference->members = &m[C].vitals.id;
        m[A].vitals.hash_difference->n_members = 1;
        m[A].vitals.hash_difference->backed = true;
        return "critical/c The data of c differs from that of a";
    case FINDING_VOTERS_DIFFER:
        give_voters();
        return "critical/ca a disagrees with c about which members vote";
    case FINDING_NOSPACE_ALARM:
        raise_alarm(FIRST_ID + C, ETCDSERVERPB__ALARM_TYPE__NOSPACE);
        m[C].vitals.size = 1990000000;
        return "critical/c has reached its quota";
    case FINDING_CORRUPT_FILES:
        m[C].integrity.corruption = "db";
        repair(C, "declined");
        return "critical/c Corruption was found on c";
    case FINDING_FILES_MISSING:
        m[C].vitals.files_missing = true;
        m[C].vitals.leader = 0;
        m[C].vitals.applied = 1;
        return "warning/c The data files of c were deleted or moved; the other members continue";
    case FINDING_DISK_FULL:
        m[C].vitals.disk_full = true;
        m[C].vitals.applied = 1;
        return "warning/c The disk is full on c";
    case FINDING_DISK_LOW:
        give_disk(C, 200000000);
        return "warning/c The disk is almost full on c: c has 200 MB free for its data, and needs 300 MB.";
    case FINDING_REPAIR_DECLINED:
        repair(C, "declined");
        return "warning/c c declined to repair itself: bad checksum.";
    case FINDING_REPAIR_IN_PROGRESS:
        m[C].integrity.corruption = "db";
        repair(C, "begun");
        return "warning/c c is repairing itself: bad checksum.";
    case FINDING_SCRUB_FAILED:
        m[C].scrub.state = KEDGEPB__SCRUB__STATE__FAILED;
        return "warning/c The last scrub of c could not finish";
    default:
        return NULL;
    }
}

static const char *cause_quotas(enum finding_kind kind)
{
    switch (kind) {
    case FINDING_QUOTA_FLOOD:
        m[A].flood.writes_per_s = 50;
        m[A].flood.full_in_s = 250;
        return "warning/a receives 50 writes per second: the quota will be reached in 5 minutes.";
    case FINDING_QUOTA_TOO_SMALL:
        m[A].vitals.size = 3000000000;
        m[A].vitals.quota_error = "its quota is too small";
        m[A].growth.full_in_s = DAY;
        return "warning/a relies on the other members' quota because its quota is too small.";
    case FINDING_QUOTA_NEAR:
        m[A].vitals.size = m[B].vitals.size = 1700000000;
        m[A].growth.full_in_s = DAY;
        return "warning/ab 85% used";
    case FINDING_QUOTA_GROWTH:
        m[A].growth.bytes_per_hour = 30000000;
        m[A].growth.full_in_s = 2 * DAY;
        return "warning/a grows by 30.0 MB per hour: the quota will be reached in 2 days.";
    default:
        return NULL;
    }
}

static const char *cause_backups(enum finding_kind kind)
{
    switch (kind) {
    case FINDING_BACKUP_DESTINATION:
        m[B].backups.destination_error = m[B].backups.error = m[B].backups.archive_error = "no such bucket";
        m[B].backups.last_failure = m[B].backups.overdue_since = NOW;
        return "warning/b The backup destination is unavailable on b: no such bucket.";
    case FINDING_BACKUP_FAILING:
        m[C].backups.error = "no space";
        m[C].backups.last_failure = m[C].backups.overdue_since = NOW;
        return "warning/c The last backup failed on c: no space.";
    case FINDING_BACKUP_OVERDUE:
        m[B].backups.overdue_since = NOW - 300;
        return "warning/ overdue by 5 minutes";
    case FINDING_BACKUP_DAMAGED:
        m[A].backup.damage = m[B].backup.damage = "bad checksum";
        return "warning/ The backup first is damaged: bad checksum.";
    case FINDING_BACKUP_RETENTION:
        m[B].backups.retention_error = "could not remove x";
        m[B].backups.last_failure = NOW;
        return "warning/b Backup retention is failing on b: could not remove x.";
    case FINDING_ARCHIVE_FAILING:
        m[B].backups.archive_error = "no space";
        return "warning/b The WAL archive is failing on b: no space.";
    case FINDING_ARCHIVE_LAGGING:
        m[A].backups.archive_lag_ms = m[B].backups.archive_lag_ms = m[C].backups.archive_lag_ms = 600000;
        return "warning/ The WAL archive is 10 minutes behind";
    default:
        return NULL;
    }
}

static const char *cause_certificates(enum finding_kind kind)
{
    switch (kind) {
    case FINDING_CERTIFICATE_EXPIRED:
        m[C].certificate[LEAF].not_after = NOW - 3 * DAY;
        isolate(C, CAUSE(CERTIFICATE));
        return "critical/c The peer certificate of c expired 3 days ago.";
    case FINDING_CERTIFICATE_NOT_YET_VALID:
        m[C].certificate[LEAF].not_before = NOW + 7200;
        return "critical/c is not valid for another 2 hours";
    case FINDING_CERTIFICATE_EXPIRING:
        m[A].certificate[LEAF].not_after = NOW + 29 * DAY;
        m[C].certificate[INTERMEDIATE].not_after = NOW + 9 * DAY;
        return "warning/ac intermediate peer CA certificate of c (CN=issuing) expires in 9 days; 2 certificates";
    case FINDING_CLIENT_CERTIFICATE:
        serve_client(A, "job", 9 * DAY, true);
        serve_client(B, "renewing", -5 * DAY, false);
        serve_client(C, "api\n", -3 * DAY, true);
        return "warning/ac the client api\\n on 10.0.0.9 expired 3 days ago (connected now); other clients";
    case FINDING_CERTIFICATE_RELOAD:
        m[A].vitals.certificate_error = m[C].vitals.certificate_error = "the key does not match";
        return "warning/ac of a and c cannot be loaded, so the previous ones are in use (a: the key does not match).";
    default:
        return NULL;
    }
}

static const char *cause_others(enum finding_kind kind)
{
    switch (kind) {
    case FINDING_AUDIT_LOG_BLOCKED:
        m[C].vitals.audit_error = "no space left on device";
        return "critical/c Writes to c are rejected: c cannot write its audit log (no space left on device).";
    case FINDING_SLOW_WRITES:
        m[A].syncs.ms = m[B].syncs.ms = m[B].writes.ms = 400;
        return "warning/ab Writes take 400 ms: the disk of a takes 400 ms to sync; the disk of b";
    case FINDING_SLOW_DISK:
        m[C].syncs.ms = 400;
        m[C].vitals.applied = 1;
        return "warning/c Writes are still fast";
    case FINDING_MEMBER_BEHIND:
        m[C].vitals.applied = 1;
        return "warning/c thousands of entries behind";
    case FINDING_LEADER_UNSTABLE:
        m[A].vitals.leader_changes = 6;
        m[A].vitals.leader_transfers = 2;
        return "warning/ The leader changed 4 times";
    case FINDING_PEER_URL_MISMATCH:
        configure_other_peer_url(A);
        count = 1;
        m[A].vitals.leader = FIRST_ID + A;
        m[A].vitals.n_links = 0;
        return "warning/a a is a cluster of one at http://localhost:2380, but is configured with the peer URL "
               "http://a:1";
    case FINDING_CLOCK_SKEW:
        members[A].clock_ahead_ms = -9000;
        return "warning/a The clock of a is 9 s behind";
    case FINDING_SETTINGS_DIFFER:
        configure(A, "/x", false);
        configure(B, "/y", true);
        configure(C, "/x", false);
        return "warning/b The setting backup-dir differs: /x on a and c; /y on b.";
    case FINDING_MIGRATION:
        kedgepb__vitals__init(&m[C].vitals);
        return "warning/c c runs etcd, and a and b run kedge";
    case FINDING_UPGRADE:
        m[A].vitals.program = "kedge 0.2.0";
        return "warning/a a runs kedge 0.2.0, but b runs kedge 0.1.0";
    default:
        return NULL;
    }
}

static void test_every_kind_is_produced_alone(void **state)
{
    static const char *(*const causes[])(enum finding_kind) = {cause_histories, cause_connectivity, cause_storage,
                                                               cause_quotas,    cause_backups,      cause_certificates,
                                                               cause_others};
    (void)state;
    for (enum finding_kind kind = 0; kind < FINDING_KIND_COUNT; kind++) {
        const char *want = NULL;
        for (size_t i = 0; i < sizeof causes / sizeof causes[0] && want == NULL; i++) {
            want = causes[i](kind);
        }
        if (want == NULL) {
            fail_msg("no case produces %s", finding_kinds[kind].name);
            return;
        }
        int length = (int)strcspn(want, " ");
        expect(arena_printf(&arena, "%s/%.*s", finding_kinds[kind].name, length, want), want + length + 1);
    }
}

static void test_another_peer_url_is_no_finding_while_peers_connect(void **state)
{
    (void)state;
    configure_other_peer_url(A);
    expect("", "Healthy");
}

/* --- the guide ---------------------------------------------------------------------------------------------------- */

static const char *read_text(const char *path)
{
    enum { LIMIT = 1 << 18 };
    char *text = arena_zalloc(&arena, LIMIT);
    FILE *file = fopen(path, "re");
    assert_non_null(file);
    assert_in_range(fread(text, 1, LIMIT, file), 1, LIMIT - 1);
    fclose(file);
    return text;
}

static bool has_anchor(const char *guide, const char *anchor)
{
    for (const char *at = strstr(guide, "\n## "); at != NULL; at = strstr(at, "\n## ")) {
        char slug[200] = "";
        size_t length = 0;
        for (at += strlen("\n## "); *at != '\n' && *at != '\0' && length < sizeof slug - 1; at++) {
            if (isalnum((unsigned char)*at) || *at == ' ' || *at == '-') {
                slug[length++] = (char)(*at == ' ' ? '-' : tolower((unsigned char)*at));
            }
        }
        if (strcmp(slug, anchor) == 0) {
            return true;
        }
    }
    return false;
}

static void test_the_guide_has_every_kind_and_alert(void **state)
{
    (void)state;
    const char *guide = read_text("docs/guides/troubleshooting.md");
    const char *reference = read_text("docs/reference/findings.md");
    for (enum finding_kind kind = 0; kind < FINDING_KIND_COUNT; kind++) {
        const struct finding_kind_info *info = &finding_kinds[kind];
        const char *severity = info->severity == KEDGEPB__SEVERITY__CRITICAL ? "critical" : "warning";
        const char *row = strstr(reference, arena_printf(&arena, "\n| `%s` | %s", info->name, severity));
        const char *link =
            row == NULL ? NULL : strstr(row, arena_printf(&arena, "troubleshooting.md#%s)", info->anchor));
        if (link == NULL || link > strchr(row + 1, '\n') || !has_anchor(guide, info->anchor)) {
            fail_msg("the docs lack the row or the entry of %s", info->name);
        }
    }
    const char *alerts = read_text("deploy/observability/alerts.yaml");
    for (const char *at = strstr(alerts, "- alert: "); at != NULL; at = strstr(at, "- alert: ")) {
        at += strlen("- alert: ");
        const char *name = arena_printf(&arena, "`%.*s`", (int)strcspn(at, "\n"), at);
        if (strstr(reference, name) == NULL) {
            fail_msg("the reference lacks the alert %s", name);
        }
    }
}

/* --- two histories ------------------------------------------------------------------------------------------------ */

static void expect_advice(const char *text, bool present)
{
    const char *next = diagnose(&arena, members, count).next;
    if ((strstr(next, text) != NULL) != present) {
        fail_msg("\"%s\" %s \"%s\"", next, present ? "lacks" : "has", text);
    }
}

static void test_either_side_alone_reports_both_histories(void **state)
{
    (void)state;
    split_histories();
    members[A].vitals = members[B].vitals = NULL;
    expect("history-conflict/critical/cba", "History 2 runs on b and a");
    split_histories();
    members[C].vitals = NULL;
    expect("history-conflict/critical/cba", "History 1 runs on c");
}

static void test_the_caller_finds_histories_that_do_not_know_of_each_other(void **state)
{
    (void)state;
    for (size_t i = A; i <= C; i++) {
        give_history(i, i == C ? 0 : 1, KV_LINEAGE_UPGRADE, NOW, 3);
    }
    expect("", "Healthy.");
    give_history(A, 1, KV_LINEAGE_UPGRADE, NOW - DAY, 3);
    give_history(C, 2, KV_LINEAGE_RESTORE, NOW, 3);
    expect("history-conflict/critical/ac", "History 2 runs on c, was restored");
}

static void test_voters_are_compared_only_at_a_common_index(void **state)
{
    (void)state;
    give_voters();
    m[C].vitals.voters_since = --m[C].vitals.applied;
    expect("", "Healthy");
    give_voters();
    m[C].vitals.n_voters = 0; /* an older release */
    expect("", "Healthy");
}

/* A learner refuses changes of members. */
static void test_the_advice_sends_its_commands_to_a_voter(void **state)
{
    (void)state;
    Kedgepb__Standing learner = KEDGEPB__STANDING__INIT;
    learner.learner = true;
    split_histories();
    m[A].history.has_leader = true;
    m[B].history.standing = &learner;
    expect_advice("`kedgectl --endpoints=http://a:2379 member replace c`", true);
}

static void test_the_advice_has_the_commands_to_keep_either_history(void **state)
{
    (void)state;
    split_histories();
    expect_advice("you most likely want history 1. To keep history 1 and lose the data on b and a: it has no quorum",
                  true);
    expect_advice("stop b and a, and restart c with `--force-new-cluster`", true);
    expect_advice("`kedgectl --endpoints=http://c:2379 member add a --peer-urls=http://a:2380 --auto-promote`", true);
    expect_advice("lose the data on c: run `kedgectl --endpoints=http://b:2379 member replace c`, and restart c", true);
    m[B].history.n_members = 2;
    expect_advice("lose the data on c: stop c, move the data directory of c aside, run", true);
    m[A].history.origin = m[B].history.origin = KV_LINEAGE_RESTORE;
    expect_advice("most likely", false);
    m[C].history.name = "it's; c";
    expect_advice("member add 'it'\\''s; c' --peer-urls", true);
}

static void test_a_recovered_cluster_says_that_it_has_one_voter(void **state)
{
    (void)state;
    members[B].learner = members[C].learner = true;
    lose(B, CAUSE(NOT_LISTENING));
    lose(C, CAUSE(NOT_LISTENING));
    expect("member-down/warning/bc", "The cluster has only one voter.");
}

static void test_a_learner_is_no_part_of_a_quorum(void **state)
{
    (void)state;
    static Kedgepb__Standing standing = KEDGEPB__STANDING__INIT;
    standing.learner = true;
    split_histories();
    m[A].history.standing = &standing;
    m[A].history.has_leader = m[B].history.has_leader = false;
    expect_advice("lose the data on c: it has no quorum", true);

    reset(2);
    members[A].learner = true;
    m[A].vitals.files_missing = true;
    expect("files-missing/warning/a", "the other members continue");
}

/* --- combinations ------------------------------------------------------------------------------------------------- */

static void test_all_findings_are_reported_most_severe_first(void **state)
{
    (void)state;
    lose(C, CAUSE(NOT_LISTENING));
    members[B].clock_ahead_ms = 5000;
    m[B].backups.overdue_since = NOW - DAY;
    m[A].backups.last_success = m[B].backups.last_success = NOW - 3 * DAY;
    m[B].certificate[ROOT].not_after = NOW - 1;
    const struct diagnosis d = diagnose(&arena, members, count);
    assert_int_equal(diagnosis_member_severity(&d, FIRST_ID + A), KEDGEPB__SEVERITY__OK);
    assert_int_equal(diagnosis_member_severity(&d, FIRST_ID + B), KEDGEPB__SEVERITY__CRITICAL);
    assert_int_equal(diagnosis_member_severity(&d, FIRST_ID + C), KEDGEPB__SEVERITY__WARNING);
    expect("certificate-expired/critical/b backup-overdue/critical/ member-down/warning/c clock-skew/warning/b",
           "The trusted peer CA certificate of b (CN=root) expired");
    raise_alarm(0xabc, ETCDSERVERPB__ALARM_TYPE__NOSPACE);
    expect("nospace-alarm/critical/", "active for member abc");
}

static void test_nobody_is_told_to_start_a_running_member(void **state)
{
    (void)state;
    for (Kedgepb__Link__Cause cause = CAUSE(NOT_LISTENING); cause <= CAUSE(REMOVED); cause++) {
        lose(C, cause);
        assert_int_equal(advises_start(), cause == CAUSE(NOT_LISTENING));
        lose(B, cause);
        lose_leader(9000);
        assert_int_equal(advises_start(), cause == CAUSE(NOT_LISTENING));
        reset(3);
    }
    reset(2);
    lose(B, CAUSE(CERTIFICATE));
    lose_leader(9000);
    expect("no-leader/critical/ab", "No leader for 9 s: a cannot connect to b because a peer certificate is refused.");

    members[C].learner = true;
    members[C].vitals = members[B].vitals = NULL;
    assert_false(advises_start());
    expect("member-unreachable/warning/bc", "The cluster is available");

    for (size_t i = 0; i < count; i++) {
        members[i].vitals = NULL;
        members[i].refused = "unknown CA";
    }
    expect("client-refused/critical/abc", "a, b and c are running");
}

static void test_stray_handshakes_and_enough_space_are_healthy(void **state)
{
    (void)state;
    refuse_client(A, 4, 100000);
    refuse_client(B, 500, 4000);
    give_disk(C, 300000000);
    expect("", "Healthy.");
    give_disk(C, 0);
    m[C].vitals.disk_full = true;
    expect("disk-full/warning/c", "The disk is full on c");
}

/* A member that has used up its WAL's reserve waits for space, which looks like a slow sync. */
static void wait_for_space(void)
{
    raise_alarm(FIRST_ID + C, ETCDSERVERPB__ALARM_TYPE__NOSPACE);
    m[A].vitals.disk_full = m[C].vitals.disk_full = true;
    m[A].syncs.waiting_ms = m[C].syncs.waiting_ms = m[A].writes.waiting_ms = 4000;
}

static void test_an_alarm_that_only_a_full_member_still_has_is_ignored(void **state)
{
    (void)state;
    m[C].alarm.member = FIRST_ID + C;
    m[C].alarm.type = ETCDSERVERPB__ALARM_TYPE__NOSPACE;
    m[C].vitals.n_alarms = 1;
    m[C].vitals.disk_full = true;
    m[A].writes.waiting_ms = 4000; /* from before the alarm was cleared: the network is not the cause */
    expect("disk-full/warning/c", "continue to accept writes");
    raise_alarm(FIRST_ID + C, ETCDSERVERPB__ALARM_TYPE__NOSPACE);
    m[C].vitals.disk_full = true;
    expect("nospace-alarm/critical/c", "Writes are rejected: the disk is full on c.");
}

static void test_full_disks_are_not_reported_as_slow_or_stalled(void **state)
{
    (void)state;
    wait_for_space();
    expect("nospace-alarm/critical/ac", "Writes are rejected: the disk is full on a and c.");
    wait_for_space();
    lose_leader(9000);
    expect("no-leader/critical/ac nospace-alarm/critical/ac", "No leader for 9 s: the disk is full on a and c.");
    wait_for_space();
    lose_leader(9000);
    m[A].vitals.disk_full = false;
    expect("no-leader/critical/c nospace-alarm/critical/c slow-disk/warning/a", "the disk is full on c.");
}

static void test_a_full_member_is_no_part_of_a_quorum(void **state)
{
    (void)state;
    m[A].vitals.disk_full = true;
    lose(C, CAUSE(NOT_LISTENING));
    const struct diagnosis d = diagnose(&arena, members, count);
    assert_string_equal(d.findings[d.finding_count - 1]->sentence, "c is not answering.");
    expect("disk-full/critical/a member-down/warning/c", "The disk is full on a. Writes fail");
    m[A].vitals.disk_full = members[A].learner = true;
    expect("disk-full/warning/a", "continue to accept writes");
}

static void test_few_large_objects_are_a_flood_but_their_history_is_not(void **state)
{
    (void)state;
    for (int grows = 0; grows <= 1; grows++) {
        m[A].flood.writes_per_s = 40;
        m[A].flood.group = (ProtobufCBinaryData){.data = (uint8_t *)"/leases/", .len = 8};
        m[B].flood.heaviest_group = (ProtobufCBinaryData){.data = (uint8_t *)"/reports/", .len = 9};
        m[A].flood.full_in_s = 1200;
        m[A].flood.new_bytes_per_s = grows ? 1600000 : 2000;
        expect(grows ? "quota-flood/warning/a" : "",
               grows ? "/reports/ receives 1.6 MB of new data per second: the quota will be reached in 21"
                     : "Healthy.");
    }
}

static void test_a_full_database_without_room_to_defragment_needs_disk_space_first(void **state)
{
    (void)state;
    raise_alarm(FIRST_ID + C, ETCDSERVERPB__ALARM_TYPE__NOSPACE);
    m[C].vitals.size = 1990000000;
    m[C].vitals.in_use = 1510000000;
    give_disk(C, 200000000);
    expect_advice("first free up disk space on c", true);
}

static void test_quota_findings_name_the_prefix_and_the_remedy(void **state)
{
    (void)state;
    static const struct {
        uint64_t live_mb, history_mb, in_use_mb;
        const char *advice;
    } cases[] = {
        {100, 1700, 1900, "run kedgectl compact"},
        {1100, 400, 1600, "run kedgectl compact"},
        {500, 100, 700, "run kedgectl defrag"},
        {1600, 100, 1800, "delete keys"},
        {0, 0, 1900, "kedgectl top"}, /* an older member */
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Kedgepb__LargestGroup group = {.name = {4, (uint8_t *)"/a\r/"}, .live_bytes = 20, .history_bytes = 90000000};
        Kedgepb__Space space = {.live_bytes = cases[i].live_mb * 1000000,
                                .history_bytes = cases[i].history_mb * 1000000,
                                .largest = &group};
        m[A].vitals.size = 1900000000;
        m[A].vitals.in_use = cases[i].in_use_mb * 1000000;
        m[A].vitals.space = space.live_bytes > 0 ? &space : NULL;
        m[B].vitals.space = &space;
        assert_null(vitals_without_names(&m[B].vitals, &arena)->space->largest);
        assert_memory_equal(diagnose(&arena, members, count).findings[0]->next, cases[i].advice,
                            strlen(cases[i].advice));
        expect("quota-near/warning/a", "Keys under /a\\r/ hold the most: 20 B live and 90 MB of history.");
    }
}

static void test_sentences_name_the_right_thing(void **state)
{
    (void)state;
    cut(A, C, CAUSE(NO_RESPONSE));
    m[C].link[A].error = "dial a:2380";
    expect("network-partition/warning/ac", "a cannot reach c (c reports: dial a:2380).");
    cut(A, C, CAUSE(NO_RESPONSE));
    m[C].link[A].error = "dial a:2380";
    m[A].link[C].error = "dial c:2380";
    expect("network-partition/warning/ac", "a cannot reach c (dial c:2380).");
    m[C].certificate[LEAF].use = "client";
    m[C].certificate[LEAF].not_after = NOW + 9 * DAY;
    expect("certificate-expiring/warning/c", "The server certificate of c expires");
    serve_client(A, "api", 9 * DAY, true);
    serve_client(B, "api", 9 * DAY, true);
    members[A].vitals = vitals_without_names(&m[A].vitals, &arena);
    expect("client-certificate-expiring/warning/ab", "the client api on 10.0.0.9 expires in 9 days (connected now).");
    m[C].syncs.ms = 4000;
    m[C].syncs.normal_ms = 1320;
    expect("slow-disk/warning/c", "(normally 1320 ms)");
    repair(C, "finished");
    m[C].repair.planned = true;
    expect("", "Healthy.");
}

static void test_a_member_that_lags_by_seconds_is_named(void **state)
{
    (void)state;
    m[C].vitals.applied -= 3000;
    m[B].vitals.applied_per_s = 100;
    expect("", "Healthy; c is 3000 entries behind");
    m[C].vitals.applied -= 3000;
    m[B].vitals.applied_per_s = 900;
    expect("", "Healthy.");
}

static void test_planned_states_are_no_findings(void **state)
{
    (void)state;
    lose(C, CAUSE(NAME_LOOKUP));
    m[A].link[C].restarting = true;
    expect("", "c was stopped cleanly and is not back yet.");
    isolate(C, CAUSE(UNKNOWN));
    m[C].vitals.uptime_ms = m[C].vitals.leader_ms = 2000;
    expect("", "c is starting.");
    m[C].vitals.uptime_ms = 60000;
    m[C].vitals.applied = 1;
    expect("", "c is catching up");
    m[C].vitals.starting = true;
    expect("", "c is running, but not serving clients yet.");
    m[C].vitals.starting = true;
    m[C].syncs.ms = 4000;
    const struct diagnosis slow = diagnose(&arena, members, count);
    assert_int_equal(slow.note_count, 1);
    assert_string_equal(slow.notes[0], "c is running, but not serving clients yet.");
    expect("slow-disk/warning/c", "the disk of c");
    lose_leader(1);
    expect("", "an election is in progress");
    m[A].vitals.leader_changes = m[A].vitals.leader_transfers = 9;
    expect("", "Healthy.");

    lose(C, CAUSE(CERTIFICATE));
    m[A].link[C].restarting = true;
    expect("peer-certificate-refused/warning/c", "c cannot connect");
    lose(B, CAUSE(NOT_LISTENING));
    lose(C, CAUSE(NOT_LISTENING));
    m[A].link[B].restarting = m[A].link[C].restarting = true;
    expect("no-leader/critical/bc", "a quorum needs 2 of 3");
}

/* Until a new member has installed its snapshot, it knows only the leader, and serves no clients. */
static void test_a_joining_member_is_no_partition(void **state)
{
    (void)state;
    cut(A, C, CAUSE(UNKNOWN));
    members[C].name = "";
    members[C].vitals = NULL;
    expect("", "is joining the cluster.");

    cut(A, C, CAUSE(UNKNOWN));
    members[C].learner = true;
    m[C].vitals.applied = 0;
    m[C].vitals.uptime_ms = 60000;
    expect("", "c is joining the cluster.");

    isolate(C, CAUSE(UNKNOWN_SENDER)); /* it refuses the leader's stream too, and takes its POSTs */
    members[C].learner = true;
    m[C].vitals.applied = 0;
    m[C].vitals.uptime_ms = 60000;
    m[C].vitals.leader = m[B].vitals.id;
    expect("", "c is joining the cluster.");

    cut(A, C, CAUSE(UNKNOWN));
    members[C].learner = true;
    expect("network-partition/warning/ac", "a cannot reach c");

    cut(B, C, CAUSE(UNKNOWN));
    members[C].name = "";
    expect("network-partition/warning/bc", "b cannot reach member");
}

static void test_past_problems_are_no_findings(void **state)
{
    (void)state;
    m[A].certificate[SPARE].not_after = NOW - DAY;
    m[B].certificate[SPARE].not_before = NOW + DAY;
    m[C].certificate[SPARE].subject = "CN=root";
    m[C].certificate[ROOT].not_after = NOW - DAY;
    expect("", "Healthy.");
    m[A].backups.error = m[A].backups.archive_error = "no space";
    m[A].backups.last_failure = m[A].backups.overdue_since = NOW - 500;
    m[A].backups.archive_lag_ms = 900000;
    m[C].backups.last_success = NOW - 400;
    expect("", "Healthy.");
    repair(C, "declined");
    m[C].integrity.last_scrub = NOW;
    expect("", "Healthy.");
}

static void set_backups(int64_t age_s, bool archive_enabled)
{
    for (size_t i = 0; i < count; i++) {
        m[i].backups.last_success = NOW - age_s;
        m[i].backups.archive_enabled = archive_enabled;
    }
}

static void test_an_archive_without_regular_backups_is_a_warning(void **state)
{
    (void)state;
    set_backups(3 * DAY, true);
    expect("backup-overdue/warning/", "3 days old and none is scheduled, so the WAL archive is not pruned.");
    set_backups(DAY, true);
    expect("", "Healthy.");
    set_backups(3 * DAY, true);
    m[B].backups.schedule = "@weekly";
    expect("", "Healthy; the last backup is 72 hours old.");
    set_backups(3 * DAY, false);
    expect("", "Healthy; the last backup is 72 hours old.");
}

static void test_a_restricted_viewer_sees_the_finding_without_the_bucket(void **state)
{
    (void)state;
    m[B].backups.destination = "s3://private";
    m[B].backups.destination_error = "no bucket named private";
    members[B].vitals = vitals_without_names(&m[B].vitals, &arena);
    assert_string_equal(members[B].vitals->backups->destination, "");
    expect("backup-destination-unavailable/warning/b", "is unavailable on b: see the member's log.");
}

/* --- gates -------------------------------------------------------------------------------------------------------- */

static void expect_gates(bool ready, size_t target, bool safe, const char *reason)
{
    const struct gate gate = gate_safe_to_stop(&arena, members, count, FIRST_ID + target, (struct gate_entry){0});
    assert_int_equal(gate_ready(&arena, members, count).open, ready);
    assert_int_equal(gate.open, safe);
    if (strstr(gate.reason, reason) == NULL) {
        fail_msg("\"%s\" lacks \"%s\"", gate.reason, reason);
    }
    reset(3);
}

static void test_a_safe_stop_needs_a_new_entry_on_a_quorum(void **state)
{
    (void)state;
    m[A].vitals.committed = m[A].vitals.applied;
    uint64_t index = gate_next_index(members, count);
    const struct gate_entry entry = {index, 100};
    assert_int_equal(index, m[A].vitals.applied + 1);
    m[A].vitals.applied = m[A].vitals.durable = index;
    struct gate gate = gate_safe_to_stop(&arena, members, count, FIRST_ID + B, entry);
    assert_false(gate.open);
    assert_non_null(strstr(gate.reason, "c has not stored a new entry"));

    m[C].vitals.applied = index; /* a member applies a committed entry before its own sync */
    m[C].vitals.durable = index - 1;
    assert_false(gate_safe_to_stop(&arena, members, count, FIRST_ID + B, entry).open);
    m[C].vitals.durable = index;
    assert_true(gate_safe_to_stop(&arena, members, count, FIRST_ID + B, entry).open);
    m[C].vitals.durable = 0; /* an older release */
    assert_true(gate_safe_to_stop(&arena, members, count, FIRST_ID + B, entry).open);
    m[C].vitals.syncs->waiting_ms = 100;
    assert_false(gate_safe_to_stop(&arena, members, count, FIRST_ID + B, entry).open);
}

static void differ(bool must_agree)
{
    configure(B, "/x", must_agree);
    configure(C, "/y", must_agree);
}

static void test_only_reported_settings_are_compared_and_they_close_no_gate(void **state)
{
    (void)state;
    differ(true);
    expect("settings-differ/warning/bc", "differs: /x on b; /y on c.");
    differ(true);
    expect_gates(true, A, true, "b and c would remain");
    differ(false);
    assert_int_equal(diagnose(&arena, members, count).note_count, 1);
    expect("", "Healthy.");
    differ(true);
    lose(C, CAUSE(NOT_LISTENING));
    expect("member-down/warning/c", "c ");
    differ(true);
    configure(A, "/x", true);
    members[A].vitals = vitals_without_names(&m[A].vitals, &arena);
    members[C].vitals = vitals_without_names(&m[C].vitals, &arena);
    expect("settings-differ/warning/c", "differs: /x on a and b; another value on c.");
}

static void test_gates(void **state)
{
    (void)state;
    m[A].certificate[LEAF].not_after = NOW + DAY;
    expect_gates(true, B, true, "a and c would remain");
    m[A].certificate[LEAF].not_after = NOW - DAY;
    expect_gates(false, A, true, "b and c would remain");
    expect_gates(true, E, false, "no member");
    m[C].vitals.promoting = true;
    expect_gates(false, E, false, "no member");
    lose(C, CAUSE(NOT_LISTENING));
    expect_gates(false, A, false, "1 would remain: c is not answering");
    lose(C, CAUSE(NOT_LISTENING));
    expect_gates(false, C, true, "a and b would remain");
    m[C].vitals.starting = true;
    expect_gates(false, A, true, "b and c would remain");
    m[C].vitals.applied -= 2000;
    expect_gates(false, A, false, "c is 2000 entries behind");
    m[B].link[C].restarting = true;
    expect_gates(false, A, false, "c is stopped");
    m[C].vitals.disk_full = true;
    expect_gates(true, A, false, "c has a full disk");
    m[C].syncs.waiting_ms = 4000;
    expect_gates(true, A, false, "c has a stalled disk");
    m[C].integrity.corruption = "db";
    expect_gates(false, A, false, "c has corrupt data");
    members[C].learner = true;
    expect_gates(true, A, false, "2 of 2 members, and 1 would remain");
    members[C].vitals = &m[A].vitals; /* both advertise the same client URL */
    expect_gates(false, A, false, "c is not answering");
    cut(A, C, CAUSE(NO_RESPONSE));
    expect_gates(true, B, false, "a and c are not all connected");
    lose_leader(1);
    expect_gates(false, A, false, "no leader");
    reset(1);
    m[A].vitals.leader = FIRST_ID + A;
    expect_gates(true, A, false, "0 would remain");
    reset(5);
    cut(A, C, CAUSE(NO_RESPONSE));
    cut(A, D, CAUSE(NO_RESPONSE));
    expect_gates(true, B, true, "3 of 5");
}

static int set_up(void **state)
{
    (void)state;
    reset(3);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    arena_free(&arena);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_every_kind_is_produced_alone, set_up),
        cmocka_unit_test(test_another_peer_url_is_no_finding_while_peers_connect),
        cmocka_unit_test(test_the_guide_has_every_kind_and_alert),
        cmocka_unit_test_setup(test_either_side_alone_reports_both_histories, set_up),
        cmocka_unit_test_setup(test_the_caller_finds_histories_that_do_not_know_of_each_other, set_up),
        cmocka_unit_test_setup(test_voters_are_compared_only_at_a_common_index, set_up),
        cmocka_unit_test_setup(test_the_advice_sends_its_commands_to_a_voter, set_up),
        cmocka_unit_test_setup(test_the_advice_has_the_commands_to_keep_either_history, set_up),
        cmocka_unit_test_setup(test_a_recovered_cluster_says_that_it_has_one_voter, set_up),
        cmocka_unit_test_setup(test_a_learner_is_no_part_of_a_quorum, set_up),
        cmocka_unit_test_setup(test_all_findings_are_reported_most_severe_first, set_up),
        cmocka_unit_test_setup(test_nobody_is_told_to_start_a_running_member, set_up),
        cmocka_unit_test_setup(test_a_member_that_lags_by_seconds_is_named, set_up),
        cmocka_unit_test_setup(test_planned_states_are_no_findings, set_up),
        cmocka_unit_test_setup(test_stray_handshakes_and_enough_space_are_healthy, set_up),
        cmocka_unit_test_setup(test_an_alarm_that_only_a_full_member_still_has_is_ignored, set_up),
        cmocka_unit_test_setup(test_full_disks_are_not_reported_as_slow_or_stalled, set_up),
        cmocka_unit_test_setup(test_a_full_member_is_no_part_of_a_quorum, set_up),
        cmocka_unit_test_setup(test_few_large_objects_are_a_flood_but_their_history_is_not, set_up),
        cmocka_unit_test_setup(test_a_full_database_without_room_to_defragment_needs_disk_space_first, set_up),
        cmocka_unit_test_setup(test_quota_findings_name_the_prefix_and_the_remedy, set_up),
        cmocka_unit_test_setup(test_sentences_name_the_right_thing, set_up),
        cmocka_unit_test_setup(test_a_joining_member_is_no_partition, set_up),
        cmocka_unit_test_setup(test_past_problems_are_no_findings, set_up),
        cmocka_unit_test_setup(test_an_archive_without_regular_backups_is_a_warning, set_up),
        cmocka_unit_test_setup(test_a_restricted_viewer_sees_the_finding_without_the_bucket, set_up),
        cmocka_unit_test_setup(test_gates, set_up),
        cmocka_unit_test_setup(test_only_reported_settings_are_compared_and_they_close_no_gate, set_up),
        cmocka_unit_test_setup(test_a_safe_stop_needs_a_new_entry_on_a_quorum, set_up),
    };
    return cmocka_run_group_tests(tests, NULL, tear_down);
}
