//! PostgreSQL's protocol, version 3.0: the login, and simple queries. See "Frontend/Backend Protocol" in its manual.

use super::connection::{AskError, LoginDenial, ServerConnection, ServerStream};
use crate::services::target::{DatabaseTarget, ServerAddress};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use md5::{Digest, Md5};
use ring::{digest, hmac, pbkdf2};
use std::num::NonZeroU32;

pub(super) struct PostgresSession {
    stream: ServerStream,
}

/// A row as text. `NULL` is empty.
pub(super) struct TextRow(pub(super) Vec<String>);

struct BackendMessage {
    tag: u8,
    body: Vec<u8>,
}

#[derive(Debug, Default)]
pub(super) struct BackendError {
    is_fatal: bool,
    code: String,
    message: String,
}

impl PostgresSession {
    pub(super) fn open(target: &DatabaseTarget) -> Result<Self, AskError> {
        let mut stream = ServerStream::new(ServerConnection::open(&target.address)?);
        if let ServerAddress::Named { host, .. } = &target.address {
            stream.send(&with_length(&TLS_REQUEST.to_be_bytes()))?;
            stream = match stream.receive_array()? {
                [b'S'] => stream.into_tls(host)?,
                [b'N'] => stream,
                _ => return Err(AskError::Malformed),
            };
        }

        let user = target.user_name();
        let database = target.database.as_deref().unwrap_or("postgres");
        let parameters = format!("user\0{user}\0database\0{database}\0{PARAMETERS}\0");
        stream.send(&with_length(&[&VERSION.to_be_bytes(), parameters.as_bytes()].concat()))?;

        let mut session = Self { stream };
        loop {
            let BackendMessage { tag, body } = session.receive()?;
            match tag {
                b'R' => session.authenticate(&body, target, &user)?,
                b'E' => return Err(parse_error(&body).into()),
                b'Z' => return Ok(session),
                _ => {}
            }
        }
    }

    pub(super) fn begin_exchange(&mut self) {
        self.stream.begin_exchange();
    }

    /// Returns no rows if the statement has failed and the session goes on, as after its timeout.
    pub(super) fn query(&mut self, statement: &str) -> Result<Vec<TextRow>, AskError> {
        self.send(b'Q', &[statement.as_bytes(), &[0]].concat())?;
        let mut rows = Vec::new();
        loop {
            let BackendMessage { tag, body } = self.receive()?;
            match tag {
                b'D' if rows.len() < ROWS_MAX => {
                    rows.push(parse_row(&body).ok_or(AskError::Malformed)?);
                }
                b'E' => {
                    let error = parse_error(&body);
                    if error.is_fatal {
                        return Err(AskError::Closed);
                    }
                    log::debug!("a query of PostgreSQL has failed: {:?}", error.message);
                    rows.clear();
                }
                b'Z' => return Ok(rows),
                _ => {}
            }
        }
    }

    fn authenticate(
        &mut self,
        request: &[u8],
        target: &DatabaseTarget,
        user: &str,
    ) -> Result<(), AskError> {
        let (method, rest) = request.split_first_chunk().ok_or(AskError::Malformed)?;
        let method = u32::from_be_bytes(*method);
        if matches!(method, ACCEPTED | SASL_FINAL) {
            return Ok(());
        }

        let password =
            target.read_password()?.ok_or(AskError::Denied(LoginDenial::NeedsPassword))?;
        match method {
            CLEARTEXT if self.stream.0.get_ref().is_private(&target.address) => {
                self.send(b'p', format!("{password}\0").as_bytes())
            }
            MD5 => {
                let stored = format!("{:x}", Md5::digest(format!("{password}{user}")));
                let salted = Md5::digest([stored.as_bytes(), rest].concat());
                self.send(b'p', format!("md5{salted:x}\0").as_bytes())
            }
            SASL => self.prove_by_scram(&password),
            _ => Err(AskError::Denied(LoginDenial::Impossible(UNSUPPORTED.to_owned()))),
        }
    }

