/* Loads OpenSSL's configuration, and refuses to run without a usable provider. */
#include "base/os/openssl_setup.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>

void openssl_setup(void)
{
    /* This fails only if the file has config_diagnostics, as the command openssl does. */
    if (OPENSSL_init_crypto(OPENSSL_INIT_LOAD_CONFIG, NULL) == 1) {
        EVP_MD *digest = EVP_MD_fetch(NULL, "SHA256", NULL);
        if (digest != NULL) {
            EVP_MD_free(digest);
            return;
        }
    }
    ERR_print_errors_fp(stderr);
    fputs("Error: OpenSSL's configuration does not load, or leaves no usable provider. Correct openssl.cnf or "
          "OPENSSL_CONF until `openssl list -providers` works. After an update of the FIPS provider, run `openssl "
          "fipsinstall` again.\n",
          stderr);
    exit(1);
}
