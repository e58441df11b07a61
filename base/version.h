/* Version numbers: the etcd version that clients check and members negotiate, and kedge's own version. */
#ifndef BASE_VERSION_H
#define BASE_VERSION_H

#define VERSION_ETCD "3.7.5" /* the etcd version that kedge reports; clients parse it, so only digits and dots */
#define VERSION_API "3.7"    /* its API version, as tools print it */
/* The newest cluster version that this program can be a member of. */
#define VERSION_MAJOR 3
#define VERSION_MINOR 7
/* The oldest minor version whose members can share a cluster with this program. */
#define VERSION_OLDEST_MINOR 5
/* kedge's own version. The programs, the manual pages and the release files all take it from this line. */
#define VERSION_KEDGE "0.4.0"

/* The first 12 digits of the commit, with "-dirty" if the sources were modified, or "unknown". A static string. */
const char *version_commit(void);
/* "kedge VERSION (COMMIT)". A static string. */
const char *version_program(void);

#endif
