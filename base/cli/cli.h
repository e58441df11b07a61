/* A table-driven command-line framework. One table of commands and flags drives parsing, help, shell completion and
 * documentation. The syntax is etcdctl's (pflag and cobra): "--name value", "--name=value", "-n value", flags
 * anywhere, "--" ends the flags, and a command name may be shortened to a unique prefix.
 *
 * An etcd flag that is not implemented yet is rejected by name. */
#ifndef BASE_CLI_CLI_H
#define BASE_CLI_CLI_H

#include "base/arena.h"
#include "base/bytes.h"

/* etcd's exit statuses (pkg/cobrautl). */
enum cli_exit {
    CLI_OK = 0,
    CLI_ERROR = 1,
    CLI_BAD_CONNECTION = 2,
    CLI_INVALID_INPUT = 3,
    CLI_BAD_FEATURE = 4,
    CLI_INTERRUPTED = 5,
    CLI_BAD_ARGS = 128,
};

enum cli_type { CLI_BOOL, CLI_STRING, CLI_STRINGS, CLI_INT, CLI_INT64, CLI_UINT, CLI_UINT64, CLI_DURATION };

struct cli_flag {
    const char *name; /* NULL ends a list */
    char shorthand;   /* 0 = none */
    enum cli_type type;
    const char *preset;
    const char *allowed; /* "a|b", for completion and documentation; NULL = anything */
    bool later;          /* not implemented yet: only the default value is accepted */
    const char *help;
};

struct cli_call;
typedef int cli_run(struct cli_call *call); /* returns the exit status */

struct cli_command {
    const char *path;  /* "lease grant" */
    const char *group; /* heading in the help, for top-level commands */
    const char *args;  /* "<key> [range_end]", "" = none */
    const char *brief;
    const char *about;            /* long description, or NULL */
    const struct cli_flag *flags; /* or NULL */
    bool pass_flags;              /* subcommands inherit the flags */
    bool hidden;
    cli_run *run; /* NULL: a command group */
};

struct cli_program {
    const char *name;
    const char *other_name; /* the etcd tool's name; used in all texts when the program is invoked by it */
    const char *brief;
    const char *variables; /* prefix of environment variables: "ETCDCTL"; NULL = none */
    const struct cli_flag *globals;
    const struct cli_command *commands;
    size_t command_count;
    const char *const
        *unabbreviated;  /* commands that cannot be abbreviated, so that older abbreviations keep working */
    bool repeats_errors; /* under other_name, print a usage error again at the end, as etcdutl does */
};

struct cli_value {
    const struct cli_flag *flag;
    bool inherited; /* a global flag or a parent command's flag; may be set from the environment */
    bool given;     /* on the command line */
    bool from_variable;
    const char *text;
    bool truth;
    int64_t number; /* a signed integer, or a duration in nanoseconds */
    uint64_t natural;
    const char **items; /* NULL-terminated */
    size_t item_count;
};

struct cli_call {
    struct arena arena; /* lives until the command has finished */
    const struct cli_program *program;
    const struct cli_command *command;
    struct cli_value *values;
    size_t value_count;
    char **args; /* positional arguments after the command name; NULL-terminated */
    int arg_count;
    const struct bytes *words; /* backing storage of args if they may contain NUL bytes; otherwise NULL */
    int word_count;
    int all_count; /* the program's own argc and argv */
    char **all;
    char **env;
};

/* Runs the program: finds the command, parses its flags and calls it. Returns the exit status. */
int cli_main(const struct cli_program *program, int argc, char **argv, char **env);

/* Flag values of the running command. `name` must be one of its own or inherited flags. */
bool cli_bool(const struct cli_call *call, const char *name);
const char *cli_string(const struct cli_call *call, const char *name);
bool cli_given(const struct cli_call *call, const char *name);     /* on the command line */
bool cli_is_set(const struct cli_call *call, const char *name);    /* on the command line or in its variable */
int64_t cli_number(const struct cli_call *call, const char *name); /* an integer, or a duration in nanoseconds */
const char *const *cli_strings(const struct cli_call *call, const char *name);
/* Returns args[place] with its full length, including any NUL bytes. */
struct bytes cli_arg(const struct cli_call *call, int place);

