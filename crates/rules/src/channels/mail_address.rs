//! Lists of mail addresses (RFC 5322, section 3.4), read as Alertmanager reads them with Go's `net/mail`.
//!
//! ```text
//! list     entries, separated by commas; empty ones are skipped
//! entry    mailbox  |  name: mailbox, mailbox;
//! mailbox  user@domain (comment)  |  name (comment) <user@domain>
//! ```
//!
//! Beyond Go, line breaks count as spaces, since a template that loops over addresses leaves them behind.

/// One address, with the name that is shown for it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MailAddress {
    /// Without quotes, with its comments, and possibly empty.
    pub name: String,
    /// As it is sent, which is within quotes if it needs them.
    pub user: String,
    pub domain: String,
}

/// Why a text is not a list of mail addresses.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum MailAddressError {
    #[error("the address is missing")]
    Empty,
    #[error("expected user@domain or Name <user@domain>; put a name with punctuation in quotes")]
    Malformed,
    #[error("expected a comma between addresses")]
    MissingComma,
    #[error("a closing `{0}` is missing")]
    Unclosed(char),
}

/// What is left of the text.
#[derive(Clone, Copy)]
struct AddressParser<'a>(&'a str);

impl MailAddress {
    /// Parses a list that holds at least one address.
    ///
    /// # Errors
    /// Says what is wrong with the first entry that is not valid.
    pub fn parse_list(text: &str) -> Result<Vec<Self>, MailAddressError> {
        let text = text.replace(char::is_control, " ");
        let mut parser = AddressParser(&text);
        let mut addresses = Vec::new();
        while parser.has_next_entry() {
            match parser.group_name() {
                true => parser.group_members(&mut addresses)?,
                false => addresses.push(parser.mailbox()?),
            }
            parser.comments()?;
            if !parser.0.is_empty() && !parser.accept(',') {
                return Err(MailAddressError::MissingComma);
            }
        }
        if addresses.is_empty() { Err(MailAddressError::Empty) } else { Ok(addresses) }
    }
}

/// Checks the value of `key`, unless it is a template, whose result is not known yet.
pub(super) fn check_literal(key: &str, text: &str) -> Result<(), String> {
    match MailAddress::parse_list(text) {
        Err(why) if !text.contains("{{") => Err(format!("invalid mail address in `{key}`: {why}")),
        _ => Ok(()),
    }
}

impl<'a> AddressParser<'a> {
    fn has_next_entry(&mut self) -> bool {
        self.0 = self.0.trim_start_matches([' ', ',']);
        !self.0.is_empty()
    }

    /// Takes `name:` if that comes next.
    fn group_name(&mut self) -> bool {
        let mut ahead = *self;
        let is_group = ahead.name().is_ok_and(|name| !name.is_empty()) && ahead.accept(':');
        if is_group {
            *self = ahead;
        }
        is_group
    }

    fn group_members(&mut self, addresses: &mut Vec<MailAddress>) -> Result<(), MailAddressError> {
        while self.has_next_entry() {
            if self.accept(';') {
                return Ok(());
            }
            addresses.push(self.mailbox()?);
            self.comments()?;
            if !self.0.is_empty() && !self.0.starts_with([',', ';']) {
                return Err(MailAddressError::MissingComma);
            }
        }
        Err(MailAddressError::Unclosed(';'))
    }

    fn mailbox(&mut self) -> Result<MailAddress, MailAddressError> {
        let mut ahead = *self;
        if let Ok(address) = ahead.bare_address() {
            *self = ahead;

            // In this older form, a comment holds the name.
            let name = self.comments()?.into_iter().next().unwrap_or_default();
            return Ok(MailAddress { name, ..address });
        }

        let name = self.name()?;
        if !self.accept('<') {
            return Err(MailAddressError::Malformed);
        }
        let address = self.bare_address()?;
        if !self.accept('>') {
            return Err(MailAddressError::Unclosed('>'));
        }
        Ok(MailAddress { name, ..address })
    }

    /// Takes words and comments, of which there may be none.
    fn name(&mut self) -> Result<String, MailAddressError> {
        let mut words = Vec::new();
        loop {
            words.extend(self.comments()?.iter().map(|comment| format!("({comment})")));
            if self.accept('"') {
                words.push(self.enclosed('"')?);
                continue;
            }
            match self.atom() {
                "" => return Ok(words.join(" ")),
                word => words.push(word.to_owned()),
            }
        }
    }

    fn bare_address(&mut self) -> Result<MailAddress, MailAddressError> {
        let user = if self.accept('"') { self.enclosed('"')? } else { self.dot_atom()?.to_owned() };
        let rest = self.0.strip_prefix('@').filter(|_| !user.is_empty());
        self.0 = rest.ok_or(MailAddressError::Malformed)?;

        let domain = if self.accept('[') {
            let literal = self.enclosed(']')?;
            let address = literal.strip_prefix("IPv6:").unwrap_or(&literal);
            address.parse::<std::net::IpAddr>().map_err(|_| MailAddressError::Malformed)?;
            format!("[{literal}]")
        } else {
            self.dot_atom()?.to_owned()
        };

        let user = match AddressParser(&user).dot_atom() == Ok(user.as_str()) {
            true => user,
            false => format!("\"{}\"", user.replace('\\', "\\\\").replace('"', "\\\"")),
        };
        Ok(MailAddress { name: String::new(), user, domain })
    }

