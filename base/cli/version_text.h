/* The output of --version. */
#ifndef BASE_CLI_VERSION_TEXT_H
#define BASE_CLI_VERSION_TEXT_H

/* Prints "etcd Version: 3.7.1", kedge's own version, the platform and the commit to stdout. */
void version_print_server(void);
/* Prints the versions in the format of etcdctl and etcdutl. `program` is the tool's name. */
void version_print_tool(const char *program);

#endif
