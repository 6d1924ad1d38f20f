//! Temporary directories, small file systems and seed counts for the tests of all crates.

mod seeds;
mod small_disk;
mod test_dir;

pub use seeds::few_or_all;
pub use small_disk::on_small_disk;
pub use test_dir::TestDir;
