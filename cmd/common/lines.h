/* Lines of standard input as people type and save them: without the blanks around them, a byte-order mark or a carriage
 * return, and the last one whether or not it is ended. UTF-8, or UTF-16 with its mark, as shells of Windows write
 * it. */
#ifndef CMD_COMMON_LINES_H
#define CMD_COMMON_LINES_H

#include <stdbool.h>

struct lines {
    bool typed;        /* it is a terminal: who made a mistake is there to make it good */
    long number;       /* of the line that was read last, from 1 */
    const char *wrong; /* why there is no further line; "EOF" at the end of the input */
    int mark;          /* of UTF-16: its first byte; 0 = there is none */
};

void lines_begin(struct lines *lines);
/* The next one, to be freed; NULL when there is none. */
char *lines_next(struct lines *lines);
/* After the message of what is wrong with the line: which one it was, or that it is asked for once more. */
void lines_tell_place(const struct lines *lines, const char *text);
/* Warns of what stands behind the last line that was asked for, if the input has ended already. */
void lines_warn_of_rest(struct lines *lines);

#endif
