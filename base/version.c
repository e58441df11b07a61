/* The commit that a program was built from.
 *
 * The Makefile compiles this file twice. The three programs link the object that has the commit. Everything else gets
 * the library's object, which has none, so that a new commit does not relink the tests. */
#include "base/version.h"

#ifndef KEDGE_COMMIT
#define KEDGE_COMMIT "unknown"
#endif

const char *version_commit(void)
{
    return KEDGE_COMMIT;
}

const char *version_program(void)
{
    return "kedge " VERSION_KEDGE " (" KEDGE_COMMIT ")";
}
