#include "base/os/dir.h"
#include "base/os/memory.h"

#include <ftw.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
/* cmocka wants the ones above first */
#include <cmocka.h>

/* A machine's files in a folder: /proc/self/cgroup as `groups`, /sys/fs/cgroup as `root`. */
struct machine {
    char directory[64], groups[96], root[96];
};

static void put(const struct machine *m, const char *path, const char *text)
{
    char full[256];
    snprintf(full, sizeof full, "%s/%s", m->directory, path);
    assert_int_equal(dir_make_parents(full), 0);
    FILE *file = fopen(full, "w");
    assert_non_null(file);
    fputs(text, file);
    fclose(file);
}

static int set_up(void **state)
{
    static struct machine machine;
    strcpy(machine.directory, "/tmp/kedge-memory.XXXXXX");
    assert_non_null(mkdtemp(machine.directory));
    snprintf(machine.groups, sizeof machine.groups, "%s/groups", machine.directory);
    snprintf(machine.root, sizeof machine.root, "%s/root", machine.directory);
    *state = &machine;
    return 0;
}

static int remove_one(const char *path, const struct stat *info, int kind, struct FTW *at)
{
    (void)info, (void)kind, (void)at;
    return remove(path);
}

static int tear_down(void **state)
{
    struct machine *m = *state;
    return nftw(m->directory, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}

static uint64_t limit(const struct machine *m)
{
    return memory_limit_of_groups(m->groups, m->root);
}

static void test_the_smallest_limit_upwards_counts(void **state)
{
    struct machine *m = *state;
    put(m, "groups", "0::/system.slice/kedge.service\n");
    put(m, "root/system.slice/kedge.service/memory.max", "max\n");
    assert_true(limit(m) == UINT64_MAX);
    put(m, "root/system.slice/memory.max", "2147483648\n");
    assert_int_equal(limit(m), 2147483648);
    put(m, "root/system.slice/kedge.service/memory.max", "536870912\n");
    assert_int_equal(limit(m), 536870912);
    put(m, "root/system.slice/kedge.service/memory.max", "4294967296\n");
    assert_int_equal(limit(m), 2147483648);
}

static void test_a_container_sees_its_group_as_the_root(void **state)
{
    struct machine *m = *state;
    put(m, "groups", "0::/\n");
    put(m, "root/memory.max", "268435456\n");
    assert_int_equal(limit(m), 268435456);
    put(m, "groups", "0::/docker/0123456789ab\n"); /* as the machine names it */
    assert_int_equal(limit(m), 268435456);
}

static void test_version_1(void **state)
{
    struct machine *m = *state;
    put(m, "groups", "9:name=systemd:/\n8:pids:/memory\n4:cpu,memory:/docker/0123\n0::/\n");
    put(m, "root/memory/memory.limit_in_bytes", "9223372036854771712\n");
    assert_true(limit(m) > (uint64_t)1 << 60);
    put(m, "root/memory/docker/0123/memory.limit_in_bytes", "104857600\n");
    assert_int_equal(limit(m), 104857600);
}

static void test_without_groups_there_is_no_limit(void **state)
{
    struct machine *m = *state;
    assert_true(limit(m) == UINT64_MAX);
    put(m, "groups", "nonsense\n0:\n0::\n0::relative\n::::\n");
    assert_true(limit(m) == UINT64_MAX);
}

static void test_this_process_has_some_memory(void **state)
{
    (void)state;
    uint64_t machine = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
    assert_in_range(memory_limit(), 1 << 20, machine);
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(test_the_smallest_limit_upwards_counts),
        TEST(test_a_container_sees_its_group_as_the_root),
        TEST(test_version_1),
        TEST(test_without_groups_there_is_no_limit),
        TEST(test_this_process_has_some_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
