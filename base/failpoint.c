/* Keeps the enabled failpoints and runs their terms. Only a chaos build links this file. */
#include "base/failpoint.h"

#include "base/containers/list.h"
#include "base/failpoint_terms.h"
#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#define GO_PANIC_STATUS 2
#define NO_SUCH_FAILPOINT "failpoint: failpoint does not exist"
#define NOT_ENABLED "failpoint: failpoint is disabled"

/* The linker defines these symbols if the program has a failpoint. */
extern const char *names_begin[] __asm__("__start_failpoint_names") __attribute__((weak));
extern const char *names_end[] __asm__("__stop_failpoint_names") __attribute__((weak));

struct setting {
    struct list node;
    struct arena arena;
    const char *name, *text;
    struct failpoint_term *terms;
    uint64_t count;
};

static pthread_mutex_t panic_lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_mutex_t settings_lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_mutex_t stall_lock = PTHREAD_MUTEX_INITIALIZER;
static struct list settings = {&settings, &settings};
static struct random dice;
/* Avoids the lock while nothing is enabled. The lock would order the threads and so hide their races. */
static atomic_bool any_enabled;

/* --- names -------------------------------------------------------------------------------------------------------- */

bool failpoint_exists(const char *name)
{
    for (const char **each = names_begin; each != names_end; each++) {
        if (strcmp(*each, name) == 0) {
            return true;
        }
    }
    return false;
}

const char *failpoint_next(const char *previous)
{
    const char *next = NULL;
    for (const char **each = names_begin; each != names_end; each++) {
        if (strcmp(*each, previous) > 0 && (next == NULL || strcmp(*each, next) < 0)) {
            next = *each;
        }
    }
    return next;
}

/* --- settings ----------------------------------------------------------------------------------------------------- */

/* Call with settings_lock held. */
static struct setting *find(const char *name)
{
    list_each(node, &settings)
    {
        struct setting *setting = container_of(node, struct setting, node);
        if (strcmp(setting->name, name) == 0) {
            return setting;
        }
    }
    return NULL;
}

/* Takes ownership of `setting`; NULL disables the failpoint. Returns whether it was enabled before. */
static bool replace(const char *name, struct setting *setting)
{
    pthread_mutex_lock(&settings_lock);
    struct setting *old = find(name);
    bool was_enabled = old != NULL;
    if (was_enabled) {
        list_remove(&old->node);
        arena_free(&old->arena);
        free(old);
    }
    if (setting != NULL) {
        list_push_back(&settings, &setting->node);
    }
    atomic_store_explicit(&any_enabled, !list_empty(&settings), memory_order_relaxed);
    pthread_mutex_unlock(&settings_lock);
    return was_enabled;
}

static const char *validate(struct arena *arena, const char *name, const char *text)
{
    struct failpoint_term *terms;
    if (!failpoint_exists(name)) {
        return arena_printf(arena, NO_SUCH_FAILPOINT ": %s", name);
    }
    const char *error = failpoint_terms_parse(arena, text, &terms);
    return error == NULL ? NULL : arena_printf(arena, "failpoint: could not parse terms of %s: %s", name, error);
}

static void enable_valid(const char *name, const char *text)
{
    struct setting *setting = mem_zalloc(sizeof *setting);
    setting->name = arena_printf(&setting->arena, "%s", name);
    setting->text = arena_printf(&setting->arena, "%s", text);
    (void)failpoint_terms_parse(&setting->arena, text, &setting->terms);
    replace(name, setting);
}

const char *failpoint_enable(struct arena *arena, const char *name, const char *terms)
{
    const char *error = validate(arena, name, terms);
    if (error == NULL) {
        enable_valid(name, terms);
    }
    return error;
}

const char *failpoint_enable_all(struct arena *arena, const char *text)
{
    struct failpoint_assignment *all;
    const char *error = failpoint_assignments_parse(arena, text, &all);
    for (const struct failpoint_assignment *each = all; each != NULL && error == NULL; each = each->next) {
        error = validate(arena, each->name, each->terms);
    }
    for (const struct failpoint_assignment *each = all; each != NULL && error == NULL; each = each->next) {
        enable_valid(each->name, each->terms);
    }
    return error;
}

const char *failpoint_disable(const char *name)
{
    if (!failpoint_exists(name)) {
        return NO_SUCH_FAILPOINT;
    }
    return replace(name, NULL) ? NULL : NOT_ENABLED;
}

