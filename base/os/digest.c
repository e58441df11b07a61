#include "base/os/digest.h"

#include "base/check.h"
#include "base/os/yield.h"

void digest_add(EVP_MD_CTX *context, struct bytes data)
{
    while (data.len > 0) {
        size_t len = data.len < YIELD_BYTES ? data.len : YIELD_BYTES;
        CHECK(EVP_DigestUpdate(context, data.data, len) == 1);
        data = bytes_skip(data, len);
        yield_cpu();
    }
}

unsigned digest_of(const EVP_MD *kind, struct bytes data, uint8_t *out)
{
    unsigned len = 0;
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    CHECK(context != NULL);
    if (EVP_DigestInit_ex(context, kind, NULL) == 1) {
        digest_add(context, data);
        CHECK(EVP_DigestFinal_ex(context, out, &len) == 1);
    }
    EVP_MD_CTX_free(context);
    return len;
}
