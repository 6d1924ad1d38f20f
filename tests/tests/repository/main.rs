//! Checks of the source tree, the manual, and what releases promised. They start none of the programs.

mod documents;
mod features;
mod golden;
mod passes;
mod ratchets;
mod test_script;
mod tidy;
