/* Validates a bbolt file in one forward pass. Each page is checked by the reader's own code. This file checks how the
 * pages fit together, from the leaves up. */
#include "snapshot/bbolt/stream_check.h"

#include "base/check.h"
#include "snapshot/bbolt/outline.h"
#include "snapshot/bbolt/reader_impl.h"
#include <stdlib.h>

/* Both limits bound the memory that a server can make the check use. Beyond them, the reader takes over. */
enum { MOST_SUBTREES = 1024, MOST_OVERFLOW = (64 << 20) / PAGE_BYTES };

/* A valid subtree whose parent has not arrived. */
struct subtree {
    uint64_t id;
    unsigned depth;            /* levels of branches */
    struct buffer first, last; /* its lowest and highest keys; both empty if it has none */
};

struct stream_check {
    enum stream_check_state state;
    struct snapshot_reader *reader; /* has no source: it is given one page at a time */
    uint64_t next_id;
    struct buffer partial; /* the start of a page whose rest has not arrived */
    /* A branch takes the place of its children, so the subtrees of one bucket stay in key order. */
    struct subtree subtrees[MOST_SUBTREES];
    size_t count;

    struct snapshot_visitor *visitor; /* may be NULL; the fields below are used only with it */
    uint64_t roots[SNAPSHOT_TABLES];
    size_t buckets; /* how many are complete */
};

struct stream_check *stream_check_new(void)
{
    struct stream_check *c = mem_zalloc(sizeof *c);
    c->reader = snapshot_reader_new(NULL, false);
    return c;
}

void stream_check_visit(struct stream_check *c, struct snapshot_visitor *visitor)
{
    c->visitor = visitor;
}

uint64_t stream_check_offset(const struct stream_check *c)
{
    return c->next_id * PAGE_BYTES;
}

static void subtree_free(struct subtree *tree)
{
    buffer_free(&tree->first);
    buffer_free(&tree->last);
}

void stream_check_free(struct stream_check *c)
{
    if (c == NULL) {
        return;
    }
    for (size_t i = 0; i < c->count; i++) {
        subtree_free(&c->subtrees[i]);
    }
    snapshot_reader_free(c->reader);
    buffer_free(&c->partial);
    free(c);
}

/* --- the visitor -------------------------------------------------------------------------------------------------- */

static struct bytes bucket_name(size_t bucket)
{
    return bytes_str(backend_table_name(snapshot_tables[bucket]));
}

/* Call it after each valid page but the root. Tells the visitor if the next page starts a bucket. */
static bool follow_outline(struct stream_check *c, struct bytes page)
{
    if (c->next_id == 0) {
        if (!outline_is_present(page.data)) {
            return false;
        }
        outline_get(page.data, c->roots);
    } else if (c->next_id != c->roots[c->buckets]) {
        return true;
    } else if (c->count != ++c->buckets) {
        return false;
    }
    return c->buckets == SNAPSHOT_TABLES || c->visitor->bucket(c->visitor, bucket_name(c->buckets)) == 0;
}

/* A visitor relies on the order of keys, so that check cannot wait for the leaf's parent. */
static bool visit_row(struct stream_check *c, struct bytes key, struct bytes value)
{
    const struct subtree *leaf = &c->subtrees[c->count - 1];
    if (leaf->first.len == 0 && c->count > c->buckets + 1) {
        const struct bytes before = buffer_bytes(&leaf[-1].last);
        if (before.len == 0 || bytes_compare(before, key) >= 0) {
            return false;
        }
    }
    return c->visitor->row(c->visitor, key, value) == 0;
}

/* Did the visitor get exactly the records that the root lists under this name? */
static bool was_visited(const struct stream_check *c, size_t bucket, struct bytes name)
{
    return c->subtrees[bucket].id == c->roots[bucket] && bytes_equal(name, bucket_name(bucket));
}

/* --- pages -------------------------------------------------------------------------------------------------------- */

/* Both meta pages must describe the same file, so it does not matter which one a reader chooses. */
static bool take_meta(struct stream_check *c, struct bytes page)
{
    struct page_meta meta;
    if (page.len != PAGE_BYTES || page_meta_get(page.data, &meta) != NULL) {
        return false;
    }
    if (c->next_id == 0) {
        c->reader->meta = meta;
    }
    return meta.page_bytes == PAGE_BYTES && meta.freelist == PAGE_NO_FREELIST && meta.root >= 2 &&
           meta.root < meta.high_water && meta.root == c->reader->meta.root &&
           meta.high_water == c->reader->meta.high_water;
}

static bool take_leaf(struct stream_check *c, struct bytes page)
{
    struct snapshot_reader *r = c->reader;
    if (c->count == MOST_SUBTREES || reader_tree_open_leaf(r, &r->bucket, page, c->next_id * PAGE_BYTES) != 0) {
        return false;
    }
    struct subtree *leaf = &c->subtrees[c->count++];
    *leaf = (struct subtree){.id = c->next_id};
    struct bytes key, value;
    bool is_bucket;
    uint64_t offset;
    int more;
    while ((more = reader_tree_next(r, &r->bucket, &key, &value, &is_bucket, &offset)) == 1 && !is_bucket) {
        if (c->visitor != NULL && !visit_row(c, key, value)) {
            return false;
        }
        if (leaf->first.len == 0) {
            buffer_append(&leaf->first, key.data, key.len);
        }
    }
    if (leaf->first.len > 0) {
        buffer_append(&leaf->last, r->bucket.last.data, r->bucket.last.len);
    }
    return more == 0;
}

