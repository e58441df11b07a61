/* The auth store: users, roles, permissions and tokens (mvcc.md "Auth", backend.md "auth", "authUsers", "authRoles").
 * Only log entries change it, so it is the same on every member. All permission checks go through it:
 *
 *     struct auth_who who = {.name = "alice", .revision = auth->revision};
 *     error = auth_permit(auth, &who, AUTH_READ, key, range_end);
 *
 * The permissions of a user's roles are merged into ranges at the first check, and cached until users or roles change.
 * Core thread only. */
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

/* The outcome of an entry that changes users or roles, for the server to log. */
struct auth_change {
    struct shared *request;        /* an InternalRaftRequest */
    struct shared *before, *after; /* the affected user's record; NULL if that user does not exist */
    enum {
        AUTH_CHANGED,
        AUTH_IGNORED,
        AUTH_REFUSED
    } outcome; /* ignored: nothing to change; refused: ERR_INVALID_AUTH_MGMT */
};

struct auth_row {
    struct shared *name, *value; /* value: authpb.User or authpb.Role */
    /* The remaining fields are for users only. */
    struct auth_rights *rights; /* cached permissions as of rights_revision; NULL = none yet */
    uint64_t rights_revision;
    uint64_t tokens_after; /* tokens up to this serial number predate its password, and are invalid */
    /* The auth revisions that created the user and set its password. The backend does not store them. So after a start
     * or a snapshot they are upper bounds (`estimated`): the revision at which the record was loaded. */
    uint64_t created_revision, password_revision;
    bool estimated;
};

/* Sorted by name. */
struct auth_rows {
    struct auth_row *items;
    size_t count, capacity;
};

/* Signs and verifies self-contained tokens (--auth-token=jwt). The server implements this. */
struct auth_who;
struct auth_signer {
    /* Verifies a token, like auth_token. The name is valid until the next call. Core thread. */
    int (*read)(struct auth_signer *signer, struct bytes token, struct auth_who *who);
    /* A new token, in the arena. 0, ERR_VERIFY_ONLY, ERR_AUTH_FAILED. On any thread. */
    int (*sign)(const struct auth_signer *signer, const struct auth_who *who, struct bytes password_hash,
                struct arena *arena, char **token);
    /* Was this token, which `read` accepts, issued for this password hash? False for etcd's tokens, which omit it. */
    bool (*issued_for)(struct auth_signer *signer, struct bytes token, struct bytes password_hash);
};

struct auth {
    bool enabled;
    uint64_t revision; /* 1 = nothing was changed yet */
    struct auth_rows users, roles;
    size_t askers[AUTH_ASKERS];               /* a cache of recent users' positions in `users` */
    struct auth_signer *signer;               /* NULL = simple tokens are used */
    struct tokens *tokens;                    /* the simple tokens; NULL if tokens are signed */
    uint64_t tokens_after;                    /* tokens up to this serial number predate the enabling of auth */
    struct auth_change changes[AUTH_CHANGES]; /* a ring of changes for auth_take_change */
    size_t change_count, change_first;
    /* Writes a change to the backend. value.data == NULL deletes the record. */
    void (*store)(void *store_arg, enum backend_table table, struct bytes name, struct bytes value);
    void *store_arg;
};

void auth_free(struct auth *auth);

/* Loads a record of one of the three auth tables at startup, BACKEND_AUTH first: 0 or ERR_CORRUPT_DATA. */
int auth_load(struct auth *auth, enum backend_table table, struct bytes key, struct bytes value);

/* Authorizes and applies an auth request (fields 1000 to 1204) as etcd does. Returns 0, or the error for the client.
 * For Authenticate, `token` gets the new simple token (in the arena), or "" if tokens are signed. */
struct auth_entry {
    const Etcdserverpb__InternalRaftRequest *request;
    uint64_t index, now_ms;
    struct arena *arena;
    char *token;
};
int auth_apply(struct auth *auth, struct auth_entry *entry);

/* Passes the oldest queued change to the caller. Only the last AUTH_CHANGES are kept. False if there is none. */
bool auth_take_change(struct auth *auth, struct auth_change *change);
void auth_change_free(struct auth_change *change);

/* --- permissions -------------------------------------------------------------------------------------------------- */

/* The calling user, and the auth revision at which it was identified. {"", 0} = anonymous. */
struct auth_who {
    const char *name;
    uint64_t revision;
};

enum auth_right { AUTH_READ, AUTH_WRITE };

/* Checks access to the key, or to all of [key, end) ("\0": to the last key). Returns 0, as it always does while auth is
 * disabled, or ERR_USER_EMPTY, ERR_AUTH_OLD_REVISION or ERR_PERMISSION_DENIED. */
int auth_permit(struct auth *auth, const struct auth_who *who, enum auth_right right, struct bytes key,
                struct bytes end);
/* Checks that the user has the role `root`. Returns 0, as it always does while auth is disabled, or ERR_USER_EMPTY,
 * ERR_USER_NOT_FOUND or ERR_PERMISSION_DENIED. */
int auth_root(struct auth *auth, const struct auth_who *who);
/* A user may read its own user record and its own roles. For any other, these return the result of auth_root. */
int auth_permit_user(struct auth *auth, const struct auth_who *who, const char *name);
int auth_permit_role(struct auth *auth, const struct auth_who *who, const char *role);

/* --- reading ------------------------------------------------------------------------------------------------------ */

/* All names of BACKEND_AUTH_USERS or BACKEND_AUTH_ROLES in byte order, as C strings in the arena. */
void auth_names(const struct auth *auth, enum backend_table table, struct arena *arena, char ***names, size_t *count);
/* Decode a user or a role into the arena. 0, ERR_USER_NOT_FOUND or ERR_ROLE_NOT_FOUND. */
int auth_user(const struct auth *auth, const char *name, struct arena *arena, Authpb__User **user);
int auth_role(const struct auth *auth, const char *name, struct arena *arena, Authpb__Role **role);

/* --- tokens ------------------------------------------------------------------------------------------------------- */

/* Identifies a token's user; the token may start with "Bearer ". The name is valid until the next entry is applied. 0
 * or ERR_INVALID_AUTH_TOKEN. A JWT from before its user's deletion or current password gets ERR_AUTH_OLD_REVISION,
 * which etcd returns when such a token is used for keys. */
int auth_token(struct auth *auth, struct bytes token, uint64_t now_ms, struct auth_who *who);
/* Does this member still have this simple token in its table? The token may nevertheless be expired or revoked. */
bool auth_has_token(const struct auth *auth, struct bytes token);
/* What has happened to a user after an auth revision. AUTH_USER_DELETED includes a name that was created again. */
enum auth_user_change { AUTH_USER_SAME, AUTH_USER_NEW_PASSWORD, AUTH_USER_DELETED };
enum auth_user_change auth_user_change_since(const struct auth *auth, const char *name, uint64_t revision);
/* Takes over the previous generation's tokens, and revokes those of users whose password has changed. */
void auth_take_tokens(struct auth *auth, struct auth *before);

#endif
