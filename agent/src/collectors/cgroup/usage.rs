//! Reads the CPU time and the disk I/O of one control group of version 2, for the service that it holds.

use super::block_io::BlockLayers;
use super::files::{CPU, CgroupFields, IO, VERSION_2};
use std::path::{Path, PathBuf};

pub(crate) struct CgroupUsageReader {
    root: PathBuf,
    layers: BlockLayers,
}

/// Totals since the group was made. Each is absent if its controller is off.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct CgroupUsage {
    pub(crate) cpu_ns: Option<u64>,
    /// The bytes read and written.
    pub(crate) io: Option<[u64; 2]>,
}

impl CgroupUsageReader {
    pub(crate) fn new(sysfs: &Path) -> Self {
        Self { root: sysfs.join("fs/cgroup"), layers: BlockLayers::new(sysfs) }
    }

    pub(crate) fn read(&mut self, path: &str) -> CgroupUsage {
        let mut fields = CgroupFields::NONE;
        for spec in VERSION_2.iter().filter(|spec| matches!(spec.name, b"cpu.stat" | b"io.stat")) {
            let file = self.root.join(path).join(&*String::from_utf8_lossy(spec.name));
            match std::fs::read(file) {
                Ok(bytes) if spec.is_per_device() => self.layers.parse(spec, &bytes, &mut fields),
                Ok(bytes) => spec.parse(&bytes, &mut fields),
                Err(_) => {}
            }
        }
        let io = fields.field(IO).zip(fields.field(IO + 1)).map(<[u64; 2]>::from);
        CgroupUsage { cpu_ns: fields.field(CPU), io }
    }
}
