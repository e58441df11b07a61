/* The output of --version. */
#ifndef BASE_CLI_VERSION_TEXT_H
#define BASE_CLI_VERSION_TEXT_H

/* "etcd Version: 3.7.1" and what etcd prints after it, then kedge's own; on stdout. */
void version_print_server(void);
/* The same for etcdctl and etcdutl: program is their name. */
void version_print_tool(const char *program);

#endif
