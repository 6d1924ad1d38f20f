//! All receivers of a configuration, with their channels and templates.

use super::config::ChannelConfig;
use super::kinds::{KINDS, UNSUPPORTED_KINDS};
use super::schema::{BASE, COMMON_KEYS, GLOBAL_KEYS};
use crate::message_template::{MessageInput, MessageRenderer, TemplateLibrary, TemplateSource};
use crate::notification::ChannelId;
use crate::yaml::{FileProblem, YamlNode, suggestion};
use gotmpl::TemplateError;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use strobe_config::keys::{ChannelSettings, SettingsReader};
use strobe_wire::text_file;

/// The receivers of an `alertmanager.yml`.
#[derive(Clone, Debug)]
pub struct ChannelSet {
    /// How long a posted alert without an end fires.
    pub resolve_timeout_ms: i64,
    /// The patterns of template files, as written. Their files go to [`Self::add_template_file`].
    pub template_patterns: Vec<String>,
    receivers: BTreeMap<String, Vec<ChannelConfig>>,
    library: TemplateLibrary,
    used_templates: Vec<YamlNode>,
    directory: PathBuf,
}

impl ChannelSet {
    /// Reads `global`, `receivers` and `templates` of the whole document.
    pub(crate) fn read(
        root: &YamlNode,
        warnings: &mut Vec<FileProblem>,
    ) -> Result<Self, FileProblem> {
        let mut reader = SettingsReader { warnings, templates: Vec::new() };
        let global =
            root.optional("global", |node| reader.read_section("global", node, GLOBAL_KEYS))?;
        let global = global.unwrap_or_default();
        let mut set = Self {
            resolve_timeout_ms: global["resolve_timeout"].as_i64().unwrap_or(RESOLVE_TIMEOUT_MS),
            template_patterns: root.optional("templates", YamlNode::texts)?.unwrap_or_default(),
            ..Self::default()
        };

        // All names come first, since a fallback may name a later receiver.
        for receiver in root.list("receivers")? {
            let name = receiver.required("name")?;
            if name.text()?.is_empty() || set.receivers.insert(name.string()?, Vec::new()).is_some()
            {
                return Err(name.problem(format!(
                    "each receiver needs a unique name, not {:?}",
                    name.text()?
                )));
            }
        }
        for receiver in root.list("receivers")? {
            set.read_receiver(receiver, &global, &mut reader)?;
        }
        Ok(Self { used_templates: reader.templates, ..set })
    }

    /// Adds a template file. Its definitions replace earlier ones of the same name.
    ///
    /// # Errors
    /// Returns the place at which the file does not parse.
    pub fn add_template_file(&mut self, name: &str, bytes: &[u8]) -> Result<(), FileProblem> {
        if TEMPLATE_BYTES_MAX < bytes.len() {
            return Err(FileProblem::new(name, "a template file must not exceed 4 MiB; split it"));
        }

        // A line that ends in CRLF would put a carriage return into a subject or a URL.
        let text =
            text_file::decode(bytes).map_err(|why| FileProblem::new(name, why.to_string()))?;
        let text = text.replace("\r\n", "\n");
        self.library.add(TemplateSource { name, text: &text }).map_err(|error| match error {
            TemplateError::Parse { line, col, message, .. }
            | TemplateError::Lex { line, col, message, .. } => {
                FileProblem { line, column: col, ..FileProblem::new(name, message) }
            }
            other => FileProblem::new(name, other.to_string()),
        })
    }

    /// Names the channels' templates that cannot work. Call it once all template files are added.
    #[must_use]
    pub fn template_warnings(&self) -> Vec<String> {
        let warning = |node: &YamlNode| {
            let reason = self
                .library
                .check(TemplateSource { name: "text", text: node.text().ok()? })
                .err()?;
            Some(node.problem(format!("this template will fail: {reason}")).to_string())
        };
        self.used_templates.iter().filter_map(warning).collect()
    }

    /// Sets the folder of `alertmanager.yml`, where relative paths begin.
    pub fn set_directory(&mut self, directory: &Path) {
        directory.clone_into(&mut self.directory);
    }

    /// Returns the path of a file that a channel names.
    #[must_use]
    pub fn path_of(&self, file: &str) -> PathBuf {
        self.directory.join(file)
    }

    /// Returns the names of all receivers, also of those without a channel.
    pub fn receivers(&self) -> impl Iterator<Item = &str> {
        self.receivers.keys().map(String::as_str)
    }

