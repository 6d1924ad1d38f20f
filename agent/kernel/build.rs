//! Compiles the probes with clang. They include no system header, so one object serves every 64-bit processor.

use std::env;
use std::path::PathBuf;
use std::process::Command;

fn main() {
    println!("cargo::rerun-if-changed=probes");
    println!("cargo::rerun-if-env-changed=CLANG");
    let object = PathBuf::from(env::var_os("OUT_DIR").expect("Cargo sets it")).join("probes.o");
    let clang = env::var("CLANG").unwrap_or_else(|_| "clang".to_owned());

    // `-g` produces the type information by which the loader finds the kernel's fields.
    let compiled = Command::new(&clang)
        .args(["-target", "bpfel", "-mcpu=v2", "-O2", "-g", "-fdebug-compilation-dir=."])
        .args(["-Wall", "-Wextra", "-c", "probes/probes.c", "-o"])
        .arg(object)
        .status();
    match compiled {
        Ok(status) if status.success() => {}
        Ok(status) => println!("cargo::error={clang} failed: {status}"),
        Err(why) => println!(
            "cargo::error=cannot run {clang}: {why}; install clang 14 or newer, or pass `--exclude strobe-kernel`"
        ),
    }
}
