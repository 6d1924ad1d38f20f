//! Keeps a statically linked glibc from loading the host's name service modules. Each program includes this file.
//!
//! Modules such as `systemd` or `myhostname` in `/etc/nsswitch.conf` load a second C library, and crash the process.
//! `files` and `dns` are built into glibc since 2.34, so lookups use only those, as with musl.

#![expect(unsafe_code, reason = "no crate wraps this function of glibc's <nss.h>")]

use std::ffi::{c_char, c_int};

unsafe extern "C" {
    fn __nss_configure_lookup(database: *const c_char, services: *const c_char) -> c_int;
}

extern "C" fn use_built_in_services() {
    for (database, services) in
        [(c"hosts", c"files dns"), (c"passwd", c"files"), (c"group", c"files")]
    {
        // SAFETY: both strings are static and end in NUL, and no other thread exists before `main`.
        let status = unsafe { __nss_configure_lookup(database.as_ptr(), services.as_ptr()) };
        assert!(status == 0, "glibc refuses its own name services");
    }
}

#[used]
#[unsafe(link_section = ".init_array")]
static RUN_BEFORE_MAIN: extern "C" fn() = use_built_in_services;
