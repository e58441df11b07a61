/* The thread that writes the audit log. What stands in the lines is for tests/unit/grpc/service/observe/audit_test.c and
 * tests/e2e/auth/audit_test.py. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "server/audit/audit_log.h"
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

enum { LINES = 2000 };

static void interrupted(int number)
{
    (void)number;
}

static int listen_at(const char *path)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    const struct timeval patience = {.tv_sec = 10};
    snprintf(address.sun_path, sizeof address.sun_path, "%s", path);
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&address, sizeof address), 0);
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience), 0);
    return fd;
}

/* Who listens is slow, so the thread waits in most of its calls. */
static void test_signals_take_no_line_from_a_socket(void **state)
{
    (void)state;
    char directory[] = "/tmp/kedge-audit.XXXXXX", target[64], packet[512];
    assert_non_null(mkdtemp(directory));
    snprintf(target, sizeof target, "unix:%s/socket", directory);
    int fd = listen_at(target + strlen("unix:"));
    assert_int_equal(sigaction(SIGUSR1, &(struct sigaction){.sa_handler = interrupted}, NULL), 0); /* no SA_RESTART */
    struct loop loop;
    struct audit_log log;
    struct config config = {.audit_log = target, .audit = "all", .audit_log_max = "0", .name = "m1"};
    assert_int_equal(loop_init(&loop), 0);
    audit_log_start(&log, &loop, &config);
    for (int i = 0; i < LINES; i++) {
        char number[16];
        snprintf(number, sizeof number, "%d!", i);
        audit_event(&log.audit, 0, "counted", number);
    }
    audit_log_reopen(&log);
    for (int i = -1; i < LINES; i++) { /* the first one says that it has started */
        char expected[16];
        pthread_kill(log.thread, SIGUSR1);
        ssize_t n = TEMP_FAILURE_RETRY(recv(fd, packet, sizeof packet - 1, 0));
        packet[n > 0 ? n : 0] = '\0';
        snprintf(expected, sizeof expected, "%d!", i);
        assert_non_null(strstr(packet, i < 0 ? "started" : expected));
    }
    audit_log_end(&log);
    loop_close(&loop);
    close(fd);
    unlink(target + strlen("unix:"));
    rmdir(directory);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_signals_take_no_line_from_a_socket),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
