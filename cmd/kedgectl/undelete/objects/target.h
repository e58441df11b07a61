/* Finds what the user means in a source: the resource, the object, and the revision before its deletion. */
#ifndef CMD_KEDGECTL_UNDELETE_OBJECTS_TARGET_H
#define CMD_KEDGECTL_UNDELETE_OBJECTS_TARGET_H

#include "cmd/kedgectl/undelete/objects/source.h"

/* Turns *selection from what was typed into a pattern for keys, and sets u->revision. An empty resource means the whole
 * namespace. Returns CLI_OK, or prints an error and returns an exit status. */
int target_find(struct object_source *s, struct object_id *selection);

struct plan;
/* Names the selection's objects that were gone by the chosen revision. One kubectl command may have deleted them and then their Namespace, but only the user knows. Call it after source_list. */
int target_warn_earlier(const struct object_source *s, const struct plan *p);

#endif
