//! What counts as a secret: tokens, mail addresses, card numbers, named fields and the operator's patterns.

use super::escapes::PlainText;
use super::keyed::find_keyed_values;
use crate::steps::expression::RegexCompiler;
use crate::steps::line::LineField;
use crate::steps::table::{PipelineSetError, TomlValue};
use regex_ascii::bytes::Regex;
use std::ops::Range;

#[derive(Debug)]
pub(super) enum SecretRule {
    /// [`TOKEN_SHAPES`], and the values of keys such as `password`.
    Tokens(Regex),
    Emails,
    Cards,
    Fields(Vec<String>),
    Pattern(Regex),
}

impl SecretRule {
    /// Reads an item of `redact` or `redact_regex`.
    pub(super) fn read(
        item: &TomlValue<'_>,
        regexes: &mut RegexCompiler,
    ) -> Result<Self, PipelineSetError> {
        let rule = match item.key {
            "redact_regex" => regexes.compile(item.string()?).map(Self::Pattern),
            _ => match item.word(&["tokens", "emails", "cards"])? {
                "tokens" => regexes.compile(TOKEN_SHAPES).map(Self::Tokens),
                "emails" => Ok(Self::Emails),
                _ => Ok(Self::Cards),
            },
        };
        rule.map_err(|why| item.error(why))
    }

    pub(super) fn default_replacement(&self) -> &'static str {
        match self {
            Self::Tokens(_) => "[token]",
            Self::Emails => "[email]",
            Self::Cards => "[card]",
            Self::Fields(_) | Self::Pattern(_) => "[redacted]",
        }
    }

    /// Returns whether whatever has this name is secret.
    pub(super) fn covers_name(&self, name: &[u8]) -> bool {
        match self {
            Self::Tokens(_) => is_credential_name(name),
            Self::Fields(names) => {
                // A pushed field whose name is taken gets a number.
                let digits = name.iter().rev().take_while(|byte| byte.is_ascii_digit()).count();
                let stem =
                    name.split_at(name.len() - digits).0.strip_suffix(b"_").filter(|_| digits > 0);
                names.iter().any(|own| {
                    is_same_name(own, name) || stem.is_some_and(|stem| is_same_name(own, stem))
                })
            }
            Self::Emails | Self::Cards | Self::Pattern(_) => false,
        }
    }

    /// Returns the places of secrets, in order and without overlaps.
    pub(super) fn find(&self, text: &[u8]) -> Vec<Range<usize>> {
        let mut hits = self.find_as_written(text);
        if let Some(plain) = PlainText::of(text) {
            hits.extend(self.find_as_written(&plain.bytes).iter().map(|hit| plain.original(hit)));
            merge(&mut hits);
        }
        hits
    }

    fn find_as_written(&self, text: &[u8]) -> Vec<Range<usize>> {
        let mut hits = Vec::new();
        match self {
            Self::Tokens(shapes) => {
                find_matches(shapes, text, &mut hits);
                find_keyed_values(text, &|name| self.covers_name(name), &mut hits);
                hits.retain(|hit| !is_working_directory(text, hit.start));
            }
            Self::Emails => find_emails(text, &mut hits),
            Self::Cards => find_cards(text, &mut hits),
            Self::Fields(_) => find_keyed_values(text, &|name| self.covers_name(name), &mut hits),
            Self::Pattern(regex) => find_matches(regex, text, &mut hits),
        }
        merge(&mut hits);
        hits
    }

    /// Like [`Self::find_in_value`]. A field that is not from the text may have been nested, which only its name shows.
    pub(super) fn find_in_field(&self, field: &LineField) -> Vec<Range<usize>> {
        let cuts = field.name.match_indices('_').filter(|_| field.origin.is_none());
        let mut parts = cuts.filter_map(|(at, _)| match self {
            Self::Fields(_) => field.name.get(at + 1..),
            _ => field
                .name
                .get(..at)
                .filter(|_| !DESCRIPTIVE_ENDINGS.iter().any(|it| field.name.ends_with(it))),
        });
        self.find_in_value(
            parts.find(|part| self.covers_name(part.as_bytes())).unwrap_or(&field.name),
            &field.value,
        )
    }

    /// Returns the places of secrets in the value of a field or a label.
    pub(super) fn find_in_value(&self, name: &str, value: &str) -> Vec<Range<usize>> {
        let is_directory =
            matches!((self, name), (Self::Tokens(_), "PWD" | "OLDPWD")) && value.starts_with('/');
        if self.covers_name(name.as_bytes())
            && !is_directory
            && !matches!(value, "" | "true" | "false")
        {
            return std::iter::once(0..value.len()).collect();
        }
        self.find(value.as_bytes())
    }
}

