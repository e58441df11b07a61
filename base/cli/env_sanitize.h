/* Removes stray characters from settings. Environment files (systemd's EnvironmentFile, docker's --env-file) and
 * scripts that were edited on Windows can leave a carriage return at the end of a value. "/data\r" is a different
 * directory from "/data", so a member would bootstrap again next to its real data. The character is removed once,
 * before anything reads the value, and a warning names the variable.
 *
 * In the server's variables, trailing spaces and surrounding quotes (which docker keeps) are removed too. So is a
 * byte-order mark (U+FEFF) at the start of the first variable's name.
 *
 * Exception: if a directory with the uncorrected name exists and none with the corrected name does, the value is
 * kept, because an earlier process stored its data there. */
#ifndef BASE_CLI_ENV_SANITIZE_H
#define BASE_CLI_ENV_SANITIZE_H

/* Cleans the variables of etcd's and kedge's programs in place. */
void env_sanitize_environment(char **env);
/* Removes trailing carriage returns from arguments. Only for programs whose arguments are flags and file names. */
void env_sanitize_arguments(int argc, char **argv);

#endif
