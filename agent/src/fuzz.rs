//! Entry points for the fuzz targets into code that is otherwise private. Not part of any normal build.

pub use crate::collectors::fuzz::proc_file;
pub use crate::inputs::fuzz::input;

/// Parses a checkpoint of log files, a mount table, a path and a glob.
#[cfg(feature = "logs")]
pub fn log_paths(bytes: &[u8]) {
    crate::logs::files::fuzz::parse_all(bytes);
}

/// Parses a database's reply, a line of an access log, and the files of /proc about services.
#[cfg(feature = "services")]
pub fn services(bytes: &[u8]) {
    crate::services::fuzz::parse_all(bytes);
}

/// Parses a file or a netlink answer about processes, control groups, links or sockets.
pub fn kernel(which: u8, bytes: &[u8]) {
    crate::collectors::fuzz::answer(which, bytes);
}
