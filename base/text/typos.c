#include "base/text/typos.h"

#include <ctype.h>

#define MAX_NAME 64

static size_t letters_of(const char *name, char out[MAX_NAME])
{
    size_t len = 0;
    for (; *name != '\0' && len < MAX_NAME; name++) {
        if (isalnum((unsigned char)*name)) {
            out[len++] = (char)tolower((unsigned char)*name);
        }
    }
    return len;
}

static size_t least(size_t a, size_t b)
{
    return a < b ? a : b;
}

size_t typos_count(const char *name, const char *known)
{
    char a[MAX_NAME], b[MAX_NAME];
    uint8_t d[MAX_NAME + 1][MAX_NAME + 1];
    const size_t n = letters_of(name, a), m = letters_of(known, b), most = m < 5 ? 0 : m < 10 ? 1 : 2;
    if (n > m + most || m > n + most) {
        return SIZE_MAX;
    }
    for (size_t i = 0; i <= n; i++) {
        for (size_t j = 0; j <= m; j++) {
            size_t edits = i + j;
            if (i > 0 && j > 0) {
                edits = least(least(d[i - 1][j], d[i][j - 1]) + 1, d[i - 1][j - 1] + (a[i - 1] != b[j - 1]));
            }
            if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1]) {
                edits = least(edits, d[i - 2][j - 2] + 1);
            }
            d[i][j] = (uint8_t)edits;
        }
    }
    return d[n][m] <= most ? d[n][m] : SIZE_MAX;
}
