//! Summaries of the lines of a query that need only fixed memory: their patterns, and the top values of a field.
//!
//! Each broker fills a bounded table from its share of the lines, and the asking broker merges the tables. A table
//! that is full drops its rarest rows, and the result says how much that can have cost.

mod heavy_hitters;
pub(crate) mod overlaps;
mod pattern_shape;
pub(crate) mod patterns;
mod shape_table;
pub(crate) mod top;

/// Returns at most `bytes_max` of a text, with an ellipsis for the rest. Invalid UTF-8 is replaced.
fn abridged(text: &[u8], bytes_max: usize) -> String {
    // The 3 bytes beyond the limit complete a character that begins within it.
    let start = String::from_utf8_lossy(&text[..text.len().min(bytes_max + 3)]);
    if start.len() <= bytes_max {
        return start.into_owned();
    }
    format!("{}…", start.split_at(start.floor_char_boundary(bytes_max)).0)
}
