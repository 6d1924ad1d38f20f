//! How the keys of a section are described.

/// Keys of one type, separated by spaces.
#[derive(Clone, Copy, Debug)]
pub struct KeyGroup(pub KeyType, pub &'static str);

/// What the value of a key has to be.
#[derive(Clone, Copy, Debug)]
pub enum KeyType {
    Text,
    Texts,
    Template,
    /// A template with a check, which gets the key and the text. Its error is a warning.
    CheckedTemplate(fn(&str, &str) -> Result<(), String>),
    /// Text that may also come from the file that `KEY_file` names.
    Secret,
    Url,
    SecretUrl,
    ProxyUrl,
    HostPort,
    Choice(&'static [&'static str]),
    Flag,
    Count,
    Duration,
    /// Any YAML, whose texts are templates.
    Tree,
    Section(&'static [KeyGroup]),
    List(&'static Self),
    /// A map whose keys the user chooses.
    Map(&'static Self),
    /// Alertmanager's, but without effect here. The warning ends with this text.
    Unsupported(&'static str),
}
