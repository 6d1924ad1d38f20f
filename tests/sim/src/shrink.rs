//! Reduces a failing plan to the faults that its failure needs.

use super::plan::RunPlan;

/// Returns a smaller plan that still fails, after calling `fails` at most `runs_max` times.
#[must_use]
pub fn shrink(plan: &RunPlan, runs_max: usize, fails: &mut dyn FnMut(&RunPlan) -> bool) -> RunPlan {
    // Once the budget is spent every candidate counts as passing, so the loops below end by themselves.
    let mut runs = 0;
    let mut fails = |plan: &RunPlan| {
        runs += 1;
        runs <= runs_max && fails(plan)
    };
    let mut best = plan.clone();

    // First cut off the end, in halving steps. That leaves the run up to the failure as it was.
    let mut step = best.troubles.len() / 2;
    while 0 < step {
        let shorter = shortened(&best, best.troubles.len() - step);
        if fails(&shorter) {
            best = shorter;
        } else {
            step /= 2;
        }
        step = step.min(best.troubles.len().saturating_sub(1));
    }

    // Then leave out faults anywhere, in ever smaller chunks.
    let mut chunk = best.troubles.len().div_ceil(2);
    while 0 < chunk {
        let mut at = 0;
        while at < best.troubles.len() {
            let mut candidate = best.clone();
            candidate.troubles.drain(at..(at + chunk).min(best.troubles.len()));
            if fails(&candidate) {
                // `at` stays, since the next chunk has moved into this one's place.
                best = candidate;
            } else {
                at += chunk;
            }
        }
        chunk = if chunk == 1 { 0 } else { chunk.div_ceil(2) };
    }

    // The last fault may now come long before the end of the run.
    let shorter = shortened(&best, best.troubles.len());
    if shorter.suffering_ms < best.suffering_ms && fails(&shorter) { shorter } else { best }
}

/// Keeps the first `count` faults, and heals everything soon after the last of them.
fn shortened(plan: &RunPlan, count: usize) -> RunPlan {
    let mut plan = plan.clone();
    plan.troubles.truncate(count);
    let last = plan.troubles.last().map_or(0, |fault| fault.at_ms);
    plan.suffering_ms = plan.suffering_ms.min(last + AFTER_MS);
    plan
}

/// How long a fault may take to show.
const AFTER_MS: u64 = 3_000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_does_not_matter_is_left_out() {
        let plan = RunPlan::of(1, None);
        assert!(20 < plan.troubles.len());
        let mut asked = 0;
        let mut fails = |plan: &RunPlan| {
            asked += 1;
            let has = |number| plan.troubles.iter().any(|fault| fault.number == number);
            has(3) && has(8)
        };
        let small = shrink(&plan, 500, &mut fails);
        let numbers: Vec<usize> = small.troubles.iter().map(|fault| fault.number).collect();
        assert_eq!(numbers, [3, 8]);
        assert_eq!(small.suffering_ms, plan.troubles[7].at_ms + AFTER_MS);
        assert!(asked < 60, "{asked}");
    }

    #[test]
    fn it_gives_up_in_time_with_what_it_has() {
        let plan = RunPlan::of(1, None);
        let small = shrink(&plan, 2, &mut |plan| 3 < plan.troubles.len());
        assert!(3 < small.troubles.len() && small.troubles.len() < plan.troubles.len());
    }
}
