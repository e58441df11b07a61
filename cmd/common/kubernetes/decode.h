/* Decodes a value that kube-apiserver has stored into the JSON that it would serve, apart from defaults and conversion.
 *
 * Built-in kinds are stored as "k8s\0" and a protobuf envelope (runtime.Unknown). Custom resources, their definitions
 * and APIServices are stored as JSON. Either may be compressed (frame.h). The value may be untrusted: time and memory
 * are linear in its uncompressed size. */
#ifndef CMD_COMMON_KUBERNETES_DECODE_H
#define CMD_COMMON_KUBERNETES_DECODE_H

#include "cmd/common/kubernetes/json_tree.h"
#include "cmd/common/kubernetes/keys.h"

/* Everything is in the arena or points into the value. The texts are safe for a terminal, and follow the key in a
 * sentence: "KEY is encrypted ...". */
struct kubernetes_object {
    struct json_tree *tree; /* an object with apiVersion and kind; NULL if the value cannot be decoded */
    const char *error;      /* why not */
    bool foreign;           /* the value is in none of Kubernetes' formats */
    bool encrypted;         /* the value could not be decrypted */
    const char *warning;    /* NULL, or the tree lacks fields that are newer than the table */
    bool only_status;       /* all of those fields are under `status` */
};

/* `path` is the value's key in etcd. `keys` is NULL if the user gave none. */
struct kubernetes_object kubernetes_decode(struct arena *arena, const struct kubernetes_keys *keys, struct bytes path,
                                           struct bytes value);
/* Sets metadata.resourceVersion, which is not stored: the API server takes it from the key's mod_revision. */
void kubernetes_set_revision(struct arena *arena, struct json_tree *object, int64_t revision);
/* Prints "Warning: KEY TEXT" on standard error. */
void kubernetes_warn(struct bytes key, const char *text);

#endif
