#include "base/bytes.h"
#include "grpc/frame_buffers.h"
#include <setjmp.h>
#include <stdarg.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cmocka.h>

#define MANY 200 /* more than a region has */

static size_t resident_bytes(void *room)
{
    unsigned char pages[FRAME_BUFFER_BYTES / 4096] = {0};
    size_t page = (size_t)sysconf(_SC_PAGESIZE), resident = 0;
    assert_int_equal(mincore(room, FRAME_BUFFER_BYTES, pages), 0);
    for (size_t i = 0; i * page < FRAME_BUFFER_BYTES; i++) {
        resident += (pages[i] & 1) * page;
    }
    return resident;
}

static void test_only_what_is_touched_is_resident_and_nothing_once_it_is_free(void **state)
{
    (void)state;
    struct frame_buffers rooms = {0};
    size_t page = (size_t)sysconf(_SC_PAGESIZE);
    uint8_t *taken[MANY];
    for (size_t i = 0; i < MANY; i++) {
        taken[i] = frame_buffers_take(&rooms);
        taken[i][0] = (uint8_t)i;
    }
    for (size_t i = 0; i < MANY; i++) {
        assert_int_equal(taken[i][0], (uint8_t)i);
        assert_int_equal(resident_bytes(taken[i]), page);
    }
    memset(taken[7], 1, FRAME_BUFFER_BYTES);
    frame_buffers_give(&rooms, taken[7]);
    uint8_t *again = frame_buffers_take(&rooms);
    assert_ptr_equal(again, taken[7]);
    assert_int_equal(again[0], 0);
    frame_buffers_free(&rooms);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_only_what_is_touched_is_resident_and_nothing_once_it_is_free),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
