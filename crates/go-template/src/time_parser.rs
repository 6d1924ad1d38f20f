//! Reads a time by a Go layout, as `toDate` does. A time without a zone is in UTC.

use crate::calendar::{MONTHS, WEEKDAYS};
use crate::go_time::{GoTime, civil_word, fraction_length, zone_shape};
use jiff::civil::{Date, Time};
use jiff::tz::{Offset, TimeZone};

/// The text that is left, and what has been read so far.
#[derive(Default)]
struct TimeParser<'a> {
    rest: &'a str,
    year: i16,
    month: Option<i8>,
    day: Option<i8>,
    day_of_year: Option<i16>,
    hour: i8,
    minute: i8,
    second: i8,
    nanosecond: i32,
    is_afternoon: Option<bool>,
    offset_s: Option<i32>,
    zone_name: Option<&'a str>,
}

/// Reads a time. Returns `None` if the text does not fit the layout.
pub fn parse_time(layout: &str, text: &str) -> Option<GoTime> {
    parse_time_in(layout, text, &TimeZone::UTC)
}

/// Reads a time that is in `zone` unless it says otherwise.
pub fn parse_time_in(mut layout: &str, text: &str, zone: &TimeZone) -> Option<GoTime> {
    let mut parser = TimeParser { rest: text, ..TimeParser::default() };
    while !layout.is_empty() {
        layout = layout.get(parser.read_next(layout)?..)?;
    }
    parser.finish(zone)
}

