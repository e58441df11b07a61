/* The auth store: users, roles, permissions and tokens (mvcc.md "Auth", backend.md "auth", "authUsers",
 * "authRoles"). Only log entries change it, so it is the same on every member. All permission checks go through it:
 *
 *     struct auth_who who = {.name = "alice", .revision = auth->revision};
 *     error = auth_permit(auth, &who, AUTH_READ, key, range_end);
 *
 * What a user's roles permit is merged into ranges when it is first asked for, and kept until users or roles change.
 *
 * One thread: the core's. */
#ifndef KV_AUTH_AUTH_H
#define KV_AUTH_AUTH_H

#include "base/arena.h"
#include "kv/auth.pb-c.h"
#include "kv/auth/token.h"
#include "kv/backend/backend.h"
#include "kv/raft_internal.pb-c.h"

#define AUTH_CHANGES 64
#define AUTH_ASKERS 16

struct auth_rights;

/* What came of an entry about users and roles, for whoever tells of it. */
struct auth_change {
    struct shared *request;        /* an InternalRaftRequest */
    struct shared *before, *after; /* the row of the user whom it is about; NULL = there was none, or is none now */
    enum {
        AUTH_CHANGED,
        AUTH_IGNORED,
        AUTH_REFUSED
    } outcome; /* ignored: it was so already; refused: as auth would end */
};

struct auth_row {
    struct shared *name, *value; /* value: authpb.User or authpb.Role */
    /* A user's: */
    struct auth_rights *rights; /* of rights_revision; NULL = nobody has asked yet */
    uint64_t rights_revision;
    uint64_t tokens_after; /* tokens up to this serial number are of the time before its password */
    /* The auth revisions that created it and set its password. The tables do not store them. So after a start or a
     * snapshot they are upper bounds (`estimated`): the revision at which the row was loaded. */
    uint64_t created_revision, password_revision;
    bool estimated;
};

/* By name. */
struct auth_rows {
    struct auth_row *items;
    size_t count, capacity;
};

/* Tokens that say themselves whose they are (--auth-token=jwt): somebody else makes and reads them. */
struct auth_who;
struct auth_signer {
    /* As auth_token; the name lives until the next call. On the core's thread. */
    int (*read)(struct auth_signer *signer, struct bytes token, struct auth_who *who);
    /* A new token, in the arena. 0, ERR_VERIFY_ONLY, ERR_AUTH_FAILED. On any thread. */
    int (*sign)(const struct auth_signer *signer, const struct auth_who *who, struct bytes password_hash,
                struct arena *arena, char **token);
    /* Was this token, which `read` accepts, signed with this password hash? False for etcd's tokens, which do not say. */
    bool (*issued_for)(struct auth_signer *signer, struct bytes token, struct bytes password_hash);
};

struct auth {
    bool enabled;
    uint64_t revision; /* 1 = nothing was changed yet */
    struct auth_rows users, roles;
    size_t askers[AUTH_ASKERS]; /* where users stood among the rows when they were last looked for */
    struct auth_signer *signer; /* NULL: tokens are simple ones */
    struct tokens *tokens;      /* NULL: none are assigned here */
    uint64_t tokens_after;      /* those up to this serial number are of the time before authentication was enabled */
    struct auth_change changes[AUTH_CHANGES]; /* to be told (auth_take_change): a ring */
    size_t change_count, change_first;
    /* Where changes are stored: value.data NULL = the row goes. */
    void (*store)(void *store_arg, enum backend_table table, struct bytes name, struct bytes value);
    void *store_arg;
};

void auth_free(struct auth *auth);

/* Rows of the three tables at start, BACKEND_AUTH first: 0 or ERR_CORRUPT_DATA. */
int auth_load(struct auth *auth, enum backend_table table, struct bytes key, struct bytes value);

/* Applies one of the entries 1000 to 1204 as etcd does, and judges first who proposed it. 0, or the error for the
 * waiter. token: of an Authenticate entry, the one that its user has now (in the arena), "" if tokens are not of that
 * kind. */
struct auth_entry {
    const Etcdserverpb__InternalRaftRequest *request;
    uint64_t index, now_ms;
    struct arena *arena;
    char *token;
};
int auth_apply(struct auth *auth, struct auth_entry *entry);

/* The oldest of the last AUTH_CHANGES that nobody has taken yet, now the caller's. False: there is none. */
bool auth_take_change(struct auth *auth, struct auth_change *change);
void auth_change_free(struct auth_change *change);

/* --- who may do what ---------------------------------------------------------------------------------------------- */

/* Who asks, as of which revision of users and roles. {"", 0} = nobody has said who it is. */
struct auth_who {
    const char *name;
    uint64_t revision;
};

enum auth_right { AUTH_READ, AUTH_WRITE };

/* The key, or all of [key, end) ("\0": to the last). 0, also while authentication is off; ERR_USER_EMPTY,
 * ERR_AUTH_OLD_REVISION, ERR_PERMISSION_DENIED. */
int auth_permit(struct auth *auth, const struct auth_who *who, enum auth_right right, struct bytes key,
                struct bytes end);
/* Has this user the role `root`? 0, also while authentication is off; ERR_USER_EMPTY, ERR_USER_NOT_FOUND,
 * ERR_PERMISSION_DENIED. */
int auth_root(struct auth *auth, const struct auth_who *who);
/* May it see this user, or this role: itself, or one that it has? As auth_root otherwise. */
int auth_permit_user(struct auth *auth, const struct auth_who *who, const char *name);
int auth_permit_role(struct auth *auth, const struct auth_who *who, const char *role);

/* --- reading ------------------------------------------------------------------------------------------------------ */

/* All names of BACKEND_AUTH_USERS or BACKEND_AUTH_ROLES in byte order, as C strings in the arena. */
void auth_names(const struct auth *auth, enum backend_table table, struct arena *arena, char ***names, size_t *count);
/* 0, ERR_USER_NOT_FOUND or ERR_ROLE_NOT_FOUND. The row was readable when it came in. */
int auth_user(const struct auth *auth, const char *name, struct arena *arena, Authpb__User **user);
int auth_role(const struct auth *auth, const char *name, struct arena *arena, Authpb__Role **role);

/* --- tokens ------------------------------------------------------------------------------------------------------- */

/* Whose token this is, as clients send it, with or without "Bearer ". The name is a view that lives until the next entry
 * is applied. 0 or ERR_INVALID_AUTH_TOKEN. A JWT from before its user's deletion or current password gets
 * ERR_AUTH_OLD_REVISION, which is what etcd answers when such a token is used for keys. */
int auth_token(struct auth *auth, struct bytes token, uint64_t now_ms, struct auth_who *who);
/* Has this member assigned this simple token, and not forgotten it? It may be over all the same. */
bool auth_has_token(const struct auth *auth, struct bytes token);
/* What has happened to a user after an auth revision. AUTH_USER_DELETED includes a name that was created again. */
enum auth_user_change { AUTH_USER_SAME, AUTH_USER_NEW_PASSWORD, AUTH_USER_DELETED };
enum auth_user_change auth_user_change_since(const struct auth *auth, const char *name, uint64_t revision);
/* This generation follows that one: its tokens go on, but for those of users who are others now. */
void auth_take_tokens(struct auth *auth, struct auth *before);

#endif
