//! What the Go templates of rules and of notifications share: parsing, built-in functions, times and numbers.
//!
//! Each of the two runs its templates in its own way, because neither way can do the other's job:
//!
//! - `message_template` uses `gotmpl`'s executor, the only one that can apply the library's HTML escaping.
//! - `rule_template` walks the tree itself, because that executor cannot lend a data source to `query`.

pub(crate) mod humanize;

pub(crate) use strobe_go_template::{
    builtins, calendar, float_format, go_time, parser, time_parser,
};
