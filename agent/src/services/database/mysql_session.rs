//! The protocol of MySQL and MariaDB, version 4.1: the login, and text queries. See "Client/Server Protocol" in their manuals.

use super::connection::{AskError, LoginDenial, ServerConnection, ServerStream};
use super::postgres_session::{COLUMNS_MAX, TextRow};
use crate::services::target::{DatabaseTarget, ServerAddress};
use ring::digest::{self, SHA1_FOR_LEGACY_USE_ONLY, SHA256};

pub(super) struct MysqlSession {
    stream: ServerStream,
    sequence: u8,
    pub(super) is_mariadb: bool,
}

#[derive(Default)]
pub(super) struct ResultSet {
    pub(super) columns: Vec<String>,
    pub(super) rows: Vec<TextRow>,
}

pub(super) struct ServerGreeting {
    version: String,
    capabilities: u32,
    challenge: LoginChallenge,
}

struct LoginChallenge {
    plugin: Vec<u8>,
    nonce: Vec<u8>,
}

impl MysqlSession {
    /// Every login is carried to its end, because a server blocks a host that breaks off many.
    pub(super) fn open(target: &DatabaseTarget) -> Result<Self, AskError> {
        let password = target.read_password()?.unwrap_or_default();
        let stream = ServerStream::new(ServerConnection::open(&target.address)?);
        let mut session = Self { stream, sequence: 0, is_mariadb: false };

        let packet = session.receive()?;
        check_login(&packet)?;
        let greeting = parse_greeting(&packet).ok_or(AskError::Malformed)?;
        session.is_mariadb = greeting.version.contains("MariaDB");

        let mut capabilities = CAPABILITIES;
        if let ServerAddress::Named { host, .. } = &target.address
            && greeting.capabilities & TLS != 0
        {
            capabilities |= TLS;
            session.send(&login_header(capabilities))?;
            session.stream = session.stream.into_tls(host)?;
        }

        let proof = greeting.challenge.answer(&password);
        let mut login = login_header(capabilities);
        login.extend(format!("{}\0", target.user_name()).bytes());
        login.push(u8::try_from(proof.len()).unwrap_or_default());
        login.extend([&proof[..], &greeting.challenge.plugin, &[0]].concat());
        session.send(&login)?;
        session.finish_login(target, &password)?;
        Ok(session)
    }

    pub(super) fn begin_exchange(&mut self) {
        self.stream.begin_exchange();
    }

    /// Returns `None` if the statement was refused and the session goes on, as for lack of a privilege.
    pub(super) fn query(&mut self, statement: &str) -> Result<Option<ResultSet>, AskError> {
        self.sequence = 0;
        self.send(&[&[QUERY], statement.as_bytes()].concat())?;
        let mut result = ResultSet::default();
        match self.receive()?.first() {
            Some(&ERROR) => return Ok(None),
            Some(&OK) => return Ok(Some(result)),
            _ => {}
        }

        // The columns come first, and then the rows. Each list ends with a short packet.
        let mut has_columns = false;
        loop {
            let packet = self.receive()?;
            match packet.first() {
                Some(&ERROR) => return Ok(None),
                Some(&END) if packet.len() < END_BYTES_MAX && has_columns => {
                    return Ok(Some(result));
                }
                Some(&END) if packet.len() < END_BYTES_MAX => has_columns = true,
                _ if has_columns && result.rows.len() >= ROWS_MAX => {}
                _ if has_columns => {
                    result.rows.push(parse_row(&packet).ok_or(AskError::Malformed)?);
                }
                _ => {
                    let name = definition_name(&packet).ok_or(AskError::Malformed)?;
                    result.columns.push(name);
                }
            }
        }
    }

    /// Ends the session, so that the server does not log it as aborted.
    pub(super) fn quit(&mut self) {
        self.sequence = 0;
        // The connection may have failed already, and is closed either way.
        drop(self.send(&[QUIT]));
    }

    fn finish_login(&mut self, target: &DatabaseTarget, password: &str) -> Result<(), AskError> {
        loop {
            let packet = self.receive()?;
            check_login(&packet)?;
            match packet.as_slice() {
                [OK, ..] => return Ok(()),
                [END, rest @ ..] => {
                    let mut parts = rest.splitn(2, |byte| *byte == 0);
                    let plugin = parts.next().unwrap_or_default().to_vec();
                    let nonce = parts.next().unwrap_or_default().to_vec();
                    self.send(&LoginChallenge { plugin, nonce }.answer(password))?;
                }
                [MORE, FAST_PATH_PASSED] => {}
                [MORE, NEEDS_PASSWORD] if self.stream.0.get_ref().is_private(&target.address) => {
                    self.send(format!("{password}\0").as_bytes())?;
                }
                // An empty answer makes the server end the login, with a refusal that would mislead.
                _ => {
                    self.send(&[0]).and_then(|()| self.receive())?;
                    return Err(AskError::Denied(LoginDenial::Impossible(NEEDS_TLS.to_owned())));
                }
            }
        }
    }

    fn send(&mut self, body: &[u8]) -> Result<(), AskError> {
        let [low, middle, high, _] = u32::try_from(body.len()).unwrap_or_default().to_le_bytes();
        self.stream.send(&[&[low, middle, high, self.sequence], body].concat())?;
        self.sequence = self.sequence.wrapping_add(1);
        Ok(())
    }

