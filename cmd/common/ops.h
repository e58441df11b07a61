/* Builds requests from the arguments of put, get and del, both on the command line and in the lines of a
 * transaction. */
#ifndef CMD_COMMON_OPS_H
#define CMD_COMMON_OPS_H

#include "base/cli/cli.h"
#include "kv/rpc.pb-c.h"
#include <stdio.h>

/* Each function builds a request in the call's arena from its flags and arguments. Returns 0, or prints an error and
 * returns an exit status. */
int ops_get(struct cli_call *call, Etcdserverpb__RangeRequest *out);
/* Reads a missing value from `input`. If `input` is NULL, a missing value is an error. */
int ops_put(struct cli_call *call, FILE *input, Etcdserverpb__PutRequest *out);
int ops_delete(struct cli_call *call, Etcdserverpb__DeleteRangeRequest *out);

/* Warns about extra command-line arguments, which are ignored as in etcdctl. */
void ops_warn_extra_args(const struct cli_call *call, int most);

/* Parses --consistency, "l" or "s". Returns 0, or prints an error and returns an exit status. */
int ops_consistency(const struct cli_call *call, bool *serializable);

/* Returns the range end for a prefix, or "\0" if the range is unbounded. */
ProtobufCBinaryData ops_prefix_end(struct arena *arena, ProtobufCBinaryData prefix);

/* The words of a line. `texts` holds C strings, which stop at an embedded NUL; `bytes` holds the complete words. */
struct ops_words {
    char **texts; /* NULL-terminated */
    struct bytes *bytes;
    const char **starts; /* where each begins in the line */
    int count;
};

/* Splits a line into words: "double quoted" with Go's escapes, 'single quoted', or up to the next space. Returns
 * NULL, or an error message for an invalid quoted word. */
const char *ops_split(struct arena *arena, const char *line, struct ops_words *out);
/* Like Go's strconv.Unquote, for the double-quoted or backquoted string at *cursor. Advances *cursor past it. */
bool ops_unquote(struct arena *arena, const char **cursor, struct bytes *out);

/* Parses one comparison, such as mod("key") > "0". Returns 0, or prints an error and returns an exit status. */
int ops_compare(struct arena *arena, const char *line, Etcdserverpb__Compare *out);
/* Parses one operation: put, get or del, with flags. Extra arguments are rejected: they are probably part of an
 * unquoted value, which would otherwise be stored truncated. */
int ops_request(struct cli_call *call, const char *line, Etcdserverpb__RequestOp *out);

#endif
