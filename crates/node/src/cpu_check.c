/* Exits with an error on a CPU that lacks x86-64-v2 or PCLMUL.
 *
 * RocksDB's static initialisers use these instructions before main begins. So this is a constructor with the highest
 * priority, and is compiled for plain x86-64, which Rust cannot do for a single function. */
#include <cpuid.h>
#include <stdio.h>
#include <unistd.h>

/* The features by their names in /proc/cpuinfo, and their bits in ECX of CPUID leaf 1. */
static const struct {
    const char *name;
    unsigned bit;
} FEATURES[] = {
    {"pni", bit_SSE3},      {"ssse3", bit_SSSE3},     {"sse4_1", bit_SSE4_1},    {"sse4_2", bit_SSE4_2},
    {"popcnt", bit_POPCNT}, {"cx16", bit_CMPXCHG16B}, {"pclmulqdq", bit_PCLMUL},
};

[[gnu::constructor(101)]] static void check_cpu() {
    unsigned eax, ebx, ecx, edx, missing = 0;
    __cpuid(1, eax, ebx, ecx, edx);
    for (unsigned i = 0; i < sizeof FEATURES / sizeof *FEATURES; i++) {
        if (ecx & FEATURES[i].bit) {
            continue;
        }
        if (missing++ == 0) {
            fputs("error: this CPU lacks features that this build of quorate requires:", stderr);
        }
        fprintf(stderr, " %s", FEATURES[i].name);
    }
    if (missing > 0) {
        fputs("\nIn a virtual machine, choose another CPU model, such as host, or Westmere or later.\n", stderr);
        _exit(1);
    }
}
