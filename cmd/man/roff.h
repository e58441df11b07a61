/* Writes manual pages with man(7) macros. Text is escaped so that it never becomes a roff request or escape. */
#ifndef CMD_MAN_ROFF_H
#define CMD_MAN_ROFF_H

#include "base/bytes.h"

/* Writes the page header and the NAME section. `brief` has no final period: "client for kedge and etcd". */
void roff_begin(struct buffer *out, const char *name, const char *brief);
void roff_section(struct buffer *out, const char *title);    /* .SH */
void roff_subsection(struct buffer *out, const char *title); /* .SS */
/* Writes paragraphs separated by empty lines. Lines that start with a space are examples, and stay verbatim. */
void roff_text(struct buffer *out, const char *text);
/* An entry of a list: the bold term, its value in italics (NULL = none), then the text. */
void roff_entry(struct buffer *out, const char *term, const char *value, const char *text);
/* Writes SEE ALSO with the pages of the other programs: "kedge(1), kedgeutl(1)". */
void roff_see_also(struct buffer *out, const char *name);

#endif
