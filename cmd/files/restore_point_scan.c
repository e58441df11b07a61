/* Reads the changes in the file of a restore point. */
#include "base/error.h"
#include "base/text/redact.h"
#include "cmd/files/restore_point.h"
#include "snapshot/input.h"

#define STEP_ROWS 100000

struct scan {
    struct snapshot_visitor visitor; /* must be the first field */
    struct kv_validation *content;
    enum backend_table table; /* BACKEND_TABLES = an unknown bucket */
    int64_t to;
    restore_point_visitor *visit;
    void *arg;
};

static int visit_bucket(struct snapshot_visitor *visitor, struct bytes name)
{
    struct scan *r = (struct scan *)visitor;
    r->table = BACKEND_TABLES;
    for (unsigned k = 0; k < SNAPSHOT_TABLES; k++) {
        if (bytes_equal(name, bytes_str(backend_table_name(snapshot_tables[k])))) {
            r->table = snapshot_tables[k];
        }
    }
    return 0;
}

static int visit_row(struct snapshot_visitor *visitor, struct bytes name, struct bytes value)
{
    struct scan *r = (struct scan *)visitor;
    struct revision at;
    struct row_fields fields;
    bool gone;
    int error = r->table == BACKEND_TABLES ? 0 : kv_validation_row(r->content, r->table, name, value);
    if (error != 0 || r->table != BACKEND_KEY) {
        return error;
    }
    if (row_revision_get(name, &at, &gone) != 0 || row_decode(value, &fields) != 0) {
        return ERR_CORRUPT_DATA;
    }
    bool bump = fields.key.len == 0; /* a record that a restore added to bump the revision */
    if (!bump && at.main <= r->to) {
        r->visit(r->arg, at.main, gone, &fields);
    }
    return 0;
}

int restore_point_scan(struct cli_call *call, const struct restore_point *past, restore_point_visitor *visit, void *arg,
                       struct kv_validation_facts *facts)
{
    struct scan scan = {.visitor = {.bucket = visit_bucket, .row = visit_row},
                        .content = kv_validation_new(),
                        .table = BACKEND_TABLES,
                        .to = past->at_revision == 0 ? INT64_MAX : past->at_revision,
                        .visit = visit,
                        .arg = arg};
    struct snapshot_input *input;
    int result = snapshot_input_open(past->file, NULL, past->keys, true, &input);
    snapshot_input_map(input);
    result = result == 0 ? SNAPSHOT_MORE : result;
    while (result == SNAPSHOT_MORE) {
        result = snapshot_input_step(input, &scan.visitor, STEP_ROWS);
    }
    kv_validation_facts(scan.content, facts);
    const char *reason = snapshot_input_reason(input);
    if (result < 0 && *reason == '\0') {
        reason = arena_printf(&call->arena, "%s: %s", redact_url(&call->arena, past->file),
                              kv_validation_reason(scan.content));
    }
    int status = result >= 0 ? CLI_OK : cli_fail(CLI_ERROR, "%s", reason);
    snapshot_input_close(input);
    kv_validation_free(scan.content);
    return status;
}
