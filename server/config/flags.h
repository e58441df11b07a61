/* The server's flags. One table drives parsing, environment variables and help.
 *
 * The table has every flag of etcd 3.7.1. Flags that have no effect in kedge are accepted, and their help text says
 * why. An unsupported value is rejected with an error that names the flag. */
#ifndef SERVER_CONFIG_FLAGS_H
#define SERVER_CONFIG_FLAGS_H

#include "server/config/config.h"

enum flag_type {
    FLAG_STRING,
    FLAG_BOOL,
    FLAG_INT, /* 64 bits, as in Go */
    FLAG_UINT,
    FLAG_UINT32,
    FLAG_DURATION,
    FLAG_URLS,    /* URLs separated by commas; empty = none */
    FLAG_ORIGINS, /* the same, "*" allowed */
    FLAG_STRINGS, /* strings separated by commas */
    FLAG_ENUM,    /* one of `allowed` */
    FLAG_ENUMS,   /* some of `allowed` */
    FLAG_GATES,   /* Name=bool,... */
    FLAG_IGNORED, /* parsed like a bool, but accepts and ignores any value */
};

enum flag_state {
    FLAG_WORKS,
    FLAG_MUTE,      /* accepted without effect, as in etcd */
    FLAG_NO_EFFECT, /* has an effect in etcd but not in kedge; the help says why */
    FLAG_OWN,       /* kedge only; its environment variable starts with KEDGE_ */
};

/* Whether the members of a cluster need the same value (server/settings/shared_settings.h). */
enum flag_agreement {
    FLAG_MAY_DIFFER,
    FLAG_SHOULD_AGREE, /* a difference is probably a mistake, but harmless */
    FLAG_MUST_AGREE,   /* a difference can fail requests, lose data or weaken security */
};

struct flag_info {
    const char *name;
    enum flag_type type;
    enum flag_state state;
    const char *preset;  /* the default as text */
    const char *allowed; /* "a|b" for enums */
    size_t field;        /* offset in struct config; FLAG_NO_FIELD where nothing is stored */
    const char *section; /* heading in the usage text; NULL = not shown */
    const char *help;
    enum flag_agreement agreement;
};
#define FLAG_NO_FIELD ((size_t)-1)

extern const struct flag_info flag_table[];
extern const size_t flag_count;

const struct flag_info *flags_find(const char *name, size_t len);
/* Overwrites what is recognizable as a secret in any text: credentials in a URL, and private age keys. */
void flags_hide_in_text(char *text);
/* Overwrites the secret parts of a flag's value. */
void flags_hide_in_value(const char *name, size_t len, char *value);
/* Overwrites passwords with asterisks, because the arguments are visible in the process list and in /debug/vars. */
void flags_hide_secrets(int argc, char **argv);
/* Returns the name of the flag's environment variable, such as "ETCD_LISTEN_CLIENT_URLS". */
const char *flags_variable(struct arena *arena, const struct flag_info *flag);

extern const char FLAG_UNSUPPORTED[]; /* the error for a valid value that is not supported yet */

/* Stores the flag's value in the config. Returns NULL or the error, worded as in Go's flag package or etcd. */
const char *flags_set(struct config *c, const struct flag_info *flag, const char *text);
/* Sorts the strings in place and drops duplicates. count must be at least 1. */
struct string_list flags_sorted_strings(const char **items, size_t count);
/* Resets every field to its flag's default. If own is false, kedge's own flags are skipped. */
void flags_set_defaults(struct config *c, bool own);

/* Which flags the command line set, indexed like flag_table, and what was noticed while reading the settings. */
struct flags_given {
    bool *set; /* flag_count long, in the config's arena */
    bool help;
    struct ignored_setting *ignored; /* see ignored.h */
    const char **values;             /* what argv set each flag to; flag_count long */
    bool file;                       /* a configuration file replaces etcd's flags and variables */
    struct string_list old;          /* warnings about former names */
    const char *maybe_encryption;    /* first ignored setting that may have been meant to encrypt backups */
    bool empty_encryption;           /* --backup-encrypt was set to "" somewhere */
    bool keep_going;                 /* --check-config: log errors and continue */
};

