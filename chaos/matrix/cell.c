/* Numbers and names the cells, and derives their options. A name reads "intact,empty,down/102/repair/grown": the state of
 * each member, the order of their starts, --self-heal and the origin. A mistake and "/faults" may follow. */
#include "chaos/matrix/matrix_impl.h"

#include <stdio.h>

enum { MODES = 3, ORIGINS = 2 };

static const char *const state_names[STATE_COUNT] = {"intact",  "empty", "corrupt",  "wrong",  "wal-gap",
                                                     "wal-end", "old",   "restored", "forced", "down"};
static const char *const mode_names[MODES] = {
    [SELF_HEAL_OFF] = "off", [SELF_HEAL_REPAIR] = "repair", [SELF_HEAL_REPLACE] = "replace"};
static const char *const origin_names[ORIGINS] = {"together", "grown"};
static const char *const mistake_names[MISTAKE_COUNT] = {
    "",        "abandoned", "cut-off",   "repeated", "emptied", "everywhere",    "old-copy",
    "recover", "random",    "late-link", "reimaged", "removed", "early-learner", "wrong-clock"};

/* --- numbers ------------------------------------------------------------------------------------------------------ */

uint64_t cell_count(unsigned members)
{
    uint64_t count = (uint64_t)MODES * ORIGINS;
    for (unsigned i = 1; i <= members; i++) {
        count *= (uint64_t)STATE_COUNT * i;
    }
    return count;
}

static unsigned take_digit(uint64_t *number, unsigned base)
{
    const unsigned digit = (unsigned)(*number % base);
    *number /= base;
    return digit;
}

/* The members that stay down come last, by slot. */
static bool is_canonical(const struct cell *cell)
{
    for (unsigned i = 1; i < cell->members; i++) {
        const unsigned before = cell->order[i - 1], slot = cell->order[i];
        if (cell->states[before] == STATE_DOWN && (cell->states[slot] != STATE_DOWN || slot < before)) {
            return false;
        }
    }
    return true;
}

bool cell_at(unsigned members, uint64_t number, struct cell *out)
{
    *out = (struct cell){.members = members};
    out->grown = take_digit(&number, ORIGINS) != 0;
    out->self_heal = (enum self_heal)take_digit(&number, MODES);
    for (unsigned slot = 0; slot < members; slot++) {
        const unsigned at = take_digit(&number, slot + 1);
        out->order[slot] = out->order[at];
        out->order[at] = slot;
    }
    for (unsigned slot = 0; slot < members; slot++) {
        out->states[slot] = (enum member_state)take_digit(&number, STATE_COUNT);
    }
    return is_canonical(out);
}

/* Few cells of five members have a quorum of intact ones, so a sample makes more members intact. */
struct cell cell_sample(unsigned members, uint64_t seed)
{
    struct random random;
    struct cell cell;
    random_seed(&random, seed);
    (void)cell_at(members, random_below(&random, cell_count(members)), &cell);
    cell.faults = random_below(&random, 2) == 0;
    for (uint64_t left = random_below(&random, members); left > 0; left--) {
        cell.states[random_below(&random, members)] = STATE_INTACT;
    }
    return cell;
}

/* The members are intact, and may repair themselves, as `kedgeutl restore` requires. */
struct cell cell_sample_mistake(unsigned members, uint64_t seed)
{
    struct cell cell = cell_sample(members, seed);
    for (unsigned slot = 0; slot < members; slot++) {
        cell.states[slot] = STATE_INTACT;
    }
    cell.self_heal = cell.self_heal == SELF_HEAL_OFF ? SELF_HEAL_REPAIR : cell.self_heal;
    cell.mistake = (enum mistake)(1 + seed % MISTAKE_RANDOM);
    if (seed / MISTAKE_RANDOM % 4 == 1) { /* the saved seeds keep their mistakes */
        cell.mistake = (enum mistake)(MISTAKE_LATE_LINK + seed % (MISTAKE_COUNT - MISTAKE_LATE_LINK));
    }
    return cell;
}

/* --- names -------------------------------------------------------------------------------------------------------- */