/* Are these subtrees the branch's children, each starting at its key and ending before the next one's? */
static bool are_children(const struct reader_branch *branch, const struct subtree *trees)
{
    for (unsigned i = 0; i < branch->count; i++) {
        struct bytes key = reader_branch_key(branch, i);
        if (trees[i].id != reader_branch_child(branch, i) || !bytes_equal(key, buffer_bytes(&trees[i].first)) ||
            (i > 0 && bytes_compare(buffer_bytes(&trees[i - 1].last), key) >= 0)) {
            return false;
        }
    }
    return true;
}

static bool take_branch(struct stream_check *c, struct bytes page)
{
    struct reader_branch *branch = &c->reader->bucket.branches[0];
    if (reader_branch_open(c->reader, branch, page, c->next_id * PAGE_BYTES) != 0) {
        return false;
    }
    size_t at = c->buckets, count = branch->count;
    while (at < c->count && c->subtrees[at].id != reader_branch_child(branch, 0)) {
        at++;
    }
    struct subtree *children = c->subtrees + at;
    if (count > c->count - at || !are_children(branch, children)) {
        return false;
    }
    struct subtree parent = {.id = c->next_id, .first = children[0].first, .last = children[count - 1].last};
    children[0].first = children[count - 1].last = (struct buffer){0};
    for (size_t i = 0; i < count; i++) {
        parent.depth = children[i].depth < parent.depth ? parent.depth : children[i].depth + 1;
        subtree_free(&children[i]);
    }
    children[0] = parent;
    memmove(children + 1, children + count, (c->count - at - count) * sizeof *children);
    c->count -= count - 1;
    return parent.depth <= READER_DEPTH;
}

/* The root is a leaf that names each remaining subtree as a bucket. */
static bool take_root(struct stream_check *c, struct bytes page)
{
    struct snapshot_reader *r = c->reader;
    if (reader_tree_open_leaf(r, &r->root, page, c->next_id * PAGE_BYTES) != 0 || r->root.leaf.count != c->count) {
        return false;
    }
    for (size_t i = 0; i < c->count; i++) {
        struct bytes name, value;
        bool is_bucket;
        uint64_t offset;
        if (reader_tree_next(r, &r->root, &name, &value, &is_bucket, &offset) != 1 || !is_bucket ||
            value.len < PAGE_BUCKET || get_le64(value.data) != c->subtrees[i].id ||
            (c->visitor != NULL && !was_visited(c, i, name))) {
            return false;
        }
    }
    return true;
}

static void take_page(struct stream_check *c, struct bytes page)
{
    const struct page_meta *meta = &c->reader->meta;
    struct page_head head = page_head_get(page.data);
    uint64_t end = c->next_id + page.len / PAGE_BYTES;
    bool valid = false, is_root = c->next_id >= 2 && c->next_id == meta->root;
    if (c->visitor != NULL && is_root != (c->buckets == SNAPSHOT_TABLES)) {
        c->state = STREAM_CHECK_UNKNOWN;
        return;
    }
    if (c->next_id < 2) {
        valid = take_meta(c, page);
    } else if (is_root) {
        valid = head.flags == PAGE_LEAF && end == meta->high_water && take_root(c, page);
    } else if (end <= meta->root) {
        valid = head.flags == PAGE_LEAF ? take_leaf(c, page) : head.flags == PAGE_BRANCH && take_branch(c, page);
    }
    valid = valid && (c->visitor == NULL || is_root || follow_outline(c, page));
    c->next_id = valid ? end : c->next_id;
    c->state = !valid ? STREAM_CHECK_UNKNOWN : is_root ? STREAM_CHECK_VALID : STREAM_CHECK_MORE;
}

/* --- splitting the input into pages ------------------------------------------------------------------------------- */

/* The length of the page that starts with these bytes: PAGE_HEAD while its header is incomplete, 0 if it is invalid. */
static size_t page_length(const struct stream_check *c, struct bytes start)
{
    if (start.len < PAGE_HEAD) {
        return PAGE_HEAD;
    }
    struct page_head head = page_head_get(start.data);
    /* No reader can take over from a visitor, so the reader's own limit applies. */
    const uint64_t most_overflow = c->visitor != NULL ? c->reader->meta.high_water - c->next_id : MOST_OVERFLOW;
    return head.id == c->next_id && head.overflow <= most_overflow ? ((size_t)head.overflow + 1) * PAGE_BYTES : 0;
}

enum stream_check_state stream_check_feed(struct stream_check *c, struct bytes data)
{
    while (c->state == STREAM_CHECK_MORE && data.len > 0) {
        size_t len = page_length(c, c->partial.len > 0 ? buffer_bytes(&c->partial) : data);
        size_t missing = len - c->partial.len, taken = missing < data.len ? missing : data.len;
        if (len == 0) {
            c->state = STREAM_CHECK_UNKNOWN;
        } else if (taken == len) {
            take_page(c, bytes_of(data.data, len));
        } else {
            buffer_append(&c->partial, data.data, taken);
            if (c->partial.len == len && len > PAGE_HEAD) {
                take_page(c, buffer_bytes(&c->partial));
                c->partial.len = 0;
            }
        }
        data = bytes_skip(data, taken);
    }
    return c->state;
}
