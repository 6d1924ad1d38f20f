//! Processes, Redis servers, temporary directories, small file systems and seed counts for the tests of all crates.

mod process;
mod redis;
mod seeds;
mod small_disk;
mod test_dir;

pub use process::{Process, binary};
pub use redis::{RedisProcess, free_port};
pub use seeds::few_or_all;
pub use small_disk::on_small_disk;
pub use test_dir::TestDir;
