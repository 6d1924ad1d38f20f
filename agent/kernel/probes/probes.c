// SPDX-License-Identifier: MIT OR GPL-2.0-only
// The entry points of the probes. They only add to counters in maps, which src/probes.rs reads.

#include "disks.h"
#include "scheduler.h"

// The kernel lets only programs with a GPL-compatible license read its structures.
char probes_license[] SECTION("license") = "Dual MIT/GPL";

// Defines the program of a tracepoint, and times a sample of its calls. The kernel's own statistics would need
// CAP_SYS_ADMIN, and slow down every other program on the host.
#define PROBE(name, call)                                                      \
    SECTION("tp_btf/" #name) int name(u64 *arguments) {                        \
        struct cpu_totals *cpu = array_entry(&totals, 0);                      \
        if (!cpu) return 0;                                                    \
        u64 began_ns = begin_timing(cpu);                                      \
        call;                                                                  \
        end_timing(cpu, began_ns);                                             \
        return 0;                                                              \
    }

// A prime, so that a repeating sequence of events has each of them timed.
#define CALLS_PER_TIMING 61
// A call that seems to take longer was interrupted, or its virtual CPU was.
#define CALL_NS_MAX 20000

INLINE u64 begin_timing(struct cpu_totals *cpu) {
    if (++cpu->untimed_calls < CALLS_PER_TIMING) return 0;
    cpu->untimed_calls = 0;
    return monotonic_ns();
}

INLINE void end_timing(struct cpu_totals *cpu, u64 began_ns) {
    if (began_ns) cpu->cost_ns += min(monotonic_ns() - began_ns, CALL_NS_MAX) * CALLS_PER_TIMING;
}

PROBE(sched_wakeup, on_wakeup(cpu, (void *)arguments[0]))
PROBE(sched_wakeup_new, on_wakeup(cpu, (void *)arguments[0]))
PROBE(sched_migrate_task, on_migration(cpu, (void *)arguments[0], arguments[1]))
PROBE(sched_switch, on_switch(cpu, arguments[0], (void *)arguments[1], (void *)arguments[2]))
PROBE(block_rq_complete, on_completion(cpu, (void *)arguments[0], arguments[2]))
