/* Cluster version, downgrade job and the storage version (mvcc.md "Cluster version and downgrade", backend.md
 * "cluster", "Storage version"). */
#ifndef KV_CLUSTER_VERSION_H
#define KV_CLUSTER_VERSION_H

#include "base/bytes.h"
#include "kv/membership.pb-c.h"

struct kv;

#define VERSION_TEXT_MAX 64

struct versions {
    char cluster[VERSION_TEXT_MAX];          /* "" = not set */
    char storage[VERSION_TEXT_MAX];          /* meta/storageVersion; "" = not set */
    char downgrade_target[VERSION_TEXT_MAX]; /* "" = none */
    bool downgrade_enabled;
    bool too_new; /* the cluster version is newer than this program */
};

/* "3.7.0" -> 3, 7. False unless the string starts with two or three dot-separated numbers. */
bool version_parse(struct bytes text, unsigned *major, unsigned *minor);

/* Parses a downgrade's target version, such as "3.6", "3.6.0" or "3.6.0-rc.1+build". */
bool version_parse_target(const char *text, int64_t *major, int64_t *minor);

/* Load the records of the tables `cluster` and `meta` at startup: 0 or ERR_CORRUPT_DATA. */
int version_load_cluster(struct versions *versions, struct bytes key, struct bytes value);
int version_load_storage(struct versions *versions, struct bytes value);

/* Does the request lower the cluster version? That calls for a checkpoint: an older etcd that takes over this member's
 * data would refuse to replay the entry that set the higher version. */
bool version_lowers_cluster(const struct kv *kv, const Membershippb__ClusterVersionSetRequest *request);

/* Apply request fields 1300 and 1302, and return true if something changed. If the backend already has the entry's
 * effects, pass false to change only memory. */
bool version_set_cluster(struct kv *kv, const Membershippb__ClusterVersionSetRequest *request, bool store);
bool version_set_downgrade(struct kv *kv, const Membershippb__DowngradeInfoSetRequest *request, bool store);

/* Is the cluster version set and at least major.minor? */
bool version_cluster_at_least(const struct kv *kv, unsigned major, unsigned minor);

#endif
