/* Raft entries in a script (script.h). Each of these words is one entry, and WORD*N{...} is N of them:
 *
 *     request{put{key=a}}    an InternalRaftRequest
 *     conf{node_id=4 ...}    a ConfChange
 *     confv2{...}            a ConfChangeV2
 *     v2{method=PUT ...}     a request to etcd's v2 store
 *
 * `request{}` is the empty entry, and `request{raw=...}` has any bytes. */
#ifndef TESTS_SUPPORT_SCRIPT_ENTRY_H
#define TESTS_SUPPORT_SCRIPT_ENTRY_H

#include "raft/types.h"
#include "tests/support/script.h"

struct script_entry {
    enum raft_entry_type type;
    struct bytes data;
};

#define SCRIPT_ENTRIES_MAX 128

/* The entries among the words of a line. Returns their number. */
size_t script_entries(struct script *script, struct bytes line, struct script_entry out[SCRIPT_ENTRIES_MAX]);
/* Appends a space and a random entry. */
void script_generate_entry(const struct script_vocabulary *vocabulary, struct random *random, struct buffer *out);

/* For the target's vocabulary, which must have the variable $rev. */
/* clang-format off */
#define SCRIPT_ENTRY_POOLS                                                                                             \
    {"key", "a a b c k$i k1 \\x00 x*0 x*600"},                                                                         \
    {"range_end", "x*0 x*0 b l \\x00"},                                                                                \
    {"revision", "0 1 2 $rev $rev-1 $rev+1 -1 9223372036854775807"},                                                   \
    {"ID lease", "0 1 1 2 -1 $id"},                                                                                    \
    {"name user role username", "root root root u u r x*0 \\xff x*600 x*32769"},                                       \
    {"password hashedPassword", "x*0 x*0 aGFzaA== p"},                                                                 \
    {"ver val", "3.7.0 3.7.0 3.6.0 3.5.0 3.0.0 0.0 2.999999999.0 3.8.0 x x*600 {\"name\":\"n\",\"clientURLs\":[\"u\"]}"}, \
    {"method", "PUT PUT POST DELETE SYNC x"},                                                                          \
    {"path", "/0/version /0/members/1/attributes /0/members/2/attributes /1/key"},                                     \
    {"member_ID memberID node_id", "1 2 3 4 0"}
/* clang-format on */

#endif
