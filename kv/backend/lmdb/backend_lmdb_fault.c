/* Translates LMDB and disk failures into error codes and messages. */
#include "base/check.h"
#include "base/error.h"
#include "base/log.h"
#include "kv/backend/lmdb/backend_lmdb_impl.h"
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

int lmdb_error(int rc)
{
    switch (rc) {
    case 0:
        return 0;
    case MDB_MAP_FULL:
    case ENOSPC:
    case EDQUOT:
    case EFBIG:
        return ERR_DISK_FULL;
    case MDB_CORRUPTED:
    case MDB_PAGE_NOTFOUND:
    case MDB_INVALID:
    case MDB_VERSION_MISMATCH:
    case MDB_CURSOR_FULL:
    case MDB_INCOMPATIBLE:
    case MDB_BAD_VALSIZE:
        return ERR_CORRUPT_DATA;
    case MDB_READERS_FULL:
        return ERR_AGAIN;
    default:
        return ERR_IO;
    }
}

static void remember(struct lmdb *l, char *text, void (*on_fault)(const char *text))
{
    log_error("storage fault", log_str("error", text));
    if (on_fault != NULL) {
        on_fault(text);
    }
    pthread_mutex_lock(&l->lock);
    if (l->fault == NULL) {
        l->fault = text;
        text = NULL;
    }
    pthread_mutex_unlock(&l->lock);
    free(text);
}

static void exit_after_failed_write(const char *text)
{
    log_fatal("cannot write to the database; check the disk and its free space, then restart", log_str("error", text));
}

int lmdb_write_failed(struct lmdb *l, int rc, const char *what)
{
    remember(l, mem_printf("%s: %s: %s", l->path, what, mdb_strerror(rc)),
             l->on_fault != NULL ? exit_after_failed_write : NULL);
    return ERR_IO;
}

int lmdb_fail(struct lmdb *l, int rc, const char *what)
{
    CHECK(rc != 0);
    if (rc == MDB_PANIC) { /* a reader has noticed the failed write of a meta page before the writer reported it */
        return lmdb_write_failed(l, rc, what);
    }
    int error = lmdb_error(rc);
    if (error != ERR_AGAIN && error != ERR_DISK_FULL) {
        remember(l, mem_printf("%s: %s: %s", l->path, what, mdb_strerror(rc)), l->on_fault);
    }
    return error;
}

int lmdb_damage(struct lmdb *l, const void *at, const char *what)
{
    const uint8_t *p = at;
    if (p != NULL && l->map != NULL && p >= l->map && p < l->map + l->map_bytes) {
        remember(l, mem_printf("%s: offset %zu: %s", l->path, (size_t)(p - l->map), what), l->on_fault);
    } else {
        remember(l, mem_printf("%s: %s", l->path, what), l->on_fault);
    }
    return ERR_CORRUPT_DATA;
}

int lmdb_refuse(char **reason, int error, const char *format, ...)
{
    if (reason != NULL) {
        char text[5000];
        va_list args;
        va_start(args, format);
        vsnprintf(text, sizeof text, format, args);
        va_end(args);
        *reason = mem_strdup(text);
    }
    return error;
}
