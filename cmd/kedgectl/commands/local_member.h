/* Advice for a command that could not connect, on a host that has a member's settings. */
#ifndef CMD_KEDGECTL_COMMANDS_LOCAL_MEMBER_H
#define CMD_KEDGECTL_COMMANDS_LOCAL_MEMBER_H

/* Prints a command that reaches the member, if the failed command was meant for it and lacked a flag. It changes the
 * environment, so call it just before the process exits. */
void local_member_advise(int exit_status);

#endif
