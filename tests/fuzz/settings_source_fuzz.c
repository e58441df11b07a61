/* Any bytes as a member's environment file, and as its static pod manifest. */
#include "base/check.h"
#include "base/text/env_file.h"
#include "cmd/site/static_pod.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_reads_back(struct arena *arena, const char *value)
{
    struct buffer line = {0};
    struct env_assignment again;
    buffer_printf(&line, "A=\"");
    for (const char *c = value; *c != '\0'; c++) {
        buffer_printf(&line, "%s%c", *c == '"' || *c == '\\' ? "\\" : "", *c);
    }
    buffer_append(&line, "\"", 2);
    const char *text = (const char *)line.data;
    CHECK(env_file_next(arena, &text, &again) && strcmp(again.value, value) == 0 && *text == '\0');
    buffer_free(&line);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena = {0};
    struct static_pod pod;
    const char *text = arena_printf(&arena, "%.*s", (int)size, size == 0 ? "" : (const char *)data);
    env_file_check(&arena, "file", text);
    for (struct env_assignment a; env_file_next(&arena, &text, &a);) {
        CHECK(*a.name != '\0' && strpbrk(a.name, "\r\n") == NULL);
        check_reads_back(&arena, a.value);
    }
    if (static_pod_parse(&arena, bytes_of(data, size), &pod) == NULL) {
        CHECK(pod.argc > 0 && pod.argv[pod.argc] == NULL);
        for (int i = 0; i < pod.argc; i++) {
            const char *path = static_pod_host_path(&arena, &pod, pod.argv[i]);
            CHECK(path == NULL || *path == '/' || *path == '\0');
        }
    }
    arena_free(&arena);
    return 0;
}
