/* A member's static pod manifest, such as kubeadm's etcd.yaml. Results and errors are in the arena. */
#ifndef CMD_SITE_STATIC_POD_H
#define CMD_SITE_STATIC_POD_H

#include "base/text/env_file.h"

struct static_pod_mount {
    const char *path;      /* in the container, without a trailing slash */
    const char *host_path; /* NULL if the volume is no hostPath */
};

struct static_pod {
    char **argv; /* the program and its flags, with $(NAME) expanded; has capacity for one more */
    int argc;
    struct env_assignment *variables; /* a value is NULL if only the kubelet knows it (valueFrom) */
    size_t variable_count;
    struct static_pod_mount *mounts;
    size_t mount_count;
};

/* Reads the pod's only container, or the one named etcd or kedge, from YAML or JSON. Returns NULL or the error. */
const char *static_pod_parse(struct arena *arena, struct bytes text, struct static_pod *out);
/* Translates a path in the container. Returns NULL if it is not on a hostPath volume. */
const char *static_pod_host_path(struct arena *arena, const struct static_pod *pod, const char *path);

#endif
