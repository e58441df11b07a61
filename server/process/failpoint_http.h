/* gofail's HTTP endpoint, which lists, enables and disables failpoints (docs/internals/failpoints.md). It has no
 * authentication. Only a chaos build links it. */
#ifndef SERVER_PROCESS_FAILPOINT_HTTP_H
#define SERVER_PROCESS_FAILPOINT_HTTP_H

/* Serves at the address in GOFAIL_HTTP, if that is set, until the process ends. Exits if it cannot listen there.
 * The endpoint has its own thread, so it responds while a failpoint puts the core thread to sleep.
 * Returns the address that it listens on, or NULL. */
const char *failpoint_http_start(void);

#endif
