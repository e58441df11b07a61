/* What the files of the repair procedure (core/member/heal.h) share. */
#ifndef CORE_MEMBER_HEAL_IMPL_H
#define CORE_MEMBER_HEAL_IMPL_H

#include "core/member/heal.h"

/* Opens the WAL and the database, and sets heal->damage and heal->cause. Changes no data. An error is described in
 * heal->why. */
int heal_diagnose(struct heal *heal);
void heal_close_log(struct heal *heal);
void heal_close_store(struct heal *heal);

#endif
