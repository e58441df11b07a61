/* Sends a starting member's requests to its peers, and reads their responses. */
#include "server/repair/peer_client.h"

#include "base/error.h"
#include "base/log_limit.h"
#include "base/os/clock.h"
#include "base/pb/pb.h"
#include "base/version.h"
#include "core/health/holders.h"
#include "kv/cluster/members_json.h"
#include "raft/peer/peer.h"
#include "server/repair/peer_download.h"
#include "server/repair/peer_protocol.h"

#include <inttypes.h>
#include <stdlib.h>

#define PATIENT_MS 10000 /* as etcd waits for the member list when it joins */
#define MAX_REASON_BYTES 500
#define HISTORY_HEADER "X-Kedge-History"

static const char *headers(struct arena *arena, uint64_t cluster_id, uint64_t from, uint64_t to)
{
    return arena_printf(arena,
                        "User-Agent: kedge\r\nX-Server-Version: " VERSION_ETCD "\r\nX-Etcd-Cluster-Id: %" PRIx64
                        "\r\nX-Server-From: %" PRIx64 "\r\nX-Raft-To: %" PRIx64 "\r\n",
                        cluster_id, from, to);
}

/* Returns the reason that the peer gave for a refusal, or the request's error if the peer gave none. */
static const char *refusal(const struct ask_request *request, struct arena *arena)
{
    const struct bytes text = request->answer;
    size_t len = 0;
    while (len < text.len && len < MAX_REASON_BYTES && text.data[len] >= ' ' && text.data[len] <= '~') {
        len++;
    }
    return len == 0 ? request->failure : arena_printf(arena, "%.*s", (int)len, (const char *)text.data);
}

/* --- the survey --------------------------------------------------------------------------------------------------- */

static const char *read_members(const struct ask_request *request, struct arena *arena, struct survey_reply *reply)
{
    struct kv_member *members = NULL;
    if (request->failure != NULL) {
        return request->failure;
    }
    if (members_json_read_list(request->answer, arena, &members, &reply->member_count) != 0) {
        return "the response is not a member list";
    }
    reply->cluster_id = ask_number(request, "x-etcd-cluster-id");
    reply->members = members;
    return reply->cluster_id == 0 ? "the response has no cluster ID" : NULL;
}

static void read_status(const struct ask_request *request, int64_t asked_ms, struct arena *arena,
                        struct survey_reply *reply)
{
    reply->has_status = request->status == 200;
    reply->status_failure = reply->has_status || request->status == 404 ? NULL : refusal(request, arena);
    if (reply->has_status) {
        const struct bytes description =
            peer_description(ask_header(request, PEER_DESCRIPTION_HEADER), arena_alloc(arena, PEER_DESCRIPTION_BYTES));
        reply->party = takeover_party_of(
            (const Kedgepb__History *)pb_unpack(&kedgepb__history__descriptor, description, arena, NULL), asked_ms,
            clock_wall_ns() / 1000000 + 1);
        reply->status = (struct core_repair_status){
            .member_id = ask_number(request, REPAIR_MEMBER_HEADER),
            .applied = ask_number(request, REPAIR_APPLIED_HEADER),
            .leader = ask_number(request, REPAIR_LEADER_HEADER),
            .history = ask_number(request, HISTORY_HEADER),
            .last = {ask_number(request, REPAIR_LAST_INDEX_HEADER), ask_number(request, REPAIR_LAST_TERM_HEADER)},
            .revision = (int64_t)(ask_number(request, REPAIR_REVISION_HEADER) & INT64_MAX),
            .serves = ask_number(request, REPAIR_SERVES_HEADER) != 0,
            .heard = ask_number(request, REPAIR_HEARD_HEADER) != 0,
            .removed = ask_number(request, REPAIR_REMOVED_HEADER) != 0,
            .replaces_voter = ask_number(request, REPAIR_REPLACES_VOTER_HEADER) != 0};
    }
}

