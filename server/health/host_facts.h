/* Completes a member's health stats with what only the server knows: its certificates, its backups, its free disk
 * space, which clients it refuses, whether its audit log blocks changes, why its peers cannot be reached, its
 * settings, and the cluster's name.
 *
 * Thread: the event loop. */
#ifndef SERVER_HEALTH_HOST_FACTS_H
#define SERVER_HEALTH_HOST_FACTS_H

#include "core/health/vitals.h"
#include "grpc/service/observe/audit.h"
#include "server/backup/backup_report.h"
#include "server/cluster/peers.h"
#include "server/health/disk_space.h"
#include "server/security/cert_expiry.h"
#include "server/security/client_expiry.h"
#include "server/security/trust.h"

struct host_facts {
    struct vitals_host host;
    struct peers *peers;
    struct cert_expiry *expiry;
    const struct audit *audit;
    struct backup_report_cache backups;
    const struct vitals *vitals;
    const struct refusals *refusals;
    struct trust trust;
    struct client_expiry clients; /* the caller starts it, after host_facts_start */
    struct disk_space disks;
    struct metrics_source metrics; /* of refused clients, disk space, settings and floods */
};

/* Call after peers_start, backup_start and cert_expiry_start. */
void host_facts_start(struct host_facts *facts, struct vitals *vitals, struct peers *peers, struct backup *backup,
                      struct cert_expiry *expiry, const struct certificates *certificates, const struct audit *audit);

#endif
