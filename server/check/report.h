/* The report of --check-config. The server's checks log their findings and exit at the first error. So the log is
 * diverted into the report, and each group of checks runs in a child process.
 *
 * A logged error means that the member would not start. A logged warning is a warning. */
#ifndef SERVER_CHECK_REPORT_H
#define SERVER_CHECK_REPORT_H

#include "server/config/config.h"

struct check_step {
    const char *subject;
    void (*run)(struct config *config);
    const char *advice; /* used for an error that has no advice of its own */
    unsigned limit_s;   /* time limit; 0 = none */
};

/* Findings belong to this step until the next one runs. */
void report_begin(const struct check_step *step);
/* Runs the step in a child process, so its changes to the config are lost and it need not free anything. */
void report_run(const struct check_step *step, struct config *config);
/* An error that does not stop the start, but keeps the member from working as configured. */
void report_defect(const char *what, const char *cause, const char *advice);
/* Reports a harmless fact, or something that could not be checked. */
void report_note(const char *text);
/* Prints the report and returns the exit status. */
int report_end(void);

#endif
