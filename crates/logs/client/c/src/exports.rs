//! The exported functions. A `strobe_log *` is a boxed [`Logger`], and a null one does nothing.

use crate::options;
use std::ffi::{CStr, c_char, c_int, c_uint};
use std::time::Duration;
use strobe_log::{FlushOutcome, Level, Logger, RawField};

#[unsafe(no_mangle)]
unsafe extern "C" fn strobe_log_open(
    service_name: *const c_char,
    options: *const *const c_char,
    error: *mut c_char,
    error_size: usize,
) -> Option<Box<Logger>> {
    // SAFETY: the header asks for a string.
    let service_name = unsafe { string(service_name) }.unwrap_or_default();
    // SAFETY: the header asks for a list that ends with null.
    let mut options = unsafe { strings(options) };

    let built = service_name
        .to_str()
        .map_err(|_| "the service name: expected UTF-8".to_owned())
        .map(|name| Logger::builder(name).capture_panics(false))
        .and_then(|builder| options.try_fold(builder, options::apply))
        .and_then(|all| all.build().map_err(|why| why.to_string()));
    // SAFETY: the header asks for a buffer of this size.
    unsafe { copy_text(built.as_ref().err().map_or("", String::as_str), error, error_size) };
    built.ok().map(Box::new)
}

#[unsafe(no_mangle)]
extern "C" fn strobe_log_enabled(logger: Option<&Logger>, level: c_int) -> c_int {
    logger.is_some_and(|logger| logger.is_enabled(level_of(level))).into()
}

#[unsafe(no_mangle)]
unsafe extern "C" fn strobe_log_write(
    logger: Option<&Logger>,
    level: c_int,
    message: *const c_char,
    length: usize,
    fields: *const *const c_char,
) {
    let Some(logger) = logger else { return };

    // A failed `snprintf` or `read` returns -1, which arrives as a length that no object has.
    let message = match message.is_null() || length.cast_signed() < 0 {
        true => &[],
        // SAFETY: the header asks for this many bytes.
        false => unsafe { std::slice::from_raw_parts(message.cast::<u8>(), length) },
    };

    // A null value, such as that of a failed `getenv`, must not end the list or be read.
    let mut next = fields;
    let fields = std::iter::from_fn(|| {
        // SAFETY: the header asks for pairs that end with a null name, and `next` has not passed that.
        let name = unsafe { strings(next) }.next()?;
        // SAFETY: a name is followed by its value.
        let value = unsafe { strings(next.wrapping_add(1)) }.next().unwrap_or_default();
        next = next.wrapping_add(2);
        Some(RawField { name: name.to_bytes(), value: value.to_bytes() })
    });
    logger.log_raw(level_of(level), message, fields);
}

#[unsafe(no_mangle)]
extern "C" fn strobe_log_flush(logger: Option<&Logger>, timeout_ms: c_uint) -> c_int {
    match logger.map(|logger| logger.flush(Duration::from_millis(timeout_ms.into()))) {
        Some(FlushOutcome::Delivered) => 0,
        Some(FlushOutcome::Spooled) => 1,
        _ => -1,
    }
}

#[unsafe(no_mangle)]
extern "C" fn strobe_log_count(logger: Option<&Logger>, counter: c_int) -> u64 {
    let stats = logger.map(Logger::stats).unwrap_or_default();
    match counter {
        0 => stats.dropped,
        1..=7 => stats.dropped_at(level_of(counter)),
        8 => stats.delivered,
        9 => stats.refused,
        10 => stats.damaged,
        _ => 0,
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn strobe_log_error(
    logger: Option<&Logger>,
    error: *mut c_char,
    error_size: usize,
) -> c_int {
    let why = logger.and_then(|logger| logger.stats().delivery_error);
    // SAFETY: the header asks for a buffer of this size.
    unsafe { copy_text(why.as_deref().unwrap_or_default(), error, error_size) };
    why.is_some().into()
}

#[unsafe(no_mangle)]
extern "C" fn strobe_log_close(logger: Option<Box<Logger>>) {
    drop(logger);
}

/// A number out of range is the nearest level.
fn level_of(level: c_int) -> Level {
    Level::ALL[level.clamp(1, 7).unsigned_abs() as usize - 1]
}

/// # Safety
/// `pointer` is null, or a string that lives for `'a`.
unsafe fn string<'a>(pointer: *const c_char) -> Option<&'a CStr> {
    // SAFETY: it is not null, so it is a string.
    (!pointer.is_null()).then(|| unsafe { CStr::from_ptr(pointer) })
}

/// # Safety
/// `list` is null, or an array of strings that live for `'a`, and that is not read beyond a null element.
unsafe fn strings<'a>(mut list: *const *const c_char) -> impl Iterator<Item = &'a CStr> {
    std::iter::from_fn(move || {
        // SAFETY: `list` is null, or at an element of the array.
        let element = *unsafe { list.as_ref() }?;
        // SAFETY: an element is null or a string.
        let text = unsafe { string(element) }?;
        list = list.wrapping_add(1);
        Some(text)
    })
}

/// Copies as much of `text` as fits, and terminates it.
///
/// # Safety
/// `buffer` is null, or has `size` bytes.
unsafe fn copy_text(text: &str, buffer: *mut c_char, size: usize) {
    if buffer.is_null() || size == 0 {
        return;
    }
    let length = text.floor_char_boundary(size - 1);
    // SAFETY: `length` is within both the text and the buffer.
    unsafe { buffer.cast::<u8>().copy_from_nonoverlapping(text.as_ptr(), length) };
    // SAFETY: `length` is less than `size`.
    unsafe { buffer.wrapping_add(length).write(0) };
}
