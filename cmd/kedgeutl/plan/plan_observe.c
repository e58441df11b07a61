/* Collects what a plan needs: the member list, each member's report, and the files that it should have. */
#include "base/buffer_move.h"
#include "cmd/common/printable.h"
#include "cmd/kedgeutl/init/init_ask.h"
#include "cmd/kedgeutl/plan/plan_impl.h"
#include "core/health/histories.h"
#include <glob.h>
#include <inttypes.h>

/* The responses from one client URL. */
struct reply {
    struct reply *next;
    const char *url, *error;
    enum net_failure failure;
    Kedgepb__Vitals *vitals; /* NULL after an error */
    Etcdserverpb__MemberListResponse *list;
    Kedgepb__SetupResponse *setup; /* NULL from an older release */
};

struct observer {
    struct plan_survey *survey;
    struct reply *replies;
};

static const struct reply *ask(struct observer *o, const char *url)
{
    for (const struct reply *known = o->replies; known != NULL; known = known->next) {
        if (strcmp(known->url, url) == 0) {
            return known;
        }
    }
    struct arena *arena = o->survey->arena;
    struct reply *r = arena_alloc(arena, sizeof *r);
    *r = (struct reply){.next = o->replies, .url = url};
    o->replies = r;
    const Kedgepb__VitalsRequest vitals = KEDGEPB__VITALS_REQUEST__INIT;
    const Etcdserverpb__MemberListRequest list = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    const Kedgepb__SetupRequest setup = KEDGEPB__SETUP_REQUEST__INIT;
    struct client_status status;
    struct client *client = init_ask_client(o->survey->tree, url);
    if (client_unary(client, "/kedgepb.Insight/Vitals", INIT_ASK_TIMEOUT_MS, &vitals.base, &kedgepb__vitals__descriptor,
                     arena, (ProtobufCMessage **)&r->vitals, &status) != GRPC_OK ||
        client_unary(client, "/etcdserverpb.Cluster/MemberList", INIT_ASK_TIMEOUT_MS, &list.base,
                     &etcdserverpb__member_list_response__descriptor, arena, (ProtobufCMessage **)&r->list,
                     &status) != GRPC_OK) {
        r->vitals = NULL;
        r->error = printable(arena, status.text);
        r->failure = client_certificate_failure(client);
    } else if (client_unary(client, "/kedgepb.Insight/Setup", INIT_ASK_TIMEOUT_MS, &setup.base,
                            &kedgepb__setup_response__descriptor, arena, (ProtobufCMessage **)&r->setup,
                            &status) != GRPC_OK) {
        r->setup = NULL;
        if (status.code != GRPC_UNIMPLEMENTED) {
            buffer_printf(&o->survey->refusals, "  %s did not report its files: %s\n", printable(arena, url),
                          printable(arena, status.text));
        }
    }
    client_free(client);
    return r;
}

/* The reply with the most recent member list, or NULL. */
static const struct reply *newest(const struct observer *o)
{
    const struct reply *best = NULL;
    for (const struct reply *r = o->replies; r != NULL; r = r->next) {
        if (r->vitals != NULL && (best == NULL || r->vitals->applied > best->vitals->applied)) {
            best = r;
        }
    }
    return best;
}

static uint64_t cluster_id(const struct reply *r)
{
    return r->list->header == NULL ? 0 : r->list->header->cluster_id;
}

static void check_one_cluster(const struct observer *o, const struct reply *best)
{
    struct arena *arena = o->survey->arena;
    size_t count = 0;
    for (const struct reply *r = o->replies; r != NULL; r = r->next) {
        count++;
    }
    const Kedgepb__Vitals **members = arena_alloc(arena, count * sizeof(const Kedgepb__Vitals *));
    count = 0;
    for (const struct reply *r = o->replies; r != NULL; r = r->next) {
        if (r->vitals != NULL && cluster_id(r) != cluster_id(best)) {
            buffer_printf(&o->survey->refusals,
                          "  %s and %s belong to different clusters. Correct the address, or stop the wrong member.\n",
                          printable(arena, r->url), printable(arena, best->url));
        } else if (r->vitals != NULL) {
            members[count++] = r->vitals;
        }
    }
    if (histories_reported(arena, members, count).count > 1) {
        buffer_printf(
            &o->survey->refusals,
            "  A member has peers with another cluster history. First follow the advice of kedgectl status.\n");
    }
}

/* --- the directory ------------------------------------------------------------------------------------------------ */

static const char *literal_pattern(struct arena *arena, const char *path)
{
    char *pattern = arena_zalloc(arena, 2 * strlen(path) + 1), *end = pattern;
    for (; *path != '\0'; *end++ = *path++) {
        if (strchr("*?[\\", *path) != NULL) {
            *end++ = '\\';
        }
    }
    return pattern;
}

