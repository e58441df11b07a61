/* Takes the names of keys, clients and the backup destination out of health stats. */
#include "core/health/vitals.h"

/* Errors from object storage include account and bucket names. */
static char *without_details(char *error)
{
    return *error == '\0' ? error : (char *)(uintptr_t) "see the member's log";
}

static void hide_clients(Kedgepb__Vitals *copy, const Kedgepb__Vitals *report, struct arena *arena)
{
    char *none = (char *)(uintptr_t)protobuf_c_empty_string;
    copy->refused_clients = arena_alloc(arena, (report->n_refused_clients + 1) * sizeof(Kedgepb__RefusedClient *));
    for (size_t i = 0; i < report->n_refused_clients; i++) {
        Kedgepb__RefusedClient *client = copy->refused_clients[i] = arena_alloc(arena, sizeof *client);
        *client = *report->refused_clients[i];
        client->host = none;
        client->error = without_details(client->error); /* it can quote the client's certificate */
    }
    copy->old_ca_users = arena_alloc(arena, (report->n_old_ca_users + 1) * sizeof(Kedgepb__OldCaUser *));
    for (size_t i = 0; i < report->n_old_ca_users; i++) {
        Kedgepb__OldCaUser *user = copy->old_ca_users[i] = arena_alloc(arena, sizeof *user);
        *user = *report->old_ca_users[i];
        user->host = user->common_name = none;
    }
    copy->expiring_clients = arena_alloc(arena, (report->n_expiring_clients + 1) * sizeof(Kedgepb__ExpiringClient *));
    for (size_t i = 0; i < report->n_expiring_clients; i++) {
        Kedgepb__ExpiringClient *client = copy->expiring_clients[i] = arena_alloc(arena, sizeof *client);
        *client = *report->expiring_clients[i];
        client->host = client->common_name = none;
    }
}

static void hide_settings(Kedgepb__Vitals *copy, const Kedgepb__Vitals *report, struct arena *arena)
{
    copy->settings = arena_alloc(arena, (report->n_settings + 1) * sizeof(Kedgepb__Setting *));
    for (size_t i = 0; i < report->n_settings; i++) {
        Kedgepb__Setting *setting = copy->settings[i] = arena_alloc(arena, sizeof *setting);
        *setting = *report->settings[i];
        setting->value = setting->has_names ? (char *)(uintptr_t)protobuf_c_empty_string : setting->value;
    }
}

Kedgepb__Vitals *vitals_without_names(const Kedgepb__Vitals *report, struct arena *arena)
{
    Kedgepb__Vitals *copy = arena_alloc(arena, sizeof *copy);
    *copy = *report;
    hide_clients(copy, report, arena);
    hide_settings(copy, report, arena);
    if (report->flood != NULL) {
        copy->flood = arena_alloc(arena, sizeof *copy->flood);
        *copy->flood = *report->flood;
        copy->flood->group = copy->flood->heaviest_group = (ProtobufCBinaryData){0};
    }
    if (report->space != NULL) {
        copy->space = arena_alloc(arena, sizeof *copy->space);
        *copy->space = *report->space;
        copy->space->largest = NULL;
    }
    if (report->backups != NULL) {
        Kedgepb__Backups *backups = copy->backups = arena_alloc(arena, sizeof *backups);
        *backups = *report->backups;
        backups->destination = (char *)(uintptr_t)protobuf_c_empty_string;
        backups->error = without_details(backups->error);
        backups->archive_error = without_details(backups->archive_error);
        backups->retention_error = without_details(backups->retention_error);
        backups->unreadable_manifest = without_details(backups->unreadable_manifest);
        backups->destination_error = without_details(backups->destination_error);
    }
    return copy;
}
