#include "tests/support/watch_fixture.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define START_MS 1000
#define NO_DEADLINE_BEFORE_MS 600000 /* the periodic notification */

struct scene {
    struct watch_fixture store;
    struct watch_hub *hub;
    struct watch_stream *stream;
    int ready;
};

/* Runs the hub at START_MS + ms. */
static void step(struct scene *t, uint64_t ms)
{
    while (watch_step(t->hub, START_MS + ms, 100)) {
    }
    watch_check(t->hub, true);
}

/* Pulls the stream. An event response reads "ID:put@REV", and a progress notification "ID:REV". */
static void expect(struct scene *t, const char *expected)
{
    struct watch_out out = {0};
    struct buffer all = {0}, text = {0};
    struct arena arena = {0};
    const Etcdserverpb__WatchResponse *r;
    watch_pull(t->stream, &out, SIZE_MAX);
    watch_fixture_flatten(&out, &all);
    while ((r = watch_fixture_message(&all, &arena)) != NULL) {
        int64_t rev = r->n_events > 0 ? r->events[r->n_events - 1]->kv->mod_revision : r->header->revision;
        if (!r->created) {
            buffer_printf(&text, "%s%lld:%s%lld", text.len > 0 ? " " : "", (long long)r->watch_id,
                          r->n_events > 0 ? "put@" : "", (long long)rev);
        }
    }
    buffer_append(&text, "", 1);
    assert_string_equal((const char *)text.data, expected);
    watch_out_free(&out);
    buffer_free(&all);
    buffer_free(&text);
    arena_free(&arena);
}

static void read_key(struct scene *t, const char *key)
{
    watch_progress_wanted(t->hub, UINT64_C(1) << watch_slot(bytes_str(key)));
}

/* A write, followed by a conflict, for which any watch may be waiting. */
static void put(struct scene *t, const char *key, uint64_t ms)
{
    watch_fixture_put(&t->store, key, "v");
    watch_progress_wanted(t->hub, WATCH_ALL_SLOTS);
    step(t, ms);
}

/* Watcher 0 watches "a" with progress_notify, and watcher 1 watches "b" without it. The revision is 1. */
static void begin(struct scene *t, struct watch_config config)
{
    *t = (struct scene){0};
    t->hub = watch_fixture_hub(&t->store, config);
    t->stream = watch_stream_open(t->hub, &t->ready, 0);
    watch_create(t->stream, &(struct watch_request){.key = bytes_str("a"), .progress_notify = true});
    watch_create(t->stream, &(struct watch_request){.key = bytes_str("b")});
}

static void begin_and_ask(struct scene *t, struct watch_config config)
{
    begin(t, config);
    watch_progress(t->stream);
    step(t, 0);
    expect(t, "-1:1");
}

static void end(struct scene *t)
{
    watch_hub_free(t->hub);
    watch_fixture_free(&t->store);
}

static void test_nothing_is_sent_or_scheduled_without_a_request(void **state)
{
    (void)state;
    struct scene t;
    begin(&t, (struct watch_config){.prompt_progress = true});
    put(&t, "other", 0);
    expect(&t, "");
    assert_true(watch_deadline(t.hub) >= NO_DEADLINE_BEFORE_MS);
    end(&t);
}

static void test_etcd_mode_only_answers_the_request(void **state)
{
    (void)state;
    struct scene t;
    begin_and_ask(&t, (struct watch_config){0});
    put(&t, "other", 10);
    expect(&t, "");
    assert_true(watch_deadline(t.hub) >= NO_DEADLINE_BEFORE_MS);
    end(&t);
}

static void test_a_write_is_reported_only_after_a_read_of_the_watched_key(void **state)
{
    (void)state;
    struct scene t;
    begin_and_ask(&t, (struct watch_config){.prompt_progress = true});
    watch_fixture_put(&t.store, "other", "v");
    step(&t, 10);
    expect(&t, "");
    assert_true(watch_deadline(t.hub) >= NO_DEADLINE_BEFORE_MS);
    read_key(&t, "b");
    read_key(&t, "a/name");
    step(&t, 15);
    expect(&t, "");
    assert_true(watch_deadline(t.hub) >= NO_DEADLINE_BEFORE_MS);
    read_key(&t, "a");
    step(&t, 15); /* the round that sent nothing does not delay this one */
    expect(&t, "0:2");
    read_key(&t, "a");
    watch_fixture_put(&t.store, "other", "v");
    step(&t, 20);
    expect(&t, "");
    end(&t);
}

static void test_a_prefix_is_read_without_its_last_slash(void **state)
{
    (void)state;
    struct scene t;
    begin_and_ask(&t, (struct watch_config){.prompt_progress = true});
    watch_create(t.stream, &(struct watch_request){.key = bytes_str("/registry/pods/"),
                                                   .range_end = bytes_str("/registry/pods0"),
                                                   .progress_notify = true});
    watch_fixture_put(&t.store, "other", "v");
    read_key(&t, "/registry/pods");
    step(&t, 10);
    expect(&t, "2:2");
    end(&t);
}