/// Sorts ranges, joins those that overlap, and removes empty ones.
pub(super) fn merge(hits: &mut Vec<Range<usize>>) {
    hits.retain(|hit| !hit.is_empty());
    hits.sort_unstable_by_key(|hit| hit.start);
    hits.dedup_by(|next, last| {
        let overlaps = next.start < last.end;
        if overlaps {
            last.end = last.end.max(next.end);
        }
        overlaps
    });
}

/// Adds each match's groups whose names begin with `secret`, or all of the match if it has none.
fn find_matches(regex: &Regex, text: &[u8], hits: &mut Vec<Range<usize>>) {
    if !regex.is_match(text) {
        return;
    }
    for groups in regex.captures_iter(text) {
        let named = regex.capture_names().zip(groups.iter());
        let secret = named.filter(|(name, _)| name.is_some_and(|name| name.starts_with("secret")));
        let before = hits.len();
        hits.extend(secret.filter_map(|(_, group)| Some(group?.range())));
        if hits.len() == before {
            hits.extend(groups.get(0).map(|whole| whole.range()));
        }
    }
}

fn is_credential_name(name: &[u8]) -> bool {
    // Forms have `password1` and `password2`.
    let letters = || name.iter().rev().filter(|byte| byte.is_ascii_alphabetic());
    let ends_with =
        |word: &&str| letters().take(word.len()).map(u8::to_ascii_lowercase).eq(word.bytes().rev());
    if CREDENTIAL_NAMES.iter().any(ends_with) {
        return true;
    }

    // `DB_PASS` and `dbPass`, but not `bypass`, nginx's directives or the `PASS:` of a test.
    let start = name.iter().rposition(|byte| !byte.is_ascii_alphabetic()).map_or(0, |at| at + 1);
    let word = name.get(start..).unwrap_or_default();
    !matches!(name, b"PASS" | b"proxy_pass" | b"fastcgi_pass" | b"uwsgi_pass" | b"grpc_pass")
        && SHORT_CREDENTIAL_NAMES.iter().any(|it| word.eq_ignore_ascii_case(it.as_bytes()))
        || word.ends_with(b"Pass")
}

/// Returns whether a value is the `PWD=/home/ann` of sudo or a shell. ODBC has a password under that key.
fn is_working_directory(text: &[u8], start: usize) -> bool {
    let (before, value) = text.split_at(start);
    let mut words = before.rsplit(|byte| !byte.is_ascii_alphanumeric() && !b"_;".contains(byte));
    value.starts_with(b"/")
        && matches!(words.find(|word| !word.is_empty()), Some(b"PWD" | b"OLDPWD"))
}

/// Compares a field's name with a key as it is written in a line, or with the key's last dotted part.
fn is_same_name(field: &str, key: &[u8]) -> bool {
    let Some(start) = key.len().checked_sub(field.len()) else { return false };
    let (before, own) = key.split_at(start);
    let is_same = |(wanted, found): (u8, &u8)| {
        wanted.eq_ignore_ascii_case(found) || wanted == b'_' && !found.is_ascii_alphanumeric()
    };
    matches!(before, [] | [.., b'.'] | b"-" | b"--") && field.bytes().zip(own).all(is_same)
}

fn find_emails(text: &[u8], hits: &mut Vec<Range<usize>>) {
    for at in memchr::memchr2_iter(b'@', b'%', text) {
        let (before, after) = text.split_at(at);
        let Some(domain) = after.strip_prefix(b"@").or_else(|| after.strip_prefix(b"%40")) else {
            continue;
        };
        if let Some(domain_bytes) = domain_length(domain)
            && let local_bytes @ 1.. = local_part_length(before)
        {
            hits.push(at - local_bytes..text.len() - domain.len() + domain_bytes);
        }
    }
}

/// Returns how much of the end of `before` belongs to an address.
fn local_part_length(before: &[u8]) -> usize {
    let is_local = |byte: &&u8| is_name_byte(**byte) || b"._%+'".contains(byte);
    let length = before.iter().rev().take(ADDRESS_BYTES_MAX).take_while(is_local).count();
    let (outside, mut local) = before.split_at(before.len() - length);

    // What follows a backslash may be the rest of an escape, without which the line is no longer JSON.
    if outside.ends_with(b"\\") {
        local = match local {
            [b'u', b'0', b'0', _, _, rest @ ..] | [b'n' | b'r' | b't', rest @ ..] => rest,
            _ => local,
        };
    }
    local.iter().skip_while(|byte| b".'".contains(byte)).count()
}

