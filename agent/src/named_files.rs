//! Checks the files that an agent's settings name, for `strobe config check`.

use crate::config::AgentConfig;
use crate::logs::config::LogsConfig;

impl AgentConfig {
    /// Loads the files that the settings name, as a starting agent does. Returns warnings.
    ///
    /// # Errors
    /// A file cannot be used.
    pub fn check_named_files(&self) -> Result<Vec<String>, String> {
        if let Some(syslog) = LogsConfig::of(self).map_err(|why| why.to_string())?.syslog {
            syslog.check_files().map_err(|why| format!("syslog over TLS: {why}"))?;
        }

        // An agent that has enrolled no longer needs its token.
        let token = crate::run::read_token(self, false).err();
        Ok(Vec::from_iter(
            token.map(|why| format!("an agent that is not enrolled yet would not start: {why}")),
        ))
    }
}
