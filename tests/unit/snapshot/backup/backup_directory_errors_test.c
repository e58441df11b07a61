/* A directory target reports what it cannot read, and a failed write leaves existing files alone. */
#include "base/error.h"
#include "snapshot/backup/backup_target.h"
#include <dirent.h>
#include <fcntl.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

enum { NOBODY = 65534, LONGEST_NAME = 220, WRITERS = 3, ROUNDS = 30 };

struct bed {
    char path[64];
    int fd;
    struct backup_target *target;
    struct buffer content;
    struct backup_listing listing;
};

static int setup(void **state)
{
    struct bed *bed = *state = mem_zalloc(sizeof *bed);
    snprintf(bed->path, sizeof bed->path, "/tmp/kedge-directory.XXXXXX");
    assert_non_null(mkdtemp(bed->path));
    bed->fd = open(bed->path, O_RDONLY | O_CLOEXEC);
    bed->target = backup_directory_new(bed->path);
    return 0;
}

static int teardown(void **state)
{
    struct bed *bed = *state;
    setfsuid(geteuid());
    fchmod(bed->fd, 0700);
    bed->target->ops->free(bed->target);
    DIR *stream = fdopendir(bed->fd);
    for (const struct dirent *entry; stream != NULL && (entry = readdir(stream)) != NULL;) {
        unlinkat(bed->fd, entry->d_name, 0);
    }
    if (stream != NULL) {
        closedir(stream);
    }
    rmdir(bed->path);
    buffer_free(&bed->content);
    backup_listing_free(&bed->listing);
    free(bed);
    return 0;
}

static void expect_unreadable(struct bed *bed, const char *name, int error, const char *says)
{
    struct backup_target *t = bed->target;
    struct snapshot_source *source;
    assert_int_equal(t->ops->get(t, name, 100, &bed->content), error);
    assert_non_null(strstr(t->reason, says));
    assert_int_equal(t->ops->open(t, name, &source), error);
    assert_non_null(strstr(t->reason, says));
}

static void test_only_a_missing_file_is_absent(void **state)
{
    struct bed *bed = *state;
    expect_unreadable(bed, "kedge-a", ERR_ABSENT, "No such file");
    assert_int_equal(symlinkat("elsewhere", bed->fd, "kedge-a"), 0);
    expect_unreadable(bed, "kedge-a", ERR_IO, "No such file");
    assert_int_equal(bed->target->ops->list(bed->target, &bed->listing), 0);
    assert_non_null(backup_listing_find(&bed->listing, "kedge-a"));
    assert_int_equal(unlinkat(bed->fd, "kedge-a", 0), 0);
    assert_int_equal(rmdir(bed->path), 0);
    expect_unreadable(bed, "kedge-a", ERR_IO, "No such file");
}

/* Read permission without search permission: readdir works, stat does not. */
static void test_a_permission_error_is_reported(void **state)
{
    struct bed *bed = *state;
    struct backup_target *t = bed->target;
    assert_int_equal(t->ops->put(t, "kedge-a", bytes_str("a")), 0);
    assert_int_equal(fchmod(bed->fd, 0444), 0);
    setfsuid(NOBODY); /* root ignores permissions; for other users this has no effect */
    expect_unreadable(bed, "kedge-a", ERR_PERMISSION_DENIED, "permission denied");
    assert_int_equal(t->ops->list(t, &bed->listing), ERR_IO);
    assert_non_null(strstr(t->reason, "kedge-a: permission denied"));
}

/* In such a directory every stat fails, so a listing that succeeds has made none. */
static void test_a_listing_needs_no_stat_for_segments_and_outside_its_range(void **state)
{
    struct bed *bed = *state;
    struct backup_target *t = bed->target;
    const char *segment = "kedge-00000000000000c1-log-0000000000000005-000000000000000d-2-r9-20261224T190636Z.wal.zst";
    assert_int_equal(t->ops->put(t, segment, bytes_str("a")), 0);
    assert_int_equal(t->ops->put(t, "kedge-0", bytes_str("a")), 0);
    assert_int_equal(fchmod(bed->fd, 0444), 0);
    setfsuid(NOBODY);
    const unsigned moved = atomic_load(&t->moved);
    assert_int_equal(t->ops->list_range(t, &(struct backup_range){"kedge-", "kedge-0"}, &bed->listing), 0);
    assert_int_equal(bed->listing.count, 1);
    assert_non_null(backup_listing_find(&bed->listing, segment));
    assert_true(atomic_load(&t->moved) > moved);
    backup_listing_free(&bed->listing);
    assert_int_equal(t->ops->list_names(t, &bed->listing), 0);
    assert_int_equal(bed->listing.count, 2);
}

