//! The common stages do not allocate once their buffers have grown.
#![expect(unsafe_code, reason = "a global allocator that counts is an unsafe trait")]

use super::{TIME_NS, compile, stream};
use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use strobe_wire::logs::LogEntry;

struct CountingAllocator;

thread_local! {
    static ALLOCATIONS: Cell<u64> = const { Cell::new(0) };
}

// SAFETY: every call goes to the system's allocator unchanged. `realloc` defaults to `alloc`.
unsafe impl GlobalAlloc for CountingAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        ALLOCATIONS.set(ALLOCATIONS.get() + 1);
        // SAFETY: the caller keeps `alloc`'s contract.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        // SAFETY: `pointer` came from `System` with this layout.
        unsafe { System.dealloc(pointer, layout) }
    }
}

#[global_allocator]
static ALLOCATOR: CountingAllocator = CountingAllocator;

#[test]
fn common_stages_do_not_allocate() {
    let pipeline = compile(
        r#"| json | json x="a.b" | unpack | decolorize | logfmt | pattern "t=<p> <_>"
           | regexp "s=(?P<r>\\d+)" | t > 1ms, s < 1GB, a_b == 1, job=~"s.+", ip=ip("::/0")
           | json | label_format y=x, z="{{.p}}!" | line_format "{{.z}} {{__line__}}" |~ "1s!" | drop r, host"#,
    );
    let line = br#"{"a":{"b":1},"job":"\u00e9","_entry":"t=1s s=2kB q=\"\\t\" ip=::1"}"#;
    let stream = stream();
    let mut processor = pipeline.processor();
    let mut allocations = || {
        let before = ALLOCATIONS.get();
        let line = processor.process(&stream, &LogEntry::new(TIME_NS, line)).unwrap();
        assert!(line.labels().any(|label| label.name == "z"));
        ALLOCATIONS.get() - before
    };

    // The two line buffers swap, so each has to grow.
    assert!(allocations() + allocations() > 0);
    assert_eq!(allocations(), 0);
}
