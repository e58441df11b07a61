/* Renders the cluster status as text, for kedgectl and for /status. */
#ifndef GRPC_STATUS_OVERVIEW_H
#define GRPC_STATUS_OVERVIEW_H

#include "grpc/insight.pb-c.h"
#include <stdbool.h>

struct arena;
struct buffer;
struct diagnosis_member;

/* Converts the overview's members to the input of core/health/diagnosis.h. */
struct diagnosis_member *overview_members(struct arena *arena, const Kedgepb__Overview *overview);
/* Fills in the summary, findings and notes from the members' health stats. The texts are allocated in the arena. */
void overview_diagnose(Kedgepb__Overview *overview, struct arena *arena);

/* Sorts the members by name. */
void overview_sort_members(Kedgepb__Overview *overview);

/* "leader", "follower", "learner", "no leader", "no answer", or "reachable" if nothing more is known. */
const char *overview_role(const Kedgepb__MemberOverview *member, uint64_t leader);
/* Such as "kedge 0.1.0" or "etcd 3.6.4"; "" = unknown. */
const char *overview_program(struct arena *arena, const Kedgepb__MemberOverview *member);

/* The full report. Its first line is the summary. */
void overview_text(const Kedgepb__Overview *overview, struct buffer *out);
/* Like overview_text, but in color if `color` is true. */
void overview_report(const Kedgepb__Overview *overview, bool color, struct buffer *out);
/* The findings and members for a window of this size. Findings are shortened to leave room for the members. Other
 * tables follow, and the caller clips them. */
void overview_window(const Kedgepb__Overview *overview, bool color, size_t lines, size_t columns, struct buffer *out);

/* --- overview_findings.c ------------------------------------------------------------------------------------------ */

/* "ok", "warning" or "critical". */
const char *overview_severity(Kedgepb__Severity severity);
/* Returns the text in the severity's color, or unchanged if `color` is false. */
const char *overview_paint(struct arena *arena, bool color, Kedgepb__Severity severity, const char *text);

/* The first line is the summary. Each finding has its next step, its severity and its troubleshooting entry. */
void overview_findings(const Kedgepb__Overview *overview, bool color, struct buffer *out);
/* For a window. If the lines do not suffice, next steps are left out, then each finding gets one line, and then the
 * least severe findings are only counted. */
void overview_findings_within(const Kedgepb__Overview *overview, bool color, size_t lines, size_t columns,
                              struct buffer *out);
/* One line with the severity, the number of findings and the summary. */
void overview_headline(const Kedgepb__Overview *overview, bool color, struct buffer *out);

/* --- overview_integrity.c ----------------------------------------------------------------------------------------- */

#define OVERVIEW_REPAIR_SHOWN_S (7 * 86400)

struct overview_notes {
    const char *texts[4]; /* at most one each for corruption, a scrub, a repair and its files */
    size_t count;
};

/* The member must have reported its integrity. The texts are not escaped, and live in the arena or in `vitals`. */
struct overview_notes overview_integrity(struct arena *arena, const Kedgepb__Vitals *vitals);
/* Names what a repair has set aside, with its verb: "damaged files are". A member that gets a new ID sets all its data
 * aside, which may be intact. */
const char *overview_set_aside(const Kedgepb__Repair *repair);

#endif
