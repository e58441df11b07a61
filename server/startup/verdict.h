/* Turns the decisions of the start procedure (core/start/decide.h) into messages for the operator. */
#ifndef SERVER_STARTUP_VERDICT_H
#define SERVER_STARTUP_VERDICT_H

#include "core/start/start.h"
#include "server/member/member.h"

/* The log message that describes the problem, and the path of the file concerned. */
const char *verdict_problem(const struct start *start);
const char *verdict_path(const struct member *member, const struct start *start);

/* The steps of start->decision.advice, with their commands. */
const char *verdict_advice(struct member *member, const struct start *start);

/* Logs the problem and the advice, and exits. result is START_REFUSED or START_FAILED. */
__attribute__((noreturn)) void verdict_refuse(struct member *member, const struct start *start,
                                              enum start_result result);

/* The advice for a database that is found corrupt after the start, if the member does not repair it. */
const char *verdict_for_corruption(struct member *member);

#endif
