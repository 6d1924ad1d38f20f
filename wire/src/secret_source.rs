//! Where a secret is read from. Every key that names a secret's file takes one of three forms.
//!
//! ```text
//! PATH              a file
//! env:NAME          an environment variable
//! credential:NAME   a file in $CREDENTIALS_DIRECTORY, where systemd puts a service's credentials
//! ```
//!
//! A source is no secret itself, so it may be printed, stored and sent to other brokers. Nothing is cached: a file
//! can be replaced while the program runs.

use crate::text_file;
use std::ffi::OsString;
use std::fmt;
use std::os::unix::ffi::OsStringExt as _;
use std::path::{Path, PathBuf};

/// The place of a secret: a file, an environment variable or a systemd credential.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SecretSource(SecretPlace);

#[derive(Debug, Clone, PartialEq, Eq)]
enum SecretPlace {
    File(PathBuf),
    Variable(String),
    Credential(String),
}

/// Why a secret could not be read. It names the source, and never quotes its content.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("cannot read {place}: {why}")]
pub struct SecretError {
    place: SecretSource,
    why: String,
}

impl SecretSource {
    /// Reads `env:NAME` and `credential:NAME`. Any other text is a path.
    #[must_use]
    pub fn parse(text: &str) -> Self {
        Self(match text.split_once(':') {
            Some(("env", name)) => SecretPlace::Variable(name.to_owned()),
            Some(("credential", name)) => SecretPlace::Credential(name.to_owned()),
            _ => SecretPlace::File(text.into()),
        })
    }

    /// Makes a relative path start from `dir`.
    #[must_use]
    pub fn relative_to(self, dir: &Path) -> Self {
        match self.path() {
            Some(path) => Self(SecretPlace::File(dir.join(path))),
            None => self,
        }
    }

    /// Returns the path if the source is a plain file.
    #[must_use]
    pub fn path(&self) -> Option<&Path> {
        match &self.0 {
            SecretPlace::File(path) => Some(path),
            SecretPlace::Variable(_) | SecretPlace::Credential(_) => None,
        }
    }

    /// Returns the secret, without the white space around it.
    ///
    /// # Errors
    /// The source is missing, unreadable, empty or larger than 4 MiB.
    pub fn read(&self) -> Result<String, SecretError> {
        self.read_in(&|name| std::env::var_os(name))
            .map_err(|why| SecretError { place: self.clone(), why })
    }

    fn read_in(&self, environment: &dyn Fn(&str) -> Option<OsString>) -> Result<String, String> {
        let text = match &self.0 {
            SecretPlace::File(path) => read_file(path)?,
            SecretPlace::Variable(name) => {
                let value = environment(name).ok_or("the environment variable is not set")?;
                text_file::decode(&value.into_vec()).map_err(|why| why.to_string())?
            }
            SecretPlace::Credential(name) => {
                // A slash would lead out of the directory.
                if name.contains('/') {
                    return Err("a credential name must not contain '/'".to_owned());
                }
                let dir = environment("CREDENTIALS_DIRECTORY").filter(|dir| !dir.is_empty());
                let dir = dir.ok_or_else(|| "CREDENTIALS_DIRECTORY is not set".to_owned());
                dir.and_then(|dir| read_file(&Path::new(&dir).join(name)))
                    .map_err(|why| format!("{why}; the service needs LoadCredential={name}:PATH"))?
            }
        };

        // Editors and `echo` end a file with a line break, which is no part of the secret.
        match text.trim() {
            "" => Err("the secret is empty".to_owned()),
            secret => Ok(secret.to_owned()),
        }
    }
}

impl fmt::Display for SecretSource {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            SecretPlace::File(path) => write!(out, "{}", path.display()),
            SecretPlace::Variable(name) => write!(out, "env:{name}"),
            SecretPlace::Credential(name) => write!(out, "credential:{name}"),
        }
    }
}

fn read_file(path: &Path) -> Result<String, String> {
    // Opening a pipe would block beyond any timeout, and a device may never end.
    match path.metadata() {
        Ok(found) if found.is_file() && found.len() <= FILE_BYTES_MAX => {
            text_file::read(path).map_err(|why| why.to_string())
        }
        Ok(_) => Err("expected a regular file of at most 4 MiB".to_owned()),
        Err(why) => Err(why.to_string()),
    }
}

/// Leaves room for a bundle of certificates, which channels read the same way.
const FILE_BYTES_MAX: u64 = 4 << 20;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_source_gives_its_secret_or_says_what_is_wrong() {
        let dir = std::env::temp_dir().join(format!("strobe-secrets-{}", std::process::id()));
        std::fs::create_dir_all(&dir).unwrap();
        std::fs::write(dir.join("plain"), "\u{feff}a b\r\n").unwrap();
        std::fs::write(dir.join("env:wide"), b"\xff\xfea\0 \0b\0\r\0\n\0").unwrap();
        std::fs::write(dir.join("empty"), "\n").unwrap();
        let environment = |name: &str| match name {
            "PASSWORD" => Some("a b\n".into()),
            "CREDENTIALS_DIRECTORY" => Some(dir.clone().into()),
            _ => None,
        };
        let read = |text| SecretSource::parse(text).relative_to(&dir).read_in(&environment);

        for source in ["plain", "./env:wide", "env:PASSWORD", "credential:plain"] {
            assert_eq!(read(source).as_deref(), Ok("a b"), "{source}");
            assert_eq!(SecretSource::parse(source).to_string(), source);
        }
        for (source, wanted) in [
            ("empty", "the secret is empty"),
            ("missing", "No such file"),
            (".", "regular file"),
            ("env:MISSING", "variable is not set"),
            ("credential:missing", "LoadCredential=missing:PATH"),
            ("credential:./plain", "must not contain '/'"),
        ] {
            assert!(read(source).unwrap_err().contains(wanted), "{source}");
        }

        let outside_systemd = SecretSource::parse("credential:plain").read_in(&|_| None);
        assert!(outside_systemd.unwrap_err().starts_with("CREDENTIALS_DIRECTORY is not set"));
        std::fs::remove_dir_all(dir).unwrap();
    }
}