/* The file as it will be; "" if it is missing. */
static const char *text_of(const struct plan_survey *s, const char *directory, const char *name)
{
    const char *text = init_tree_read(s->tree, directory, name);
    return text == NULL ? "" : text;
}

static const Kedgepb__SetupFiles *files_of(const struct plan_survey *s, const struct init_member *member)
{
    const char *directory = init_member_directory(s->arena, member->name);
    Kedgepb__SetupFiles *files =
        setup_files_parse(s->arena, bytes_str(text_of(s, directory, "kedge.yaml")), text_of(s, directory, "kedge.env"));
    setup_files_add_certificates(s->arena, files, text_of(s, directory, "member.crt"),
                                 text_of(s, directory, "member.key"), text_of(s, directory, "ca.crt"));
    return files;
}

static void add_wanted(struct plan_survey *s, const struct init_member *member)
{
    struct arena *arena = s->arena;
    struct plan_host *host = &s->hosts[s->cluster.count];
    s->cluster.members[s->cluster.count++] = (struct plan_member){.name = member->name, .wanted = true};
    *host = (struct plan_host){.address = member->peer_urls.items[0].host,
                               .peer_urls = url_list_text(arena, &member->peer_urls),
                               .listed_client_url = "",
                               .wanted = member,
                               .files = files_of(s, member)};
    glob_t found = {0};
    const char *root = literal_pattern(arena, s->root);
    glob(arena_printf(arena, "%s/members/%s", root, member->name), 0, NULL, &found);
    glob(arena_printf(arena, "%s/previous/*/members/%s", root, member->name), GLOB_APPEND, NULL, &found);
    glob(arena_printf(arena, "%s/ca", root), GLOB_APPEND, NULL, &found);
    glob(arena_printf(arena, "%s/retired-*/ca", root), GLOB_APPEND, NULL, &found);
    host->versions = arena_zalloc(arena, (found.gl_pathc + 2) * sizeof(void *));
    host->versions[0] = host->files;
    for (size_t i = 0; i < found.gl_pathc; i++) {
        host->versions[i + 1] = setup_files_read(arena, arena_printf(arena, "%s/kedge.yaml", found.gl_pathv[i]));
    }
    globfree(&found);
}

/* check_unchanged in steps.sh computes the same. */
static const char *directory_checksum(const struct plan_survey *s)
{
    enum { SHOWN_BYTES = 8 };
    static const char *const files[] = {"ca.crt", "member.crt", "member.key", "kedge.yaml", "kedge.env"};
    struct buffer all = {0};
    for (size_t i = 0; i < s->wanted->members.count; i++) {
        const char *directory = init_member_directory(s->arena, s->wanted->members.items[i].name);
        buffer_printf(&all, "%s", text_of(s, ".", INIT_CLUSTER_FILE));
        for (size_t k = 0; k < sizeof files / sizeof files[0]; k++) {
            buffer_printf(&all, "%s", text_of(s, directory, files[k]));
        }
    }
    const char *checksum = setup_files_checksum(s->arena, buffer_bytes(&all));
    buffer_free(&all);
    return arena_printf(s->arena, "%.*s", 2 * SHOWN_BYTES, checksum);
}

static const char *known_certificates(const struct plan_survey *s)
{
    struct buffer all = {0};
    for (const char **path = init_tree_find(s->tree, "member.crt"); *path != NULL; path++) {
        const char *text = setup_files_beside(s->arena, arena_printf(s->arena, "%s/%s", s->root, *path), "member.crt");
        buffer_printf(&all, "%s ", setup_files_checksum(s->arena, bytes_str(text)));
    }
    return buffer_move_text(&all, s->arena);
}

/* Nobody has asked to remove a member that the directory never had. */
static void check_was_wanted(struct plan_survey *s, const char *name)
{
    glob_t found = {0};
    glob(arena_printf(s->arena, "%s/previous/*/members/%s/kedge.yaml", literal_pattern(s->arena, s->root),
                      literal_pattern(s->arena, name)),
         0, NULL, &found);
    if (found.gl_pathc == 0 && !init_tree_replaces(s->tree, init_member_directory(s->arena, name), "kedge.yaml") &&
        !s->force) {
        buffer_printf(&s->refusals,
                      "  %s is a member, but this directory has no record of it at its address.\n    Use the newest "
                      "copy of the directory, or put it into cluster.yaml. --force moves or removes it.\n",
                      name);
    }
    globfree(&found);
}

/* --- the cluster -------------------------------------------------------------------------------------------------- */

