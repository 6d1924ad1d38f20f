//! Processes, Redis servers, temporary directories, small file systems, seed counts and waiting, for the tests of all crates.

mod process;
mod redis;
mod seeds;
mod small_disk;
mod test_dir;
mod wait;

pub use process::{Process, binary};
pub use redis::{RedisProcess, free_port};
pub use seeds::few_or_all;
pub use small_disk::on_small_disk;
pub use test_dir::TestDir;
pub use wait::{WAIT_LIMIT, poll_until, wait};
