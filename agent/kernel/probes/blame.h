// SPDX-License-Identifier: MIT OR GPL-2.0-only
// Decides whom a task waited for.
//
// Each CPU remembers which cgroups it ran last. A wait is charged to the one that ran at a random moment of it.
// On average, that gives each its true share. Charging the last one would blame whoever runs briefly and often.
#pragma once
#include "cgroups.h"

#define RUNS 256
// A longer wait is divided into parts, each with a moment of its own.
#define LONG_WAIT_NS 2000000
#define LONG_WAIT_PARTS 4
// Pairs are charged in multiples of this, so most short waits need no lookup.
#define PAIR_UNIT_NS 65536

struct cpu_run {
    u64 start_ns;
    u64 key;
};

// The lock of the CPU's run queue protects it.
struct cpu_history {
    u64 epoch;
    u64 count;
    struct cpu_run runs[RUNS];
};
// The loader gives it an entry for each CPU. A task may be moved by another CPU than the one that it waited for.
MAP(histories, ARRAY, u32, struct cpu_history, 1);

struct pair_key {
    u64 victim;
    u64 culprit;
};
MAP(pairs, HASH, struct pair_key, u64, 4096);

// Age 0 is the current run.
INLINE struct cpu_run *run_at(struct cpu_history *history, u64 age) {
    u64 index = history->count - 1 - age;
    OPAQUE(index);
    return &history->runs[index % RUNS];
}

INLINE void begin_run(struct cpu_history *history, u64 key, u64 now_ns) {
    if (run_at(history, 0)->key == key) return;
    history->count++;
    *run_at(history, 0) = (struct cpu_run){now_ns, key};
}

// Returns who ran at a moment. Like `bucket_of`, it searches without branches.
INLINE u64 key_at(struct cpu_history *history, u64 moment_ns) {
    u64 age = 0;
#pragma unroll
    for (u64 step = RUNS / 2; step; step /= 2) {
        u64 began_later = (moment_ns - run_at(history, age + step - 1)->start_ns) >> 63;
        OPAQUE(began_later);
        age += began_later * step;
    }
    return run_at(history, age)->key;
}

INLINE void charge_pair(struct cpu_totals *cpu, struct pair_key pair, u64 waited_ns) {
    // The remainder goes to the next pair. Each gains as much by that as it loses.
    u64 due_ns = cpu->uncharged_ns + waited_ns;
    cpu->uncharged_ns = due_ns % PAIR_UNIT_NS;
    due_ns -= due_ns % PAIR_UNIT_NS;
    if (!due_ns) return;

    struct cgroup_counters *culprit = map_lookup(&cgroups, &pair.culprit);
    if (culprit) add(&culprit->caused_ns, due_ns);
    u64 *total_ns = hash_entry(&pairs, &pair);
    if (total_ns) add(total_ns, due_ns);
    else cpu->overflows[NO_PAIR_SLOT]++;
}

INLINE void charge(struct cpu_totals *cpu, struct cgroup_counters *victim, struct pair_key pair, u64 waited_ns) {
    if (pair.culprit == IDLE_KEY) {
        add(&victim->waited_ns[IDLE], waited_ns);
    } else if (pair.culprit == pair.victim) {
        add(&victim->waited_ns[OWN], waited_ns);
    } else {
        add(&victim->waited_ns[NEIGHBOUR], waited_ns);
        charge_pair(cpu, pair, waited_ns);
    }
}

// Charges a wait that ends at `now_ns`.
INLINE void blame(struct cpu_totals *cpu, struct cpu_history *history, struct cgroup_counters *victim, u64 victim_key,
                  u64 waited_ns, u64 now_ns) {
    if (waited_ns <= elapsed(run_at(history, 0)->start_ns, now_ns)) {
        charge(cpu, victim, (struct pair_key){victim_key, run_at(history, 0)->key}, waited_ns);
        return;
    }

    // If the history is shorter than the wait, it stands for all of it.
    u64 known_ns = min(waited_ns, elapsed(run_at(history, RUNS - 1)->start_ns, now_ns));
    u64 parts = waited_ns < LONG_WAIT_NS ? 1 : LONG_WAIT_PARTS;
    u64 part_ns = known_ns / parts;
#pragma nounroll
    for (u64 part = 0; part < parts; part++) {
        u64 moment_ns = now_ns - 1 - part * part_ns - (part_ns * (random_u32() >> 16) >> 16);
        charge(cpu, victim, (struct pair_key){victim_key, key_at(history, moment_ns)}, waited_ns / parts);
    }
}
