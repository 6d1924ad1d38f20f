//! How the `strobe` command is called on this broker's machine, for the commands that pages and messages print.

use super::config::state_dir;
use schemars::JsonSchema;
use serde::Serialize;
use std::path::{Path, PathBuf};

/// How to call `strobe` on the broker's machine. Both parts are quoted for a shell.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct OperatorCommand {
    /// `strobe`, or its path if it is not on the PATH.
    program: String,
    /// What selects this broker, such as `--dir /srv/strobe`. It is empty for the default directory.
    flags: String,
    /// The same for root, whose default directory is another.
    #[serde(skip)]
    root_flags: String,
}

impl OperatorCommand {
    /// Finds the command for the broker with this state directory.
    pub fn find(dir: &Path) -> Self {
        let program = program_off_path();
        let program = program.map_or_else(|| PROGRAM.to_owned(), |path| quoted_path(&path));

        let home = std::env::var_os("HOME").map(PathBuf::from);
        let flags = |is_root| match state_dir("auto", home.as_deref(), is_root) {
            Ok(default_dir) if default_dir == dir => String::new(),
            _ => format!("--dir {}", quoted_path(dir)),
        };
        Self { program, flags: flags(nix::unistd::geteuid().is_root()), root_flags: flags(true) }
    }

    /// Returns the command for another user, who runs it with sudo.
    pub fn under_sudo(&self) -> Self {
        Self { flags: self.root_flags.clone(), ..self.clone() }
    }

    /// Returns the whole line with these arguments.
    pub fn line(&self, arguments: &str) -> String {
        format!("{} {arguments} {}", self.program, self.flags).trim_end().to_owned()
    }
}

/// Returns the `strobe` beside this program, unless that is the one which the PATH finds.
fn program_off_path() -> Option<PathBuf> {
    let beside = std::env::current_exe().ok()?.with_file_name(PROGRAM).canonicalize().ok()?;
    let path = std::env::var_os("PATH").unwrap_or_default();
    let found = std::env::split_paths(&path).find_map(|dir| dir.join(PROGRAM).canonicalize().ok());
    (found.as_ref() != Some(&beside)).then_some(beside)
}

/// Returns a path as a word for a shell in any working directory.
pub fn quoted_path(path: &Path) -> String {
    let absolute = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let text = absolute.to_string_lossy();
    match text.chars().all(|char| char.is_alphanumeric() || "/._-+".contains(char)) {
        true => text.into_owned(),
        false => format!("'{}'", text.replace('\'', r"'\''")),
    }
}

const PROGRAM: &str = "strobe";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_state_directory_is_named_as_one_word() {
        let flags = |dir: &str| OperatorCommand::find(Path::new(dir)).flags;
        assert_eq!(flags("/srv/strobe"), "--dir /srv/strobe");
        assert_eq!(flags("/srv/ann's $x"), r"--dir '/srv/ann'\''s $x'");
    }
}
