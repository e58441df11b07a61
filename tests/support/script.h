/* Structured inputs for fuzz targets. An input is a text with one operation on each line, so that seeds and findings
 * can be read and written by hand:
 *
 *     grpc KV/Txn .gzip @token=$root compare{key=a version=0} success*3{request_put{key=k$i value=x*70000}}
 *
 * A line consists of words. The first two say what to do. `.name=value` is an option and `@name=value` a header; the
 * target defines those. The other words are the fields of a protobuf message:
 *
 *     name=value   a number ("7", "-1", "$rev+1"), the name of an enum value, or bytes; `name` alone means 1
 *     name{...}    a nested message; name*N{...} repeats it
 *     name:Type{...}  a bytes field that holds a message of one of the vocabulary's types
 *     raw=value    bytes that are appended to the encoding as they are
 *
 * In a value, \_ is a space, \n, \r and \xNN are as in C, $name is a variable of the target, $i counts upward, and a
 * final *N repeats the value. Whatever makes no sense is skipped, so every text is a valid script. */
#ifndef TESTS_SUPPORT_SCRIPT_H
#define TESTS_SUPPORT_SCRIPT_H

#include "base/arena.h"
#include "base/random.h"
#include <protobuf-c/protobuf-c.h>

/* The values that the generator and the mutator choose from. Small pools make operations meet on the same keys. */
struct script_pool {
    const char *names;  /* of fields, options and headers, separated by spaces */
    const char *values; /* the same */
};

struct script_vocabulary {
    const struct script_pool *pools;                /* ended by {NULL}; other fields get values that fit their type */
    const ProtobufCMessageDescriptor *const *types; /* for name:Type{...}, ended by NULL; may be NULL */
    /* Appends the value of a variable, if it exists. */
    void (*variable)(struct bytes name, struct buffer *out);
    /* Appends a random operation, without the newline. */
    void (*generate)(struct random *random, struct buffer *out);
};

/* --- reading (script.c) ------------------------------------------------------------------------------------------- */

struct script {
    const struct script_vocabulary *vocabulary;
    struct bytes rest;  /* the lines that are not read yet */
    size_t budget;      /* bytes that values and messages may still take; repetition stops at 0 */
    uint64_t counter;   /* $i */
    struct arena arena; /* holds all results; the caller frees it */
};

/* Takes the next line off script->rest. False at the end. */
bool script_line(struct script *script, struct bytes *line);
/* Takes the next word off *rest, including any braces and what they hold. Empty at the end. */
struct bytes script_word(struct bytes *rest);
/* Splits "name=value". Without "=", the value's data is NULL. */
struct bytes script_name(struct bytes word, struct bytes *value);
bool script_is(struct bytes word, const char *text);

/* The bytes that a value stands for, followed by a NUL. */
struct bytes script_value(struct script *script, struct bytes text);
/* The value of the first word with this name, such as ".on". Its data is NULL if there is none. */
struct bytes script_option(struct script *script, struct bytes line, const char *name);
/* The same as a number; an option without a value is 1. */
uint64_t script_number(struct script *script, struct bytes line, const char *name, uint64_t otherwise);
/* The protobuf encoding of the fields among these words. */
struct bytes script_message(struct script *script, const ProtobufCMessageDescriptor *type, struct bytes words);

/* --- generating and mutating (script_mutate.c) -------------------------------------------------------------------- */

/* Appends one of the words of a text. */
void script_pick(struct random *random, const char *words, struct buffer *out);
/* Appends " name=value", with a value from the pool of that name. */
void script_generate_option(const struct script_vocabulary *vocabulary, struct random *random, const char *name,
                            struct buffer *out);
/* Appends random fields of a message, each after a space. */
void script_generate_message(const struct script_vocabulary *vocabulary, struct random *random,
                             const ProtobufCMessageDescriptor *type, struct buffer *out);

/* For LLVMFuzzerCustomMutator and LLVMFuzzerCustomCrossOver. */
size_t script_mutate(const struct script_vocabulary *vocabulary, uint8_t *data, size_t size, size_t max_size,
                     unsigned seed);
size_t script_cross(struct bytes first, struct bytes second, uint8_t *out, size_t max_size, unsigned seed);

#endif