static void ask_once(const struct config *config, struct arena *arena, const struct survey_asker *asker,
                     struct survey_reply *replies, size_t count, bool patient)
{
    struct ask_request *requests = arena_alloc(arena, count * sizeof *requests);
    const uint64_t timeout_ms = config->election_timeout_ms + (patient ? PATIENT_MS : 1000);
    size_t asked = 0;
    for (size_t i = 0; i < count; i++) {
        requests[i] = (struct ask_request){.url = replies[i].url, .path = "/members"};
    }
    ask_peers(config, arena, requests, count, timeout_ms, NULL);
    for (size_t i = 0; i < count; i++) {
        struct survey_reply *reply = &replies[i];
        reply->failure = read_members(&requests[i], arena, reply);
        reply->untrusted = requests[i].untrusted;
        reply->timed_out = requests[i].timed_out;
        if (reply->failure != NULL && patient) {
            log_limited(LOG_WARN, log_source(reply->url, reply->failure), "failed to get cluster response",
                        log_str("address", arena_printf(arena, "%s/members", reply->url)),
                        log_str("error", reply->failure));
        }
        if (reply->failure == NULL) {
            const char *lines = arena_printf(
                arena, "%s" REPAIR_RESTORED_HEADER ": %" PRIx64 "\r\n" REPAIR_RESTORED_WRITES_HEADER ": %d\r\n",
                headers(arena, reply->cluster_id, asker->member_id, 0), asker->restored_address,
                asker->restored_writes);
            requests[asked++] = (struct ask_request){.url = reply->url, .path = REPAIR_STATUS_PATH, .headers = lines};
        }
    }
    const int64_t asked_ms = clock_wall_ns() / 1000000 - 1; /* both sides round their times */
    ask_peers(config, arena, requests, asked, timeout_ms, NULL);
    for (size_t i = 0; i < count; i++) {
        if (replies[i].failure == NULL) {
            read_status(requests++, asked_ms, arena, &replies[i]);
        }
    }
}

/* A silent peer delays the second request by seconds. Meanwhile another peer may have restarted and rejoined under a
 * new ID, as all do after a restore. Its old member list would then be taken for that of the new history. */
void peer_client_ask(const struct config *config, struct arena *arena, const struct survey_asker *asker,
                     struct survey_reply *replies, size_t count, bool patient)
{
    ask_once(config, arena, asker, replies, count, patient);
    for (struct survey_reply *reply = replies; reply < replies + count; reply++) {
        if (reply->has_status &&
            survey_find(reply->members, reply->member_count, reply->status.member_id, &(struct url_list){0}) == NULL) {
            *reply = (struct survey_reply){.url = reply->url};
            ask_once(config, arena, asker, reply, 1, patient);
        }
    }
}

/* --- announcing data ---------------------------------------------------------------------------------------------- */

/* The operator pastes the path into a command, in another working directory. "" if there is none. */
static char *absolute(struct arena *arena, const char *path)
{
    char *resolved = path != NULL && *path != '\0' && *path != '/' ? realpath(path, NULL) : NULL;
    char *copy = arena_printf(arena, "%.*s", HOLDER_TEXT_BYTES, resolved != NULL ? resolved : path != NULL ? path : "");
    free(resolved);
    return copy;
}

static const char *notice_header(const struct config *config, struct start *start, Kedgepb__History *description)
{
    struct arena *arena = &start->arena;
    const struct kv_member *listed = start->facts.survey.self;
    Kedgepb__HolderNotice notice = KEDGEPB__HOLDER_NOTICE__INIT;
    notice.history = description;
    notice.diverged = marks_say(start->facts.files.marks, MEMBER_HAS_DIVERGED);
    notice.declines_place = listed != NULL && *listed->name == '\0' && start->facts.survey.quorum;
    notice.replaceable = marks_say(start->facts.files.marks, MEMBER_WAS_WARNED) && config->self_heal != SELF_HEAL_OFF;
    notice.last_term = start->contents.last_term;
    notice.last_index = start->contents.last_index;
    notice.config_file = absolute(arena, config->config_file);
    notice.data_dir = absolute(arena, config->data_dir);
    notice.wal_dir = absolute(arena, config->wal_dir);
    return arena_printf(arena, REPAIR_HOLDER_HEADER ": %s\r\n",
                        peer_description_text(pb_pack(&notice.base, arena), arena));
}

