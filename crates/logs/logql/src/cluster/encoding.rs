//! The binary encoding of messages between brokers, and of tail cursors: fields in order, integers as varints.

#![deny(clippy::indexing_slicing)]

use crate::limits::LogQueryLimits;
use crate::syntax::ast::Grouping;
use std::ops::Range;
use std::sync::Arc;
use strobe_log_store::{ArrivalCursor, LineCondition, LineTest, SourceCoverage};
use strobe_store::{LabelMatcher, MatchOp};
use strobe_wire::logs::{
    EntryKey, EntryMarks, LogLabel, LogLevel, LogSourceId, PositionSet, PositionUnit, varint,
};

/// A value that can be sent.
pub(crate) trait Encode: Sized {
    /// Appends the value to `out`.
    fn put(&self, out: &mut Vec<u8>);

    /// Reads a value from the front of `input`. Returns `None` if it is malformed.
    fn take(input: &mut &[u8]) -> Option<Self>;
}

/// Implements [`Encode`] for a struct, whose type parameter, if it has one, is encoded too.
macro_rules! encode_fields {
    ($name:ident $(<$parameter:ident>)?: $($field:ident),*) => {
        impl$(<$parameter: $crate::cluster::encoding::Encode>)? $crate::cluster::encoding::Encode
            for $name$(<$parameter>)?
        {
            fn put(&self, out: &mut Vec<u8>) {
                $($crate::cluster::encoding::Encode::put(&self.$field, out);)*
            }

            fn take(input: &mut &[u8]) -> Option<Self> {
                Some(Self { $($field: $crate::cluster::encoding::Encode::take(input)?),* })
            }
        }
    };
}
pub(crate) use encode_fields;

/// Implements [`Encode`] by converting to and from another type.
macro_rules! encode_as {
    ($name:ty, $form:ty, $to:expr, $from:expr) => {
        impl Encode for $name {
            fn put(&self, out: &mut Vec<u8>) {
                let convert: fn(&Self) -> $form = $to;
                convert(self).put(out);
            }

            fn take(input: &mut &[u8]) -> Option<Self> {
                let convert: fn($form) -> Option<Self> = $from;
                convert(<$form as Encode>::take(input)?)
            }
        }
    };
}

impl Encode for u64 {
    fn put(&self, out: &mut Vec<u8>) {
        varint::put(out, *self);
    }

    fn take(input: &mut &[u8]) -> Option<Self> {
        varint::take(input)
    }
}

impl Encode for i64 {
    fn put(&self, out: &mut Vec<u8>) {
        varint::put_signed(out, *self);
    }

    fn take(input: &mut &[u8]) -> Option<Self> {
        varint::take_signed(input)
    }
}

impl Encode for Vec<u8> {
    fn put(&self, out: &mut Vec<u8>) {
        varint::put_bytes(out, self);
    }

    fn take(input: &mut &[u8]) -> Option<Self> {
        varint::take_bytes(input).map(<[u8]>::to_vec)
    }
}

impl Encode for String {
    fn put(&self, out: &mut Vec<u8>) {
        varint::put_bytes(out, self.as_bytes());
    }

    fn take(input: &mut &[u8]) -> Option<Self> {
        varint::take_text(input).map(str::to_owned)
    }
}

impl Encode for LogSourceId {
    fn put(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.0.to_le_bytes());
    }

    fn take(input: &mut &[u8]) -> Option<Self> {
        Some(Self(u128::from_le_bytes(input.split_off(..16)?.try_into().ok()?)))
    }
}

impl<T: Encode> Encode for Vec<T> {
    fn put(&self, out: &mut Vec<u8>) {
        put_all(self, out);
    }

    fn take(input: &mut &[u8]) -> Option<Self> {
        let count = usize::take(input).filter(|&count| count <= input.len())?;
        (0..count).map(|_| T::take(input)).collect()
    }
}

impl<T: Encode> Encode for Arc<[T]> {
    fn put(&self, out: &mut Vec<u8>) {
        put_all(self, out);
    }

    fn take(input: &mut &[u8]) -> Option<Self> {
        Vec::<T>::take(input).map(Self::from)
    }
}

impl<T: Encode> Encode for Option<T> {
    fn put(&self, out: &mut Vec<u8>) {
        self.is_some().put(out);
        self.iter().for_each(|value| value.put(out));
    }

    fn take(input: &mut &[u8]) -> Option<Self> {
        if bool::take(input)? { T::take(input).map(Some) } else { Some(None) }
    }
}

impl Encode for LineTest {
    fn put(&self, out: &mut Vec<u8>) {
        matches!(self, Self::Regex(_)).put(out);
        match self {
            Self::Contains(text) => text.put(out),
            Self::Regex(pattern) => pattern.put(out),
        }
    }

    fn take(input: &mut &[u8]) -> Option<Self> {
        if bool::take(input)? {
            String::take(input).map(Self::Regex)
        } else {
            Encode::take(input).map(Self::Contains)
        }
    }
}

encode_as!(bool, u64, |&flag| u64::from(flag), |number| (number < 2).then_some(number == 1));
encode_as!(usize, u64, |&size| size as u64, |number| number.try_into().ok());
encode_as!(u32, u64, |&number| number.into(), |number| number.try_into().ok());
// The low bits of a whole number are zero, so with its bytes reversed it makes a short varint.
encode_as!(f64, u64, |value| value.to_bits().swap_bytes(), |bits| {
    Some(Self::from_bits(bits.swap_bytes()))
});
encode_as!(LogLevel, usize, |&level| level as usize, |index| Self::ALL.get(index).copied());
encode_as!(PositionUnit, u64, |&unit| unit as u64, |code| Self::from_byte(code.try_into().ok()?));
encode_as!(MatchOp, usize, |&op| op as usize, |index| {
    [Self::Equal, Self::NotEqual, Self::Regex, Self::NotRegex].get(index).copied()
});
encode_as!(PositionSet, Vec<Range<u64>>, |set| set.ranges().to_vec(), |ranges| {
    let mut set = Self::default();
    ranges.into_iter().for_each(|range| set.insert(range));
    Some(set)
});

encode_fields!(Range<T>: start, end);
encode_fields!(LogLabel: name, value);
encode_fields!(EntryKey: time_ns, source, end);
encode_fields!(EntryMarks: is_truncated, is_gap, is_restamped);
encode_fields!(ArrivalCursor: run, sequence);
encode_fields!(SourceCoverage: source, positions);
encode_fields!(LabelMatcher: name, op, value);
encode_fields!(LineCondition: any_of, is_negated);
encode_fields!(Grouping: is_without, labels);
encode_fields!(LogQueryLimits: lines_max, series_max, steps_max, memory_max, output_bytes_max);

/// Appends a slice in the encoding of a `Vec`.
pub(crate) fn put_all<T: Encode>(items: &[T], out: &mut Vec<u8>) {
    items.len().put(out);
    items.iter().for_each(|item| item.put(out));
}

/// Reads a value that is all of `input`.
pub(crate) fn take_whole<T: Encode>(mut input: &[u8]) -> Option<T> {
    T::take(&mut input).filter(|_| input.is_empty())
}
