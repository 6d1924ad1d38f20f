//! What all users of netlink share: integers in the host's byte order, and the framing of messages
//! (`struct nlmsghdr`, include/uapi/linux/netlink.h).
#![expect(clippy::host_endian_bytes, reason = "netlink speaks the host's own order")]

/// Whether the kernel has more answers to a dump request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum DumpProgress {
    More,
    Done,
    Refused,
}

/// Hands the type and body of each message in `answer` to `visit`.
pub(crate) fn for_each_message(answer: &[u8], mut visit: impl FnMut(u16, &[u8])) -> DumpProgress {
    let mut rest = answer;
    while let (Some(length), Some(kind)) = (u32_at(rest, 0), u16_at(rest, 4)) {
        let length = usize::try_from(length).unwrap_or(usize::MAX);

        // This also refuses a length below that of the header, with which the loop might never end.
        let Some(body) = rest.get(HEADER_BYTES..length) else { return DumpProgress::Refused };
        match i32::from(kind) {
            // A dump that fails after it has begun ends with its error number.
            libc::NLMSG_DONE if u32_at(body, 0).is_some_and(|code| code.cast_signed() < 0) => {
                return DumpProgress::Refused;
            }
            libc::NLMSG_DONE => return DumpProgress::Done,
            libc::NLMSG_ERROR => return DumpProgress::Refused,
            _ => visit(kind, body),
        }

        // Messages are aligned to four bytes.
        rest = rest.get(length.next_multiple_of(4)..).unwrap_or(&[]);
    }
    DumpProgress::More
}

/// Reads a u32; `None` past the end.
pub(crate) fn u32_at(bytes: &[u8], at: usize) -> Option<u32> {
    let bytes = bytes.get(at..at + 4)?;
    Some(u32::from_ne_bytes(bytes.try_into().ok()?))
}

/// Reads a u16; `None` past the end.
pub(crate) fn u16_at(bytes: &[u8], at: usize) -> Option<u16> {
    let bytes = bytes.get(at..at + 2)?;
    Some(u16::from_ne_bytes(bytes.try_into().ok()?))
}

/// `NLM_F_REQUEST | NLM_F_DUMP`.
pub(crate) const REQUEST_DUMP: u16 = 0x301;
pub(crate) const HEADER_BYTES: usize = 16;
