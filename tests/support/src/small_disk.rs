//! A real file system that a test can fill: a small tmpfs in a mount namespace of its own.

use crate::test_dir::TestDir;
use std::path::Path;
use std::process::Command;

/// Runs the test `name` again in new user and mount namespaces, where `test` gets a file system of `size_mib`.
///
/// # Panics
/// The test fails, or namespaces are not permitted: a test that never met a full disk proves nothing.
pub fn on_small_disk(name: &str, size_mib: u32, test: fn(&Path)) {
    if let Some(dir) = std::env::var_os(MOUNT_POINT) {
        return test(Path::new(&dir));
    }

    let dir = TestDir::new(name);
    let script =
        format!(r#"mount -t tmpfs -o size={size_mib}m small "${MOUNT_POINT}" && exec "$@""#);
    let outcome = Command::new("unshare")
        .args(["-Urm", "sh", "-c", &script, "sh"])
        .arg(std::env::current_exe().expect("a test knows its executable"))
        .args(["--exact", name, "--nocapture"])
        .env(MOUNT_POINT, &dir)
        .output()
        .expect("unshare (util-linux) is needed");
    assert!(
        outcome.status.success(),
        "failed inside `unshare -Urm` (if it says that it is not permitted, allow unprivileged \
         user namespaces or run as root):\n{}",
        String::from_utf8_lossy(&outcome.stderr)
    );

    // A name that selects no test is a success to the test harness.
    let report = String::from_utf8_lossy(&outcome.stdout);
    assert!(report.contains(" 1 passed;"), "{name} is not the full name of a test:\n{report}");
}

/// The environment variable that is set inside the namespace.
const MOUNT_POINT: &str = "STROBE_TEST_SMALL_DISK";
