//! The parts of a date in UTC, from seconds since 1970 (proleptic Gregorian calendar).
//!
//! `jiff` knows only the years -9999 to 9999, and a query may ask for any. The calendar, with its weekdays,
//! repeats every 400 years (an era), so a date is looked up in the era that begins in 1970 and shifted back.

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::Offset;

/// The parts of a date, as PromQL's date functions return them.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) struct DateParts {
    /// 0 to 59.
    pub minute: f64,
    /// 0 to 23.
    pub hour: f64,
    /// 0 (Sunday) to 6.
    pub day_of_week: f64,
    /// 1 to 31.
    pub day_of_month: f64,
    /// 1 to 366.
    pub day_of_year: f64,
    /// 28 to 31.
    pub days_in_month: f64,
    /// 1 to 12.
    pub month: f64,
    /// The full year, such as 2024.
    pub year: f64,
}

/// A time as the same time of the era that begins in 1970, and the years by which it lies after that.
struct EraTime {
    time: DateTime,
    shift_years: i64,
}

impl DateParts {
    /// Splits a time in seconds. Fractions are cut off, NaN counts as 0, and extreme times are clamped.
    #[must_use]
    #[expect(
        clippy::cast_precision_loss,
        clippy::cast_possible_truncation,
        reason = "the parts are small; seconds saturate far outside any calendar"
    )]
    pub(crate) fn at(seconds: f64) -> Self {
        const FAR: i64 = 1 << 50;
        let shifted = EraTime::at((seconds as i64).clamp(-FAR, FAR));
        let time = shifted.time;
        Self {
            minute: time.minute().into(),
            hour: time.hour().into(),
            day_of_week: time.weekday().to_sunday_zero_offset().into(),
            day_of_month: time.day().into(),
            day_of_year: time.day_of_year().into(),
            days_in_month: time.days_in_month().into(),
            month: time.month().into(),
            year: shifted.year() as f64,
        }
    }
}

impl EraTime {
    fn at(seconds: i64) -> Self {
        let in_era = Timestamp::from_second(seconds.rem_euclid(ERA_DAYS * DAY_S));
        Self {
            time: Offset::UTC.to_datetime(in_era.expect("it is between 1970 and 2370")),
            shift_years: seconds.div_euclid(ERA_DAYS * DAY_S) * ERA_YEARS,
        }
    }

    fn year(&self) -> i64 {
        i64::from(self.time.year()) + self.shift_years
    }
}

const DAY_S: i64 = 86_400;
const ERA_YEARS: i64 = 400;
const ERA_DAYS: i64 = 146_097;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn years_beyond_9999_have_dates() {
        let parts = |seconds| {
            let moment = DateParts::at(seconds);
            vec![moment.year, moment.month, moment.day_of_month, moment.day_of_week]
        };
        assert_eq!(parts(1e12), [33_658.0, 9.0, 27.0, 5.0]);
        assert_eq!(parts(-1e12), [-29_719.0, 4.0, 5.0, 2.0]);
    }

    #[test]
    fn parts_of_a_leap_day() {
        let moment = DateParts::at(1_709_209_859.9);
        assert_eq!((moment.year, moment.month, moment.day_of_month), (2024.0, 2.0, 29.0));
        assert_eq!((moment.hour, moment.minute, moment.day_of_week), (12.0, 30.0, 4.0));
        assert_eq!((moment.day_of_year, moment.days_in_month), (60.0, 29.0));
    }
}