/* Sets inherited flags that are not on the command line from environment variables (ETCDCTL_WRITE_OUT=json). Warns
 * about unknown variables, except those in `known` (NULL-terminated, may be NULL). */
void cli_take_variables(struct cli_call *call, const char *const *known);
/* Sets those of `flags` (NULL-terminated) that the command has from another program's variables, which start with
 * `prefix`. The command line takes precedence. */
void cli_take_variables_of(struct cli_call *call, const char *prefix, const char *const *flags);
/* Rejects inherited flags that are not implemented yet. Returns false after printing an error. */
bool cli_reject_unsupported(const struct cli_call *call);

/* Parses a command line other than the program's own, such as an input line of txn or watch. argv starts after the
 * command's name. On failure, returns false with cobra's text in *error. */
bool cli_parse(struct cli_call *call, const struct cli_command *command, int argc, char **argv, const char **error);
const struct cli_command *cli_find(const struct cli_program *program, const char *path);

/* Prints "Error: ..." to stderr, and returns `status`. */
int cli_fail(int status, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Returns advice to append to one of etcdctl's error texts, but only on a terminal. Otherwise it returns "", because
 * scripts compare these lines. */
const char *cli_advice(const char *text);
/* Like cli_fail, for a usage error: prints the command's usage after the message, as cobra does. Returns CLI_ERROR. */
int cli_fail_usage(const struct cli_call *call, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Checks that these flags are set (names sorted, NULL-terminated). Returns 0, or prints an error and returns the
 * exit status. */
int cli_require(const struct cli_call *call, const char *const *names);
/* Checks the number of arguments. Returns 0, or prints cobra's error and returns the exit status. */
int cli_expect_args(const struct cli_call *call, int count);

/* --- help, documentation and completion --------------------------------------------------------------------------- */

void cli_print_usage(const struct cli_program *program, const struct cli_command *command, struct buffer *out);
void cli_print_help(const struct cli_program *program, const struct cli_command *command, struct buffer *out);
void cli_print_globals(const struct cli_program *program, struct buffer *out); /* the "options" command */
void cli_print_markdown(const struct cli_program *program, struct buffer *out);
/* Prints only the command sections. */
void cli_print_markdown_commands(const struct cli_program *program, struct buffer *out);
/* Prints a flag as a row of a Markdown table. `extra` is a cell before the description, or NULL. */
void cli_print_markdown_flag(const struct cli_flag *flag, const char *type, const char *extra, struct buffer *out);
/* Prints the completion script for "bash", "zsh", "fish" or "powershell". Returns false for any other shell. */
bool cli_print_completion(const struct cli_program *program, const char *shell, struct buffer *out);

/* cli_complete prints the candidates for the last word, one per line, with a tab and a description if `described` is
 * true. The last line is ":" and one of these cobra directives. */
enum cli_directive {
    CLI_COMPLETE_FILES = 0,    /* complete file names if there are no candidates */
    CLI_COMPLETE_NO_FILES = 4, /* never complete file names */
};
void cli_complete(const struct cli_program *program, int count, char **words, bool described, struct buffer *out);

/* The commands that every program has: help, options, completion, __complete, __completeNoDesc, __markdown. */
cli_run cli_run_help, cli_run_options, cli_run_completion, cli_run_complete, cli_run_markdown;

/* Internal to base/cli: a command's parent ("lease" for "lease grant"; NULL at the top level), the last word of its
 * path, and whether b is a direct subcommand of a (NULL = the program itself). */
const struct cli_command *cli_child(const struct cli_program *program, const struct cli_command *parent,
                                    const char *word); /* by name or unique prefix; NULL if none */
const struct cli_command *cli_parent(const struct cli_program *program, const struct cli_command *command);
const char *cli_name(const struct cli_command *command);
bool cli_is_child(const struct cli_command *a, const struct cli_command *b);
/* Reports an unknown command, with suggestions. Returns the exit status. */
int cli_fail_unknown(const struct cli_program *program, const struct cli_command *parent, const char *word);
/* Parses the text and assigns it to the flag. Returns NULL, or Go's error text. */
const char *cli_assign(struct arena *arena, struct cli_value *value, const char *text);

#endif
