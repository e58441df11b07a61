#include "base/os/write_all.h"

#include <errno.h>
#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/time.h>
#include <unistd.h>
/* cmocka wants some of the above first */
#include <cmocka.h>

enum { LEN = 1 << 20 };

struct reading {
    int fd;
    size_t len, wrong;
};

/* Slowly: the pipe is full nearly all the time. */
static void *read_all(void *arg)
{
    struct reading *r = arg;
    sigset_t all;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, NULL);
    uint8_t chunk[4096];
    for (ssize_t n; (n = read(r->fd, chunk, sizeof chunk)) > 0; usleep(50)) {
        for (ssize_t i = 0; i < n; i++) {
            r->wrong += chunk[i] != (uint8_t)(r->len++ % 251);
        }
    }
    return NULL;
}

static void interrupted(int number)
{
    (void)number;
}

static void test_signals_and_a_full_pipe_lose_nothing(void **state)
{
    (void)state;
    int ends[2];
    pthread_t thread;
    const struct itimerval often = {{0, 500}, {0, 500}}, never = {0};
    uint8_t *data = mem_alloc(LEN);
    for (size_t i = 0; i < LEN; i++) {
        data[i] = (uint8_t)(i % 251);
    }
    assert_int_equal(sigaction(SIGALRM, &(struct sigaction){.sa_handler = interrupted}, NULL), 0); /* no SA_RESTART */
    assert_int_equal(pipe(ends), 0);
    struct reading r = {.fd = ends[0]};
    assert_int_equal(pthread_create(&thread, NULL, read_all, &r), 0);
    assert_int_equal(setitimer(ITIMER_REAL, &often, NULL), 0);
    int error = write_all(ends[1], bytes_of(data, LEN));
    assert_int_equal(setitimer(ITIMER_REAL, &never, NULL), 0);
    close(ends[1]);
    pthread_join(thread, NULL);
    close(ends[0]);
    free(data);
    assert_int_equal(error, 0);
    assert_int_equal(r.len, LEN);
    assert_int_equal(r.wrong, 0);
}

static void test_errors_are_told(void **state)
{
    (void)state;
    int fd = dup(STDOUT_FILENO);
    close(fd);
    assert_int_equal(write_all(fd, bytes_str("x")), EBADF);
    assert_int_equal(write_all(fd, (struct bytes){0}), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_signals_and_a_full_pipe_lose_nothing),
        cmocka_unit_test(test_errors_are_told),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
