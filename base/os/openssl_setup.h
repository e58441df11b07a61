/* Loads OpenSSL's configuration before its first use. OpenSSL would otherwise ignore an error in it, and fall back from
 * the FIPS provider to the default one. */
#ifndef BASE_OS_OPENSSL_SETUP_H
#define BASE_OS_OPENSSL_SETUP_H

/* Exits with status 1 and a message if the configuration fails to load, or leaves no usable provider. */
void openssl_setup(void);

#endif
