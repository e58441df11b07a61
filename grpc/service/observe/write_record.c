/* Passes each applied write and its author to history and the audit log. */
#include "grpc/service/observe/write_record.h"

#include "core/own_writes.h"
#include "grpc/service/observe/write_attribution.h"

static void audit_own_write(struct services *services, const struct own_write *write, struct audit_write *record)
{
    record->request = write->request;
    record->kv = core_kv(services->core);
    record->revision = write->revision;
    record->code = write->error == 0 ? GRPC_OK : error_code(write->error);
    audit_write(services->audit, record, core_wall_ms(services->core));
}

static void record_unclaimed(void *arg, const struct own_write *write)
{
    struct services *services = arg;
    struct late_write late = write_attribution_late(services->authors, write->request_id, write->revision);
    /* A revocation that no call proposed comes from the leader's lease clock. */
    if (late.method == NULL && !late.forgotten && write->request->lease_revoke != NULL) {
        write_attribution_expiry(services->authors, write->revision);
        late = (struct late_write){.method = "LeaseExpire", .author = &AUTHOR_CLUSTER};
    }
    if (services->audit != NULL) {
        const Etcdserverpb__RequestHeader *header = write->request->header;
        const struct author from_entry = {header == NULL ? "" : header->username, "", "", ""};
        audit_own_write(services, write,
                        &(struct audit_write){.method = late.method != NULL ? late.method : "Unknown",
                                              .author = late.author != NULL ? late.author : &from_entry});
    }
}

void write_record_start(struct services *services)
{
    core_observe_own_writes(services->core, record_unclaimed, services);
}

void write_record_done(struct services *services, struct call *call, const struct core_request *request, int error)
{
    const struct own_write *write = core_claim_own_write(services->core, request);
    if (write != NULL) {
        write_attribution_note(services->authors, write->revision, call);
        if (services->audit != NULL) {
            audit_own_write(services, write, &(struct audit_write){.call = call});
        }
    } else if (error != 0 && request->agreed_ns == 0) {
        write_record_abandoned(services, call, request);
    }
}

void write_record_abandoned(struct services *services, const struct call *call, const struct core_request *request)
{
    if (request->id != 0) {
        write_attribution_doubt(services->authors, request->id, call, audit_method(call));
    }
}
