//! Link options of the shared library.

fn main() {
    if std::env::var("CARGO_CFG_TARGET_OS").is_ok_and(|os| os == "linux") {
        // Its threads and its hooks for exit and fork outlive a `dlclose`.
        println!("cargo::rustc-cdylib-link-arg=-Wl,-z,nodelete,-soname,libstrobe_log_c.so.1");
    }
    println!("cargo::rerun-if-changed=build.rs");
}
