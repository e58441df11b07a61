#include "base/bytes.h"
#include "grpc/pool.h"
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void *take(nghttp2_mem *mem, size_t size, int fill)
{
    return memset(mem->malloc(size, mem->mem_user_data), fill, size);
}

static void assert_filled(const uint8_t *at, size_t size, int with)
{
    for (size_t i = 0; i < size; i++) {
        assert_int_equal(at[i], with);
    }
}

static void test_blocks_are_reused_and_keep_their_contents_when_they_grow(void **state)
{
    (void)state;
    struct pool pool = {0};
    pool_mem(&pool);
    nghttp2_mem *mem = &pool.mem;
    for (size_t size = 1; size < 2000; size += 37) {
        uint8_t *block = take(mem, size, 1), *other = take(mem, size, 2);
        block = mem->realloc(block, size * 3, &pool);
        assert_filled(block, size, 1);
        assert_filled(other, size, 2);
        mem->free(block, &pool);
        mem->free(other, &pool);
    }
    void *small = take(mem, 100, 3);
    mem->free(small, &pool);
    assert_ptr_equal(mem->calloc(10, 10, &pool), small);
    assert_filled(small, 100, 0);
    mem->free(small, &pool);
    pool_free(&pool);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_blocks_are_reused_and_keep_their_contents_when_they_grow),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