/// Returns the length of the domain at the start of `text`, up to its last part that can be a top-level domain.
fn domain_length(text: &[u8]) -> Option<usize> {
    let is_domain = |byte: &&u8| is_name_byte(**byte) || **byte == b'.';
    let length = text.iter().take(ADDRESS_BYTES_MAX).take_while(is_domain).count();
    let mut domain = text.get(..length)?;
    loop {
        let dot = memchr::memrchr(b'.', domain).filter(|&dot| dot > 0)?;
        let last = domain.get(dot + 1..)?;
        let letters =
            last.iter().take_while(|it| it.is_ascii_alphabetic() || !it.is_ascii()).count();
        // `logo@2x.png` is a file, but `ann@example.org.pdf` still has an address.
        let is_extension = FILE_EXTENSIONS.split(' ').any(|it| {
            last.get(..letters).is_some_and(|last| last.eq_ignore_ascii_case(it.as_bytes()))
        });
        if letters >= 2 && !is_extension {
            // `user@1000.service` is a unit of systemd.
            let is_unit =
                UNIT_TYPES.iter().any(|unit| last.get(..letters) == Some(unit.as_bytes()));
            // `pkg@1.2.3.zip` has a version, but 163.com is a domain.
            let name = domain.get(..dot)?;
            let is_version = name.contains(&b'.')
                && name.iter().all(|it| it.is_ascii_digit() || b".v".contains(it));
            return (!is_unit && !is_version).then_some(dot + 1 + letters);
        }
        domain = domain.get(..dot)?;
    }
}

fn is_name_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'-' || !byte.is_ascii()
}

fn find_cards(text: &[u8], hits: &mut Vec<Range<usize>>) {
    let mut at = 0;
    while let Some(skipped) = text.iter().skip(at).position(u8::is_ascii_digit) {
        at += skipped;
        let (before, mut rest) = text.split_at(at);

        // In a URL, the digits may begin with those of an escaped space.
        if before.ends_with(b"%") && rest.starts_with(b"20") {
            rest = rest.get(2..).unwrap_or_default();
            at += 2;
        }
        let is_within_word = match before {
            [.., b'\\', b'n' | b'r' | b't'] | [.., b'%', b'2' | b'3', _] => false,
            [.., b'0'..=b'9', b'.'] => true,
            [.., last] => last.is_ascii_alphabetic(),
            [] => false,
        };
        // HDFS has `blk_-4980916519894289629`, and most other 64-bit ids have 19 digits too.
        let unsigned = before.strip_suffix(b"-").unwrap_or(before);
        let digits = rest.iter().take_while(|byte| byte.is_ascii_digit()).count();
        let is_id = unsigned.ends_with(b"blk_")
            || digits == CARD_DIGITS_MAX && matches!(before, [.., b'_' | b'-']);
        match card_length(rest).filter(|_| !is_within_word && !is_id) {
            Some(length) => {
                hits.push(at..at + length);
                at += length;
            }
            None => at += digits,
        }
    }
}

/// Returns the length of the card number at the start of `text`: digits, or groups of them with spaces or dashes.
fn card_length(text: &[u8]) -> Option<usize> {
    let mut digits = [0; CARD_DIGITS_MAX];
    let mut count = 0;
    let mut group_digits = 0;
    for (index, &byte) in text.iter().enumerate() {
        if byte.is_ascii_digit() {
            *digits.get_mut(count)? = byte;
            count += 1;
            group_digits += 1;
            let is_group_end = !text.get(index + 1).is_some_and(u8::is_ascii_alphanumeric);
            if is_group_end && is_card_number(digits.get(..count)?) {
                return Some(index + 1);
            }
        } else if matches!(byte, b' ' | b'-' | b'+') && (4..=6).contains(&group_digits) {
            group_digits = 0;
        } else {
            return None;
        }
    }
    None
}

/// One in ten numbers passes Luhn's check, so the number must also have a prefix and a length that an issuer uses.
fn is_card_number(digits: &[u8]) -> bool {
    let is_issued = match digits {
        [b'4', ..] => matches!(digits.len(), 13 | 16 | 19),
        [b'3', b'4' | b'7', ..] => digits.len() == 15,
        [b'3', b'0' | b'6' | b'8' | b'9', ..] => matches!(digits.len(), 14 | 16),
        [b'2', b'2'..=b'7', ..] | [b'5', b'0'..=b'8', ..] => digits.len() == 16,
        [b'3', b'5', ..] | [b'6', ..] => matches!(digits.len(), 16 | 19),
        _ => false,
    };
    let weigh = |(index, digit): (usize, &u8)| match usize::from(digit - b'0') {
        digit if index % 2 == 1 => digit * 2 % 10 + digit / 5,
        digit => digit,
    };
    is_issued && digits.iter().rev().enumerate().map(weigh).sum::<usize>() % 10 == 0
}

