/* Initialization that keeps a statically linked binary from loading the host's shared libraries. It runs before
 * main.
 *
 * glibc loads the name service modules listed in /etc/nsswitch.conf, and OpenSSL loads the providers listed in
 * openssl.cnf. In another container these belong to other library versions and would crash the process. The built-in
 * ones are sufficient: /etc/hosts, DNS, and OpenSSL's own algorithms. */
#ifndef BASE_OS_STATIC_INIT_H
#define BASE_OS_STATIC_INIT_H

/* Runs as a constructor in programs linked with -u static_init (`make static`). Do not call it directly. */
void static_init(void) __attribute__((constructor));

#endif
