// SPDX-License-Identifier: MIT OR GPL-2.0-only
// Measures how long each task waits, from its wake-up or preemption until it runs.
//
// Times are those of the run queue's clock, which the scheduler has just read and uses for its own accounting.
// Only a waiting task has a slot. Task-local storage would take some 400 bytes for every thread, without a bound.
#pragma once
#include "blame.h"

#define SLOT_SETS 16384
#define TASK_RUNNING 0
// The unit of the times that have only 32 bits, so that two slots fit a cache line.
#define TICK_NS 1024
// Before Linux 6.18 a queue is throttled with all that wait in it. Since then, each task is when it runs.
#define THROTTLES_QUEUES(task) (!HAS_FIELD((task)->throttled) && HAS_FIELD((task)->se.cfs_rq->throttle_count))

struct wait_slot {
    // The epoch and the task's pid. A slot of another epoch is free.
    u64 owner;
    u64 queued_ns;
    // How long the task's queue had been throttled by then, or NEVER if this wait cannot include throttling.
    u64 throttled_before_ns;
    // How long it has waited on other CPUs.
    u32 earlier_ticks;
    // How long its group had run on this CPU by then, if the kernel throttles queues.
    u32 group_ran_ticks;
};
struct slot_set { struct wait_slot slots[2]; };
MAP(waiting, ARRAY, u32, struct slot_set, SLOT_SETS);

INLINE u64 current_epoch(void) {
    struct probe_settings *current = array_entry(&settings, 0);
    return current ? current->epoch : 0;
}

// Returns null if the task is not waiting.
INLINE struct wait_slot *slot_of(u64 epoch, u32 pid) {
    struct slot_set *set = array_entry(&waiting, pid % SLOT_SETS);
    if (!set) return 0;
    u64 owner = epoch << 32 | pid;
    if (set->slots[0].owner == owner) return &set->slots[0];
    return set->slots[1].owner == owner ? &set->slots[1] : 0;
}

// Returns how long a queue has been throttled in all, by its own limit or by an ancestor's.
INLINE u64 throttled_ns(struct cfs_rq *queue) {
    if (!HAS_FIELD(queue->throttle_count)) return 0;
    if (HAS_FIELD(queue->throttled_clock_self)) {
        u64 since_ns = queue->throttled_clock_self;
        return queue->throttled_clock_self_time + (since_ns ? elapsed(since_ns, queue->rq->clock) : 0);
    }

    // Older kernels have only the clock of load tracking, which is slow while a CPU is busy below its top frequency.
    u64 now_ns = queue->rq->clock_pelt - queue->rq->lost_idle_time;
    return queue->throttled_clock_pelt_time + (queue->throttle_count ? elapsed(queue->throttled_clock_pelt, now_ns) : 0);
}

INLINE u32 group_ran_ticks(struct task_struct *task) {
    struct sched_entity *group = task->se.parent;
    return group ? group->sum_exec_runtime / TICK_NS : 0;
}

// Continues a wait with the totals of the CPU that the task is about to move to.
INLINE void move_wait(struct wait_slot *slot, struct task_struct *task, u32 cpu_number) {
    if (!THROTTLES_QUEUES(task)) {
        // A throttled task stays so, and all of its remaining wait is counted as that.
        slot->throttled_before_ns = HAS_FIELD(task->throttled) && task->throttled ? 0 : NEVER;
        return;
    }

    // The scheduler does not balance tasks into a queue that is throttled now, so its total is current.
    struct cfs_rq *queue = (void *)read_word(task->sched_task_group->cfs_rq + cpu_number);
    if (HAS_FIELD(queue->throttled_clock_self)) slot->throttled_before_ns = read_word(&queue->throttled_clock_self_time);
    else slot->throttled_before_ns = read_word(&queue->throttled_clock_pelt_time);
    struct sched_entity *group = (void *)read_word(task->sched_task_group->se + cpu_number);
    if (group) slot->group_ran_ticks = read_word(&group->sum_exec_runtime) / TICK_NS;
}

INLINE void begin_wait(struct cpu_totals *cpu, u64 epoch, struct task_struct *task) {
    u32 pid = task->pid;
    struct slot_set *set = array_entry(&waiting, pid % SLOT_SETS);
    if (!set) return;
    struct wait_slot *slot = &set->slots[0];
    if (slot->owner >> 32 == epoch) slot = &set->slots[1];
    if (slot->owner >> 32 == epoch) {
        cpu->overflows[NO_TASK_SLOT]++;
        return;
    }

    slot->owner = epoch << 32 | pid;
    slot->queued_ns = task->se.cfs_rq->rq->clock;
    slot->throttled_before_ns = throttled_ns(task->se.cfs_rq);
    slot->earlier_ticks = 0;
    if (THROTTLES_QUEUES(task)) slot->group_ran_ticks = group_ran_ticks(task);
}

