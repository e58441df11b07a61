/* An object into a file, from stores that answer ranges in their own way. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/error.h"
#include "base/os/write_all.h"
#include "snapshot/s3/object_read.h"
#include "tests/support/loopback.h"
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

/* A store on loopback that gives these answers, one a connection. */
struct answers {
    int fd, port;
    const char *const *texts;
    char requests[4][2048];
};

static void answer(struct answers *a, int fd, int number)
{
    char *request = a->requests[number];
    size_t len = 0;
    while (len < sizeof a->requests[0] - 1 && strstr(request, "\r\n\r\n") == NULL) {
        ssize_t n = read(fd, request + len, sizeof a->requests[0] - 1 - len);
        if (n <= 0) {
            break;
        }
        len += (size_t)n;
    }
    write_all(fd, bytes_str(a->texts[number]));
    close(fd);
}

static void *serve(void *arg)
{
    struct answers *a = arg;
    for (int i = 0; a->texts[i] != NULL; i++) {
        struct pollfd poll_fd = {.fd = a->fd, .events = POLLIN};
        if (poll(&poll_fd, 1, 10000) != 1) {
            break;
        }
        int fd = accept(a->fd, NULL, NULL);
        answer(a, fd, i);
    }
    return NULL;
}

/* What is in the file afterwards; the caller frees it. */
static char *fetched(struct answers *a)
{
    pthread_t thread;
    const char *reason = "";
    char path[] = "/tmp/kedge-object.XXXXXX", url[128], *content = mem_zalloc(100);
    a->fd = loopback_listen(&a->port);
    snprintf(url, sizeof url, "s3://bucket/name?endpoint=http://127.0.0.1:%d", a->port);
    int fd = mkstemp(path);
    unlink(path);
    assert_int_equal(pthread_create(&thread, NULL, serve, a), 0);
    struct object_store *store =
        object_store_new(&(struct object_store_config){.url = url, .credentials = "env", .awaited = true});
    int error = object_read_to_file(store, "", fd, &reason);
    pthread_join(thread, NULL);
    assert_string_equal(reason, "");
    assert_int_equal(error, 0);
    assert_true(pread(fd, content, 99, 0) >= 0);
    object_store_free(store);
    close(fd);
    close(a->fd);
    return content;
}

#define HEAD "Connection: close\r\nContent-Length: "

static void test_a_range_may_be_answered_with_less(void **state)
{
    (void)state;
    static const char *const texts[] = {
        "HTTP/1.1 206 Partial\r\nETag: \"one\"\r\nContent-Range: bytes 0-3/10\r\n" HEAD "4\r\n\r\n0123",
        "HTTP/1.1 206 Partial\r\nContent-Range: bytes 4-9/10\r\n" HEAD "6\r\n\r\n456789", NULL};
    struct answers a = {.texts = texts};
    char *content = fetched(&a);
    assert_string_equal(content, "0123456789");
    assert_non_null(strstr(a.requests[1], "bytes=4-"));
    assert_non_null(strstr(a.requests[1], "if-match: \"one\""));
    free(content);
}

static void test_all_of_it_may_come_in_the_middle(void **state)
{
    (void)state;
    static const char *const texts[] = {"HTTP/1.1 206 Partial\r\nContent-Range: bytes 0-3/10\r\n" HEAD "4\r\n\r\n0123",
                                        "HTTP/1.1 200 OK\r\n" HEAD "10\r\n\r\n0123456789", NULL};
    struct answers a = {.texts = texts};
    char *content = fetched(&a);
    assert_string_equal(content, "0123456789");
    free(content);
}

static void test_a_backend_may_know_no_ranges(void **state)
{
    (void)state;
    static const char *const texts[] = {"HTTP/1.1 200 OK\r\n" HEAD "10\r\n\r\n0123456789", NULL};
    struct answers a = {.texts = texts};
    char *content = fetched(&a);
    assert_string_equal(content, "0123456789");
    free(content);
}

static void expect_error(const char *status, const char *body, int expected, const char *says)
{
    pthread_t thread;
    struct object_reader reader;
    char response[256], url[128];
    const char *const texts[] = {response, NULL};
    struct answers a = {.texts = texts};
    a.fd = loopback_listen(&a.port);
    snprintf(response, sizeof response, "HTTP/1.1 %s\r\n" HEAD "%zu\r\n\r\n%s", status, strlen(body), body);
    snprintf(url, sizeof url, "s3://bucket/name?endpoint=http://127.0.0.1:%d", a.port);
    assert_int_equal(pthread_create(&thread, NULL, serve, &a), 0);
    struct object_store *store = object_store_new(&(struct object_store_config){.url = url, .credentials = "env"});
    int error = object_reader_open(&reader, store, "");
    pthread_join(thread, NULL);
    assert_int_equal(error, expected);
    assert_non_null(strstr(object_store_reason(store), says));
    object_store_free(store);
    close(a.fd);
}

static void test_only_a_missing_object_is_absent(void **state)
{
    (void)state;
    expect_error("404 Not Found", "<Error><Code>NoSuchKey</Code></Error>", ERR_ABSENT, "NoSuchKey");
    expect_error("404 Not Found", "<Error><Code>NoSuchBucket</Code></Error>", ERR_IO, "NoSuchBucket");
    expect_error("404 Not Found", "default backend", ERR_IO, "404");
    expect_error("403 Forbidden", "<Error><Code>AccessDenied</Code></Error>", ERR_PERMISSION_DENIED,
                 "permission denied");
}

/* Whatever stands there outside: nobody else is asked for keys or anything. */
static int set_up(void **state)
{
    static const char *const variables[] = {"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "AWS_SESSION_TOKEN",
                                            "http_proxy", "HTTP_PROXY"};
    (void)state;
    for (size_t i = 0; i < sizeof variables / sizeof variables[0]; i++) {
        unsetenv(variables[i]);
    }
    setenv("NO_PROXY", "*", 1);
    setenv("AWS_ACCESS_KEY_ID", "id", 1);
    setenv("AWS_SECRET_ACCESS_KEY", "secret", 1);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_range_may_be_answered_with_less),
        cmocka_unit_test(test_all_of_it_may_come_in_the_middle),
        cmocka_unit_test(test_a_backend_may_know_no_ranges),
        cmocka_unit_test(test_only_a_missing_object_is_absent),
    };
    return cmocka_run_group_tests(tests, set_up, NULL);
}
