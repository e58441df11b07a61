/* Shows the values of kedgeutl diff as Kubernetes objects, without their managedFields.
 *
 * `before` or `after` is NULL if the key does not exist on that side. If a value is not an object, nothing is appended.
 * A Kubernetes value that cannot be decoded completely gets a warning on standard error. */
#ifndef CMD_KEDGEUTL_DIFF_DIFF_OBJECTS_H
#define CMD_KEDGEUTL_DIFF_DIFF_OBJECTS_H

#include "cmd/kedgeutl/diff/diff_side.h"

/* Appends a line for each changed field, or the whole object if it exists on one side. Returns false if the caller
 * must show the bytes instead. */
bool diff_objects_lines(struct buffer *out, const struct diff_key *before, const struct diff_key *after);
/* Appends ,"fields":[{"path":…,"before":…,"after":…}] if the object exists on both sides. */
void diff_objects_json(struct buffer *out, const struct diff_key *before, const struct diff_key *after);

#endif
