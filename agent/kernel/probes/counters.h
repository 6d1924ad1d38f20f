// SPDX-License-Identifier: MIT OR GPL-2.0-only
// The host's counters, and what all probes share. src/probes.rs knows the layout of each map that it reads.
#pragma once
#include "kernel.h"

// Bucket k ends at 2^k microseconds, and the last has no end.
#define BUCKETS 25
enum overflow { NO_TASK_SLOT, NO_CGROUP_SLOT, NO_PAIR_SLOT, NO_DISK_SLOT, UNTIMED_REQUEST, OVERFLOWS };

struct histogram {
    u64 counts[BUCKETS];
    u64 sum_ns;
};

struct cpu_totals {
    struct histogram waits;
    u64 overflows[OVERFLOWS];
    u64 cost_ns;
    u64 untimed_calls;
    // Waiting behind neighbours that no pair has been charged for yet.
    u64 uncharged_ns;
};
MAP(totals, ARRAY_PER_CPU, u32, struct cpu_totals, 1);

struct probe_settings {
    // Changes with each attachment, which outdates all that was noted before. It is 0 until all probes are attached.
    u64 epoch;
    // RQF_FLUSH_SEQ, whose value depends on the kernel.
    u64 flush_sequence_flag;
};
MAP(settings, ARRAY, u32, struct probe_settings, 1);

// As large as the largest value of a hash map.
MAP(zeros, ARRAY, u32, struct histogram, 1);

INLINE u64 min(u64 a, u64 b) { return a < b ? a : b; }

INLINE u64 elapsed(u64 from, u64 to) { return to > from ? to - from : 0; }

INLINE void add(u64 *counter, u64 amount) { __sync_fetch_and_add(counter, amount); }

INLINE void *array_entry(void *map, u32 index) { return map_lookup(map, &index); }

// Returns the value of a key, which begins as zeros. Returns null if the map is full.
INLINE void *hash_entry(void *map, const void *key) {
    void *value = map_lookup(map, key);
    if (value) return value;

    void *initial = array_entry(&zeros, 0);
    if (!initial) return 0;
    map_update(map, key, initial, IF_ABSENT);
    return map_lookup(map, key);
}

// A binary search without branches, which the processor could not predict and the verifier would have to follow.
INLINE u64 bucket_of(u64 duration_ns) {
    u64 bucket = 0;
#pragma unroll
    for (int bit = 4; bit >= 0; bit--) {
        u64 bound_ns = 1000ULL << (bucket + (1 << bit) - 1);
        u64 is_above = (bound_ns - duration_ns) >> 63;
        OPAQUE(is_above);
        bucket += is_above << bit;
    }
    OPAQUE(bucket);
    return min(bucket, BUCKETS - 1);
}
