/* Settings as people save them. Files with variables (systemd's EnvironmentFile, docker's --env-file) and scripts are
 * edited on Windows, where each line ends with a carriage return, and whoever reads them may leave it at the end of the
 * last value.
 * "/data\r" is another folder than "/data": a member would begin there anew, beside its data. Nobody wishes for such a
 * value, so what doesn't belong to it goes, once, before anything reads it, and a warning names the variable.
 *
 * Also mended, of the server's variables: blanks at the end and quotes around a value, which docker keeps. And the mark
 * at the beginning of a file (U+FEFF), which becomes a part of the first variable's name.
 *
 * One exception: where a folder has just that name, and none has the right one, its data was made by somebody who read
 * the same value as it stands. */
#ifndef BASE_CLI_ENV_SANITIZE_H
#define BASE_CLI_ENV_SANITIZE_H

/* Variables of etcd's and kedge's programs, of which the texts are changed in place. */
void env_sanitize_environment(char **env);
/* Arguments of a program that only has flags and names of files: their carriage returns. */
void env_sanitize_arguments(int argc, char **argv);

#endif