static void add_listed(struct plan_survey *s, const Etcdserverpb__Member *listed)
{
    struct arena *arena = s->arena;
    struct url_list urls;
    if (listed->n_peerurls == 0 || url_list_of(arena, listed->peerurls, listed->n_peerurls, &urls) != NULL) {
        buffer_printf(&s->refusals,
                      "  The member %" PRIx64 " has no valid peer URL. Update or remove it with kedgectl member.\n",
                      listed->id);
        return;
    }
    const char *name =
        *listed->name == '\0' ? arena_printf(arena, "%" PRIx64, listed->id) : printable(arena, listed->name);
    size_t i = 0;
    while (i < s->cluster.count &&
           (s->hosts[i].wanted == NULL || !url_list_equal(&s->hosts[i].wanted->peer_urls, &urls))) {
        i++;
    }
    struct plan_member *m = &s->cluster.members[i];
    if (i == s->cluster.count) {
        s->cluster.count++;
        *m = (struct plan_member){.name = name};
        s->hosts[i] = (struct plan_host){.address = urls.items[0].host, .peer_urls = url_list_text(arena, &urls)};
        if (*listed->name != '\0') {
            check_was_wanted(s, name);
        }
    } else if (*listed->name != '\0' && strcmp(name, m->name) != 0) {
        buffer_printf(&s->refusals,
                      "  The member at %s is named %s, but cluster.yaml calls it %s. Correct the name. To reuse the "
                      "address,\n  first remove %s in an update of its own.\n",
                      s->hosts[i].address, name, m->name, name);
    }
    m->id = listed->id;
    m->learner = listed->islearner;
    m->started = listed->n_clienturls > 0;
    s->hosts[i].listed_client_url = m->started ? listed->clienturls[0] : "";
}

static void explain_silence(struct plan_survey *s, const struct plan_member *m, const struct reply *r)
{
    if (r->failure == NET_FAILURE_UNKNOWN_CA) {
        buffer_printf(
            &s->notes,
            "%s has a certificate from another CA. Either %s or this directory has missed a CA rotation,\nor another "
            "cluster runs there. The commands stop at a host of another cluster.\n",
            printable(s->arena, r->url), m->name);
    } else if (r->failure != NET_FAILURE_OTHER) {
        buffer_printf(&s->notes, "%s cannot be asked, because of its TLS settings or a certificate (%s).\n", m->name,
                      r->error);
    } else if (m->id != 0 && r->error != NULL) {
        buffer_printf(&s->notes, "%s does not respond (%s).\n", m->name, r->error);
    }
}

static void take_reply(struct observer *o, struct plan_member *m)
{
    struct plan_host *host = plan_host_of(o->survey, m);
    for (const struct reply *r = o->replies; r != NULL; r = r->next) {
        if (r->vitals != NULL && m->id != 0 && r->vitals->id == m->id) {
            m->cut_off = r->vitals->leader == 0;
            host->vitals = r->vitals;
            host->setup = r->setup;
            m->up = !r->vitals->files_missing;
            m->leader = r->vitals->leader == m->id;
            return;
        }
    }
    if (m->started || m->wanted) {
        explain_silence(o->survey, m,
                        ask(o, m->started ? host->listed_client_url : host->wanted->client_urls.items[0].text));
    }
}

void plan_observe(struct plan_survey *survey)
{
    struct observer o = {.survey = survey};
    survey->checksum = directory_checksum(survey);
    survey->certificates = known_certificates(survey);
    const struct init_members *wanted = &survey->wanted->members;
    for (size_t i = 0; i < wanted->count; i++) {
        ask(&o, wanted->items[i].client_urls.items[0].text);
    }
    const struct reply *best = NULL;
    while (best != newest(&o)) { /* a member that only the list names may have a newer list */
        best = newest(&o);
        for (size_t i = 0; best != NULL && i < best->list->n_members; i++) {
            if (best->list->members[i]->n_clienturls > 0) {
                ask(&o, best->list->members[i]->clienturls[0]);
            }
        }
    }
    if (best != NULL) {
        check_one_cluster(&o, best);
    }
    const size_t listed = best == NULL ? 0 : best->list->n_members;
    survey->cluster.members = arena_zalloc(survey->arena, (wanted->count + listed) * sizeof(struct plan_member));
    survey->hosts = arena_zalloc(survey->arena, (wanted->count + listed) * sizeof(struct plan_host));
    for (size_t i = 0; i < wanted->count; i++) {
        add_wanted(survey, &wanted->items[i]);
    }
    for (size_t i = 0; i < listed; i++) {
        add_listed(survey, best->list->members[i]);
    }
    for (size_t i = 0; i < survey->cluster.count; i++) {
        take_reply(&o, &survey->cluster.members[i]);
    }
}
