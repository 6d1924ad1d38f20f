//! The tests that are written in shell or JavaScript. Each is started from here, so that one runner schedules,
//! times and reports all tests.

use std::path::Path;
use std::process::Command;

mod installation {
    use super::run;

    #[test]
    fn packages() {
        run("tests/e2e/package-test");
    }

    #[test]
    fn static_glibc() {
        run("tests/e2e/static-glibc-test");
    }
}

/// Each of these compiles Strobe once more, so only `make release-check` runs them.
mod release {
    use super::run;

    #[test]
    fn small_agent() {
        run("tests/e2e/small-agent-test");
    }

    #[test]
    fn from_source() {
        run("tests/e2e/install-test");
    }
}

mod browser {
    use super::run;

    #[test]
    fn outages() {
        run("npm --prefix viz/web run test:outages");
    }

    #[test]
    fn dashboard() {
        run("npm --prefix viz/web run test:browser");
    }

    #[test]
    fn custom_dashboards() {
        run("npm --prefix viz/web run test:dashboards");
    }

    #[test]
    fn everyday() {
        run("npm --prefix viz/web run test:everyday");
    }

    #[test]
    fn panels() {
        run("npm --prefix viz/web run test:panels");
    }

    #[test]
    fn explore() {
        run("npm --prefix viz/web run test:explore");
    }

    #[test]
    fn fleet() {
        run("npm --prefix viz/web run test:fleet");
    }

    #[test]
    fn checks() {
        run("npm --prefix viz/web run test:checks");
    }

    #[test]
    fn alerts() {
        run("npm --prefix viz/web run test:alerts");
    }

    #[test]
    fn access() {
        run("npm --prefix viz/web run test:access");
    }

    #[test]
    fn sign_in() {
        run("npm --prefix viz/web run test:sign-in");
    }
}

mod logs {
    use super::run;

    #[test]
    fn real_senders() {
        run("npm --prefix tests/e2e/senders test");
    }
}

mod checks {
    use super::run;

    #[test]
    fn sites() {
        run("tests/e2e/checks/run");
    }
}

mod drills {
    use super::run;

    #[test]
    fn quick() {
        run("tests/e2e/drills/run --quick");
    }
}

mod kernel {
    use super::run;

    #[test]
    fn latency() {
        run("tests/e2e/kernel/run");
    }
}

mod terminal {
    use super::run;

    #[test]
    fn top() {
        run("tests/e2e/top-test");
    }
}

mod web {
    use super::run;

    #[test]
    fn types() {
        run("npm --prefix viz/web run check");
    }

    #[test]
    fn units() {
        run("npm --prefix viz/web test");
    }
}

/// These only show that the benchmarks run. Their numbers mean nothing here.
mod benchmarks {
    use super::run;

    #[test]
    fn broker() {
        run("scripts/perf --quick load load10k bytes live queries proposals remote-write scrape");
    }

    #[test]
    fn fleet() {
        run("scripts/perf --quick cluster families agents busy dashboards churn-queries");
    }

    #[test]
    fn churn_and_week() {
        run("scripts/perf --quick churn week");
    }
}

/// Runs a shell command in the root of the repository, and fails if it does.
fn run(command_line: &str) {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the workspace");
    let mut command = Command::new("sh");
    command.args(["-c", command_line]).current_dir(root);

    // Build scripts such as ring's watch the variables that Cargo sets for a test. If a script's `cargo`
    // inherited them, it would rebuild most dependencies.
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
            command.env_remove(&name);
        }
    }

    let status = command.status().expect("sh is installed");
    assert!(status.success(), "`{command_line}` failed: {status}");
}

mod metrics {
    use super::run;

    #[test]
    fn discovery() {
        run("tests/e2e/discovery/run");
    }

    #[test]
    fn prometheus3() {
        run("npm --prefix tests/e2e/prometheus3 test");
    }

    /// Spare raw samples stay only while a quarter of the disk is free, so the brokers get a disk of their own.
    #[test]
    fn aged_store() {
        let dir = strobe_test_support::TestDir::new("aged");
        run(&format!(
            "TMPDIR='{}' unshare -Urm sh -ec 'mount -t tmpfs -o size=16g aged \"$TMPDIR\"; \
             npm --prefix tests/e2e/prometheus3 run test:aged'",
            dir.display()
        ));
    }

    #[test]
    fn small_devices() {
        run("node --test tests/e2e/small-devices/*.test.mjs");
    }

    #[test]
    fn aggregator() {
        run("node --test --test-concurrency=1 tests/e2e/aggregator/*.test.mjs");
    }
}