    /// Returns whether a receiver has this name.
    pub(crate) fn has_receiver(&self, name: &str) -> bool {
        self.receivers.contains_key(name)
    }

    /// Returns the channels of a receiver.
    #[must_use]
    pub fn of_receiver(&self, name: &str) -> &[ChannelConfig] {
        self.receivers.get(name).map_or(&[], Vec::as_slice)
    }

    /// Returns the channels of all receivers.
    pub fn channels(&self) -> impl Iterator<Item = &ChannelConfig> {
        self.receivers.values().flatten()
    }

    /// Finds a channel.
    #[must_use]
    pub fn channel(&self, id: &ChannelId) -> Option<&ChannelConfig> {
        self.of_receiver(&id.receiver).iter().find(|channel| channel.id == *id)
    }

    /// Begins a message with this configuration's templates.
    #[must_use]
    pub fn renderer<'a>(&'a self, input: MessageInput<'a>) -> MessageRenderer<'a> {
        let channel = self.channel(&input.notification.channel);
        let allows_markup = channel.is_some_and(|channel| channel.settings().is_on("allow_markup"));
        MessageRenderer::new(&self.library, input, allows_markup)
    }

    pub(crate) fn copy_receiver(&mut self, name: &str, from: &Self) {
        self.receivers.insert(name.to_owned(), from.of_receiver(name).to_vec());
    }

    fn read_receiver(
        &mut self,
        receiver: &YamlNode,
        global: &Value,
        reader: &mut SettingsReader<'_>,
    ) -> Result<(), FileProblem> {
        let kinds = KINDS.iter().map(|schema| schema.name).chain(UNSUPPORTED_KINDS);
        let lists: Vec<_> = kinds.map(|kind| format!("{kind}_configs")).collect();
        let known: Vec<_> =
            ["name", "labels"].into_iter().chain(lists.iter().map(String::as_str)).collect();
        receiver.check_keys("a receiver", &known)?;
        // Alertmanager refuses such a label. The receiver's own name is used.
        let name_label = receiver.field("labels").and_then(|labels| labels.field("name"));
        let name = receiver.required("name")?.string()?;
        reader.warnings.extend(name_label.filter(|label| label.text() != Ok(&name)).map(|label| {
            label.problem("the label `name` has no effect: it is always the receiver's name")
        }));

        let mut channels = Vec::new();
        for entry in receiver.entries()? {
            let Some(kind) = entry.name().strip_suffix("_configs") else { continue };
            let schema = KINDS.iter().find(|schema| schema.name == kind);
            for (index, node) in entry.value.items()?.iter().enumerate() {
                let values = if let Some(schema) = schema {
                    reader.read_section(entry.name(), node, &[schema.keys, COMMON_KEYS].concat())?
                } else {
                    reader.warnings.push(node.problem(format!(
                        "Strobe does not support {kind}, so every message to this channel will fail; use \
                         `http_configs`, or forward alerts with `alertmanager_configs`"
                    )));
                    json!({"fallback_receiver": node.optional("fallback_receiver", YamlNode::text)?})
                };
                node.optional("fallback_receiver", |fallback| self.check_fallback(fallback))?;

                let id = ChannelId { receiver: name.clone(), kind: kind.to_owned(), index };
                let channel = ChannelConfig::new(
                    id,
                    schema.unwrap_or(&BASE),
                    values,
                    ChannelSettings::of(global),
                );
                channels.push(channel.map_err(|why| node.problem(why))?);
            }
        }
        self.receivers.insert(name, channels);
        Ok(())
    }

    fn check_fallback(&self, fallback: &YamlNode) -> Result<(), FileProblem> {
        match fallback.text()? {
            name if self.has_receiver(name) => Ok(()),
            name => Err(fallback.problem(format!(
                "unknown receiver {name:?}{}",
                suggestion(name, self.receivers())
            ))),
        }
    }
}

impl Default for ChannelSet {
    fn default() -> Self {
        Self {
            resolve_timeout_ms: RESOLVE_TIMEOUT_MS,
            template_patterns: Vec::new(),
            receivers: BTreeMap::new(),
            library: TemplateLibrary::default(),
            used_templates: Vec::new(),
            directory: PathBuf::new(),
        }
    }
}

const RESOLVE_TIMEOUT_MS: i64 = 300_000;
const TEMPLATE_BYTES_MAX: usize = 4 << 20;
