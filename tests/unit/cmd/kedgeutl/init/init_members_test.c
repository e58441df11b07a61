/* The member arguments of `kedgeutl init`: what they mean, and what is refused. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "cmd/kedgeutl/init/init_config.h"

#define COUNT(array) (sizeof(array) / sizeof(array)[0])

static void test_an_address_gives_urls_that_the_configuration_file_keeps(void **state)
{
    static const char *const cases[][3] = {
        {"a=10.0.0.1", "https://10.0.0.1:2379", "https://10.0.0.1:2380"},
        {"no=10.0.0.1:4001", "https://10.0.0.1:4001", "https://10.0.0.1:4002"},
        {"010=DB-1.Example.org:65535:1", "https://db-1.example.org:65535", "https://db-1.example.org:1"},
        {"a=db:1:2", "https://db:1", "https://db:2"},
        {"a=2001:DB8:0::1", "https://[2001:db8::1]:2379", "https://[2001:db8::1]:2380"},
        {"a=2001:db8:0:0:0:0:0:1", "https://[2001:db8::1]:2379", "https://[2001:db8::1]:2380"},
        {"a=[::1]:4001:7001", "https://[::1]:4001", "https://[::1]:7001"},
    };
    (void)state;
    struct arena arena = {0};
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct init_member member, again;
        assert_null(init_member_parse(&arena, cases[i][0], &member));
        const struct init_members members = {&member, 1};
        struct init_cluster cluster = {.members = members};
        member.config_dir = UNIT_CONFIG_DIR;
        const struct init_settings settings = init_config_settings(&arena, &cluster, &member, "new", "");
        const char *file = init_config_member(&arena, &settings);
        assert_null(init_config_parse(&arena, file, &again));
        assert_string_equal(again.name, member.name);
        assert_string_equal(url_list_text(&arena, &again.client_urls), cases[i][1]);
        assert_string_equal(url_list_text(&arena, &again.peer_urls), cases[i][2]);
    }
    arena_free(&arena);
}

static void test_bad_members_are_refused_with_the_cause(void **state)
{
    static const struct {
        const char *first, *second, *cause;
    } cases[] = {
        {"10.0.0.1", NULL, "write NAME=ADDRESS"},
        {"=10.0.0.1", NULL, "must start with a letter"},
        {"..=10.0.0.1", NULL, "must start with a letter"},
        {"a/b=10.0.0.1", NULL, "the name \"a/b\""},
        {"a,b=10.0.0.1", NULL, "the name \"a,b\""},
        {"a=", NULL, "neither an IP address nor a host name"},
        {"a=10.0.0.256", NULL, "neither an IP address nor a host name"},
        {"a=10.0.1", NULL, "neither an IP address nor a host name"},
        {"a=*.example.org", NULL, "neither an IP address nor a host name"},
        {"a=x,b=y", NULL, "neither an IP address nor a host name"},
        {"a=-x", NULL, "neither an IP address nor a host name"},
        {"a=[::1", NULL, "neither an IP address nor a host name"},
        {"a=https://10.0.0.1:2379", NULL, "not a URL"},
        {"a=0.0.0.0", NULL, "not the address of a host"},
        {"a=[::]:2379", NULL, "not the address of a host"},
        {"a=224.0.0.1", NULL, "multicast"},
        {"a=fe80::1", NULL, "link-local"},
        {"a=fe80::1%eth0", NULL, "has a zone"},
        {"a=::ffff:10.0.0.1", NULL, "is an IPv4 address"},
        {"a=db:0", NULL, "from 1 to 65535"},
        {"a=db:", NULL, "from 1 to 65535"},
        {"a=db:65535", NULL, "from 1 to 65535"},
        {"a=db:99999999999999999999", NULL, "from 1 to 65535"},
        {"a=db:1x", NULL, "from 1 to 65535"},
        {"a=10.0.0.1:1:2:3", NULL, "from 1 to 65535"},
        {"a=db:7:7", NULL, "must differ"},
        {"a=10.0.0.1", "A=10.0.0.2", "two members have the name"},
        {"a=db", "b=DB", "both use the address https://db:2379"},
        {"a=db", "b=db:2378", "both use the address https://db:2379"},
        {"a=2001:db8::1", "b=2001:db8:0::01", "both use the address"},
        {"a=localhost", "b=10.0.0.2", "loopback"},
        {"a=10.0.0.1", "b=2001:db8::1", "mix IPv4 and IPv6"},
    };
    (void)state;
    struct arena arena = {0};
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct init_member first, second;
        const char *error = init_member_parse(&arena, cases[i].first, &first);
        if (error == NULL && cases[i].second != NULL) {
            assert_null(init_member_parse(&arena, cases[i].second, &second));
            error = init_members_append(&arena, &(struct init_members){&first, 1}, &second);
        }
        if (error == NULL || strstr(error, cases[i].cause) == NULL) {
            fail_msg("%s: expected \"%s\", got \"%s\"", cases[i].first, cases[i].cause, error == NULL ? "" : error);
        }
    }
    arena_free(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_address_gives_urls_that_the_configuration_file_keeps),
        cmocka_unit_test(test_bad_members_are_refused_with_the_cause),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
