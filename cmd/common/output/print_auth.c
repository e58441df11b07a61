/* Prints users, roles and permissions in the formats that etcdctl supports for each. */
#include "base/pb/pb_bytes.h"
#include "base/text/gotext.h"
#include "cmd/common/output/print.h"

int printer_auth_status(struct printer *p, const Etcdserverpb__AuthStatusResponse *r)
{
    if (p->format != PRINT_SIMPLE) {
        return print_encoded(p, &r->base);
    }
    buffer_printf(&p->out, "Authentication Status: %s\nAuthRevision: %llu\n", r->enabled ? "true" : "false",
                  (unsigned long long)r->authrevision);
    return 0;
}

int printer_auth_change(struct printer *p, const char *done, const ProtobufCMessage *message,
                        const Etcdserverpb__ResponseHeader *header)
{
    if (p->format == PRINT_SIMPLE) {
        buffer_printf(&p->out, "%s\n", done);
    } else if (p->format == PRINT_FIELDS) {
        print_fields_header(p, header);
    } else {
        return print_encoded(p, message);
    }
    return 0;
}

int printer_user(struct printer *p, const char *name, const Etcdserverpb__AuthUserGetResponse *r)
{
    if (p->format != PRINT_SIMPLE) {
        return print_encoded(p, &r->base);
    }
    buffer_printf(&p->out, "User: %s\nRoles:", name);
    for (size_t i = 0; i < r->n_roles; i++) {
        buffer_printf(&p->out, " %s", r->roles[i]);
    }
    buffer_printf(&p->out, "\n");
    return 0;
}

static void print_lines(struct printer *p, char *const *names, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        buffer_printf(&p->out, "%s\n", names[i]);
    }
}

int printer_users(struct printer *p, const Etcdserverpb__AuthUserListResponse *r)
{
    if (p->format != PRINT_SIMPLE) {
        return print_encoded(p, &r->base);
    }
    print_lines(p, r->users, r->n_users);
    return 0;
}

int printer_roles(struct printer *p, const Etcdserverpb__AuthRoleListResponse *r)
{
    if (p->format == PRINT_SIMPLE) {
        print_lines(p, r->roles, r->n_roles);
    } else if (p->format == PRINT_FIELDS) {
        print_fields_header(p, r->header);
        buffer_printf(&p->out, "\"Roles\" :");
        for (size_t i = 0; i < r->n_roles; i++) {
            buffer_printf(&p->out, " ");
            gotext_quote(&p->out, bytes_str(r->roles[i]));
        }
        buffer_printf(&p->out, "\n");
    } else {
        return print_encoded(p, &r->base);
    }
    return 0;
}

/* --- permissions -------------------------------------------------------------------------------------------------- */

static void append(struct printer *p, const char *before, struct bytes text)
{
    buffer_printf(&p->out, "%s", before);
    buffer_append(&p->out, text.data, text.len);
}

/* Prints a permission's range: "foo", "[a, c)", "[pre/, pre0) (prefix pre/)" or "[z, <open ended>". */
static void print_range(struct printer *p, const Authpb__Permission *permission)
{
    struct bytes key = pb_bytes(permission->key), end = pb_bytes(permission->range_end);
    if (end.len == 0) {
        append(p, "\t", key);
        buffer_printf(&p->out, "\n");
        return;
    }
    append(p, "\t[", key);
    if (bytes_equal(end, bytes_of("", 1))) {
        buffer_printf(&p->out, ", <open ended>");
    } else {
        append(p, ", ", end);
        buffer_printf(&p->out, ")");
    }
    if (key.len > 0 && bytes_equal(arena_prefix_end(p->arena, key), end)) {
        append(p, " (prefix ", key);
        buffer_printf(&p->out, ")");
    }
    buffer_printf(&p->out, "\n");
}

static void print_ranges(struct printer *p, const Etcdserverpb__AuthRoleGetResponse *r, int type)
{
    buffer_printf(&p->out, type == AUTHPB__PERMISSION__TYPE__READ ? "KV Read:\n" : "KV Write:\n");
    for (size_t i = 0; i < r->n_perm; i++) {
        int given = (int)r->perm[i]->permtype;
        if (given == type || given == AUTHPB__PERMISSION__TYPE__READWRITE) {
            print_range(p, r->perm[i]);
        }
    }
}

static void print_fields(struct printer *p, const Etcdserverpb__AuthRoleGetResponse *r)
{
    static const char *const types[] = {"READ", "WRITE", "READWRITE"};
    print_fields_header(p, r->header);
    for (size_t i = 0; i < r->n_perm; i++) {
        const Authpb__Permission *permission = r->perm[i];
        unsigned type = (unsigned)permission->permtype;
        buffer_printf(&p->out, "\"PermType\" :  %s\n", type < 3 ? types[type] : arena_printf(p->arena, "%u", type));
        print_fields_text(p, "Key", pb_bytes(permission->key));
        print_fields_text(p, "RangeEnd", pb_bytes(permission->range_end));
    }
}

int printer_role(struct printer *p, const char *name, const Etcdserverpb__AuthRoleGetResponse *r)
{
    if (p->format == PRINT_FIELDS) {
        print_fields(p, r);
        return 0;
    }
    if (p->format != PRINT_SIMPLE) {
        return print_encoded(p, &r->base);
    }
    buffer_printf(&p->out, "Role %s\n", name);
    if (strcmp(name, "root") == 0 && r->n_perm == 0) { /* root has all permissions implicitly */
        buffer_printf(&p->out, "KV Read:\n\t[, <open ended>\nKV Write:\n\t[, <open ended>\n");
        return 0;
    }
    print_ranges(p, r, AUTHPB__PERMISSION__TYPE__READ);
    print_ranges(p, r, AUTHPB__PERMISSION__TYPE__WRITE);
    return 0;
}
