/* The page walk on a store image with patches: whatever they are, the walk ends without a fault, and either refuses or
 * has seen exactly the rows that were there before; or, if the patches made the last commit one that failed, those of
 * the commit before it.
 *
 * Input: patches of six bytes: a 24-bit place, a length of 1 to 4 and a mode (set, xor, take from another place),
 * bytes. */
#include "base/check.h"
#include "base/error.h"
#include "kv/backend/lmdb/backend_lmdb_impl.h"
#include "tests/support/lmdb_sample.h"
#include "tests/support/test_file.h"
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct buffer contents;
static uint64_t sum, sum_before;

static void prepare(void)
{
    char directory[] = "/tmp/kedge-fuzz-XXXXXX";
    struct lmdb_check check;
    CHECK(mkdtemp(directory) != NULL);
    char *path = mem_printf("%s/db", directory), *lock = mem_printf("%s/db-lock", directory);
    lmdb_sample_create(path);
    contents = test_file_read(path);
    CHECK(lmdb_sample_walk(buffer_bytes(&contents), &sum, &check) == 0);
    uint8_t *failed = mem_alloc(contents.len);
    memcpy(failed, contents.data, contents.len);
    lmdb_sample_fail_commit(failed);
    CHECK(lmdb_sample_walk(bytes_of(failed, contents.len), &sum_before, &check) == 0);
    free(failed);
    unlink(path);
    unlink(lock);
    rmdir(directory);
    free(path);
    free(lock);
}

/* Places in the first kilobytes and around page heads are where structure is: half of all patches go there. */
static size_t place(const uint8_t *p)
{
    size_t at = (size_t)p[0] << 16 | (size_t)p[1] << 8 | p[2];
    if (at & 1 << 23) {
        at = (at >> 8 & 0x7fff) * 4096 + (at & 0x7f);
    }
    return at % (contents.len - 4);
}

static void patch(uint8_t *copy, const uint8_t *p)
{
    size_t at = place(p), len = 1 + (p[3] & 3), from = (size_t)p[4] * 4096 + p[5];
    for (size_t i = 0; i < len; i++) {
        uint8_t byte = p[4 + (i & 1)];
        switch (p[3] >> 2 & 3) {
        case 0:
            copy[at + i] = byte;
            break;
        case 1:
            copy[at + i] ^= byte;
            break;
        default:
            copy[at + i] = contents.data[(from + i) % contents.len];
            break;
        }
    }
}

static int load(struct lmdb_check_slice *slice, uint64_t offset, uint64_t len)
{
    slice->full = (offset + len) % 7 == 0;
    return 0;
}

/* A check in slices ends too, and refuses nothing that the walk of the whole file accepts. */
static void check_slices(struct bytes file, const struct lmdb_check *whole)
{
    struct lmdb_check_slice slice = {.meta = whole->txn & 1, .load = load};
    struct lmdb_check check;
    int error = whole->page_bytes == 0 ? ERR_CORRUPT_DATA : 0;
    while (error == 0 && slice.cursor.tree <= BACKEND_TABLES) {
        error = lmdb_check_slice(file, whole->page_bytes, lmdb_tables(), &slice, &check);
    }
    CHECK(error == 0 || whole->class != LMDB_CHECK_FINE);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct lmdb_check check;
    uint64_t seen;
    if (contents.len == 0) {
        prepare();
    }
    size_t len = contents.len;
    if (size > 0 && data[0] % 8 == 0) { /* a cut file */
        len = (size_t)(data[0] / 8) * contents.len / 32;
    }
    uint8_t *copy = mem_alloc(len + 1);
    uint8_t *whole = mem_alloc(contents.len);
    memcpy(whole, contents.data, contents.len);
    for (size_t i = 1; i + 6 <= size; i += 6) {
        patch(whole, data + i);
    }
    memcpy(copy, whole, len);
    if (lmdb_sample_walk(bytes_of(copy, len), &seen, &check) == 0) {
        CHECK(seen == sum || (check.failed_write && seen == sum_before));
    } else {
        CHECK(check.class != LMDB_CHECK_FINE && check.reason[0] != 0);
    }
    check_slices(bytes_of(copy, len), &check);
    free(whole);
    free(copy);
    return 0;
}
