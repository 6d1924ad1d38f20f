//! Files that hold one value each, as the attributes of sysfs do. They are kept open and read by `pread`.
//!
//! A file that cannot be read (a link that is down has no carrier, a sensor fails) gives a column without a
//! value. A file that is gone causes another discovery. Files that have no room in the budget of descriptors are
//! opened for each reading.

use super::column::{COUNTER, GAUGE, bounded_label};
use crate::kernel::descriptors::KeptFile;
use crate::kernel::open_file::ReadBuffer;
use crate::kernel::sysfs::lossy_text;
use crate::kernel::text::{hexadecimal, leading, number, signed, words};
use nix::errno::Errno;
use std::borrow::Cow;
use std::fs::File;
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::PathBuf;
use strobe_wire::limits::LABEL_VALUE_BYTES_MAX;
use strobe_wire::schema::{Column, ColumnKind, Labels};

/// Describes an attribute that a device's directory may have.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ValueFileSpec {
    pub(super) file: &'static str,
    pub(super) metric: &'static str,
    pub(super) kind: ColumnKind,
    pub(super) format: ValueFormat,
}

/// One column, whose value is the sum of its files.
#[derive(Debug)]
pub(crate) struct ValueFile {
    pub(crate) column: Column,
    format: ValueFormat,
    files: Vec<AttributeFile>,
    pub(crate) value: Option<u64>,
    /// Whether it is left out of most readings.
    pub(crate) is_seldom: bool,
    /// Whether another value means that there are other files to read.
    pub(super) is_structural: bool,
}