// Charges the part of a wait that the task has spent on its present CPU, and returns its length.
INLINE u64 settle_wait(struct cpu_totals *cpu, struct cpu_history *history, struct task_struct *task,
                       struct wait_slot *slot, struct cgroup_counters *victim, u64 victim_key) {
    u64 now_ns = task->se.cfs_rq->rq->clock;
    u64 waited_ns = elapsed(slot->queued_ns, now_ns);
    if (!victim || !waited_ns) return waited_ns;

    // Throttling takes a task off the CPU, so it is taken to be the first part of the wait.
    u64 limited_ns = min(waited_ns, elapsed(slot->throttled_before_ns, throttled_ns(task->se.cfs_rq)));
    if (limited_ns) add(&victim->waited_ns[THROTTLED], limited_ns);
    u64 rest_ns = waited_ns - limited_ns;

    // A queue may be throttled in the middle of a wait, though. Whoever runs meanwhile must not be blamed for
    // what the group's own threads took before.
    if (THROTTLES_QUEUES(task) && limited_ns) {
        u64 own_ns = min(rest_ns, (u64)(group_ran_ticks(task) - slot->group_ran_ticks) * TICK_NS);
        add(&victim->waited_ns[OWN], own_ns);
        rest_ns -= own_ns;
        if (run_at(history, 0)->key == victim_key) now_ns = run_at(history, 0)->start_ns;
    }
    blame(cpu, history, victim, victim_key, rest_ns, now_ns);
    return waited_ns;
}

INLINE void count_wait(struct cpu_totals *cpu, struct cgroup_counters *victim, u64 waited_ns) {
    u64 bucket = bucket_of(waited_ns);
    cpu->waits.counts[bucket]++;
    cpu->waits.sum_ns += waited_ns;

    // The host's buckets up to 6 make a cgroup's first, and each two after them one more.
    u64 coarse = elapsed(5, bucket) / 2;
    OPAQUE(coarse);
    if (victim) add(&victim->waits[min(coarse, CGROUP_BUCKETS - 1)], 1);
}

// Returns the history of a task's CPU.
INLINE struct cpu_history *history_of(struct task_struct *task, u64 epoch) {
    struct cpu_history *history = array_entry(&histories, task->se.cfs_rq->rq->cpu);
    if (history && history->epoch != epoch) {
        history->epoch = epoch;
        run_at(history, 0)->key = UNKNOWN_KEY;
    }
    return history;
}

INLINE void on_wakeup(struct cpu_totals *cpu, struct task_struct *task) {
    // A task that was preempted on its way to sleep is waiting already.
    u64 epoch = current_epoch();
    if (epoch && !slot_of(epoch, task->pid)) begin_wait(cpu, epoch, task);
}

INLINE void on_migration(struct cpu_totals *cpu, struct task_struct *task, u32 cpu_number) {
    u64 epoch = current_epoch();
    struct wait_slot *slot = slot_of(epoch, task->pid);
    if (!epoch || !slot) return;
    struct cpu_history *history = history_of(task, epoch);
    if (!history) return;

    struct cgroup *cgroup = cgroup_of(task);
    struct cgroup_counters *victim = counters_of(cpu, cgroup, FOR_SCHEDULER);
    u64 waited_ns = settle_wait(cpu, history, task, slot, victim, key_of(cgroup));
    slot->earlier_ticks += waited_ns / TICK_NS;
    slot->queued_ns += waited_ns;
    move_wait(slot, task, cpu_number);
}

INLINE void on_switch(struct cpu_totals *cpu, u64 is_preemption, struct task_struct *previous, struct task_struct *next) {
    u64 epoch = current_epoch();
    struct cpu_history *history = history_of(next, epoch);
    if (!epoch || !history) return;

    // Pid 0 is the CPU's idle task.
    if (previous->pid) {
        // It has a slot if it was woken before it had gone to sleep. That was no wait.
        struct wait_slot *outdated = slot_of(epoch, previous->pid);
        if (outdated) outdated->owner = 0;
        if (is_preemption || previous->__state == TASK_RUNNING) begin_wait(cpu, epoch, previous);
    }

    u64 key = IDLE_KEY;
    if (next->pid) {
        struct cgroup *cgroup = cgroup_of(next);
        key = key_of(cgroup);
        struct cgroup_counters *victim = counters_of(cpu, cgroup, FOR_SCHEDULER);
        struct wait_slot *slot = slot_of(epoch, next->pid);
        if (slot) {
            count_wait(cpu, victim, (u64)slot->earlier_ticks * TICK_NS + settle_wait(cpu, history, next, slot, victim, key));
            slot->owner = 0;
        }
    }
    begin_run(history, key, next->se.cfs_rq->rq->clock);
}
