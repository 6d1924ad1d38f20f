//! Runs each collector on fixtures, so that its metrics do not depend on the machine that runs the test.

use crate::metrics::family::{MetricFamilies, parse_exposition};
use crate::metrics::root;
use std::path::Path;
use strobe_tests::{Folder, run};

#[derive(Debug)]
pub(crate) struct DocumentedCollector {
    pub(crate) name: String,
    pub(crate) help: String,
    pub(crate) is_on_by_default: bool,
}

/// Reads the tables of `docs/reference/collectors.md`, which a test of the agent keeps equal to its private catalog.
pub(crate) fn documented() -> Vec<DocumentedCollector> {
    let page = std::fs::read_to_string(root().join("docs/reference/collectors.md")).unwrap();
    let mut collectors = Vec::new();
    for (heading, is_on_by_default) in [("On by default", true), ("On request", false)] {
        let section = page.split("\n## ").find(|section| section.starts_with(heading)).unwrap();
        for row in section.lines().filter(|line| line.starts_with('|')).skip(2) {
            let mut cells = row.split('|').skip(1).map(str::trim);
            let name = cells.next().unwrap().split(' ').next().unwrap().to_owned();
            let help = cells.next().unwrap().to_owned();
            collectors.push(DocumentedCollector { name, help, is_on_by_default });
        }
    }
    collectors.sort_by(|a, b| a.name.cmp(&b.name));
    collectors
}

/// Returns the metrics of all collectors that can read a fixture.
pub(crate) fn families(collectors: &[DocumentedCollector]) -> MetricFamilies {
    let host = fixture_host("metrics-collectors");
    let mut families = MetricFamilies::new();
    for DocumentedCollector { name, .. } in collectors {
        if HOST_DEPENDENT.contains(&name.as_str()) {
            continue;
        }

        let mut flags = root_flags(&host);
        flags.push(format!("--textfiles={}/textfiles", host.text()));
        for other in collectors {
            let prefix = if other.name == *name { "--" } else { "--no-" };
            flags.push(format!("{prefix}collector.{}", other.name));
        }
        let args: Vec<&str> = flags.iter().map(String::as_str).chain(["--once"]).collect();
        let (succeeded, text, errors) = run("strobe-agent", &args);
        assert!(succeeded, "{name}: {errors}");

        families.extend(parse_exposition(&text, name));
    }
    families
}

/// Unpacks a captured kernel, a server with every kind of hardware, and the files that both lack.
pub(crate) fn fixture_host(name: &str) -> Folder {
    let folder = Folder::new(name);
    for tree in [
        include_str!("../../../fixtures/kernels/6.12-amd64.tree"),
        include_str!("../../../fixtures/trees/server.tree"),
        include_str!("extra.tree"),
    ] {
        unpack(tree, folder.path());
    }
    folder
}

/// Returns the flags that make an agent read `host` instead of this machine.
pub(crate) fn root_flags(host: &Folder) -> Vec<String> {
    let root = host.text();
    vec![format!("--procfs={root}/proc"), format!("--sysfs={root}/sys"), format!("--rootfs={root}")]
}

/// Each line of a tree is a path, a tab, and the file's text or `-> ` and the target of a link.
fn unpack(tree: &str, directory: &Path) {
    for line in tree.lines().filter(|line| !line.starts_with('#')) {
        let (path, content) = line.split_once('\t').unwrap();
        let path = directory.join(path);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        if path.is_symlink() {
            std::fs::remove_file(&path).unwrap();
        }
        match content.strip_prefix("-> ") {
            Some(target) => std::os::unix::fs::symlink(target, path).unwrap(),
            None => std::fs::write(path, content.replace("\\n", "\n")).unwrap(),
        }
    }
}

/// These ask the running kernel or systemd, not a file. `described.txt` lists their metrics.
const HOST_DEPENDENT: [&str; 5] =
    ["process_exits", "systemd", "tcp_listen", "tcpstat", "udp_queues"];
