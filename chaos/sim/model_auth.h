/* Users and permissions at their dumbest: root, who may do all, and a few others, each with a role of its own. */
#ifndef CHAOS_SIM_MODEL_AUTH_H
#define CHAOS_SIM_MODEL_AUTH_H

#include "kv/raft_internal.pb-c.h"
#include <stdbool.h>

enum { MODEL_USERS = 3, MODEL_ROOT = MODEL_USERS, MODEL_GRANTS = 8 };
enum model_right { MODEL_READ = 1, MODEL_WRITE = 2 };

struct model;

struct model_auth {
    bool enabled;
    uint64_t revision;
    bool users[MODEL_USERS + 1], has_role[MODEL_USERS + 1], roles[MODEL_USERS];
    uint8_t grants[MODEL_USERS][MODEL_GRANTS]; /* bits of enum model_right; 0 = not granted */
};

const char *model_user_name(int user); /* "u0", "root" */
const char *model_role_name(int user); /* "r0", "root" */
/* The keys [*lo, *hi) that a grant is about. No two begin with the same one: an etcd looks at the first of these only
 * when it changes one. */
void model_grant_range(int grant, int *lo, int *hi);

/* May this user do it with all these keys? Whatever revision it knows. */
bool model_auth_allows(const struct model_auth *auth, int user, enum model_right right, int lo, int hi);

/* What an entry's request is refused with, for whoever made it; 0 = it is allowed. */
int model_auth_check(const struct model *m, const Etcdserverpb__InternalRaftRequest *request);
/* Applies one about users and permissions; false = it is another one. */
bool model_auth_apply(struct model_auth *auth, const Etcdserverpb__InternalRaftRequest *request, int *error);

#endif
