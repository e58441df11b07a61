#include "base/bytes.h"
#include "base/containers/slabs.h"
#include "base/random.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include <cmocka.h>

struct thing {
    uint8_t *at;
    size_t size;
    uint8_t mark;
};

static void check(const struct thing *t)
{
    for (size_t i = 0; i < t->size; i++) {
        assert_int_equal(t->at[i], t->mark);
    }
}

static void mark(struct thing *t, struct random *r)
{
    t->mark = (uint8_t)random_next(r);
    assert_int_equal((uintptr_t)t->at % 8, 0);
    memset(t->at, t->mark, t->size);
}

static void test_things_keep_what_is_in_them(void **state)
{
    (void)state;
    enum { THINGS = 3000 };
    static struct thing things[THINGS];
    struct slabs slabs = {0};
    struct random r;
    random_seed(&r, 5);
    for (unsigned i = 0; i < 200000; i++) {
        struct thing *t = &things[random_below(&r, THINGS)];
        if (t->at == NULL) {
            t->size = random_below(&r, random_below(&r, 20) == 0 ? 6000 : 200);
            t->at = slabs_alloc(&slabs, t->size);
            mark(t, &r);
            continue;
        }
        check(t);
        if (random_below(&r, 4) == 0) {
            size_t larger = t->size + random_below(&r, 900);
            t->at = slabs_resize(&slabs, t->at, t->size, larger);
            check(t);
            t->size = larger;
            mark(t, &r);
        } else {
            slabs_free(&slabs, t->at, t->size);
            t->at = NULL;
        }
    }
    for (unsigned i = 0; i < THINGS; i++) {
        slabs_free(&slabs, things[i].at, things[i].size);
    }
    slabs_end(&slabs);
}

static void test_what_is_free_is_given_back(void **state)
{
    (void)state;
    enum { THINGS = 100000, SIZE = 80, A_BLOCK = SLABS_BLOCK / SIZE };
    static void *things[THINGS];
    struct slabs slabs = {0};
    for (unsigned i = 0; i < THINGS; i++) {
        things[i] = slabs_alloc(&slabs, SIZE);
    }
    if (slabs.blocks == 0) {
        skip(); /* under a sanitizer all of it is the heap's */
    }
    assert_in_range(slabs.blocks, THINGS / A_BLOCK, THINGS / A_BLOCK + 2);
    for (unsigned i = 0; i < THINGS * 9 / 10; i++) {
        slabs_free(&slabs, things[i], SIZE);
    }
    assert_in_range(slabs.blocks, THINGS / 10 / A_BLOCK, THINGS / 10 / A_BLOCK + 3);
    for (unsigned i = 0; i < THINGS / 2; i++) { /* and taken again */
        things[i] = slabs_alloc(&slabs, SIZE);
        memset(things[i], 1, SIZE);
    }
    assert_int_equal(slabs.region_count, 1 + THINGS / A_BLOCK / 512);
    slabs_end(&slabs);
}

static void test_unused_huge_pages_are_freed_after_filling(void **state)
{
    (void)state;
    enum { SIZE = 2000, THINGS = 70 << 20 >> 11, LOOKED_AT = 4 << 20 }; /* a little more than two regions */
    struct slabs slabs = {0};
    uint8_t *last = slabs_alloc(&slabs, SIZE), in[LOOKED_AT / 4096] = {0};
    if (slabs.blocks == 0) {
        slabs_free(&slabs, last, SIZE);
        skip(); /* under a sanitizer all of it is the heap's */
    }
    slabs_filling(&slabs, true);
    for (unsigned i = 0; i < THINGS; i++) {
        last = memset(slabs_alloc(&slabs, SIZE), 7, SIZE);
    }
    slabs_filling(&slabs, false);
    assert_int_equal(slabs.region_count, 3);
    assert_int_equal(last[0] + last[SIZE - 1], 14);
    assert_int_equal(mincore((void *)(((uintptr_t)last / SLABS_BLOCK + 1) * SLABS_BLOCK), LOOKED_AT, in), 0);
    for (size_t i = 0; i < sizeof in; i++) {
        assert_int_equal(in[i] & 1, 0);
    }
    slabs_end(&slabs);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_things_keep_what_is_in_them),
        cmocka_unit_test(test_what_is_free_is_given_back),
        cmocka_unit_test(test_unused_huge_pages_are_freed_after_filling),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
