/* Threads whose work is long leave the processor to those whose work is short. A kernel lets a thread that was woken wait until
 * the one that runs has used up its slice, some milliseconds, and a put wakes three threads. So long work offers its place
 * every twentieth of a millisecond.
 *
 * A low priority would do the same, but on a machine that is never idle a backup would never end, and a lock that its thread
 * holds would not be given back. Courtesy is bounded: it makes work take twice as long at most. */
#ifndef BASE_OS_YIELD_H
#define BASE_OS_YIELD_H

enum { YIELD_BYTES = 16 << 10 }; /* as much as is hashed or packed between two offers */

/* The calling thread is such a one from now on. */
void yield_begin(void);
/* Between two pieces of work, with no lock held. Does nothing in other threads. */
void yield_cpu(void);

#endif