    /// SCRAM-SHA-256 without channel binding (RFC 5802).
    fn prove_by_scram(&mut self, password: &str) -> Result<(), AskError> {
        let mut random = [0; 18];
        getrandom::fill(&mut random).map_err(|_| AskError::Closed)?;
        let own_nonce = STANDARD.encode(random);
        let first = format!("n=,r={own_nonce}");
        let length = u32::try_from(first.len() + 3).unwrap_or_default().to_be_bytes();
        self.send(b'p', &[b"SCRAM-SHA-256\0", &length[..], b"n,,", first.as_bytes()].concat())?;

        let reply = self.receive()?;
        if reply.tag == b'E' {
            return Err(parse_error(&reply.body).into());
        }
        let challenge = String::from_utf8_lossy(reply.body.get(4..).unwrap_or_default());
        let field = |key| challenge.split(',').find_map(|field| field.strip_prefix(key));
        let nonce = field("r=").filter(|nonce| nonce.starts_with(&own_nonce));
        let salt = field("s=").and_then(|salt| STANDARD.decode(salt).ok());
        let rounds = field("i=").and_then(|count| count.parse::<NonZeroU32>().ok());
        let rounds = rounds.filter(|rounds| rounds.get() <= SCRAM_ROUNDS_MAX);
        let (Some(nonce), Some(salt), Some(rounds)) = (nonce, salt, rounds) else {
            return Err(AskError::Malformed);
        };

        let mut salted = [0; 32];
        pbkdf2::derive(pbkdf2::PBKDF2_HMAC_SHA256, rounds, &salt, password.as_bytes(), &mut salted);
        let sign =
            |key: &[u8], text: &[u8]| hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), text);
        let client_key = sign(&salted, b"Client Key");
        let stored_key = digest::digest(&digest::SHA256, client_key.as_ref());

        let last = format!("c=biws,r={nonce}");
        let signature = sign(stored_key.as_ref(), format!("{first},{challenge},{last}").as_bytes());
        let proof = client_key.as_ref().iter().zip(signature.as_ref()).map(|(a, b)| a ^ b);
        let proof = STANDARD.encode(proof.collect::<Vec<_>>());
        self.send(b'p', format!("{last},p={proof}").as_bytes())
    }

    fn send(&mut self, tag: u8, body: &[u8]) -> Result<(), AskError> {
        self.stream.send(&[&[tag], &with_length(body)[..]].concat())
    }

    fn receive(&mut self) -> Result<BackendMessage, AskError> {
        let [tag, length @ ..] = self.stream.receive_array::<5>()?;
        let length = u32::from_be_bytes(length).checked_sub(4).ok_or(AskError::Malformed)?;
        Ok(BackendMessage { tag, body: self.stream.receive(length as usize)? })
    }
}

impl Drop for PostgresSession {
    fn drop(&mut self) {
        // Without this message, the server may log an unexpected end. It cannot matter if that fails.
        drop(self.send(b'X', &[]));
    }
}

impl From<BackendError> for AskError {
    fn from(error: BackendError) -> Self {
        match error.code.as_str() {
            "53300" => Self::Full,
            // Starting, recovering and stopping share this code. In another language, only the process tells them apart.
            "57P03" if error.message.contains("shutting down") => Self::Stopping,
            code if code.starts_with("28") || matches!(code, "3D000" | "42501") => {
                Self::Denied(LoginDenial::Refused(error.message))
            }
            _ => Self::Unavailable,
        }
    }
}

/// Prefixes a body with its length, which counts itself.
fn with_length(body: &[u8]) -> Vec<u8> {
    [&u32::try_from(body.len() + 4).unwrap_or_default().to_be_bytes(), body].concat()
}

pub(super) fn parse_row(body: &[u8]) -> Option<TextRow> {
    let mut rest = body.get(2..)?;
    let mut cells = Vec::new();
    while let Some((length, after)) = rest.split_first_chunk()
        && cells.len() < COLUMNS_MAX
    {
        // NULL has the length -1.
        let length = usize::try_from(i32::from_be_bytes(*length)).unwrap_or(0);
        let (cell, after) = after.split_at_checked(length)?;
        cells.push(String::from_utf8_lossy(cell).into_owned());
        rest = after;
    }
    Some(TextRow(cells))
}

pub(super) fn parse_error(body: &[u8]) -> BackendError {
    let mut error = BackendError::default();
    for (key, value) in body.split(|byte| *byte == 0).filter_map(<[u8]>::split_first) {
        let text = String::from_utf8_lossy(value).into_owned();
        match key {
            b'V' => error.is_fatal = text != "ERROR",
            b'C' => error.code = text,
            b'M' => error.message = text,
            _ => {}
        }
    }
    error
}

const VERSION: u32 = 3 << 16;
const TLS_REQUEST: u32 = 80_877_103;
/// A catalog that is locked must not make the agent's own queries pile up.
const PARAMETERS: &str =
    "application_name\0strobe\0client_encoding\0UTF8\0statement_timeout\x002000\0";
const ACCEPTED: u32 = 0;
const CLEARTEXT: u32 = 3;
const MD5: u32 = 5;
const SASL: u32 = 10;
const SASL_FINAL: u32 = 12;
const UNSUPPORTED: &str = "asks for a login other than by SCRAM, MD5, or a password over TLS";
const SCRAM_ROUNDS_MAX: u32 = 1_000_000;
const ROWS_MAX: usize = 400;
pub(super) const COLUMNS_MAX: usize = 100;
