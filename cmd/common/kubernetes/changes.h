/* Finds the fields in which two objects differ. */
#ifndef CMD_COMMON_KUBERNETES_CHANGES_H
#define CMD_COMMON_KUBERNETES_CHANGES_H

#include "cmd/common/kubernetes/json_tree.h"

/* `path` is safe for a terminal, and is valid during the call: spec.ports[0].port, or metadata.labels["a.io/b"].
 * `before` or `after` is NULL if that object lacks the field. */
typedef void changes_visitor(void *arg, struct bytes path, const struct json_tree *before,
                             const struct json_tree *after);

/* Visits the changes, ordered by name, and returns their number. Items of lists are compared by position. */
size_t changes_visit(struct arena *arena, const struct json_tree *before, const struct json_tree *after,
                     changes_visitor *visit, void *arg);

#endif
