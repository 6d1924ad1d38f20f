//! Checks of the source tree, the manual, and what releases promised. They start none of the programs.

mod documents;
mod features;
mod golden;
mod passes;
mod ratchets;
mod released_errors;
mod released_names;
mod test_script;
mod tidy;
