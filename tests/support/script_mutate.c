/* Generates operations from protobuf descriptors, and mutates scripts by lines and words. */
#include "tests/support/script.h"

#define DEPTH_MAX 5
#define TRIES_FOR_SAME_OPERATION 300

size_t LLVMFuzzerMutate(uint8_t *data, size_t size, size_t max_size);

static bool one_in(struct random *random, uint64_t count)
{
    return random_below(random, count) == 0;
}

static struct bytes random_word(struct random *random, struct bytes words)
{
    struct bytes chosen = bytes_of(words.data, 0);
    uint64_t seen = 0;
    for (struct bytes word; (word = script_word(&words)).len > 0;) {
        chosen = one_in(random, ++seen) ? word : chosen;
    }
    return chosen;
}

void script_pick(struct random *random, const char *words, struct buffer *out)
{
    const struct bytes word = random_word(random, bytes_str(words));
    buffer_append(out, word.data, word.len);
}

/* --- generating --------------------------------------------------------------------------------------------------- */

static const char numbers[] = "0 1 1 2 2 3 4 5 10 100 129 65536 -1 2147483648 9223372036854775807 -9223372036854775808";
static const char texts[] = "a a b c \\x00 \\xff x*0 x*600 x*70000 \"<&\\n";

static const char *pool_of(const struct script_vocabulary *vocabulary, struct bytes name, const char *otherwise)
{
    for (const struct script_pool *pool = vocabulary->pools; pool->names != NULL; pool++) {
        for (struct bytes names = bytes_str(pool->names), one; (one = script_word(&names)).len > 0;) {
            if (bytes_equal(one, name)) {
                return pool->values;
            }
        }
    }
    return otherwise;
}

void script_generate_option(const struct script_vocabulary *vocabulary, struct random *random, const char *name,
                            struct buffer *out)
{
    buffer_printf(out, " %s=", name);
    script_pick(random, pool_of(vocabulary, bytes_str(name), numbers), out);
}

static void generate_fields(const struct script_vocabulary *vocabulary, struct random *random,
                            const ProtobufCMessageDescriptor *type, unsigned depth, struct buffer *out);

static void generate_field(const struct script_vocabulary *vocabulary, struct random *random,
                           const ProtobufCFieldDescriptor *field, unsigned depth, struct buffer *out)
{
    const bool is_text = field->type == PROTOBUF_C_TYPE_STRING || field->type == PROTOBUF_C_TYPE_BYTES;
    buffer_printf(out, " %s", field->name);
    if (field->type == PROTOBUF_C_TYPE_MESSAGE) {
        buffer_printf(out, "{");
        generate_fields(vocabulary, random, field->descriptor, depth + 1, out);
        buffer_printf(out, "}");
    } else if (field->type == PROTOBUF_C_TYPE_ENUM && !one_in(random, 16)) {
        const ProtobufCEnumDescriptor *names = field->descriptor;
        buffer_printf(out, "=%s", names->values[random_below(random, names->n_values)].name);
    } else if (field->type != PROTOBUF_C_TYPE_BOOL) {
        const char *general = is_text ? texts : numbers;
        buffer_printf(out, "=");
        script_pick(random, one_in(random, 16) ? general : pool_of(vocabulary, bytes_str(field->name), general), out);
    }
}

