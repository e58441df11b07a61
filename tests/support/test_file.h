/* Files that tests read: data of the tests by their path from the repository's top, where tests run. */
#ifndef TESTS_SUPPORT_TEST_FILE_H
#define TESTS_SUPPORT_TEST_FILE_H

#include "base/bytes.h"

/* All of it; free with buffer_free. A file that is not there ends the test. */
struct buffer test_file_read(const char *path);

/* Of the bytes [from, to) of a file, `from` at the beginning of a page: how many lie in pages that are in memory. */
size_t test_file_in_memory(const char *path, size_t from, size_t to);
/* Takes a file that was synced out of memory. False: its file system has no other place for it. */
bool test_file_cool(const char *path);

#endif
