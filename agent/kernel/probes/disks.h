// SPDX-License-Identifier: MIT OR GPL-2.0-only
// Counts and times block requests as /proc/diskstats does: once each, from its creation to its completion.
#pragma once
#include "cgroups.h"

// The first four are also the kernel's numbers. Any other odd one writes, and any other even one reads.
enum operation { READ, WRITE, FLUSH, DISCARD, FIRST_DRIVER_COMMAND = 34 };
#define OPERATION_MASK 0xff

struct disk_key {
    u64 operation;
    char name[32];
};
MAP(disks, HASH, struct disk_key, struct histogram, 1024);

INLINE void on_completion(struct cpu_totals *cpu, struct request *request, u32 completed_bytes) {
    struct probe_settings *current = array_entry(&settings, 0);
    struct gendisk *disk = request->q->disk;
    u64 operation = request->cmd_flags & OPERATION_MASK;
    if (!current || !disk || operation >= FIRST_DRIVER_COMMAND || completed_bytes < request->__data_len) return;

    // A write that needs a flush completes twice: with its data, and then as a whole.
    if (operation != FLUSH && request->rq_flags & current->flush_sequence_flag) return;
    if (!request->start_time_ns) {
        cpu->overflows[UNTIMED_REQUEST]++;
        return;
    }
    u64 latency_ns = elapsed(request->start_time_ns, monotonic_ns());

    struct disk_key key = {.operation = operation <= DISCARD ? operation : operation & WRITE};
    read_string(key.name, sizeof key.name, disk->disk_name);
    struct histogram *latencies = hash_entry(&disks, &key);
    if (latencies) {
        add(&latencies->counts[bucket_of(latency_ns)], 1);
        add(&latencies->sum_ns, latency_ns);
    } else {
        cpu->overflows[NO_DISK_SLOT]++;
    }

    // The request's cgroup is also right for write-back, which a kernel thread submits.
    struct bio *bio = request->bio;
    if (operation == FLUSH || !bio || !HAS_FIELD(bio->bi_blkg) || !bio->bi_blkg) return;
    struct cgroup_counters *counters = counters_of(cpu, bio->bi_blkg->blkcg->css.cgroup, FOR_DISKS);
    if (counters) {
        add(&counters->requests, 1);
        add(&counters->requests_ns, latency_ns);
    }
}
