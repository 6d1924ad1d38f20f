//! Reads a password from a file, a pipe or the terminal. It is never an argument, which `ps` would show.

use crate::error::CliError;
use std::fs::File;
use std::io::{self, IsTerminal, Read, Write};
use std::path::Path;
use std::process::{Command, Stdio};
use strobe_wire::text_file;

/// Keeps the terminal from showing what is typed, until it is dropped.
struct HiddenInput {
    saved_settings: String,
}

/// Reads the password in `file`, where `-` is standard input. Without a file, asks for it twice.
pub(super) fn read(file: Option<&Path>) -> Result<String, CliError> {
    match file {
        Some(path) if path != Path::new("-") => {
            let file = File::open(path).map_err(CliError::library);
            file.and_then(read_all).map_err(CliError::input(path.display()))
        }
        _ if io::stdin().is_terminal() => ask_twice(),
        Some(_) => read_all(io::stdin()).map_err(CliError::input("standard input")),
        None => Err(CliError::usage(
            "cannot prompt for the password without a terminal; pass --password-file FILE, or - for \
             standard input",
        )),
    }
}

fn read_all(source: impl Read) -> Result<String, CliError> {
    let mut bytes = Vec::new();
    source.take(INPUT_BYTES_MAX).read_to_end(&mut bytes).map_err(CliError::library)?;
    let text = text_file::decode(&bytes).map_err(CliError::library)?;

    // Spaces belong to a password. Line ends cannot, since no sign-in form takes them.
    let password = text.trim_end_matches(['\r', '\n']);
    if password.is_empty() || password.contains(['\r', '\n']) {
        return Err(CliError::usage("expected one line with the password"));
    }
    Ok(password.to_owned())
}

fn ask_twice() -> Result<String, CliError> {
    let failure = |why| format!("cannot prompt for the password: {why}; pass --password-file");
    let _hidden = HiddenInput::begin().map_err(failure).map_err(CliError::library)?;
    let ask = |prompt| match read_typed(prompt).map_err(failure).map_err(CliError::library)? {
        line if line.ends_with(b"\n") => read_all(line.as_slice()),
        _ => Err(CliError::Unconfirmed("cancelled; nothing was changed")),
    };

    let password = ask("Password: ")?;
    if ask("Repeat password: ")? != password {
        return Err(CliError::Unconfirmed("the passwords do not match; nothing was changed"));
    }
    Ok(password)
}

fn read_typed(prompt: &str) -> io::Result<Vec<u8>> {
    io::stderr().write_all(prompt.as_bytes())?;

    // A terminal hands over one whole line at a time, of at most 4,096 bytes.
    let mut line = vec![0; 4096];
    let length = io::stdin().read(&mut line)?;
    line.truncate(length);
    io::stderr().write_all(b"\n")?;
    Ok(line)
}

impl HiddenInput {
    fn begin() -> io::Result<Self> {
        // Ctrl-C ends the line instead of the program, which would leave the terminal without echo.
        let hidden = Self { saved_settings: stty(&["-g"])? };
        stty(&["-echo", "-isig", "icanon", "eol", "^C"])?;
        Ok(hidden)
    }
}

impl Drop for HiddenInput {
    fn drop(&mut self) {
        drop(stty(&[self.saved_settings.trim()]));
    }
}

fn stty(args: &[&str]) -> io::Result<String> {
    match Command::new("stty").args(args).stdin(Stdio::inherit()).output() {
        Ok(run) if run.status.success() => Ok(String::from_utf8_lossy(&run.stdout).into_owned()),
        _ => Err(io::Error::other("`stty` is missing or failed")),
    }
}

/// Far above the longest password, so that the broker refuses one that was cut here.
const INPUT_BYTES_MAX: u64 = 16 << 10;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_as_people_save_them_hold_the_same_password() {
        let utf16: Vec<u8> =
            "\u{feff} pä ss \r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
        let plain = [" pä ss ", " pä ss \n\n", "\u{feff} pä ss \r\n"].map(str::as_bytes);
        for bytes in plain.into_iter().chain([utf16.as_slice()]) {
            assert_eq!(read_all(bytes).unwrap(), " pä ss ");
        }
        for text in ["", "\n", "name\npassword\n"] {
            assert!(read_all(text.as_bytes()).is_err(), "{text:?}");
        }
    }
}
