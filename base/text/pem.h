/* Reads PEM blocks from the same input as Go's encoding/pem, which etcd and its clients use. */
#ifndef BASE_TEXT_PEM_H
#define BASE_TEXT_PEM_H

#include "base/bytes.h"

struct pem_reader {
    uint8_t *data; /* the unread text; blocks are decoded in place */
    size_t len;
    size_t damaged; /* blocks that were skipped because they have no matching end or invalid base64 */
};

/* Both point into the reader's text. */
struct pem_block {
    struct bytes label; /* "CERTIFICATE" */
    struct bytes content;
};

/* Returns false if there is no further block. Skips text between blocks, headers and damaged blocks. */
bool pem_next(struct pem_reader *reader, struct pem_block *out);

#endif