/* SMB lets only the locking descriptor read. Without its name, the file is readable in just that way here too. */
static void test_the_locked_file_is_not_opened_again(void **state)
{
    struct bed *bed = *state;
    struct backup_target *t = bed->target;
    struct snapshot_source *source;
    uint8_t read_back[3];
    int number;
    assert_int_equal(t->ops->begin(t, "kedge-a"), 0);
    assert_int_equal(t->ops->write(t, bytes_str("new")), 0);
    assert_int_equal(t->ops->finish(t), 0);
    assert_int_equal(unlinkat(bed->fd, ".kedge-a.part", 0), 0);
    assert_int_equal(t->ops->open(t, NULL, &source), 0);
    assert_int_equal(source->read(source, 0, read_back, 3, &number), 0);
    assert_memory_equal(read_back, "new", 3);
    t->ops->close(t, source);
}

static void test_a_long_name_works_and_is_never_overwritten(void **state)
{
    struct bed *bed = *state;
    struct backup_target *t = bed->target;
    char name[LONGEST_NAME + 1];
    snprintf(name, sizeof name, "kedge-%0*d", LONGEST_NAME - 6, 0);
    assert_int_equal(t->ops->put(t, name, bytes_str("old")), 0);
    assert_int_equal(t->ops->begin(t, name), 0);
    assert_int_equal(t->ops->write(t, bytes_str("new")), 0);
    assert_int_equal(t->ops->finish(t), 0);
    assert_int_equal(t->ops->commit(t), ERR_IO);
    assert_non_null(strstr(t->reason, "File exists"));
    t->ops->abort(t);
    assert_int_equal(t->ops->get(t, name, 100, &bed->content), 0);
    assert_true(bytes_equal(buffer_bytes(&bed->content), bytes_str("old")));
    assert_int_equal(t->ops->list(t, &bed->listing), 0);
    assert_non_null(backup_listing_find(&bed->listing, name));
}

/* Returns its argument if each put succeeded and the file was complete afterwards. */
static void *put_repeatedly(void *path)
{
    struct backup_target *t = backup_directory_new(path);
    struct buffer content = {0};
    bool good = true;
    for (int i = 0; i < ROUNDS && good; i++) {
        content.len = 0;
        good = t->ops->put(t, "kedge-a", bytes_str("whole")) == 0 && t->ops->get(t, "kedge-a", 100, &content) == 0 &&
               bytes_equal(buffer_bytes(&content), bytes_str("whole"));
    }
    buffer_free(&content);
    t->ops->free(t);
    return good ? path : NULL;
}

static void test_concurrent_puts_of_one_name_do_not_damage_it(void **state)
{
    struct bed *bed = *state;
    pthread_t threads[WRITERS];
    int good = 0;
    for (int i = 0; i < WRITERS; i++) {
        assert_int_equal(pthread_create(&threads[i], NULL, put_repeatedly, bed->path), 0);
    }
    for (int i = 0; i < WRITERS; i++) {
        void *result = NULL;
        pthread_join(threads[i], &result);
        good += result != NULL;
    }
    assert_int_equal(good, WRITERS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
        TEST(test_only_a_missing_file_is_absent),
        TEST(test_a_permission_error_is_reported),
        TEST(test_a_listing_needs_no_stat_for_segments_and_outside_its_range),
        TEST(test_the_locked_file_is_not_opened_again),
        TEST(test_a_long_name_works_and_is_never_overwritten),
        TEST(test_concurrent_puts_of_one_name_do_not_damage_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