    /// Takes an atom whose dots each stand between other characters.
    fn dot_atom(&mut self) -> Result<&'a str, MailAddressError> {
        let atom = self.atom();
        if atom.split('.').any(str::is_empty) { Err(MailAddressError::Malformed) } else { Ok(atom) }
    }

    fn atom(&mut self) -> &'a str {
        let (atom, rest) = self.0.split_at(self.0.find(DELIMITERS).unwrap_or(self.0.len()));
        self.0 = rest;
        atom
    }

    /// Takes spaces and comments, and returns the comments.
    fn comments(&mut self) -> Result<Vec<String>, MailAddressError> {
        let mut comments = Vec::new();
        while self.accept('(') {
            comments.push(self.enclosed(')')?);
        }
        Ok(comments)
    }

    /// Takes all up to and including `closing`, and returns it without escapes. Only comments nest.
    fn enclosed(&mut self, closing: char) -> Result<String, MailAddressError> {
        let mut chars = self.0.chars();
        let mut text = String::new();
        let mut depth = 1_usize;
        while let Some(next) = chars.next() {
            if next == '\\' {
                text.extend(chars.next());
                continue;
            }
            depth += usize::from(next == '(' && closing == ')');
            depth -= usize::from(next == closing);
            if depth == 0 {
                self.0 = chars.as_str();
                return Ok(text);
            }
            text.push(next);
        }
        Err(MailAddressError::Unclosed(closing))
    }

    /// Skips spaces, then takes `wanted` if it comes next.
    fn accept(&mut self, wanted: char) -> bool {
        self.0 = self.0.trim_start_matches(' ');
        let rest = self.0.strip_prefix(wanted);
        self.0 = rest.unwrap_or(self.0);
        rest.is_some()
    }
}

const DELIMITERS: [char; 13] = [' ', '(', ')', '<', '>', '[', ']', ':', ';', '@', '\\', ',', '"'];

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn parsed(text: &str) -> String {
        let show = |one: &MailAddress| format!("{}<{}@{}>", one.name, one.user, one.domain);
        match MailAddress::parse_list(text) {
            Ok(all) => all.iter().map(show).collect(),
            Err(why) => format!("{why:?}"),
        }
    }

    /// Go 1.26 finds the same addresses in these, and refuses the same ones.
    #[test]
    fn lists_are_read_as_in_go() {
        for (text, wanted) in [
            ("a@b.example", "<a@b.example>"),
            ("Alertmanager (prod) <a@b.example>", "Alertmanager (prod)<a@b.example>"),
            ("A (x (y\\)), z) B.C. <a@b> (d) (e)", "A (x (y)), z) B.C.<a@b>"),
            ("a@b (Ops, night), c@d", "Ops, night<a@b><c@d>"),
            (" , a@b,, ,c@d , ", "<a@b><c@d>"),
            (r#""Ops, \"night\"" <a@b>,<c@ d>"#, r#"Ops, "night"<a@b><c@d>"#),
            (r#""a b"@c, "a"@c, "a\"@"@c"#, r#"<"a b"@c><a@c><"a\"@"@c>"#),
            ("ops: a@b, C <c@d>;, nobody:; (x), e@f", "<a@b>C<c@d><e@f>"),
            ("Jörg <jörg@bücher.example>", "Jörg<jörg@bücher.example>"),
            ("a+b/c=d'e@f_g, root@[192.0.2.1]", "<a+b/c=d'e@f_g><root@[192.0.2.1]>"),
            (" , ", "Empty"),
            ("root", "Malformed"),
            ("a@", "Malformed"),
            ("a @b", "Malformed"),
            ("a..b@c", "Malformed"),
            ("a@b.", "Malformed"),
            ("\"\"@b", "Malformed"),
            ("a@[b]", "Malformed"),
            ("Ops, night <a@b>", "Malformed"),
            ("[prod] <a@b>", "Malformed"),
            ("a: b: c@d;;", "Malformed"),
            ("a@b; c@d", "MissingComma"),
            ("a@b c@d", "MissingComma"),
            ("A <a@b", "Unclosed('>')"),
            ("A (b <a@b>", "Unclosed(')')"),
            ("\"A <a@b>", "Unclosed('\"')"),
            ("ops: a@b", "Unclosed(';')"),
        ] {
            assert_eq!(parsed(text), wanted, "{text}");
        }
    }

    /// Every mail to such an address would fail, so `strobe alerts check` has to say so.
    #[test]
    fn a_bad_address_loads_with_a_warning_and_fails_the_check() {
        for (from, to, bad_key) in [
            ("A (prod) <a@b>", "c@d,,e@f", None),
            ("a@b", "{{ .CommonLabels.owner }}", None),
            ("a@b", "c@d; e@f", Some("`to`")),
            ("strobe", "c@d", Some("`from`")),
        ] {
            let file = format!(
                "global: {{smtp_from: '{from}', smtp_smarthost: 'unused:25'}}\n\
                 route: {{receiver: a}}\nreceivers: [{{name: a, email_configs: [{{to: '{to}'}}]}}]"
            );
            let config = crate::routing::RoutingConfig::parse("am.yml", file.as_bytes()).unwrap();
            let error = config.channels.of_receiver("a")[0].check_mail_addresses().err();
            let mut warnings = config.warnings.iter().map(|one| one.message.replace("smtp_", ""));
            assert_eq!(warnings.find(|text| text.contains("invalid mail address")), error);
            assert_eq!(error.is_some(), bad_key.is_some(), "{file}");
            assert!(error.unwrap_or_default().contains(bad_key.unwrap_or_default()));
        }
    }

    proptest! {
        /// An address goes into a command of SMTP, which nothing in it may end or extend.
        #[test]
        fn an_address_reads_back_as_itself(text in r#"([ a.,;:<>()"\\@\r\né]|a@b|"@b){0,9}"#) {
            for address in MailAddress::parse_list(&text).unwrap_or_default() {
                let path = format!("<{}@{}>", address.user, address.domain);
                prop_assert!(!path.contains(char::is_control));
                prop_assert_eq!(parsed(&path), path);
            }
        }
    }
}
