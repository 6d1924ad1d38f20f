//! Plans and applies the host configuration that lets a region of a given size use huge pages.
//!
//! ```text
//! sysctl   /etc/sysctl.d/60-strobe-hugepages.conf           the pool, after each boot
//! systemd  /etc/systemd/system/strobe-agent.service.d/60-hugepages.conf   starts behind it
//! kernel   /proc/sys/vm/nr_hugepages                        the pool, now
//! ```
//!
//! [`plan`] changes nothing. [`SetupPlan::apply`] carries out the steps in order and reports what each file
//! held before. The pool only grows: pages that others asked for stay.

use crate::host::HugetlbPool;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// The changes that a host needs; none if it is configured already.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct SetupPlan {
    /// The files to write, in order.
    pub steps: Vec<SetupStep>,
    /// Explanations for the operator.
    pub notes: Vec<String>,
}

/// One file to write, with its content.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SetupStep {
    /// The path below the root given to [`SetupPlan::apply`], which is `/` except in tests.
    pub path: PathBuf,
    /// The content to write.
    pub content: String,
    /// Whether the file is a kernel setting, which may grant less than is written to it.
    pub kernels: bool,
}

/// The outcome of writing one file.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AppliedStep {
    /// The file.
    pub path: PathBuf,
    /// What it held before, or `None` if it did not exist.
    pub before: Option<String>,
    /// What it holds now.
    pub after: String,
    /// Whether that is what was asked for.
    pub whole: bool,
}

/// What [`SetupPlan::apply`] did.
#[derive(Debug)]
#[must_use]
pub struct SetupReport {
    /// The steps that were carried out, in order.
    pub applied: Vec<AppliedStep>,
    /// The step that failed, if any. Later ones were not tried.
    pub failure: Option<FailedStep>,
}

/// A file that could not be written.
#[derive(Debug)]
pub struct FailedStep {
    /// The file.
    pub path: PathBuf,
    /// The underlying error.
    pub why: io::Error,
}

/// Plans for a region of `bytes` on pages of the default pool.
#[must_use]
pub fn plan(bytes: usize, pools: &[HugetlbPool], default_page_bytes: Option<usize>) -> SetupPlan {
    let mut plan = SetupPlan::default();
    let default =
        default_page_bytes.and_then(|bytes| pools.iter().find(|pool| pool.page_bytes == bytes));
    let Some(pool) = default else {
        plan.notes.push("this kernel has no hugetlb pages: there is nothing to plan".to_owned());
        return plan;
    };

    // Reserved pages are listed as free, but a new mapping cannot have them.
    let wanted = bytes.div_ceil(pool.page_bytes);
    let usable = pool.free.saturating_sub(pool.reserved);
    let total = pool.total + wanted.saturating_sub(usable);
    plan.notes.push(format!(
        "{bytes} bytes need {wanted} pages of {}; the pool has {}, of which {usable} are available",
        pool.page_bytes, pool.total
    ));

    let file =
        |path: &str, content: String| SetupStep { path: path.into(), content, kernels: false };
    plan.steps.push(file(
        SYSCTL_PATH,
        format!("# Written by strobe-hugepages apply.\nvm.nr_hugepages = {total}\n"),
    ));
    plan.steps.push(file(
        UNIT_PATH,
        "# Written by strobe-hugepages apply: the pool is there before the agent maps its ring.\n\
         [Unit]\nAfter=systemd-sysctl.service\n"
            .to_owned(),
    ));

    // The files take effect at the next boot. This step grows the pool now.
    if pool.total < total {
        let path = PathBuf::from(POOL_PATH);
        plan.steps.push(SetupStep { path, content: format!("{total}\n"), kernels: true });
    }
    plan
}

impl SetupPlan {
    /// Drops the steps whose file under `root` already has the planned content.
    #[must_use]
    pub fn without_applied_steps(mut self, root: &Path) -> Self {
        self.steps.retain(|step| {
            fs::read_to_string(under(root, &step.path)).ok().as_ref() != Some(&step.content)
        });
        self
    }

    /// Carries out the steps below `root`, in order, and stops at the first that fails.
    pub fn apply(&self, root: &Path) -> SetupReport {
        let mut applied = Vec::new();
        for step in &self.steps {
            let path = under(root, &step.path);
            match apply_step(&path, step) {
                Ok(step) => applied.push(step),
                Err(why) => {
                    return SetupReport { applied, failure: Some(FailedStep { path, why }) };
                }
            }
        }
        SetupReport { applied, failure: None }
    }

