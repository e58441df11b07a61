/* The first bytes of a connection to a member that is not ready. */
#include "base/check.h"
#include "grpc/status_client.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    bool early = status_client_detect(bytes_of(data, size / 2));
    bool whole = status_client_detect(bytes_of(data, size));
    CHECK(whole || !early, "more bytes must not revoke the decision");
    return 0;
}
