/* Refuses an LMDB whose file format is not that of LMDB 0.9. Such a library takes an intact database for corrupt, and
 * writes files that kedge's own checks cannot read. The other libraries store nothing, so the loader's checks suffice. */
#ifndef KV_BACKEND_LMDB_LMDB_VERSION_H
#define KV_BACKEND_LMDB_LMDB_VERSION_H

/* NULL if the library that this process has loaded is supported. Otherwise the cause and the next step, valid until this
 * thread calls again. */
const char *lmdb_version_refusal(void);

#endif
