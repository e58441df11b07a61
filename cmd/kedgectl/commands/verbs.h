/* The commands in this directory. */
#ifndef CMD_KEDGECTL_COMMANDS_VERBS_H
#define CMD_KEDGECTL_COMMANDS_VERBS_H

#include "base/cli/cli.h"

cli_run verb_get, verb_put, verb_del, verb_undelete, verb_txn, verb_watch, verb_compaction;
cli_run verb_lease_grant, verb_lease_revoke, verb_lease_timetolive, verb_lease_list, verb_lease_keep_alive;
cli_run verb_endpoint_health, verb_endpoint_status, verb_endpoint_hashkv;
cli_run verb_member_list, verb_member_add, verb_member_remove, verb_member_update, verb_member_promote,
    verb_member_replace, verb_move_leader;
cli_run verb_backup_list, verb_backup_now, verb_backup_verify, verb_backup_status;
cli_run verb_history, verb_quota_set, verb_quota_list, verb_quota_rm;
extern const struct cli_flag backup_now_flags[];
cli_run verb_alarm_list, verb_alarm_disarm, verb_scrub, verb_version;
cli_run verb_defrag, verb_downgrade_validate, verb_downgrade_enable, verb_downgrade_cancel, verb_lock, verb_elect;
cli_run verb_auth_enable, verb_auth_disable, verb_auth_status;
cli_run verb_user_add, verb_user_delete, verb_user_get, verb_user_list, verb_user_passwd, verb_user_grant_role,
    verb_user_revoke_role;
cli_run verb_role_add, verb_role_delete, verb_role_get, verb_role_list, verb_role_grant_permission,
    verb_role_revoke_permission;

#endif
