/* The txn command: reads comparisons and operations from standard input and sends them as one request.
 *
 * Nothing is sent unless all input is valid. On a terminal, the user is prompted to re-enter an invalid line. For a
 * file or a pipe, the error gives the line number. */
#include "cmd/common/lines.h"
#include "cmd/common/ops.h"
#include "cmd/common/session.h"
#include "cmd/kedgectl/commands/verbs.h"
#include <stdlib.h>

struct messages {
    void **items;
    size_t count, capacity;
};

static void *add(struct arena *arena, struct messages *list, size_t size)
{
    if (list->count == list->capacity) {
        list->capacity = list->capacity == 0 ? 8 : list->capacity * 2;
        void **more = arena_alloc(arena, list->capacity * sizeof *more);
        if (list->count > 0) {
            memcpy(more, list->items, list->count * sizeof *more);
        }
        list->items = more;
    }
    return list->items[list->count++] = arena_zalloc(arena, size);
}

struct input {
    struct cli_call *call;
    struct lines lines;
    size_t operations;
};

static int take_compare(struct input *in, const char *line, struct messages *out)
{
    struct arena *arena = &in->call->arena;
    return ops_compare(arena, line, add(arena, out, sizeof(Etcdserverpb__Compare)));
}

static int take_request(struct input *in, const char *line, struct messages *out)
{
    int status = ops_request(in->call, line, add(&in->call->arena, out, sizeof(Etcdserverpb__RequestOp)));
    in->operations += status == 0;
    return status;
}

/* EOF also ends the lists, if there is at least one operation. On a terminal, EOF aborts the transaction. */
static int end_of_input(const struct input *in)
{
    bool ended = strcmp(in->lines.wrong, "EOF") == 0;
    return ended && in->operations > 0 && !in->lines.typed ? 0 : cli_fail(CLI_INVALID_INPUT, "%s", in->lines.wrong);
}

static void prompt(const struct input *in, const char *text)
{
    bool asked_for = cli_bool(in->call, "interactive");
    if (asked_for || in->lines.typed) {
        fprintf(asked_for ? stdout : stderr, "%s\n", text);
        fflush(stdout);
    }
}

/* Reads lines up to an empty one. */
static int read_list(struct input *in, const char *title,
                     int (*take)(struct input *in, const char *line, struct messages *out), struct messages *out)
{
    char *line;
    prompt(in, title);
    while ((line = lines_next(&in->lines)) != NULL && *line != '\0') {
        int status = take(in, line, out);
        if (status != 0) {
            out->count--;
            lines_report_position(&in->lines, line);
        }
        free(line);
        if (status != 0 && !in->lines.typed) {
            return status;
        }
    }
    free(line);
    return line == NULL ? end_of_input(in) : 0;
}

static int read_txn(struct cli_call *call, Etcdserverpb__TxnRequest *request)
{
    struct messages compares = {0}, success = {0}, failure = {0};
    struct input in = {.call = call};
    lines_begin(&in.lines);
    int status = read_list(&in, "compares:", take_compare, &compares);
    status = status != 0 ? status : read_list(&in, "success requests (get, put, del):", take_request, &success);
    status = status != 0 ? status : read_list(&in, "failure requests (get, put, del):", take_request, &failure);
    if (status == 0) {
        lines_warn_unread(&in.lines);
    }
    request->compare = (Etcdserverpb__Compare **)compares.items;
    request->n_compare = compares.count;
    request->success = (Etcdserverpb__RequestOp **)success.items;
    request->n_success = success.count;
    request->failure = (Etcdserverpb__RequestOp **)failure.items;
    request->n_failure = failure.count;
    return status;
}

int verb_txn(struct cli_call *call)
{
    struct session s;
    Etcdserverpb__TxnRequest request = ETCDSERVERPB__TXN_REQUEST__INIT;
    Etcdserverpb__TxnResponse *response;
    if (call->arg_count != 0) {
        return cli_fail(CLI_BAD_ARGS, "txn command does not accept argument");
    }
    int status = session_open(&s, call);
    if (status != 0) {
        return status;
    }
    status = read_txn(call, &request);
    if (status != 0) {
        return session_end(&s, status);
    }
    struct session_call what = {KV_TXN, false, 0};
    const char *error = session_unary(&s, &what, &request.base, &etcdserverpb__txn_response__descriptor,
                                      (ProtobufCMessage **)&response);
    return session_end(&s, error != NULL ? cli_fail(CLI_ERROR, "%s", error) : printer_txn(&s.printer, response));
}