static void test_a_request_notifies_no_other_stream(void **state)
{
    (void)state;
    struct scene t;
    int ready;
    begin_and_ask(&t, (struct watch_config){.prompt_progress = true});
    struct watch_stream *other = watch_stream_open(t.hub, &ready, 0);
    watch_create(other, &(struct watch_request){.key = bytes_str("a"), .progress_notify = true});
    watch_fixture_put(&t.store, "other", "v");
    watch_progress(other);
    step(&t, 10);
    expect(&t, "");
    end(&t);
}

static void test_revisions_within_the_interval_share_a_notification(void **state)
{
    (void)state;
    struct scene t;
    begin_and_ask(&t, (struct watch_config){.prompt_progress = true});
    put(&t, "other", 1);
    expect(&t, "0:2");
    put(&t, "other", 1);
    put(&t, "other", 1);
    expect(&t, "");
    assert_int_equal(watch_deadline(t.hub), START_MS + 2);
    step(&t, 2);
    expect(&t, "0:4");
    assert_true(watch_deadline(t.hub) >= NO_DEADLINE_BEFORE_MS);
    end(&t);
}

static void test_an_event_replaces_the_notification_of_its_revision(void **state)
{
    (void)state;
    struct scene t;
    begin_and_ask(&t, (struct watch_config){.prompt_progress = true});
    put(&t, "a", 10);
    expect(&t, "0:put@2");
    watch_fixture_put(&t.store, "a", "v");
    put(&t, "b", 20);
    expect(&t, "0:put@3 1:put@4 0:4");
    end(&t);
}

static void test_the_window_ends_unless_a_request_renews_it(void **state)
{
    (void)state;
    struct scene t;
    begin_and_ask(&t, (struct watch_config){.prompt_progress = true});
    watch_progress(t.stream);
    step(&t, 80);
    put(&t, "other", 179);
    expect(&t, "-1:1 0:2");
    put(&t, "other", 184);
    put(&t, "other", 190);
    expect(&t, "");
    assert_true(watch_deadline(t.hub) >= NO_DEADLINE_BEFORE_MS);
    end(&t);
}

static void test_notifications_do_not_pile_up_on_an_unread_stream(void **state)
{
    (void)state;
    struct scene t;
    begin_and_ask(&t, (struct watch_config){.prompt_progress = true});
    for (uint64_t ms = 10; ms <= 80; ms += 10) {
        put(&t, "other", ms);
    }
    expect(&t, "0:2");
    step(&t, 90);
    expect(&t, "0:9");
    end(&t);
}

static void test_a_stream_without_credit_is_notified_after_its_events(void **state)
{
    (void)state;
    struct scene t;
    begin_and_ask(&t, (struct watch_config){.prompt_progress = true, .stream_credit_bytes = 1});
    put(&t, "b", 10);
    put(&t, "a", 20);
    put(&t, "other", 30);
    expect(&t, "1:put@2");
    step(&t, 40); /* the stream has credit again, but watcher 0 is still unsynced */
    expect(&t, "0:put@3");
    step(&t, 50);
    step(&t, 60);
    expect(&t, "0:4");
    end(&t);
}

static void test_a_watcher_that_starts_in_the_future_is_not_notified_before_it(void **state)
{
    (void)state;
    struct scene t;
    begin_and_ask(&t, (struct watch_config){.prompt_progress = true});
    watch_create(t.stream,
                 &(struct watch_request){.key = bytes_str("c"), .start_revision = 3, .progress_notify = true});
    put(&t, "other", 10);
    expect(&t, "0:2");
    put(&t, "other", 20);
    expect(&t, "0:3 2:3");
    end(&t);
}

static void test_many_watchers_lengthen_the_interval(void **state)
{
    (void)state;
    struct scene t;
    begin_and_ask(&t, (struct watch_config){.prompt_progress = true});
    for (int i = 0; i < 1000; i++) {
        watch_create(t.stream, &(struct watch_request){.key = bytes_str("a"), .progress_notify = true});
    }
    put(&t, "other", 10);
    put(&t, "other", 11);
    assert_int_equal(watch_deadline(t.hub), START_MS + 21);
    watch_stream_close(t.stream);
    assert_int_equal(watch_deadline(t.hub), UINT64_MAX);
    end(&t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_nothing_is_sent_or_scheduled_without_a_request),
        cmocka_unit_test(test_etcd_mode_only_answers_the_request),
        cmocka_unit_test(test_a_write_is_reported_only_after_a_read_of_the_watched_key),
        cmocka_unit_test(test_a_prefix_is_read_without_its_last_slash),
        cmocka_unit_test(test_a_request_notifies_no_other_stream),
        cmocka_unit_test(test_revisions_within_the_interval_share_a_notification),
        cmocka_unit_test(test_an_event_replaces_the_notification_of_its_revision),
        cmocka_unit_test(test_the_window_ends_unless_a_request_renews_it),
        cmocka_unit_test(test_notifications_do_not_pile_up_on_an_unread_stream),
        cmocka_unit_test(test_a_stream_without_credit_is_notified_after_its_events),
        cmocka_unit_test(test_a_watcher_that_starts_in_the_future_is_not_notified_before_it),
        cmocka_unit_test(test_many_watchers_lengthen_the_interval),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
