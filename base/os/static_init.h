/* What a static program does before main, so that it needs no library of the system that it finds itself in.
 *
 * glibc looks names up by modules that it loads as /etc/nsswitch.conf says, and OpenSSL loads providers that openssl.cnf
 * names. In a foreign container both belong to other versions of these libraries, and would end the process. What is
 * built in is enough: /etc/hosts and DNS, and OpenSSL's own algorithms. */
#ifndef BASE_OS_STATIC_INIT_H
#define BASE_OS_STATIC_INIT_H

/* Called by the start of a program that was linked with -u static_init (`make static`), and by nobody else. */
void static_init(void) __attribute__((constructor));

#endif