    fn receive(&mut self) -> Result<Vec<u8>, AskError> {
        let [low, middle, high, sequence] = self.stream.receive_array()?;
        self.sequence = sequence.wrapping_add(1);
        self.stream.receive(u32::from_le_bytes([low, middle, high, 0]) as usize)
    }
}

impl LoginChallenge {
    /// Both password plugins mask the password's hash with a hash of the nonce and the stored, double hash.
    fn answer(&self, password: &str) -> Vec<u8> {
        let algorithm = match self.plugin.as_slice() {
            _ if password.is_empty() => return Vec::new(),
            b"mysql_native_password" => &SHA1_FOR_LEGACY_USE_ONLY,
            b"caching_sha2_password" => &SHA256,
            _ => return Vec::new(),
        };
        let hash = |bytes: &[u8]| digest::digest(algorithm, bytes).as_ref().to_vec();
        let once = hash(password.as_bytes());
        let twice = hash(&once);

        let nonce = self.nonce.get(..NONCE_BYTES).unwrap_or_default();
        let parts = if *algorithm == SHA256 { [&twice[..], nonce] } else { [nonce, &twice[..]] };
        once.iter().zip(hash(&parts.concat())).map(|(byte, mask)| byte ^ mask).collect()
    }
}

/// The capabilities, the largest packet, the character set and 23 reserved bytes.
fn login_header(capabilities: u32) -> Vec<u8> {
    [&capabilities.to_le_bytes()[..], &(1_u32 << 24).to_le_bytes(), &[UTF8MB4], &[0; 23]].concat()
}

fn check_login(packet: &[u8]) -> Result<(), AskError> {
    let [ERROR, low, high, rest @ ..] = packet else { return Ok(()) };
    let message = rest.strip_prefix(b"#").and_then(|rest| rest.get(5..)).unwrap_or(rest);
    Err(match u16::from_le_bytes([*low, *high]) {
        TOO_MANY_CONNECTIONS => AskError::Full,
        SHUTTING_DOWN => AskError::Stopping,
        _ => AskError::Denied(LoginDenial::Refused(String::from_utf8_lossy(message).into_owned())),
    })
}

pub(super) fn parse_greeting(packet: &[u8]) -> Option<ServerGreeting> {
    let mut parts = packet.strip_prefix(&[PROTOCOL_VERSION])?.splitn(2, |byte| *byte == 0);
    let version = String::from_utf8_lossy(parts.next()?).into_owned();

    // The fixed part has the connection's id, 8 bytes of the nonce, and the lower capabilities at 13.
    let (fixed, rest) = parts.next()?.split_at_checked(31)?;
    let capabilities = u32::from(u16::from_le_bytes(*fixed.get(13..)?.first_chunk()?));
    let (nonce_end, plugin) = rest.split_at_checked(13)?;
    let challenge = LoginChallenge {
        plugin: plugin.split(|byte| *byte == 0).next()?.to_vec(),
        nonce: [fixed.get(4..12)?, nonce_end].concat(),
    };
    Some(ServerGreeting { version, capabilities, challenge })
}

pub(super) fn parse_row(mut packet: &[u8]) -> Option<TextRow> {
    let mut cells = Vec::new();
    while !packet.is_empty() && cells.len() < COLUMNS_MAX {
        cells.push(take_text(&mut packet)?);
    }
    Some(TextRow(cells))
}

/// A column's definition begins with its catalog, schema, table and original table.
fn definition_name(mut packet: &[u8]) -> Option<String> {
    std::iter::from_fn(|| take_text(&mut packet)).nth(4).map(|name| name.to_ascii_lowercase())
}

fn take_text(rest: &mut &[u8]) -> Option<String> {
    let length = match *rest.split_off_first()? {
        NULL => 0,
        0xfc => usize::from(u16::from_le_bytes(*rest.split_off(..2)?.first_chunk()?)),
        0xfd => {
            rest.split_off(..3)?.iter().rfold(0, |length, byte| length << 8 | usize::from(*byte))
        }
        length => usize::from(length),
    };
    Some(String::from_utf8_lossy(rest.split_off(..length)?).into_owned())
}

const NEEDS_TLS: &str = "offers no TLS, without which this account cannot log in";
const PROTOCOL_VERSION: u8 = 10;
/// `LONG_PASSWORD`, `PROTOCOL_41`, `SECURE_CONNECTION` and `PLUGIN_AUTH`.
const CAPABILITIES: u32 = 1 | 1 << 9 | 1 << 15 | 1 << 19;
const TLS: u32 = 1 << 11;
const UTF8MB4: u8 = 45;
const NONCE_BYTES: usize = 20;
const QUIT: u8 = 1;
const QUERY: u8 = 3;
const OK: u8 = 0;
const MORE: u8 = 1;
const NULL: u8 = 0xfb;
/// It also asks for another login plugin.
const END: u8 = 0xfe;
const ERROR: u8 = 0xff;
const END_BYTES_MAX: usize = 9;
const FAST_PATH_PASSED: u8 = 3;
const NEEDS_PASSWORD: u8 = 4;
const TOO_MANY_CONNECTIONS: u16 = 1040;
const SHUTTING_DOWN: u16 = 1053;
const ROWS_MAX: usize = 64;
