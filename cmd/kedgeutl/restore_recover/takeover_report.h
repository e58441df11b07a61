/* What `restore` and `recover` print after takeover_run. The order is: the warnings, the command's own result, the loss,
 * the next steps, and the command's own way back. */
#ifndef CMD_KEDGEUTL_RESTORE_RECOVER_TAKEOVER_REPORT_H
#define CMD_KEDGEUTL_RESTORE_RECOVER_TAKEOVER_REPORT_H

#include "cmd/kedgeutl/restore_recover/takeover.h"

void takeover_print_warnings(const struct site *site, const struct takeover *takeover);
/* own_loss: a sentence about the writes that this member's old data has and the result lacks, or "". */
void takeover_print_loss(const struct site *site, const struct takeover *takeover, const char *own_loss);
void takeover_print_next_steps(const struct site *site, const struct takeover *takeover);

#endif
