#include "kv/backend/lmdb/lmdb_version.h"
#include <lmdb.h>
#include <stdio.h>

/* 0.9.70 is the development branch with the format of 0.9. Higher numbers are previews of 1.0. */
#define SUPPORTED(major, minor, patch) ((major) == 0 && (minor) == 9 && (patch) <= 70)

#if !SUPPORTED(MDB_VERSION_MAJOR, MDB_VERSION_MINOR, MDB_VERSION_PATCH)
#error "kedge needs LMDB 0.9, and this lmdb.h is of a version with another file format. Build against LMDB 0.9."
#endif

const char *lmdb_version_refusal(void)
{
    static _Thread_local char text[200];
    int major, minor, patch;
    mdb_version(&major, &minor, &patch);
    if (SUPPORTED(major, minor, patch)) {
        return NULL;
    }
    snprintf(text, sizeof text,
             "the LMDB library is version %d.%d.%d, whose file format kedge does not support; "
             "install LMDB 0.9, or use kedge's static binaries",
             major, minor, patch);
    return text;
}
