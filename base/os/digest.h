/* Hashes of megabytes, in pieces between which others get the processor (base/os/yield.h). */
#ifndef BASE_OS_DIGEST_H
#define BASE_OS_DIGEST_H

#include "base/bytes.h"
#include <openssl/evp.h>

void digest_add(EVP_MD_CTX *context, struct bytes data);
/* Gives its length; 0: this OpenSSL does not allow that kind. */
unsigned digest_of(const EVP_MD *kind, struct bytes data, uint8_t *out);

#endif
