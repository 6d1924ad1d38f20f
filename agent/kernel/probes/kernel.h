// SPDX-License-Identifier: MIT OR GPL-2.0-only
// What the probes use of the kernel. The loader finds each field by its name, so order and omissions do not matter.
#pragma once

typedef unsigned int u32;
typedef unsigned long long u64;

#define SECTION(name) __attribute__((section(name), used))
#define INLINE static inline __attribute__((always_inline))
#define HAS_FIELD(field) __builtin_preserve_field_info(field, 2)
// Makes the compiler forget what it knows of a value, so that it keeps a bounds check that the verifier needs.
#define OPAQUE(value) asm volatile("" : "+r"(value))

// Maps are allocated whole at the start, so no probe allocates memory.
#define MAP(name, kind, key_type, value_type, entries)                         \
    struct {                                                                   \
        int (*type)[kind];                                                     \
        int (*max_entries)[entries];                                           \
        key_type *key;                                                         \
        value_type *value;                                                     \
    } name SECTION(".maps")

// These numbers are those of linux/bpf.h.
enum { HASH = 1, ARRAY = 2, ARRAY_PER_CPU = 6 };
enum { ALWAYS = 0, IF_ABSENT = 1 };
static void *(*const map_lookup)(void *map, const void *key) = (void *)1;
static long (*const map_update)(void *map, const void *key, const void *value, u64 condition) = (void *)2;
static u64 (*const monotonic_ns)(void) = (void *)5;
static u32 (*const random_u32)(void) = (void *)7;
static long (*const read_bytes)(void *to, u32 size, const void *from) = (void *)113;
static long (*const read_string)(void *to, u32 size, const void *from) = (void *)115;

// Reads where the verifier cannot follow. A bad address gives 0.
INLINE u64 read_word(const void *from) {
    u64 word = 0;
    read_bytes(&word, sizeof word, from);
    return word;
}

#pragma clang attribute push(__attribute__((preserve_access_index)), apply_to = record)
struct kernfs_node { const char *name; };
struct cgroup_root { int hierarchy_id; };
struct cgroup_subsys_state { struct cgroup *cgroup; struct cgroup_subsys_state *parent; u64 serial_nr; };
struct cgroup { struct cgroup_subsys_state self; int level; struct kernfs_node *kn; struct cgroup_root *root; };
struct css_set { struct cgroup *dfl_cgrp; };

struct rq { u64 clock; u64 clock_pelt; unsigned long lost_idle_time; int cpu; };
struct cfs_rq {
    struct rq *rq;
    int throttle_count;
    u64 throttled_clock_pelt;
    u64 throttled_clock_pelt_time;
    // Since Linux 6.6.
    u64 throttled_clock_self;
    u64 throttled_clock_self_time;
};
struct sched_entity { struct cfs_rq *cfs_rq; struct sched_entity *parent; u64 sum_exec_runtime; };
struct task_group { struct cgroup_subsys_state css; struct sched_entity **se; struct cfs_rq **cfs_rq; };
struct task_struct {
    u32 __state;
    int pid;
    struct sched_entity se;
    struct task_group *sched_task_group;
    struct css_set *cgroups;
    // Since Linux 6.18.
    _Bool throttled;
};

struct gendisk { char disk_name[32]; };
struct request_queue { struct gendisk *disk; };
struct blkcg { struct cgroup_subsys_state css; };
struct blkcg_gq { struct blkcg *blkcg; };
struct bio { struct blkcg_gq *bi_blkg; };
struct request { struct request_queue *q; u32 cmd_flags; u32 rq_flags; u32 __data_len; struct bio *bio; u64 start_time_ns; };
#pragma clang attribute pop
