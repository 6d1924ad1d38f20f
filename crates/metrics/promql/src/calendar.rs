//! The parts of a date in UTC, from seconds since 1970 (proleptic Gregorian calendar).
//!
//! `jiff` knows only the years -9999 to 9999, and a query may ask for any. The calendar, with its weekdays,
//! repeats every 400 years (an era), so a date is looked up in the era that begins in 1970 and shifted back.

use jiff::civil::{Date, DateTime};
use jiff::tz::Offset;
use jiff::{Timestamp, ToSpan};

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

/// A civil date.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CivilDate {
    /// The full year, such as 2024.
    pub year: i64,
    /// 1 to 12.
    pub month: i64,
    /// 1 to 31.
    pub day: i64,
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

impl CivilDate {
    /// Returns the days since 1970-01-01. A day beyond the end of its month counts on into the next.
    #[must_use]
    pub fn days(self) -> i64 {
        let months = (self.year - 1970) * 12 + self.month - 1;
        let first = EPOCH + months.rem_euclid(ERA_YEARS * 12).months();
        let days_in_era = first.duration_since(EPOCH).as_secs() / DAY_S;
        months.div_euclid(ERA_YEARS * 12) * ERA_DAYS + days_in_era + self.day - 1
    }

    /// The reverse of [`CivilDate::days`].
    #[must_use]
    pub fn from_days(days: i64) -> Self {
        // Whole eras are taken out first, because the seconds of so many days could overflow.
        let shifted = EraTime::at(days.rem_euclid(ERA_DAYS) * DAY_S);
        Self {
            year: shifted.year() + days.div_euclid(ERA_DAYS) * ERA_YEARS,
            month: shifted.time.month().into(),
            day: shifted.time.day().into(),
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

const EPOCH: Date = Date::constant(1970, 1, 1);
const DAY_S: i64 = 86_400;
const ERA_YEARS: i64 = 400;
const ERA_DAYS: i64 = 146_097;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_go_there_and_back() {
        let mut previous = CivilDate::from_days(-800_000);
        for days in -799_999..800_000 {
            let date = CivilDate::from_days(days);
            assert_eq!(date.days(), days);
            let next_day = date.day == previous.day + 1 && date.month == previous.month;
            assert!(next_day || date.day == 1, "{date:?}");
            previous = date;
        }
        assert_eq!(CivilDate::from_days(0), CivilDate { year: 1970, month: 1, day: 1 });
        assert_eq!(CivilDate::from_days(11_016), CivilDate { year: 2000, month: 2, day: 29 });
    }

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