impl TimeParser<'_> {
    /// Reads what the layout begins with, and returns the length of that part of the layout.
    fn read_next(&mut self, layout: &str) -> Option<usize> {
        if let Some(word) = civil_word(layout) {
            self.read_word(word)?;
            // Seconds may have a fraction that the layout does not show.
            if matches!(word, "05" | "5") && fraction_length(layout.get(word.len()..)?).is_none() {
                self.read_fraction();
            }
            return Some(word.len());
        }
        if let Some(length) = fraction_length(layout) {
            // Zeros ask for exactly that many digits, and nines for any number.
            let read_length = self.read_fraction();
            return (read_length == length || layout.get(1..2) == Some("9")).then_some(length);
        }
        if layout.starts_with("MST") {
            return self.read_zone_name().map(|()| 3);
        }
        if let Some(shape) = zone_shape(layout) {
            match self.rest.strip_prefix('Z').filter(|_| layout.starts_with('Z')) {
                Some(rest) => (self.rest, self.offset_s) = (rest, Some(0)),
                None => self.read_offset(shape)?,
            }
            return Some(1 + shape.len());
        }

        // Any run of spaces matches any other, and the end of the text.
        let next = layout.chars().next()?;
        if next == ' ' && (self.rest.is_empty() || self.rest.starts_with(' ')) {
            self.rest = self.rest.trim_start_matches(' ');
            return Some(layout.len() - layout.trim_start_matches(' ').len());
        }
        self.rest = self.rest.strip_prefix(next)?;
        Some(next.len_utf8())
    }

    fn read_word(&mut self, word: &str) -> Option<()> {
        if matches!(word, "_2" | "__2") {
            self.rest = self.rest.trim_start_matches(' ');
        }
        let digits_min = if word.starts_with('0') { word.len() } else { 1 };
        match word {
            "2006" => self.year = self.read_number(4, 4)?,
            "_2006" => {
                self.rest = self.rest.strip_prefix('_')?;
                self.year = self.read_number(4, 4)?;
            }
            "06" => {
                let year: i16 = self.read_number(2, 2)?;
                self.year = year + if year < 69 { 2000 } else { 1900 };
            }
            "01" | "1" => self.month = Some(self.read_number(digits_min, 2)?),
            "January" | "Jan" => self.month = Some(self.read_name(&MONTHS, word.len() == 3)? + 1),
            "Monday" | "Mon" => _ = self.read_name(&WEEKDAYS, word.len() == 3)?,
            "02" | "2" | "_2" => self.day = Some(self.read_number(digits_min, 2)?),
            "002" | "__2" => self.day_of_year = Some(self.read_number(digits_min, 3)?),
            "15" => self.hour = self.read_number(1, 2)?,
            "03" | "3" => self.hour = self.read_number(digits_min, 2).filter(|it| *it <= 12)?,
            "04" | "4" => self.minute = self.read_number(digits_min, 2)?,
            "05" | "5" => self.second = self.read_number(digits_min, 2)?,
            _ => {
                let (half, rest) = self.rest.split_at_checked(2)?;
                let morning = if word == "PM" { "AM" } else { "am" };
                self.is_afternoon =
                    Some((half == word || half == morning).then_some(half == word)?);
                self.rest = rest;
            }
        }
        Some(())
    }

    fn read_number<T: std::str::FromStr>(
        &mut self,
        digits_min: usize,
        digits_max: usize,
    ) -> Option<T> {
        let count = self.rest.bytes().take(digits_max).take_while(u8::is_ascii_digit).count();
        let (digits, rest) = self.rest.split_at(count);
        self.rest = rest;
        digits.parse().ok().filter(|_| count >= digits_min)
    }

    /// Returns the index of the name that comes next, in any case.
    fn read_name(&mut self, names: &[&str], is_short: bool) -> Option<i8> {
        names.iter().zip(0..).find_map(|(name, index)| {
            let name = name.get(..if is_short { 3 } else { name.len() })?;
            let (start, rest) = self.rest.split_at_checked(name.len())?;
            self.rest = start.eq_ignore_ascii_case(name).then_some(rest)?;
            Some(index)
        })
    }

    /// Reads the fraction of a second if there is one, and returns its length.
    fn read_fraction(&mut self) -> usize {
        let after = self.rest.strip_prefix(['.', ',']).unwrap_or_default();
        let (digits, rest) = after.split_at(after.bytes().take_while(u8::is_ascii_digit).count());
        if digits.is_empty() {
            return 0;
        }
        self.nanosecond = format!("{digits:0<9.9}").parse().unwrap_or(0);
        self.rest = rest;
        1 + digits.len()
    }

    fn read_offset(&mut self, shape: &str) -> Option<()> {
        let sign = if self.rest.starts_with('-') { -1 } else { 1 };
        self.rest = self.rest.strip_prefix(['+', '-'])?;
        let part_count = shape.replace(':', "").len() / 2;

        let mut seconds = 0;
        for (unit_s, count_max) in [(3600, 24), (60, 60), (1, 60)].into_iter().take(part_count) {
            if unit_s != 3600 && shape.contains(':') {
                self.rest = self.rest.strip_prefix(':')?;
            }
            seconds += unit_s * self.read_number::<i32>(2, 2).filter(|it| *it <= count_max)?;
        }
        self.offset_s = Some(sign * seconds);
        Some(())
    }

    fn read_zone_name(&mut self) -> Option<()> {
        let letter_count = self.rest.bytes().take_while(u8::is_ascii_uppercase).count();
        let (letters, after) = self.rest.split_at(letter_count);
        // Zones without an abbreviation are named like `+03`.
        let digits = after.strip_prefix(['+', '-']).filter(|_| matches!(letters, "" | "GMT"));
        let digit_count = digits.unwrap_or_default().bytes().take_while(u8::is_ascii_digit).count();

        let length = match letter_count {
            _ if digit_count > 0 => letter_count + 1 + digit_count,
            3 => 3,
            4 | 5 if letters.ends_with('T') || letters == "WITA" => letter_count,
            _ => return None,
        };
        let (name, rest) = self.rest.split_at(length);
        self.zone_name = Some(name);
        self.rest = rest;
        Some(())
    }

    fn finish(self, zone: &TimeZone) -> Option<GoTime> {
        let mut date = Date::new(self.year, self.month.unwrap_or(1), self.day.unwrap_or(1)).ok()?;
        if let Some(day_of_year) = self.day_of_year {
            date = date.with().day_of_year(day_of_year).build().ok()?;
        }
        let is_consistent = self.month.is_none_or(|month| month == date.month())
            && self.day.is_none_or(|day| day == date.day());
        if !is_consistent || !self.rest.is_empty() {
            return None;
        }

        let hour = match (self.is_afternoon, self.hour) {
            (Some(true), hour @ ..12) => hour + 12,
            (Some(false), 12) => 0,
            (_, hour) => hour,
        };
        let time = Time::new(hour, self.minute, self.second, self.nanosecond).ok()?;

        if self.offset_s.is_none() {
            let local = zone.to_zoned_datetime(date.to_datetime(time)).ok()?;
            let info = zone.to_offset_info(local.timestamp());
            if self.zone_name.is_none_or(|name| name == info.abbreviation()) {
                let name = Some(info.abbreviation());
                return GoTime::from_civil(local.datetime(), local.offset(), name);
            }
        }

        // Go knows no abbreviation but that of the default zone, and takes any other for an offset of 0.
        let offset_s = self.offset_s.filter(|_| self.zone_name != Some("UTC")).unwrap_or(0);
        let name = self.zone_name.or_else(|| (offset_s == 0).then_some("UTC"));
        GoTime::from_civil(date.to_datetime(time), Offset::from_seconds(offset_s).ok()?, name)
    }
}
