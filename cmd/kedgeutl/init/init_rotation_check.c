/* Asks the members of a running cluster whether the next stage of a CA rotation would lock anything out. */
#include "base/text/escape.h"
#include "base/text/human.h"
#include "cmd/kedgeutl/init/init_ask.h"
#include "cmd/kedgeutl/init/init_rotation.h"
#include "grpc/insight.pb-c.h"
#include <stdio.h>
#include <unistd.h>

/* A member looks at its files at most once a second, after it has responded. So only the third response is certain to
 * reflect files that were copied just now. */
#define ATTEMPTS 3
#define PAUSE_US 1100000

struct survey {
    const struct init_rotation *rotation;
    enum init_stage stage;
    const char *old_ca, *new_ca; /* subjects */
    const char *obstacles, *warnings;
};

#define add_line(survey, list, format, ...)                                                                            \
    ((survey)->list = arena_printf((survey)->rotation->arena, "%s  " format "\n", (survey)->list, __VA_ARGS__))

static const char *printable(const struct survey *survey, const char *text)
{
    enum { BYTES = 400 };
    return escape_text_into(arena_alloc(survey->rotation->arena, BYTES), BYTES, bytes_str(text));
}

/* Returns NULL after it has recorded why the member did not respond. */
static const Kedgepb__Vitals *ask(struct survey *survey, const struct init_member *member)
{
    struct arena *arena = survey->rotation->arena;
    Kedgepb__VitalsRequest request = KEDGEPB__VITALS_REQUEST__INIT;
    ProtobufCMessage *response = NULL;
    struct client_status status;
    struct init_tree stored = {.arena = arena, .root = survey->rotation->root};
    struct client *client = init_ask_client(&stored, member->client_urls.items[0].text);
    enum grpc_code code = client_unary(client, "/kedgepb.Insight/Vitals", INIT_ASK_TIMEOUT_MS, &request.base,
                                       &kedgepb__vitals__descriptor, arena, &response, &status);
    const Kedgepb__Vitals *vitals = code == GRPC_OK ? (const Kedgepb__Vitals *)response : NULL;
    if (code == GRPC_UNIMPLEMENTED || (vitals != NULL && !vitals->reports_old_cas)) {
        add_line(survey, obstacles, "%s runs etcd or an older kedge, which cannot report who uses a CA. Upgrade it.",
                 member->name);
        vitals = NULL;
    } else if (vitals == NULL) {
        const bool refused = client_certificate_failure(client) != NET_FAILURE_OTHER;
        add_line(survey, obstacles, "%s does not respond (%s). %s", member->name, printable(survey, status.text),
                 refused ? "Copy its certificates to its host." : "Start it.");
    }
    client_free(client);
    return vitals;
}

/* Every CA file of the member must have the new CA. */
static bool trusts_new_ca(const struct survey *survey, const Kedgepb__Vitals *vitals)
{
    for (size_t i = 0; i < vitals->n_certificates; i++) {
        bool found = vitals->certificates[i]->position != KEDGEPB__CERTIFICATE__POSITION__CA;
        for (size_t k = 0; k < vitals->n_certificates && !found; k++) {
            found = strcmp(vitals->certificates[k]->use, vitals->certificates[i]->use) == 0 &&
                    strcmp(vitals->certificates[k]->subject, survey->new_ca) == 0;
        }
        if (!found) {
            return false;
        }
    }
    return true;
}

static void check_user(struct survey *survey, const char *name, const Kedgepb__OldCaUser *user)
{
    const char *who = *user->host == '\0'
                          ? "a client"
                          : arena_printf(survey->rotation->arena, "the client %s on %s",
                                         printable(survey, user->common_name), printable(survey, user->host));
    if (user->member) {
        if (survey->stage == INIT_STAGE_DROP) {
            add_line(survey, obstacles,
                     "%s still has a certificate from the old CA. Copy its certificates to its host.", name);
        }
    } else if (user->connections > 0) {
        add_line(survey, obstacles,
                 "%s serves %s with a certificate from the old CA. Give that client its files in admin/ or clients/, "
                 "and restart it.",
                 name, who);
    } else {
        add_line(survey, warnings, "%s last saw %s at %s.", name, who,
                 human_time(survey->rotation->arena, user->last_seen));
    }
}

/* After the last stage, the new CA is the only one besides those that the operator has added. */
static void check_only_ca(struct survey *survey, const char *name, const Kedgepb__Vitals *vitals)
{
    for (size_t i = 0; i < vitals->n_certificates; i++) {
        const Kedgepb__Certificate *certificate = vitals->certificates[i];
        if (certificate->position == KEDGEPB__CERTIFICATE__POSITION__CA &&
            strcmp(certificate->subject, survey->new_ca) != 0 &&
            strstr(survey->rotation->extra_subjects,
                   arena_printf(survey->rotation->arena, "\n%s\n", certificate->subject)) == NULL) {
            add_line(survey, obstacles, "%s still trusts the CA %s. Copy its certificates to its host.", name,
                     printable(survey, certificate->subject));
            return;
        }
    }
}

static void check_member(struct survey *survey, const struct init_member *member)
{
    const Kedgepb__Vitals *vitals = ask(survey, member);
    if (vitals == NULL) {
        return;
    }
    if (vitals->n_links >= survey->rotation->members->count) {
        add_line(survey, obstacles, "%s knows %zu members, but members/ has %zu. Write the missing ones with --add.",
                 member->name, vitals->n_links + 1, survey->rotation->members->count);
    }
    if (survey->stage == INIT_STAGE_NONE) {
        check_only_ca(survey, member->name, vitals);
        return;
    }
    if (!trusts_new_ca(survey, vitals)) {
        add_line(survey, obstacles, "%s does not trust the new CA yet. Copy its certificates to its host.",
                 member->name);
    }
    for (size_t i = 0; survey->stage > INIT_STAGE_CLIENTS && i < vitals->n_old_ca_users; i++) {
        if (strcmp(vitals->old_ca_users[i]->ca, survey->old_ca) == 0) {
            check_user(survey, member->name, vitals->old_ca_users[i]);
        }
    }
}

const char *init_rotation_obstacles(const struct init_rotation *rotation, enum init_stage stage)
{
    struct survey survey = {
        .rotation = rotation,
        .stage = stage,
        .old_ca = init_certificate_subject(rotation->arena, rotation->old.certificate),
        .new_ca = init_certificate_subject(rotation->arena,
                                           (stage == INIT_STAGE_NONE ? rotation->old : rotation->next).certificate)};
    for (int attempt = 0; attempt == 0 || (attempt < ATTEMPTS && *survey.obstacles != '\0'); attempt++) {
        usleep(attempt == 0 ? 0 : PAUSE_US);
        survey.obstacles = survey.warnings = "";
        for (size_t i = 0; i < rotation->members->count; i++) {
            check_member(&survey, &rotation->members->items[i]);
        }
    }
    if (*survey.warnings != '\0') {
        fprintf(stderr,
                "Warning: these clients used the old CA and are not connected now. Make sure that they have the "
                "files in admin/ or clients/.\n%s",
                survey.warnings);
    }
    return *survey.obstacles == '\0' ? NULL : survey.obstacles;
}
