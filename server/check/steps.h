/* The steps of --check-config. Each runs in a child process (report.h), and must cope with invalid settings. */
#ifndef SERVER_CHECK_STEPS_H
#define SERVER_CHECK_STEPS_H

#include "server/check/report.h"

/* data.c */
void check_data_dir(struct config *config);
void check_bootstrap(struct config *config);
/* Whether the member has run before. Also true if that cannot be found out. */
bool check_member_has_log(struct config *config);
/* Whether a process, which may be etcd, holds the lock on the WAL. */
bool check_member_is_running(struct config *config);

/* files.c */
void check_log_outputs(struct config *config);
void check_audit_log(struct config *config);
void check_backup_destination(struct config *config);
/* The errno with which creating or writing the file would fail once the data directory exists, or 0. */
int check_write_error(struct config *config, const char *path);

/* listeners.c */
void check_listeners(struct config *config);

/* certificates.c */
void check_client_tls(struct config *config);
void check_peer_tls(struct config *config);
void check_discovery_tls(struct config *config);

#endif
