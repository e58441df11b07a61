/* The table of the kinds of findings. */
#include "core/health/finding_kinds.h"

#define FINDING_INFO(identifier, name, severity, anchor) {name, KEDGEPB__SEVERITY__##severity, anchor},
const struct finding_kind_info finding_kinds[FINDING_KIND_COUNT] = {FINDING_KINDS(FINDING_INFO)};
