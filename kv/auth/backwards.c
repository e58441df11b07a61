/* Permission checks for inverted ranges (end before start). Such a range has no keys, yet etcd permits it to some
 * users and not to others, depending on the shape of its interval tree. All members must agree on a txn that
 * contains one, so this file builds a tree of the same shape: red-black (Cormen et al., chapter 13), ordered by
 * start and then end, with the permissions inserted in the order of the user's roles. */
#include "kv/auth/auth_impl.h"

struct auth_tree {
    struct auth_range range;
    struct auth_tree *parent, *child[2];
    bool red;
};

/* Rotates `node` down to this side. Its child on the other side takes its place. */
static void rotate(struct auth_tree **root, struct auth_tree *node, bool side)
{
    struct auth_tree *up = node->child[!side];
    node->child[!side] = up->child[side];
    if (up->child[side] != NULL) {
        up->child[side]->parent = node;
    }
    up->parent = node->parent;
    if (node->parent == NULL) {
        *root = up;
    } else {
        node->parent->child[node == node->parent->child[1]] = up;
    }
    up->child[side] = node;
    node->parent = up;
}

static void balance(struct auth_tree **root, struct auth_tree *node)
{
    while (node->parent != NULL && node->parent->red) {
        struct auth_tree *parent = node->parent, *above = parent->parent;
        bool side = parent == above->child[1];
        struct auth_tree *uncle = above->child[!side];
        above->red = true;
        if (uncle != NULL && uncle->red) {
            parent->red = uncle->red = false;
            node = above;
            continue;
        }
        if (node == parent->child[!side]) {
            rotate(root, parent, side);
            parent = node;
        }
        parent->red = false;
        rotate(root, above, !side);
        break;
    }
    (*root)->red = false;
}

static bool goes_right(const struct auth_range *new, const struct auth_range *there)
{
    int order = bytes_compare(new->key, there->key);
    return order > 0 || (order == 0 && !auth_ends_before(new->end, there->end));
}

struct auth_tree *auth_tree_new(const struct auth_range *ranges, size_t count, struct arena *arena)
{
    struct auth_tree *root = NULL, *nodes = arena_zalloc(arena, (count + 1) * sizeof *nodes);
    for (size_t i = 0; i < count; i++) {
        struct auth_tree *node = &nodes[i], **place = &root;
        node->range = ranges[i];
        node->red = true;
        while (*place != NULL) {
            node->parent = *place;
            place = &node->parent->child[goes_right(&node->range, &node->parent->range)];
        }
        *place = node;
        balance(&root, node);
    }
    return root;
}

bool auth_tree_allows(const struct auth_tree *node, struct bytes key, struct bytes end)
{
    if (node == NULL) {
        return false;
    }
    const struct auth_range *range = &node->range;
    if (bytes_compare(key, range->key) < 0) {
        return auth_tree_allows(node->child[0], key, end);
    }
    bool has_key = range->end.len == 0 || bytes_compare(key, range->end) < 0;
    return has_key || (bytes_compare(range->key, end) < 0 &&
                       (auth_tree_allows(node->child[0], key, end) || auth_tree_allows(node->child[1], key, end)));
}
