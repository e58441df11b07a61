/* Reads the traits of a file's disk from statfs and sysfs. */
#include "base/os/disk_traits.h"

#include "base/os/read_file.h"
#include <limits.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>

/* The directory of the file's block device in sysfs. Its last component is the device's name. */
static bool find_device(int fd, char out[PATH_MAX])
{
    char link[64];
    struct stat st;
    if (fstat(fd, &st) != 0) {
        return false;
    }
    snprintf(link, sizeof link, "/sys/dev/block/%u:%u", major(st.st_dev), minor(st.st_dev));
    return realpath(link, out) != NULL;
}

/* Returns a string that the caller frees. It is empty if the attribute cannot be read. */
static char *read_attribute(const char *directory, const char *name)
{
    struct buffer path = {0}, text = {0};
    buffer_printf(&path, "%s/%s%c", directory, name, '\0');
    if (read_file((const char *)path.data, 64, &text, NULL) != 0) {
        text.len = 0;
    }
    buffer_free(&path);
    buffer_append(&text, "", 1);
    return (char *)text.data;
}

static bool ext4_lacks_journal(int fd)
{
    char device[PATH_MAX], directory[NAME_MAX + 16];
    if (!find_device(fd, device)) {
        return false;
    }
    snprintf(directory, sizeof directory, "/sys/fs/ext4%s", strrchr(device, '/'));
    char *task = read_attribute(directory, "journal_task");
    bool lacks = strcmp(task, "<none>\n") == 0;
    free(task);
    return lacks;
}

bool disk_journals_extents(int fd)
{
    struct statfs fs;
    if (fstatfs(fd, &fs) != 0) {
        return false;
    }
    return fs.f_type == XFS_SUPER_MAGIC || (fs.f_type == EXT4_SUPER_MAGIC && !ext4_lacks_journal(fd));
}

size_t disk_physical_sector_bytes(int fd)
{
    char device[PATH_MAX];
    if (!find_device(fd, device)) {
        return 0;
    }
    char *text = read_attribute(device, "queue/physical_block_size");
    if (text[0] == '\0') { /* a partition has no queue of its own */
        free(text);
        text = read_attribute(device, "../queue/physical_block_size");
    }
    size_t bytes = strtoul(text, NULL, 10);
    free(text);
    return bytes;
}
