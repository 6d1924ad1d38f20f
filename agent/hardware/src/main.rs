//! The `strobe-hardware` program. Its code is a library, so that the parsers can be fuzzed.

fn main() -> std::process::ExitCode {
    strobe_hardware::run_program()
}
