/* The table of the JSON gateway's clients. */
#include "grpc/gateway_clients.h"
#include "grpc/server.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static void print_client(void *arg, const struct server_client *client)
{
    buffer_printf(arg, "%s %.*s: %d calls, %.1f/s, %.0f B/s, %zu open\n", client->peer, (int)client->common_name.len,
                  (const char *)client->common_name.data, (int)client->calls, client->calls_per_s, client->bytes_per_s,
                  client->streams);
}

static bool lists(const struct gateway_clients *clients, uint64_t now_ms, const char *text)
{
    struct buffer out = {0};
    gateway_clients_each(clients, now_ms, print_client, &out);
    buffer_append(&out, "", 1);
    bool found = strstr((const char *)out.data, text) != NULL;
    buffer_free(&out);
    return found;
}

static void test_connections_of_a_host_are_one_client(void **state)
{
    (void)state;
    static struct gateway_clients clients;
    for (int port = 1000; port < 1030; port++) {
        char peer[32];
        snprintf(peer, sizeof peer, "[::1]:%d", port);
        struct gateway_client *client = gateway_client_begin(&clients, peer, (struct bytes){0}, 12000);
        gateway_client_sent(client, 100, 12000);
        gateway_client_end(client, 12000);
    }
    gateway_client_begin(&clients, "[::1]:5", bytes_str("patroni"), 12000);
    assert_true(lists(&clients, 15000, "[::1] (JSON) : 30 calls, 2.0/s, 200 B/s, 0 open"));
    assert_true(lists(&clients, 20000, "[::1] (JSON) : 30 calls, 3.0/s, 300 B/s, 0 open"));
    assert_false(lists(&clients, 30000, "30 calls"));
    assert_true(lists(&clients, 30000, "[::1] (JSON) patroni: 0 calls, 0.0/s, 0 B/s, 1 open"));
}

static void test_a_full_table_keeps_open_calls(void **state)
{
    (void)state;
    static struct gateway_clients clients;
    for (int i = 0; i < GATEWAY_CLIENTS + 2; i++) {
        char peer[32];
        snprintf(peer, sizeof peer, "10.0.0.%d:1", i);
        gateway_client_begin(&clients, peer, (struct bytes){0}, 1000);
    }
    assert_true(lists(&clients, 1000, "others (JSON) : 0 calls, 0.0/s, 0 B/s, 2 open"));
    gateway_client_end(&clients.known[7], 2000);
    gateway_client_end(&clients.known[3], 3000);
    gateway_client_begin(&clients, "@", (struct bytes){0}, 4000);
    assert_true(lists(&clients, 4000, "@ (JSON) : 0 calls"));
    assert_true(lists(&clients, 4000, "10.0.0.3 (JSON)"));
    assert_false(lists(&clients, 4000, "10.0.0.7 (JSON)"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_connections_of_a_host_are_one_client),
        cmocka_unit_test(test_a_full_table_keeps_open_calls),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
