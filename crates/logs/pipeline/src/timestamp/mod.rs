//! Timestamps: where a line has its own (`find`, `keys`), what it says (`parse`), and which instant that is (`clock`).

mod clock;
mod find;
mod keys;
mod parse;
mod zone;

pub(crate) use clock::LineClock;
pub use clock::absolute_time_ns;
pub(crate) use find::find_leading;
pub(crate) use keys::{KeyedTime, TimeFit, TimeKey, UsualTimeKey, field_time};
pub(crate) use parse::{
    ParsedTime, is_usable_format, parse_offset, parse_value, parse_with_format, take_numeric_date,
};
pub use zone::{SenderClock, WriterZone};