    /// Describes the plan for the operator: each file with what it would hold.
    #[must_use]
    pub fn text(&self) -> String {
        let mut out = String::new();
        for note in &self.notes {
            let _ = writeln!(out, "{note}");
        }
        if self.steps.is_empty() {
            out.push_str("nothing would be changed\n");
        }

        for step in &self.steps {
            let _ = writeln!(out, "\nwould write {}:", step.path.display());
            for line in step.content.lines() {
                let _ = writeln!(out, "    {line}");
            }
        }
        out
    }
}

fn apply_step(path: &Path, step: &SetupStep) -> io::Result<AppliedStep> {
    let before = fs::read_to_string(path).ok();
    if let Some(folder) = path.parent().filter(|_| !step.kernels) {
        fs::create_dir_all(folder)?;
    }
    fs::write(path, &step.content)?;

    // Read it back: with fragmented memory the kernel accepts the write but allocates fewer pages.
    let after = fs::read_to_string(path)?;
    let whole = after.trim() == step.content.trim();
    Ok(AppliedStep { path: path.to_owned(), before, after, whole })
}

fn under(root: &Path, path: &Path) -> PathBuf {
    root.join(path.strip_prefix("/").unwrap_or(path))
}

const SYSCTL_PATH: &str = "/etc/sysctl.d/60-strobe-hugepages.conf";
const UNIT_PATH: &str = "/etc/systemd/system/strobe-agent.service.d/60-hugepages.conf";
const POOL_PATH: &str = "/proc/sys/vm/nr_hugepages";

#[cfg(test)]
mod tests {
    use super::*;

    fn pool(total: usize, free: usize, reserved: usize) -> HugetlbPool {
        HugetlbPool { page_bytes: 2 << 20, total, free, reserved }
    }

    fn total(plan: &SetupPlan) -> Option<&str> {
        plan.steps.iter().find(|step| step.kernels).map(|step| step.content.trim())
    }

    #[test]
    fn the_pool_grows_by_what_is_missing_and_never_shrinks() {
        let of = |bytes, pool| plan(bytes, &[pool], Some(2 << 20));
        assert_eq!(total(&of(32 << 20, pool(0, 0, 0))), Some("16"));
        assert_eq!(total(&of(1, pool(10, 0, 0))), Some("11"), "others' pages stay");
        assert_eq!(total(&of(4 << 20, pool(10, 5, 4))), Some("11"), "promised ones are not free");
        assert_eq!(total(&of(4 << 20, pool(10, 5, 0))), None);
        let none = plan(1, &[], None);
        assert!(none.steps.is_empty() && none.text().contains("nothing would be changed"));
    }

    #[test]
    fn a_plan_changes_nothing_and_applying_it_twice_changes_nothing_the_second_time() {
        let root = std::env::temp_dir().join(format!("strobe-hugepages-{}", std::process::id()));
        fs::create_dir_all(root.join("proc/sys/vm")).unwrap();
        fs::write(root.join("proc/sys/vm/nr_hugepages"), "3\n").unwrap();
        let plan = plan(8 << 20, &[pool(3, 0, 0)], Some(2 << 20)).without_applied_steps(&root);
        let text = plan.text();
        assert!(text.contains("would write /etc/sysctl.d/60-strobe") && text.contains("= 7\n"));
        assert!(!root.join("etc").exists());
        let SetupReport { applied: made, failure } = plan.apply(&root);
        assert!(failure.is_none());
        let told: Vec<_> = made.iter().map(|made| (made.before.as_deref(), made.whole)).collect();
        assert_eq!(told, [(None, true), (None, true), (Some("3\n"), true)]);
        assert_eq!(plan.clone().without_applied_steps(&root).steps, []);
        // A folder that cannot be made is named, and nothing behind it is tried.
        fs::remove_dir_all(root.join("etc")).unwrap();
        fs::write(root.join("etc"), "").unwrap();
        let SetupReport { applied: made, failure } = plan.apply(&root);
        assert!(made.is_empty() && failure.unwrap().path.ends_with("60-strobe-hugepages.conf"));
        fs::remove_dir_all(&root).unwrap();
    }
}