void cell_name(const struct cell *cell, char name[CELL_NAME_BYTES])
{
    char order[MACHINES_MAX + 1] = "";
    size_t len = 0;
    for (unsigned i = 0; i < cell->members; i++) {
        len += (size_t)snprintf(name + len, CELL_NAME_BYTES - len, "%s%s", i == 0 ? "" : ",",
                                state_names[cell->states[i]]);
        order[i] = (char)('0' + cell->order[i]);
    }
    snprintf(name + len, CELL_NAME_BYTES - len, "/%s/%s/%s%s%s%s", order, mode_names[cell->self_heal],
             origin_names[cell->grown], cell->mistake != MISTAKE_NONE ? "/" : "", mistake_names[cell->mistake],
             cell->faults ? "/faults" : "");
}

/* The position of the word at *text among the names, or `count`. Skips the word and its separator. */
static unsigned take_word(const char **text, const char *const *names, unsigned count)
{
    const size_t len = strcspn(*text, ",/");
    unsigned i = 0;
    while (i < count && (strlen(names[i]) != len || memcmp(names[i], *text, len) != 0)) {
        i++;
    }
    *text += len + ((*text)[len] != '\0');
    return i;
}

bool cell_parse(const char *name, struct cell *out)
{
    const char *text = name, *order = strchr(name, '/');
    unsigned started = 0;
    *out = (struct cell){0};
    while (order != NULL && text <= order && out->members < MACHINES_MAX) {
        out->states[out->members] = (enum member_state)take_word(&text, state_names, STATE_COUNT);
        if (out->states[out->members++] == STATE_COUNT) {
            return false;
        }
    }
    for (unsigned i = 0; i < out->members && *text >= '0' && *text < '0' + MACHINES_MAX; i++) {
        out->order[i] = (unsigned)(*text++ - '0');
        started |= 1U << out->order[i];
    }
    if (started == 0 || started != (1U << out->members) - 1 || *text++ != '/') {
        return false;
    }
    const unsigned mode = take_word(&text, mode_names, MODES), origin = take_word(&text, origin_names, ORIGINS);
    out->self_heal = (enum self_heal)mode;
    out->grown = origin != 0;
    const unsigned mistake =
        strcmp(text, "faults") == 0 ? MISTAKE_NONE : take_word(&text, mistake_names, MISTAKE_COUNT);
    out->mistake = (enum mistake)mistake;
    out->faults = strcmp(text, "faults") == 0;
    return mode < MODES && origin < ORIGINS && mistake < MISTAKE_COUNT && (out->faults || *text == '\0');
}

/* --- options ------------------------------------------------------------------------------------------------------ */

static bool one_in(struct random *random, uint64_t n)
{
    return random_below(random, n) == 0;
}

struct cell_options cell_options(const struct cell *cell, struct random *random)
{
    static const uint64_t pauses_ms[] = {100, 3000, 3000, 12000}, writes_ms[] = {700, 2300, 5100, 30000};
    struct cell_options o = {.origin = {.members = cell->members, .grown = cell->grown, .lagging = NO_SLOT}};
    if (cell->members > 2 && one_in(random, 3)) {
        o.origin.lagging = (unsigned)random_below(random, cell->members);
    }
    o.origin.short_wal = one_in(random, 2);
    o.origin.keeps_spare = one_in(random, 4);
    o.origin.stored = one_in(random, 2);
    o.initial_check = one_in(random, 3);
    o.scrubs = !one_in(random, 3);
    o.latent = o.scrubs && one_in(random, 2);
    o.wrong_alike = one_in(random, 3);
    o.keeps_force = one_in(random, 2);
    o.takes_flags = one_in(random, 2);
    o.keeps_other = one_in(random, 2);
    o.pause_ms = pauses_ms[random_below(random, sizeof pauses_ms / sizeof pauses_ms[0])];
    o.write_ms = writes_ms[random_below(random, sizeof writes_ms / sizeof writes_ms[0])];
    o.origin.clocks = (unsigned)random_below(random, CLOCK_PATTERNS);
    o.omits_majority = one_in(random, 3);
    o.has_config_file = cell->self_heal != SELF_HEAL_OFF && (cell->mistake != MISTAKE_NONE || one_in(random, 2));
    return o;
}
