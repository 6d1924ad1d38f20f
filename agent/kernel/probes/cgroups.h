// SPDX-License-Identifier: MIT OR GPL-2.0-only
// The counters of each cgroup. Its path is noted when it is first seen, so even one that ends at once has a name.
#pragma once
#include "counters.h"

// Bucket k ends at 64 * 4^k microseconds, and the last has no end.
#define CGROUP_BUCKETS 8
#define PATH_LEVELS_MAX 8
#define PATH_BYTES 512
#define NAME_BYTES 256
#define SKIPPED_LEVELS_MAX 64
#define NAMING_RETRY_NS 250000000
#define NEVER (~0ULL)

enum cause { THROTTLED, OWN, NEIGHBOUR, IDLE, CAUSES };
enum { IDLE_KEY, UNKNOWN_KEY, FIRST_CGROUP_KEY };

struct cgroup_counters {
    u64 naming_due_ns;
    u64 waits[CGROUP_BUCKETS];
    u64 waited_ns[CAUSES];
    u64 caused_ns;
    u64 requests;
    u64 requests_ns;
};
_Static_assert(sizeof(struct cgroup_counters) <= sizeof(struct histogram), "`zeros` is too small");
MAP(cgroups, HASH, u64, struct cgroup_counters, 8192);

// The names from the cgroup up to the root. Each ends with a zero, and so does the list.
struct cgroup_path { char names[PATH_BYTES]; };
MAP(new_paths, HASH, u64, struct cgroup_path, 512);

// The scheduler's probes can interrupt the disks', so each has a buffer.
enum path_buffer_owner { FOR_SCHEDULER, FOR_DISKS, PATH_BUFFERS };
struct path_buffer { char names[PATH_BYTES + NAME_BYTES]; };
MAP(path_buffers, ARRAY_PER_CPU, u32, struct path_buffer, PATH_BUFFERS);

// Unlike an id, the serial number is unique across the hierarchies of version 1. Their roots share 0.
INLINE u64 key_of(struct cgroup *cgroup) { return FIRST_CGROUP_KEY + cgroup->self.serial_nr; }

// With version 2, the CPU controller's group may be only an ancestor of the task's own.
INLINE struct cgroup *cgroup_of(struct task_struct *task) {
    struct cgroup *controlled = task->sched_task_group->css.cgroup;
    if (controlled && controlled->level && controlled->root->hierarchy_id) return controlled;
    return task->cgroups->dfl_cgrp;
}

// Returns whether there was room. Of a long path, the part near the root is kept, which names the workload.
INLINE _Bool note_path(struct cgroup *cgroup, u64 key, enum path_buffer_owner owner) {
    struct path_buffer *buffer = array_entry(&path_buffers, owner);
    if (!buffer) return 0;
#pragma nounroll
    for (int step = 0; step < SKIPPED_LEVELS_MAX && cgroup->level > PATH_LEVELS_MAX; step++) {
        cgroup = cgroup->self.parent->cgroup;
    }

    u64 end = 0;
#pragma nounroll
    for (int step = 0; step < PATH_LEVELS_MAX && cgroup->level; step++) {
        OPAQUE(end);
        end += read_string(&buffer->names[end % PATH_BYTES], NAME_BYTES, cgroup->kn->name);
        if (end >= PATH_BYTES) end = read_string(buffer->names, NAME_BYTES, cgroup->kn->name);
        cgroup = cgroup->self.parent->cgroup;
    }
    OPAQUE(end);
    buffer->names[end % PATH_BYTES] = 0;
    return !cgroup->level && !map_update(&new_paths, &key, buffer, ALWAYS);
}

// Returns null if there is no room.
INLINE struct cgroup_counters *counters_of(struct cpu_totals *cpu, struct cgroup *cgroup, enum path_buffer_owner owner) {
    u64 key = key_of(cgroup);
    struct cgroup_counters *counters = hash_entry(&cgroups, &key);
    if (!counters) {
        cpu->overflows[NO_CGROUP_SLOT]++;
        return 0;
    }

    if (counters->naming_due_ns != NEVER && counters->naming_due_ns <= monotonic_ns()) {
        counters->naming_due_ns = note_path(cgroup, key, owner) ? NEVER : monotonic_ns() + NAMING_RETRY_NS;
    }
    return counters;
}