bool flags_was_given(const struct flags_given *given, const char *name);
/* Returns the error, which may be NULL. With given->keep_going, logs it and returns NULL instead. */
const char *flags_report(const struct flags_given *given, const char *error);
/* Validates the settings that have been read. Unless dry_run is set, it also sets up logging. Returns NULL or the first
 * error. */
const char *config_validate(struct config *c, const struct flags_given *given, bool dry_run);

/* Looks up a flag of etcd 3.5 or 3.6 that 3.7 renamed or removed. Returns the current flag, a description of the removed
 * one (which is not in flag_table), or NULL. *prefix is set to the text to put before its value (such as
 * "CompactHashCheck=" for --feature-gates). */
const struct flag_info *flags_find_old(const char *name, size_t len, const char **prefix);
/* Sets a flag by its old name and records a warning. Returns NULL or the error, like flags_set. `argument`: the
 * setting comes from the command line. */
const char *flags_set_old(struct config *c, struct flags_given *given, const char *name, const char *value,
                          bool argument);
void flags_print_removed(struct buffer *out); /* a Markdown table of the removed flags */

/* Parses Go's flag syntax: -name value or --name=value; a bool's value needs "=". Returns 0, or 2 after printing an
 * error to stderr, or 1 with *error set for an argument that is not a flag. */
int flags_parse(struct config *c, int argc, char **argv, struct flags_given *given, const char **error);

/* Parses the command line of a running etcd. Prints nothing, and returns the error of every flag that is refused. */
struct string_list flags_parse_all(struct config *c, int argc, char **argv, struct flags_given *given);
/* After flags_parse_all: reads --config-file and validates the settings as a start does, but opens no log output.
 * Returns NULL or the first error. */
const char *config_dry_run(struct config *c, struct flags_given *given);

/* Reads ETCD_BACKUP_* as defaults for the backup flags: the flag, its KEDGE_ variable and the configuration file all
 * override them. Call it after flags_parse and before the functions below. Returns NULL or the error. */
const char *flags_from_backup_aliases(struct config *c, char **env, struct flags_given *given);

/* Reads the environment variables of the flags that argv did not set. Returns NULL or the error. Logs unknown variables
 * and those that conflict with a flag; a conflict also sets *conflict. */
const char *flags_from_environment(struct config *c, char **env, struct flags_given *given, bool *conflict);

/* Reads a configuration file (YAML or JSON, as in etcd 3.7.1), which replaces etcd's flags and variables. kedge's own
 * flags override the file. Returns NULL or the error. */
const char *flags_from_file(struct config *c, const char *path, struct flags_given *given);
/* Like flags_from_file, for the file's contents. path is used only in log messages. */
const char *flags_from_text(struct config *c, const char *path, struct bytes text, struct flags_given *given);
/* Returns the key or keys that an unknown one in the map at the path `above` was probably meant to be, or NULL. */
const char *flags_intended_key(struct arena *arena, const char *above, const char *name);
/* Returns the path from --config-file or its environment variable, or "" if neither is set. */
const char *flags_file(const struct config *c, char **env);

/* config_tls.c: validates the TLS flags and warns about those that have no effect. Returns NULL or the error. */
const char *config_check_tls(struct config *c, const struct flags_given *given);

/* flags_encryption.c: each notes a setting that may have been meant to encrypt backups. entry is "NAME=value". */
void flags_note_unused_variable(struct config *c, struct flags_given *given, const char *entry);
void flags_note_unknown_key(struct config *c, struct flags_given *given, const char *path);
void flags_note_file(struct config *c, struct flags_given *given, struct bytes text);
/* Returns an error if such a setting was noted and the member would write unencrypted backups; otherwise NULL. */
const char *flags_check_encryption(struct config *c, const struct flags_given *given);

void flags_print_usage(struct buffer *out); /* the short form, for stderr */
void flags_print_help(struct buffer *out);  /* every flag */

#endif
