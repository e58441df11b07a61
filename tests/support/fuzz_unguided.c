/* Lets libFuzzer run a target that gcc compiled, which reports no coverage (see the Makefile). libFuzzer mutates only the
 * inputs that reached something new, so this reports a checksum of each input instead. The mutations then depend on nothing
 * but the corpus and the random seed, even if the target itself is not deterministic. */
#include "base/crc32c.h"

int real_target(const uint8_t *data, size_t size) __asm__("__real_LLVMFuzzerTestOneInput");
int unguided_target(const uint8_t *data, size_t size) __asm__("__wrap_LLVMFuzzerTestOneInput");

static uint8_t counters[256] __attribute__((section("__libfuzzer_extra_counters"), used, aligned(64)));

int unguided_target(const uint8_t *data, size_t size)
{
    counters[crc32c(0, data, size) % sizeof counters] = 1;
    return real_target(data, size);
}
