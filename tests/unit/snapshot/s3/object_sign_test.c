/* Signatures: the values are those of AWS' own examples (Amazon S3 API Reference, "Examples: signature calculations"). */
#include "snapshot/s3/object_sign.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define MIDNIGHT INT64_C(1369353600) /* 2013-05-24T00:00:00Z */

static const struct object_key key = {
    .id = "AKIAIOSFODNN7EXAMPLE", .secret = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY", .token = ""};

static char *sign(const char *method, const char *name, const char *query, const struct object_pair *headers,
                  size_t count, const char *body, const struct object_key *with)
{
    struct buffer path = {0}, lines = {0};
    char hash[OBJECT_HASH_HEX];
    object_escape(&path, bytes_str(name), true);
    buffer_append(&path, "", 1);
    object_hash(bytes_str(body), hash);
    const struct object_signed request = {.method = method,
                                          .host = "examplebucket.s3.amazonaws.com",
                                          .path = (const char *)path.data,
                                          .query = query,
                                          .headers = headers,
                                          .header_count = count,
                                          .content_hash = hash,
                                          .region = "us-east-1",
                                          .service = "s3",
                                          .time_s = MIDNIGHT};
    object_sign(&request, with, &lines);
    buffer_append(&lines, "", 1);
    buffer_free(&path);
    return (char *)lines.data;
}

static void expect_in(char *lines, const char *text)
{
    if (strstr(lines, text) == NULL) {
        fail_msg("expected %s\nin %s", text, lines);
    }
    free(lines);
}

static void test_a_get_with_a_range_is_signed_as_published(void **state)
{
    (void)state;
    const struct object_pair range = {"range", "bytes=0-9"};
    expect_in(sign("GET", "/test.txt", "", &range, 1, "", &key),
              "Credential=AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request, "
              "SignedHeaders=host;range;x-amz-content-sha256;x-amz-date, "
              "Signature=f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41\r\n");
}

static void test_a_put_is_signed_as_published(void **state)
{
    (void)state;
    const struct object_pair headers[] = {{"x-amz-storage-class", "REDUCED_REDUNDANCY"},
                                          {"date", "Fri, 24 May 2013 00:00:00 GMT"}};
    expect_in(sign("PUT", "/test$file.text", "", headers, 2, "Welcome to Amazon S3.", &key),
              "Signature=98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd\r\n");
}

static void test_queries_are_signed_as_published(void **state)
{
    (void)state;
    struct object_pair lifecycle[] = {{"lifecycle", ""}}, list[] = {{"prefix", "J"}, {"max-keys", "2"}};
    struct buffer query = {0};
    object_query(&query, lifecycle, 1);
    buffer_append(&query, "", 1);
    expect_in(sign("GET", "/", (const char *)query.data, NULL, 0, "", &key),
              "Signature=fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543\r\n");
    query.len = 0;
    object_query(&query, list, 2);
    buffer_append(&query, "", 1);
    assert_string_equal((const char *)query.data, "max-keys=2&prefix=J");
    expect_in(sign("GET", "/", (const char *)query.data, NULL, 0, "", &key),
              "Signature=34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7\r\n");
    buffer_free(&query);
}

static void test_a_token_is_sent_and_signed(void **state)
{
    (void)state;
    const struct object_key passing = {.id = key.id, .secret = key.secret, .token = "t0ken"};
    char *lines = sign("GET", "/", "", NULL, 0, "", &passing);
    assert_non_null(strstr(lines, "x-amz-security-token: t0ken\r\n"));
    expect_in(lines, "SignedHeaders=host;x-amz-content-sha256;x-amz-date;x-amz-security-token,");
}

/* "…-encryption" comes before "…-encryption-aws-kms-key-id", whatever stands behind the names. */
static void test_headers_are_in_order_of_their_names(void **state)
{
    (void)state;
    const struct object_pair headers[] = {{"x-amz-server-side-encryption-aws-kms-key-id", "k"},
                                          {"x-amz-server-side-encryption", "aws:kms"}};
    expect_in(sign("PUT", "/", "", headers, 2, "", &key),
              "x-amz-date;x-amz-server-side-encryption;x-amz-server-side-encryption-aws-kms-key-id,");
}

static void test_what_is_escaped(void **state)
{
    (void)state;
    struct buffer out = {0};
    object_escape(&out, bytes_str("/a b+\xc3\xa9~_-.%"), true);
    object_escape(&out, bytes_str("/"), false);
    buffer_append(&out, "", 1);
    assert_string_equal((const char *)out.data, "/a%20b%2B%C3%A9~_-.%25%2F");
    buffer_free(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_get_with_a_range_is_signed_as_published),
        cmocka_unit_test(test_a_put_is_signed_as_published),
        cmocka_unit_test(test_queries_are_signed_as_published),
        cmocka_unit_test(test_a_token_is_sent_and_signed),
        cmocka_unit_test(test_headers_are_in_order_of_their_names),
        cmocka_unit_test(test_what_is_escaped),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