/* The first fields of a message are usually the ones that it needs. */
static void generate_fields(const struct script_vocabulary *vocabulary, struct random *random,
                            const ProtobufCMessageDescriptor *type, unsigned depth, struct buffer *out)
{
    const bool is_choice = type->n_fields > 0 && (type->fields[0].flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0;
    if (is_choice && depth < DEPTH_MAX) {
        generate_field(vocabulary, random, &type->fields[random_below(random, type->n_fields)], depth, out);
    }
    for (unsigned i = 0; !is_choice && depth < DEPTH_MAX && i < type->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &type->fields[i];
        bool present = i < 2 || strcmp(field->name, "key") == 0 ? !one_in(random, 3 + 5 * (i != 1)) : one_in(random, 4);
        for (; present; present = field->label == PROTOBUF_C_LABEL_REPEATED && one_in(random, 3)) {
            generate_field(vocabulary, random, field, depth, out);
        }
    }
}

void script_generate_message(const struct script_vocabulary *vocabulary, struct random *random,
                             const ProtobufCMessageDescriptor *type, struct buffer *out)
{
    generate_fields(vocabulary, random, type, 0, out);
}

/* --- mutating ----------------------------------------------------------------------------------------------------- */

/* Without its newline. Empty for an empty text. */
static struct bytes random_line(struct random *random, struct bytes text)
{
    struct script script = {.rest = text};
    struct bytes chosen = bytes_of(text.data, 0);
    uint64_t seen = 0;
    for (struct bytes line; script_line(&script, &line);) {
        chosen = one_in(random, ++seen) ? line : chosen;
    }
    return chosen;
}

/* A mutation replaces one part of the script. */
struct edit {
    struct bytes part;
    struct buffer with;
};

static struct bytes end_of(struct bytes part)
{
    return bytes_of(part.data + part.len, 0);
}

static struct bytes head_of(struct bytes line, unsigned words)
{
    struct bytes rest = line;
    for (unsigned i = 0; i < words; i++) {
        script_word(&rest);
    }
    return bytes_of(line.data, line.len - rest.len);
}

/* Adds a word from a generated line of the same operation. */
static void add_word(const struct script_vocabulary *vocabulary, struct random *random, struct bytes line,
                     struct edit *edit)
{
    struct buffer other = {0};
    for (unsigned i = 0; i < TRIES_FOR_SAME_OPERATION; i++) {
        const unsigned words = i < TRIES_FOR_SAME_OPERATION * 2 / 3 ? 2 : 1;
        other.len = 0;
        vocabulary->generate(random, &other);
        if (bytes_equal(head_of(buffer_bytes(&other), words), head_of(line, words))) {
            const struct bytes word = random_word(random, bytes_skip(buffer_bytes(&other), head_of(line, words).len));
            buffer_append(&edit->with, " ", 1);
            buffer_append(&edit->with, word.data, word.len);
            break;
        }
    }
    edit->part = end_of(line);
    buffer_free(&other);
}

/* A word at any depth. */
static struct bytes random_leaf(struct random *random, struct bytes words)
{
    const struct bytes word = random_word(random, words);
    const uint8_t *brace = word.len == 0 ? NULL : memchr(word.data, '{', word.len);
    if (brace == NULL || word.data[word.len - 1] != '}' || one_in(random, 4)) {
        return word;
    }
    return random_leaf(random, bytes_of(brace + 1, (size_t)(word.data + word.len - brace) - 2));
}

static void change_bytes(struct bytes part, struct edit *edit)
{
    const size_t max_size = part.len + 16;
    edit->part = part;
    buffer_append(&edit->with, part.data, part.len);
    buffer_reserve(&edit->with, 16);
    edit->with.len = LLVMFuzzerMutate(edit->with.data, part.len, max_size);
}

static void change_value(const struct script_vocabulary *vocabulary, struct random *random, struct bytes line,
                         struct edit *edit)
{
    struct bytes value;
    const struct bytes word = random_leaf(random, bytes_skip(line, head_of(line, 1).len));
    const struct bytes name = script_name(word, &value);
    if (value.data == NULL || one_in(random, 3)) {
        change_bytes(value.data == NULL ? word : value, edit);
    } else {
        const char *general = one_in(random, 2) ? numbers : texts;
        edit->part = value;
        script_pick(random, one_in(random, 3) ? general : pool_of(vocabulary, name, general), &edit->with);
    }
}

static struct edit choose_edit(const struct script_vocabulary *vocabulary, struct random *random, struct bytes text)
{
    const struct bytes line = random_line(random, text);
    struct edit edit = {.part = end_of(line)};
    const uint64_t kind = random_below(random, 16);
    if (kind < 4) {
        buffer_append(&edit.with, "\n", line.len > 0);
        vocabulary->generate(random, &edit.with);
    } else if (kind < 6) {
        const struct bytes copy = random_line(random, text);
        buffer_append(&edit.with, "\n", 1);
        buffer_append(&edit.with, copy.data, copy.len);
    } else if (kind < 8) {
        edit.part = bytes_of(line.data, line.len + (line.data + line.len < text.data + text.len));
    } else if (kind < 11) {
        add_word(vocabulary, random, line, &edit);
    } else if (kind < 12) {
        edit.part = random_leaf(random, bytes_skip(line, head_of(line, 2).len));
    } else if (kind < 15) {
        change_value(vocabulary, random, line, &edit);
    } else {
        change_bytes(line, &edit);
    }
    return edit;
}

size_t script_mutate(const struct script_vocabulary *vocabulary, uint8_t *data, size_t size, size_t max_size,
                     unsigned seed)
{
    struct random random;
    random_seed(&random, seed);
    do { /* a run costs far more than a mutation */
        struct edit edit = choose_edit(vocabulary, &random, bytes_of(data, size));
        const size_t at = (size_t)(edit.part.data - data), after = size - at - edit.part.len;
        if (at + edit.with.len + after <= max_size) {
            memmove(data + at + edit.with.len, data + at + edit.part.len, after);
            if (edit.with.len > 0) {
                memcpy(data + at, edit.with.data, edit.with.len);
            }
            size = at + edit.with.len + after;
        }
        buffer_free(&edit.with);
    } while (one_in(&random, 2));
    return size;
}

/* Inserts a few lines of the second script into the first. */
size_t script_cross(struct bytes first, struct bytes second, uint8_t *out, size_t max_size, unsigned seed)
{
    struct random random;
    random_seed(&random, seed);
    const size_t at = (size_t)(end_of(random_line(&random, first)).data - first.data);
    struct script from = {.rest = bytes_skip(second, (size_t)(random_line(&random, second).data - second.data))};
    struct buffer all = {0};
    buffer_append(&all, first.data, at);
    for (struct bytes line; script_line(&from, &line) && (all.len == at || !one_in(&random, 4));) {
        buffer_append(&all, "\n", 1);
        buffer_append(&all, line.data, line.len);
    }
    buffer_append(&all, first.data + at, first.len - at);
    const size_t size = all.len < max_size ? all.len : max_size;
    if (size > 0) {
        memcpy(out, all.data, size);
    }
    buffer_free(&all);
    return size;
}
