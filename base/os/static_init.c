/* Keeps a statically linked binary from loading the host's shared libraries. */
#include "base/os/static_init.h"
#include <nss.h>
#include <openssl/crypto.h>

void static_init(void)
{
    __nss_configure_lookup("hosts", "files dns");
    OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, NULL);
}
