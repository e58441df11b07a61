/* The functions that implement kedgectl's commands. commands.c maps command names to them. */
#ifndef CMD_KEDGECTL_VERBS_H
#define CMD_KEDGECTL_VERBS_H

#include "base/cli/cli.h"

cli_run verb_get, verb_put, verb_del, verb_undelete, verb_txn, verb_watch, verb_compaction;
cli_run verb_lease_grant, verb_lease_revoke, verb_lease_timetolive, verb_lease_list, verb_lease_keep_alive;
cli_run verb_endpoint_health, verb_endpoint_status, verb_endpoint_hashkv;
cli_run verb_member_list, verb_member_add, verb_member_remove, verb_member_update, verb_member_promote,
    verb_member_replace, verb_move_leader;
cli_run verb_backup_list, verb_backup_now, verb_backup_verify, verb_backup_status;
cli_run verb_status, verb_top, verb_console, verb_history, verb_quota_set, verb_quota_list, verb_quota_rm;
extern const char status_about[], top_about[], console_about[];
extern const struct cli_flag backup_now_flags[], status_flags[], console_flags[];
cli_run verb_make_mirror, verb_check_perf, verb_check_datascale, verb_check_kubernetes;
cli_run verb_alarm_list, verb_alarm_disarm, verb_snapshot_save, verb_snapshot_status, verb_snapshot_restore,
    verb_version;
cli_run verb_defrag, verb_downgrade_validate, verb_downgrade_enable, verb_downgrade_cancel, verb_lock, verb_elect;
cli_run verb_scrub;
cli_run verb_migrate_finish;
extern const char migrate_finish_about[];
cli_run verb_auth_enable, verb_auth_disable, verb_auth_status;
cli_run verb_user_add, verb_user_delete, verb_user_get, verb_user_list, verb_user_passwd, verb_user_grant_role,
    verb_user_revoke_role;
cli_run verb_role_add, verb_role_delete, verb_role_get, verb_role_list, verb_role_grant_permission,
    verb_role_revoke_permission;

cli_run verb_migrate_check;
extern const char migrate_check_about[];
extern const struct cli_flag migrate_check_flags[];

extern const struct cli_program kedgectl;

#endif
