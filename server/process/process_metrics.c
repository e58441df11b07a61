/* Collects the process_* metrics. */
#include "server/process/process_metrics.h"

#include "base/os/clock.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* The first two numbers in /proc/self/statm are the mapped and the resident pages. */
static void print_memory(struct buffer *out)
{
    char line[256] = "", *rest;
    double page = (double)sysconf(_SC_PAGESIZE);
    FILE *file = fopen("/proc/self/statm", "re");
    if (file == NULL) {
        return;
    }
    bool known = fgets(line, sizeof line, file) != NULL;
    fclose(file);
    if (known) {
        double mapped = strtod(line, &rest), resident = strtod(rest, NULL);
        metrics_gauge(out, "process_resident_memory_bytes", "Resident memory size in bytes.", resident * page);
        metrics_gauge(out, "process_virtual_memory_bytes", "Virtual memory size in bytes.", mapped * page);
    }
}

/* Since Linux 6.2, the size of /proc/self/fd is the number of descriptors. On older kernels, count the entries. */
static double open_descriptors(void)
{
    struct stat stat_of;
    if (stat("/proc/self/fd", &stat_of) == 0 && stat_of.st_size > 0) {
        return (double)stat_of.st_size;
    }
    DIR *directory = opendir("/proc/self/fd");
    double count = -3; /* excludes ".", ".." and the directory's own descriptor */
    while (directory != NULL && readdir(directory) != NULL) {
        count++;
    }
    if (directory != NULL) {
        closedir(directory);
    }
    return count < 0 ? 0 : count;
}

/* Totals for the network namespace, as in Go's collector. One "IpExt:" line has the names, and the next the values. */
static void network_bytes(double *received, double *sent)
{
    char names[2048], numbers[2048], *name_at, *number_at;
    *received = *sent = 0;
    FILE *file = fopen("/proc/self/net/netstat", "re");
    while (file != NULL && fgets(names, sizeof names, file) != NULL && fgets(numbers, sizeof numbers, file) != NULL) {
        const char *word = strtok_r(names, " \n", &name_at), *number = strtok_r(numbers, " \n", &number_at);
        bool right = word != NULL && strcmp(word, "IpExt:") == 0;
        while (right && word != NULL && number != NULL) {
            *received = strcmp(word, "InOctets") == 0 ? strtod(number, NULL) : *received;
            *sent = strcmp(word, "OutOctets") == 0 ? strtod(number, NULL) : *sent;
            word = strtok_r(NULL, " \n", &name_at);
            number = strtok_r(NULL, " \n", &number_at);
        }
    }
    if (file != NULL) {
        fclose(file);
    }
}

static double seconds(struct timeval time)
{
    return (double)time.tv_sec + (double)time.tv_usec / 1e6;
}

static void print(struct metrics_source *source, struct buffer *out)
{
    const struct process_metrics *process = container_of(source, struct process_metrics, source);
    struct rusage usage;
    struct rlimit files, memory;
    print_memory(out);
    getrusage(RUSAGE_SELF, &usage);
    getrlimit(RLIMIT_NOFILE, &files);
    getrlimit(RLIMIT_AS, &memory);
    metrics_head(out, "process_cpu_seconds_total", "counter", "Total user and system CPU time in seconds.");
    metrics_row(out, "process_cpu_seconds_total", "", seconds(usage.ru_utime) + seconds(usage.ru_stime));
    metrics_gauge(out, "process_start_time_seconds", "Start time of the process in seconds since the Unix epoch.",
                  process->started_s);
    double received, sent;
    network_bytes(&received, &sent);
    metrics_head(out, "process_network_receive_bytes_total", "counter",
                 "Bytes received in the process's network namespace.");
    metrics_row(out, "process_network_receive_bytes_total", "", received);
    metrics_head(out, "process_network_transmit_bytes_total", "counter",
                 "Bytes sent in the process's network namespace.");
    metrics_row(out, "process_network_transmit_bytes_total", "", sent);
    double open_now = open_descriptors();
    metrics_gauge(out, "os_fd_used", "Number of open file descriptors (same as process_open_fds).", open_now);
    metrics_gauge(out, "os_fd_limit", "Maximum number of open file descriptors (same as process_max_fds).",
                  (double)files.rlim_cur);
    metrics_gauge(out, "process_open_fds", "Number of open file descriptors.", open_now);
    metrics_gauge(out, "process_max_fds", "Maximum number of open file descriptors.", (double)files.rlim_cur);
    metrics_gauge(out, "process_virtual_memory_max_bytes", "Maximum amount of virtual memory in bytes.",
                  memory.rlim_cur == RLIM_INFINITY ? -1 : (double)memory.rlim_cur);
}

void process_metrics_add(struct process_metrics *process, struct metrics_endpoint *page)
{
    int64_t hundredths = clock_wall_ns() / 10000000;
    process->started_s = (double)hundredths / 100;
    process->source.print = print;
    metrics_endpoint_add(page, &process->source);
}
