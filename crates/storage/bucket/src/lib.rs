//! Keeps a broker's state directory in an S3 bucket or another directory. It is internal to Strobe.
//!
//! ```text
//! PREFIX/FOLDER/snapshots/NUMBER-RANDOM    the list of all files at one moment; written last
//! PREFIX/FOLDER/data/DIGEST-N              piece N of the file with this SHA-256
//! ```
//!
//! Each state directory has a folder with a random id, and is its only writer, so there are no locks. An object never
//! changes. Pieces are at most 8 MiB, so there are no multipart uploads that could be left unfinished.
//!
//! [`FolderWriter`] uploads snapshots and evicts segments, [`PageReader`] reads evicted segments, and [`Download`]
//! restores. Nothing here decodes or decrypts a file.

mod container_endpoint;
mod content;
mod credentials;
mod directory;
mod download;
mod error;
mod eviction;
mod object_listing;
mod page_cache;
mod page_reader;
mod s3;
mod scrub;
mod snapshot;
mod target;
mod writer;

pub use content::FolderId;
pub use credentials::{CredentialCache, CredentialSources};
pub use download::{Download, DownloadReport};
pub use error::BucketError;
pub use eviction::{DiskPolicy, count_evicted, fetch_segment};
pub use page_reader::PageReader;
pub use s3::S3Options;
pub use snapshot::{FolderSummary, Snapshot};
pub use target::{ArchiveTarget, TargetAddress, TransferCounts};
pub use writer::{FolderWriter, StagedFiles};

#[cfg(test)]
mod tests;