/// Credentials that can be told by their form.
const TOKEN_SHAPES: &str = concat!(
    // JSON Web Tokens.
    r"eyJ[\w-]{8,}\.[\w-]{2,}\.[\w-]*",
    r"|(?i:bearer)(?: +|%20)(?<secret_bearer>[\w.~+/=-]{16,})",
    r#"|://[^\s/:@"]*:(?<secret_url>[^\s/"]+)@"#,
    // A token as the user of a URL, Go's MySQL, Oracle's JDBC, signed URLs, SQL, and command lines.
    r#"|://(?<secret_user>[\w-]{24,})@|\w:(?<secret_dsn>[^\s:"]+)@(?:tcp|unix)\(|:thin:\w+/(?<secret_jdbc>[^\s@]+)@"#,
    r#"|[?&](?i:sig|signature|x-amz-signature|x-goog-signature)=(?<secret_signature>[^\s&"\\]+)"#,
    r"|\b(?i:password|identified(?: with \w+)? by) '(?<secret_sql>(?:[^'\n]|'')+)'",
    r#"| (?:-u|--user)[ =]["']?[A-Za-z][\w.@-]*:(?<secret_curl>[^\s"'\\]+)"#,
    r#"|\b(?:mysql\w*|mariadb[\w-]*)(?: +[^\s"]+){0,8}? -p["']?(?<secret_mysql>[^\s"'\\]+)|sshpass -p ?(?<secret_ssh>\S+)"#,
    r#"|(?:redis-cli(?: [^\s"]+){0,8}? -a|docker login(?: [^\s"]+){0,4}? -p) (?<secret_tool>[^\s"\\]+)"#,
    // A password with a slash, which unlike a port begins with a letter, and PHP's `serialize`.
    r#"|://[\w.-]+:(?<secret_slash>[A-Za-z][^\s"@]*)@|(?i:password|token|secret)";s:\d+:"(?<secret_php>[^"]+)"#,
    // AWS, Google, GitHub, GitLab, npm, Slack, Stripe, Vault, and the `sk-` of several others.
    r"|\b(?:A[KS]IA[0-9A-Z]{16}\b|AIza[\w-]{30,}|gh[pousr]_\w{20,}|github_pat_\w{20,}|glpat-[\w.-]{20,}",
    r"|npm_[[:alnum:]]{30,}|xox[a-z]-[\w-]{10,}|[sr]k_(?:live|test)_\w{10,}|hv[sb]\.[\w-]{20,}|sk-[\w-]{20,})",
    r"|\bstrobe_[0-9a-f]{32,}",
    r"|hooks\.slack\.com/services/(?<secret_hook>[\w/]+)",
    r"|-----BEGIN [A-Z ]*PRIVATE KEY(?: BLOCK)?-----(?:[\w+/=\s\\:,]|-[\w])*(?:-----END [A-Z ]*-----)?",
);

/// The endings of names whose values are credentials, without case and punctuation.
const CREDENTIAL_NAMES: [&str; 24] = [
    "password",
    "passwd",
    "pwd",
    "passphrase",
    "secret",
    "token",
    "apikey",
    "accesskey",
    "secretkey",
    "privatekey",
    "authorization",
    "cookie",
    "credential",
    "credentials",
    "sessionid",
    "accountkey",
    "signingkey",
    "encryptionkey",
    "masterkey",
    "authkey",
    "secretkeybase",
    "passwordconfirmation",
    "passwordhash",
    "passcode",
];
/// `token_type` describes a credential, whereas `cookie_sid` is a part of one.
const DESCRIPTIVE_ENDINGS: [&str; 8] =
    ["_type", "_name", "_count", "_length", "_result", "_status", "_at", "_ms"];

/// These count only as the last word of a name.
const SHORT_CREDENTIAL_NAMES: [&str; 3] = ["pass", "pw", "psk"];
/// None of them is a top-level domain.
const FILE_EXTENSIONS: &str = "png jpg jpeg gif svg webp avif ico css js mjs cjs ts tsx jsx min json xml yml yaml toml \
    html htm txt log csv pdf gz tgz xz zst tar jar deb rpm conf journal tmp bak lock sock";
const UNIT_TYPES: [&str; 8] =
    ["service", "socket", "slice", "scope", "timer", "target", "mount", "device"];
const ADDRESS_BYTES_MAX: usize = 255;
const CARD_DIGITS_MAX: usize = 19;
