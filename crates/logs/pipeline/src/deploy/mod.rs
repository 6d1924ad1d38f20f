//! What agents and brokers share in running pipelines: their order, their sources, and the mark on a batch.

mod chain;

pub use chain::{PipelineChain, PipelineFileError, parse_pipeline_file};

/// Precedes the compressed batch of an agent that runs the fleet's pipelines. The broker runs them on all others.
///
/// It is an empty skippable frame (RFC 8878 §3.1.2), so a broker that does not know it reads past it.
pub const PROCESSED_BATCH_MARK: [u8; 8] = [0x50, 0x2a, 0x4d, 0x18, 0, 0, 0, 0];
