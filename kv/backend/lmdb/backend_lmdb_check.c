/* Verifies a backend file: runs lmdb_check with kedge's tables and record checksums. */
#include "base/check.h"
#include "base/error.h"
#include "base/os/read_error.h"
#include "kv/backend/lmdb/backend_lmdb_impl.h"
#include "kv/backend/lmdb/backend_lmdb_rows.h"
#include "kv/backend/lmdb/lmdb_file.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

static bool given_up(const atomic_bool *give_up)
{
    return give_up != NULL && atomic_load_explicit(give_up, memory_order_relaxed);
}

static const char *table_name(unsigned table)
{
    return backend_table_name((enum backend_table)table);
}

/* The context of the record check. */
struct check {
    struct bytes contents;
    struct lmdb_check *out;
    const atomic_bool *give_up;
    struct lmdb_rows *rows; /* receives the records of table `key`; may be NULL */
    uint64_t record_bytes;
};

/* arg: a struct check, or NULL. */
static bool row_is_whole(void *arg, unsigned table, struct bytes key, struct bytes stored)
{
    struct check *check = arg;
    struct bytes value;
    if (!lmdb_row_open((enum backend_table)table, key, stored, &value)) {
        return false;
    }
    if (check != NULL && table == BACKEND_KEY) {
        check->record_bytes += lmdb_record_bytes(key.len, stored.len);
        if (check->rows != NULL) {
            lmdb_rows_give(check->rows, key, value);
        }
    }
    return check == NULL || !given_up(check->give_up);
}

const struct lmdb_check_tables *lmdb_tables(void)
{
    static const struct lmdb_check_tables tables = {.count = BACKEND_TABLES, .name = table_name, .row = row_is_whole};
    return &tables;
}

static int check_failed_to_read(struct lmdb_check *out)
{
    int error = errno;
    *out = (struct lmdb_check){.class = LMDB_CHECK_CUT};
    snprintf(out->reason, sizeof out->reason, "cannot read: %s", strerror(error));
    return read_error_code(error);
}

/* Loads the whole file up front. Faulting the pages in one by one would be many times slower, and an unreadable page
 * would raise a signal instead of returning an error. */
static int populate(uint8_t *map, size_t len, const struct backend_lmdb_config *config, struct lmdb_check *out)
{
    size_t broken = lmdb_populate(map, len, config->beside_others, config->give_up);
    if (broken == SIZE_MAX) {
        return 0;
    }
    errno = EIO;
    int error = check_failed_to_read(out);
    out->offset = broken;
    return error;
}

/* A larger file is read page by page, because loading its end would evict its beginning. */
static bool fits_memory(size_t len)
{
    return len < lmdb_cache_bytes();
}

static int check_contents(void *arg, struct lmdb_rows *rows)
{
    struct check *check = arg;
    struct lmdb_check_tables tables = *lmdb_tables();
    check->rows = rows;
    tables.arg = check;
    return lmdb_check_contents(check->contents, &tables, check->out);
}

static int check_whole(struct bytes contents, const struct backend_lmdb_config *config, struct lmdb_check *out)
{
    struct check check = {.contents = contents, .out = out, .give_up = config->give_up};
    int error =
        config->rows == NULL ? check_contents(&check, NULL) : lmdb_rows_run(check_contents, &check, config->rows);
    out->record_bytes = check.record_bytes;
    return given_up(config->give_up) ? ERR_STOPPED : error;
}

static int check_mapped(uint8_t *map, size_t len, const struct backend_lmdb_config *config, struct lmdb_check *out)
{
    struct bytes contents = bytes_of(map, len);
    if (config->unchecked) {
        return lmdb_check_metas(contents, out);
    }
    if (config->check_later_above != 0 && len > config->check_later_above) {
        return lmdb_check_without(contents, lmdb_tables(), BACKEND_KEY, out);
    }
    int error = fits_memory(len) ? populate(map, len, config, out) : 0;
    return error != 0 ? error : check_whole(contents, config, out);
}

int lmdb_check_file(int fd, const struct backend_lmdb_config *config, struct lmdb_check *out)
{
    CHECK(!config->unchecked || config->rows == NULL);
    struct stat st;
    if (fstat(fd, &st) != 0) {
        return check_failed_to_read(out);
    }
    size_t len = (size_t)st.st_size;
    if (len == 0) {
        return lmdb_check_metas((struct bytes){0}, out);
    }
    void *map = mmap(NULL, len, PROT_READ, MAP_SHARED, fd, 0);
    if (map == MAP_FAILED) {
        return check_failed_to_read(out);
    }
    struct lmdb_guard *guard = lmdb_guard_add(config->path, map, len);
    int error = check_mapped(map, len, config, out);
    lmdb_guard_remove(guard);
    lmdb_forget_pages(map, len);
    munmap(map, len);
    return error;
}

int backend_check_file(const char *path, struct lmdb_check *out)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        bool absent = errno == ENOENT;
        int error = check_failed_to_read(out);
        return absent ? ERR_ABSENT : error;
    }
    const struct backend_lmdb_config config = {.path = path};
    int error = lmdb_check_file(fd, &config, out);
    close(fd);
    return error;
}