void peer_client_announce(const struct config *config, struct start *start)
{
    struct arena *arena = &start->arena;
    const struct start_files *files = &start->facts.files;
    Kedgepb__History *description = start_describe_held_data(start);
    if (description == NULL) {
        return;
    }
    const char *notice = notice_header(config, start, description);
    struct ask_request *requests = arena_alloc(arena, (start->reply_count + 1) * sizeof *requests);
    size_t count = 0;
    for (const struct survey_reply *reply = start->replies; reply < start->replies + start->reply_count; reply++) {
        const bool may_differ = reply->status.history != files->history || marks_say(files->marks, MEMBER_HAS_DIVERGED);
        if (reply->has_status && may_differ) {
            const char *lines =
                arena_printf(arena, "%s%s", headers(arena, reply->cluster_id, files->self.node_id, 0), notice);
            requests[count++] = (struct ask_request){.url = reply->url, .path = REPAIR_STATUS_PATH, .headers = lines};
        }
    }
    if (count > 0) {
        ask_peers(config, arena, requests, count, config->election_timeout_ms + 1000, NULL);
    }
}

/* --- snapshot and replacement requests ---------------------------------------------------------------------------- */

/* The request names the history that the survey found, in case another process has taken the peer's place since. */
static struct ask_request request_to(struct start *start, const struct survey_peer *peer, uint64_t from,
                                     const char *path)
{
    const uint64_t fingerprint = start->kv != NULL ? kv_lineage(start->kv)->fingerprint : 0;
    const char *lines = arena_printf(
        &start->arena, "%sX-Kedge-Fingerprint: %" PRIx64 "\r\n" HISTORY_HEADER ": %" PRIx64 "\r\n",
        headers(&start->arena, start->facts.survey.cluster_id, from, peer->member->id), fingerprint, peer->history);
    return (struct ask_request){.url = peer->url, .path = path, .headers = lines};
}

static int refused(struct start *start, const struct ask_request *request, char **reason)
{
    *reason = mem_strdup(refusal(request, &start->arena));
    return request->status == REFUSAL_OFF || request->status == REFUSAL_DECLINED ? ERR_NOT_CAPABLE : ERR_AGAIN;
}

int peer_client_download(const struct config *config, const struct generation_config *generation, struct start *start,
                         const struct survey_peer *peer, uint64_t min_index, struct raft_position *at, char **reason)
{
    const char *path = arena_printf(&start->arena, REPAIR_SNAPSHOT_PATH "?min-index=%" PRIu64, min_index);
    struct ask_request request = request_to(start, peer, start->facts.files.self.node_id, path);
    struct peer_download download = {
        .config = config, .generation = generation, .min_index = min_index, .arena = &start->arena};
    peer_download_run(&download, &request);
    if (request.failure != NULL && download.frame.part >= FRAME_DATABASE && !download.failed_locally) {
        log_limited(LOG_WARN, peer->member->id, "failed to download a snapshot",
                    log_hex("remote-peer-id", peer->member->id), log_str("error", request.failure));
    }
    *at = download.frame.at;
    peer_frame_free(&download.frame);
    if (download.failed_locally) {
        *reason = mem_strdup(request.failure);
        return ERR_NO_SPACE;
    }
    return request.failure == NULL ? 0 : refused(start, &request, reason);
}

int peer_client_replace(const struct config *config, struct start *start, const struct survey_peer *peer,
                        uint64_t old_id, char **reason)
{
    const uint64_t request_timeout_ms = 5000 + 2 * config->election_timeout_ms;
    struct ask_request request = request_to(start, peer, old_id, REPAIR_REPLACE_PATH);
    request.body = url_list_text(&start->arena, &start->settings.self.peer_urls);
    ask_peers(config, &start->arena, &request, 1, 3 * request_timeout_ms, NULL); /* two Raft proposals */
    return request.failure == NULL ? 0 : refused(start, &request, reason);
}