/// How a file's text becomes a number.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ValueFormat {
    /// An unsigned decimal integer, multiplied by this factor.
    Unsigned(u64),
    /// A signed decimal or a `0x…` integer, multiplied by this factor.
    Signed(i64),
    /// The number that the text begins with (`4: ACTIVE`, `2.5 Gb/sec`), multiplied by this factor.
    Leading(u64),
    /// A notation that the collector parses itself.
    Custom(fn(&[u8]) -> Option<u64>),
    /// A `0x…` integer; all ones mean that the device does not have this counter.
    Hexadecimal,
    /// 1 if it is this text, 0 otherwise.
    Is(&'static str),
    /// The same, ignoring ASCII case.
    IsAnyCase(&'static str),
    /// How many words it has.
    Words,
    /// For a link to a device's directory, 1 if that is gone and 0 otherwise. For a plain file, its number.
    DanglingOrNumber,
    /// No file is read: always this.
    Constant(u64),
}

/// A column that is always 1, and whose labels are read from files.
#[derive(Debug)]
pub(crate) struct InfoMetric {
    name: &'static str,
    labels: Vec<(&'static str, String)>,
    texts: Vec<LabelFile>,
    /// Whether a leading `0x` is stripped from the texts.
    pub(crate) strips_0x: bool,
    /// Whether it is left out of most readings.
    pub(crate) is_seldom: bool,
}

#[derive(Debug)]
struct LabelFile {
    label: &'static str,
    file: AttributeFile,
    last: Vec<u8>,
}

#[derive(Debug)]
struct AttributeFile {
    path: PathBuf,
    file: Option<KeptFile>,
}

/// What a reading has noticed besides values.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct ReadingChanges {
    /// A label or an entry has changed, and with it the set of columns.
    pub(crate) relabelled: bool,
    /// A file is gone, so discovery has to be repeated.
    pub(crate) gone: bool,
}

/// Describes a file that holds a gauge as a plain integer.
pub(crate) const fn gauge_file(file: &'static str, metric: &'static str) -> ValueFileSpec {
    value_file(file, metric, GAUGE, ValueFormat::Signed(1))
}

/// Describes a file that holds a counter as a plain integer.
pub(crate) const fn counter_file(file: &'static str, metric: &'static str) -> ValueFileSpec {
    value_file(file, metric, COUNTER, ValueFormat::Unsigned(1))
}

/// Describes a file with another unit or notation.
pub(crate) const fn value_file(
    file: &'static str,
    metric: &'static str,
    kind: ColumnKind,
    format: ValueFormat,
) -> ValueFileSpec {
    ValueFileSpec { file, metric, kind, format }
}

impl ValueFile {
    pub(super) fn new(paths: Vec<PathBuf>, format: ValueFormat, column: Column) -> Self {
        let files = paths.into_iter().map(AttributeFile::new).collect();
        Self { column, format, files, value: None, is_seldom: false, is_structural: false }
    }

    pub(crate) fn read(&mut self, buffer: &mut ReadBuffer, changes: &mut ReadingChanges) {
        if let ValueFormat::Constant(value) = self.format {
            self.value = Some(value);
            return;
        }

        // If any file has no value, the sum has none.
        self.value = Some(0);
        for file in &mut self.files {
            // The small build has no collector with such links.
            let has_links = cfg!(not(feature = "small"))
                && matches!(self.format, ValueFormat::DanglingOrNumber);
            let found = match has_links {
                true if file.path.is_dir() => Some(0),
                true if file.path.is_symlink() => Some(1),
                _ => file.read(buffer, changes).and_then(|bytes| self.format.parse(bytes)),
            };

            // Gauges are in two's complement, so a wrapping sum is right for negative ones too.
            self.value = self.value.zip(found).map(|(sum, value)| sum.wrapping_add(value));
        }
    }
}

impl ValueFormat {
    pub(crate) fn parse(self, bytes: &[u8]) -> Option<u64> {
        let text = bytes.trim_ascii();
        match self {
            Self::Unsigned(factor) => number(text)?.checked_mul(factor),
            Self::Signed(factor) => {
                let value = match text.strip_prefix(b"0x") {
                    Some(digits) => i64::try_from(hexadecimal(digits)?).ok()?,
                    None => signed(text)?.cast_signed(),
                };
                value.checked_mul(factor).map(i64::cast_unsigned)
            }
            Self::Leading(factor) => leading(text, factor),
            Self::Custom(parse) => parse(text),
            Self::Hexadecimal => {
                let value = hexadecimal(text.strip_prefix(b"0x")?)?;
                (value != u64::MAX).then_some(value)
            }
            Self::Is(wanted) => Some(u64::from(text == wanted.as_bytes())),
            Self::IsAnyCase(wanted) => {
                Some(u64::from(text.eq_ignore_ascii_case(wanted.as_bytes())))
            }
            Self::Words => u64::try_from(words(text).count()).ok(),
            Self::DanglingOrNumber => number(text),
            Self::Constant(value) => Some(value),
        }
    }
}

impl InfoMetric {
    pub(super) fn new(
        name: &'static str,
        labels: &[(&'static str, &str)],
        texts: &[(&'static str, PathBuf)],
    ) -> Self {
        let labels = labels.iter().map(|(name, value)| (*name, bounded_label(value))).collect();
        let text = |(label, path): &(&'static str, PathBuf)| LabelFile {
            label,
            file: AttributeFile::new(path.clone()),
            last: Vec::new(),
        };
        let texts = texts.iter().map(text).collect();

        Self { name, labels, texts, strips_0x: false, is_seldom: false }
    }

    pub(super) fn read(&mut self, buffer: &mut ReadBuffer, changes: &mut ReadingChanges) {
        self.texts.iter_mut().for_each(|text| text.read(buffer, changes));
    }

    pub(crate) fn column(&self) -> Column {
        let fixed = self.labels.iter().map(|(name, value)| (*name, Cow::from(value.as_str())));
        let read = self.texts.iter().map(|text| (text.label, text.value(self.strips_0x)));
        let pairs = fixed.chain(read).map(|(name, value)| (name.to_owned(), value.into_owned()));
        Column { name: self.name.to_owned(), labels: Labels::new(pairs.collect()), kind: GAUGE }
    }
}

impl LabelFile {
    fn read(&mut self, buffer: &mut ReadBuffer, changes: &mut ReadingChanges) {
        // An unreadable file gives an empty label.
        let bytes = self.file.read(buffer, changes).unwrap_or(&[]);
        let bytes = bytes.get(..LABEL_VALUE_BYTES_MAX.min(bytes.len())).unwrap_or(&[]);

        // Labels are part of the schema, so a new text means new columns.
        if *bytes != *self.last {
            self.last.clear();
            self.last.extend_from_slice(bytes);
            changes.relabelled = true;
        }
    }

    fn value(&self, strips_0x: bool) -> Cow<'_, str> {
        let text = self.last.trim_ascii();
        let text = text.strip_prefix(b"0x").filter(|_| strips_0x).unwrap_or(text);
        let text = lossy_text(text);

        // The text may have outgrown the limit: a byte that is not UTF-8 becomes three.
        if text.len() <= LABEL_VALUE_BYTES_MAX { text } else { bounded_label(&text).into() }
    }
}

impl AttributeFile {
    fn new(path: PathBuf) -> Self {
        Self { path, file: None }
    }

    fn read<'b>(
        &mut self,
        buffer: &'b mut ReadBuffer,
        changes: &mut ReadingChanges,
    ) -> Option<&'b [u8]> {
        let page = buffer.page();
        let was_open = self.file.is_some();
        let mut result = self.try_read(page);

        // A device that came back under the same name has new files, so the path is opened once more.
        if was_open && result.as_ref().is_err_and(is_stale) {
            self.file = None;
            result = self.try_read(page);
        }

        match result {
            Ok(length) => page.get(..length),
            Err(error) => {
                changes.gone |= is_stale(&error);
                None
            }
        }
    }

    fn try_read(&mut self, page: &mut [u8]) -> io::Result<usize> {
        if let Some(kept) = &self.file {
            return kept.file.read_at(page, 0);
        }

        // Without O_NONBLOCK, a named pipe in the tree would block the reading.
        let mut options = File::options();
        let file = options.read(true).custom_flags(libc::O_NONBLOCK).open(&self.path)?;
        let length = file.read_at(page, 0);

        // The file is kept even if the read failed: a link that is down has no carrier until it is up
        // again.
        self.file = KeptFile::new(file);
        length
    }
}

fn is_stale(error: &io::Error) -> bool {
    let stale = [Errno::ENOENT, Errno::ENODEV, Errno::ENXIO, Errno::ESTALE, Errno::ENOTDIR];
    error.raw_os_error().is_some_and(|code| stale.contains(&Errno::from_raw(code)))
}
