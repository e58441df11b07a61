/* Compares what the members know about a backup destination. */
#include "grpc/status/backup_witness.h"

#include <string.h>

const Kedgepb__MemberOverview *backup_witness(const Kedgepb__Overview *o, const Kedgepb__MemberOverview *member)
{
    for (size_t i = 0; i < o->n_members; i++) {
        const Kedgepb__Backups *known = member->said->backups;
        const Kedgepb__Backups *other = o->members[i]->said == NULL ? NULL : o->members[i]->said->backups;
        if (other != NULL && other->last_success > known->last_success &&
            strcmp(other->destination, known->destination) == 0) {
            member = o->members[i];
        }
    }
    return member;
}
