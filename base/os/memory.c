/* Determines the memory limit of the process from the machine and its cgroups. */
#include "base/os/memory.h"

#include "base/check.h"
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

void *memory_map(size_t size)
{
    void *memory = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    CHECK(memory != MAP_FAILED, "out of memory: %zu bytes", size);
    madvise(memory, size, MADV_HUGEPAGE); /* only a hint */
    return memory;
}

void memory_unmap(void *memory, size_t size)
{
    munmap(memory, size);
}

void memory_give_back(void *memory, size_t size)
{
    const int locked = 24; /* MADV_DONTNEED_LOCKED, which older headers lack */
    if (madvise(memory, size, MADV_DONTNEED) != 0) {
        (void)madvise(memory, size, locked);
    }
}

/* Reads a limit file, which holds a number or "max". cgroup v1 expresses "no limit" as a huge number. */
static uint64_t read_limit(const char *directory, const char *name)
{
    char path[4608];
    unsigned long long limit;
    snprintf(path, sizeof path, "%s/%s", directory, name);
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return UINT64_MAX;
    }
    int found = fscanf(file, "%llu", &limit);
    fclose(file);
    return found == 1 ? limit : UINT64_MAX;
}

/* The smallest limit of a cgroup and its ancestors. In a container, the cgroup is mounted at `root`, but its path may
 * still be the host's. Missing directories therefore count as unlimited, and the walk ends at `root`. */
static uint64_t limit_upwards(const char *root, const char *group, const char *name)
{
    char directory[4352];
    uint64_t least = UINT64_MAX;
    int len = snprintf(directory, sizeof directory, "%s%s", root, group);
    if (len < 0 || (size_t)len >= sizeof directory) {
        return UINT64_MAX;
    }
    for (;;) {
        uint64_t limit = read_limit(directory, name);
        least = limit < least ? limit : least;
        if (strlen(directory) <= strlen(root)) {
            return least;
        }
        *strrchr(directory, '/') = '\0';
    }
}

/* Parses "0::/path" (v2) or "4:memory:/path" (v1). v1 controllers may share a line: "4:cpu,memory:/path". */
static uint64_t limit_of_line(char *line, const char *root)
{
    char *controllers = strchr(line, ':');
    char *group = controllers == NULL ? NULL : strchr(controllers + 1, ':');
    if (group == NULL || group[1] != '/') {
        return UINT64_MAX;
    }
    *group++ = '\0';
    group[strcspn(group, "\n")] = '\0';
    controllers++;
    if (controllers[0] == '\0') {
        return limit_upwards(root, group, "memory.max");
    }
    for (char *rest, *name = strtok_r(controllers, ",", &rest); name != NULL; name = strtok_r(NULL, ",", &rest)) {
        if (strcmp(name, "memory") == 0) {
            char mounted[256];
            snprintf(mounted, sizeof mounted, "%s/memory", root);
            return limit_upwards(mounted, group, "memory.limit_in_bytes");
        }
    }
    return UINT64_MAX;
}

uint64_t memory_limit_of_groups(const char *groups, const char *root)
{
    char line[4352];
    uint64_t least = UINT64_MAX;
    FILE *file = fopen(groups, "re");
    while (file != NULL && fgets(line, sizeof line, file) != NULL) {
        uint64_t limit = limit_of_line(line, root);
        least = limit < least ? limit : least;
    }
    if (file != NULL) {
        fclose(file);
    }
    return least;
}

uint64_t memory_limit(void)
{
    uint64_t machine = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
    uint64_t groups = memory_limit_of_groups("/proc/self/cgroup", "/sys/fs/cgroup");
    return groups < machine ? groups : machine;
}
