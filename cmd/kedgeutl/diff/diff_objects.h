/* Shows the values of kedgeutl diff as Kubernetes objects, without their managedFields.
 *
 * `before` or `after` is NULL if the key does not exist on that side. If a value is not an object, nothing is appended.
 * A Kubernetes value that cannot be decoded completely gets a warning on standard error. */
#ifndef CMD_KEDGEUTL_DIFF_DIFF_OBJECTS_H
#define CMD_KEDGEUTL_DIFF_DIFF_OBJECTS_H

#include "cmd/common/kubernetes/keys.h"
#include "cmd/kedgeutl/diff/diff_side.h"

struct diff_objects {
    const struct kubernetes_keys *keys; /* may be NULL */
    size_t encrypted;                   /* the number of changes that could not be decrypted */
};

/* Appends a line for each changed field, or the whole object if it exists on one side. Returns false if the caller
 * must show the bytes instead. */
bool diff_objects_lines(struct diff_objects *objects, struct buffer *out, const struct diff_key *before,
                        const struct diff_key *after);
/* Appends ,"fields":[{"path":…,"before":…,"after":…}] if the object exists on both sides. With keys,
 * appends ,"object":… if it exists on one side, because the stored value is then of no use to the reader. */
void diff_objects_json(struct diff_objects *objects, struct buffer *out, const struct diff_key *before,
                       const struct diff_key *after);

#endif
