//! Tells the broker that the agent stops because its system does, so that a reboot raises no alert.
//!
//! The series has a 1 at each shutdown, a 0 at the start that follows it, and no other sample. The 0 ends the grace, so
//! that a crash soon after the boot is reported at once.

use crate::collectors::{GAUGE, column, is_systemd_stopping};
use crate::sampler::{SectionRow, TickTime};
use crate::schemas::SchemaTableState;
use crate::sealer::FrameSealer;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use strobe_wire::schema::Schema;

/// Seals the samples of `strobe_host_shutting_down`.
#[derive(Debug)]
pub(super) struct ShutdownNotice {
    rootfs: PathBuf,
    /// The file that tells the next start that a shutdown was announced.
    marker: PathBuf,
    schemas: Arc<SchemaTableState>,
}

impl ShutdownNotice {
    pub(super) fn new(rootfs: PathBuf, state_dir: &Path, schemas: Arc<SchemaTableState>) -> Self {
        Self { rootfs, marker: state_dir.join("shutdown"), schemas }
    }

    /// Takes back the announcement of the last run, if it has made one.
    pub(super) fn at_start(&self, now: TickTime, sealer: &mut FrameSealer) {
        if !self.marker.exists() {
            return;
        }
        self.seal(now, sealer, false);
        if let Err(why) = fs::remove_file(&self.marker) {
            log::warn!("cannot remove {}: {why}", self.marker.display());
        }
    }

    /// Announces a shutdown if the system is in one, and returns whether it is.
    pub(super) fn at_stop(&self, now: TickTime, sealer: &mut FrameSealer) -> bool {
        if !is_shutting_down(&self.rootfs) {
            return false;
        }
        // An announcement that the next start cannot take back could delay the alert for a crash.
        match fs::write(&self.marker, []) {
            Ok(()) => self.seal(now, sealer, true),
            Err(why) => {
                log::warn!("the shutdown is not announced: {}: {why}", self.marker.display());
            }
        }
        true
    }

    fn seal(&self, now: TickTime, sealer: &mut FrameSealer, is_shutting_down: bool) {
        let columns = vec![column("strobe_host_shutting_down", &[], GAUGE)];
        let schema = &Arc::new(Schema { section: "shutdown".to_owned(), columns });
        let id = self.schemas.publish(schema);
        let values = &[u64::from(is_shutting_down)];
        sealer.row(now, &SectionRow { schema, id, values, valid: &[1], scores: &[] });
    }
}

fn is_shutting_down(rootfs: &Path) -> bool {
    // A missing file is the usual case.
    let text_of = |path: &str| fs::read(rootfs.join(path)).unwrap_or_default();

    // systemd-user-sessions writes this text when it stops. It may stop after the agent, so systemd is asked too.
    matches!(text_of("run/openrc/softlevel").trim_ascii(), b"shutdown" | b"reboot")
        || text_of("run/nologin").starts_with(b"System is going down")
        || cfg!(not(feature = "small")) && is_systemd_stopping(rootfs)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_system_on_its_way_down_is_shutting_down() {
        for (path, text, wanted) in [
            ("run/openrc/softlevel", "reboot", true),
            ("run/openrc/softlevel", "shutdown\n", true),
            ("run/openrc/softlevel", "default", false),
            ("run/nologin", "System is going down. Unprivileged users are not permitted", true),
            ("run/nologin", "System is booting up. Unprivileged users are not permitted", false),
            ("run/systemd/system/bus-is-missing", "", false),
        ] {
            let root = tempfile::tempdir().unwrap();
            fs::create_dir_all(root.path().join(path).parent().unwrap()).unwrap();
            fs::write(root.path().join(path), text).unwrap();
            assert_eq!(is_shutting_down(root.path()), wanted, "{path}: {text}");
        }
    }
}