const char *failpoint_status(struct arena *arena, const char *name, const char **terms, uint64_t *count)
{
    pthread_mutex_lock(&settings_lock);
    const struct setting *setting = find(name);
    bool enabled = setting != NULL;
    *terms = enabled ? arena_printf(arena, "%s", setting->text) : "";
    *count = enabled ? setting->count : 0;
    pthread_mutex_unlock(&settings_lock);
    if (enabled) {
        return NULL;
    }
    return failpoint_exists(name) ? NOT_ENABLED : NO_SUCH_FAILPOINT;
}

bool failpoint_any_enabled(const char *prefix)
{
    bool found = false;
    pthread_mutex_lock(&settings_lock);
    list_each(node, &settings)
    {
        found |= bytes_has_prefix(bytes_str(container_of(node, struct setting, node)->name), bytes_str(prefix));
    }
    pthread_mutex_unlock(&settings_lock);
    return found;
}

__attribute__((constructor)) static void enable_from_environment(void)
{
    struct arena arena = {0};
    const char *text = getenv("GOFAIL_FAILPOINTS");
    random_seed(&dice, random_entropy());
    const char *error = text == NULL ? NULL : failpoint_enable_all(&arena, text);
    if (error != NULL) {
        fprintf(stderr, "invalid GOFAIL_FAILPOINTS: %s\n", error);
        _exit(1);
    }
    arena_free(&arena);
}

/* --- running terms ------------------------------------------------------------------------------------------------ */

void failpoint_hold_panics(void)
{
    pthread_mutex_lock(&panic_lock);
}

void failpoint_release_panics(void)
{
    pthread_mutex_unlock(&panic_lock);
}

/* As after a crash, no buffer is flushed and no handler runs. */
static __attribute__((noreturn)) void panic(const char *name)
{
    failpoint_hold_panics();
    fprintf(stderr, "panic: failpoint panic: %s\n", name);
    _exit(GO_PANIC_STATUS);
}

static void sleep_for(int64_t ns)
{
    struct timespec left = {.tv_sec = ns / 1000000000, .tv_nsec = ns % 1000000000};
    while (nanosleep(&left, &left) != 0 && errno == EINTR) {
    }
}

/* Returns a copy without the value, because another thread may free the setting while the term runs. */
static struct failpoint_term choose(const char *name, char **reason)
{
    struct failpoint_term chosen = {.action = FAILPOINT_OFF};
    if (!atomic_load_explicit(&any_enabled, memory_order_relaxed)) {
        return chosen;
    }
    pthread_mutex_lock(&settings_lock);
    struct setting *setting = find(name);
    const struct failpoint_term *term = setting == NULL ? NULL : failpoint_terms_choose(setting->terms, &dice);
    if (term != NULL) {
        setting->count++;
        chosen = (struct failpoint_term){.action = term->action, .sleep_ns = term->sleep_ns};
        if (term->action == FAILPOINT_RETURN && reason != NULL) {
            *reason = mem_strdup(term->value);
        }
    }
    pthread_mutex_unlock(&settings_lock);
    return chosen;
}

/* Chooses a term and runs it, except that a sleep is left to the caller. */
static struct failpoint_term run(const char *name, char **reason)
{
    const struct failpoint_term term = choose(name, reason);
    if (term.action == FAILPOINT_PANIC) {
        panic(name);
    } else if (term.action == FAILPOINT_PRINT) {
        fprintf(stderr, "failpoint print: %s\n", name);
    }
    return term;
}

bool failpoint_hit(const char *name, char **reason)
{
    const struct failpoint_term term = run(name, reason);
    if (term.action == FAILPOINT_SLEEP) {
        sleep_for(term.sleep_ns);
    }
    return term.action == FAILPOINT_RETURN;
}

void failpoint_hit_and_stall(const char *name)
{
    const struct failpoint_term term = run(name, NULL);
    if (term.action == FAILPOINT_SLEEP) {
        pthread_mutex_lock(&stall_lock);
        sleep_for(term.sleep_ns);
        pthread_mutex_unlock(&stall_lock);
    }
}

void failpoint_await_stall(void)
{
    pthread_mutex_lock(&stall_lock);
    pthread_mutex_unlock(&stall_lock);
}

uint64_t failpoint_hit_without_sleep(const char *name)
{
    return (uint64_t)run(name, NULL).sleep_ns / 1000000;
}
