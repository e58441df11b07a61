/* Keeps a data directory usable by its member after root has run a tool on it: what root creates there gets the owner
 * of the file or directory that it belongs to. These functions do nothing for other users.
 *
 * The directory's owner may have planted links in it. So symbolic links are not followed, and only root's own
 * directories and regular files with one name change their owner. */
#ifndef BASE_OS_OWNER_H
#define BASE_OS_OWNER_H

/* Gives `path` the user and group of `model`. A directory is given with everything in it. Does nothing if either is
 * missing. 0, or -1 with errno. */
int owner_copy(const char *model, const char *path);

#endif
