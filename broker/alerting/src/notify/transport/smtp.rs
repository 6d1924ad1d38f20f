//! Hands a mail to a server.
//!
//! lettre limits each read, but neither a name lookup nor an answer that comes a byte at a time. So the session
//! has a thread of its own, which the caller leaves behind at the deadline and which then takes no further step.
//!
//! `has_sent` is sequentially consistent. The session sets it before its last look at the clock, and the caller
//! reads it after the deadline, so a mail that may still arrive is never reported as not sent.

use super::tls::{self, MailTls};
use crate::notify::attempt::{SendAttempt, deferred, rejected, unanswered};
use base64::prelude::{BASE64_STANDARD, Engine};
use lettre::Message;
use lettre::transport::smtp::Error as SmtpError;
use lettre::transport::smtp::authentication::{Credentials, Mechanism};
use lettre::transport::smtp::client::SmtpConnection;
use lettre::transport::smtp::commands::{Data, Mail, Rcpt};
use lettre::transport::smtp::extension::{ClientId, Extension, MailParameter};
use std::fmt::Display;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock, mpsc};
use std::time::{Duration, Instant};
use strobe_broker_base::system::clock::monotonic;
use strobe_rules::notification::{DeliveryOutcome, DeliveryStatus};

struct MailSession {
    server: String,
    hello: ClientId,
    security: MailSecurity,
    login: Option<MailLogin>,
    mail: Message,
    deadline: Instant,
    timeout_text: String,
    has_sent: AtomicBool,
    /// Its owners are the sessions that still run.
    _ticket: Arc<()>,
}

enum MailSecurity {
    None,
    StartTls(MailTls),
    Tls(MailTls),
}

struct MailLogin {
    credentials: Credentials,
    /// The argument of `AUTH PLAIN`. lettre's own has no place for `auth_identity`.
    plain: String,
}

pub(crate) fn send(attempt: &SendAttempt<'_>, mail: Message) -> Result<String, DeliveryOutcome> {
    static TICKET: LazyLock<Arc<()>> = LazyLock::new(Arc::default);
    // Sessions that were left behind at their deadline still hold a thread each.
    if SESSIONS_MAX < Arc::strong_count(&TICKET) {
        return Err(deferred(format!(
            "{SESSIONS_MAX} earlier emails are still waiting for their servers"
        )));
    }
    let session = Arc::new(MailSession {
        server: attempt.settings.text("smarthost").to_owned(),
        hello: ClientId::Domain(attempt.settings.text("hello").replace(char::is_control, "")),
        security: security_of(attempt)?,
        login: login_of(attempt)?,
        mail,
        deadline: attempt.deadline,
        timeout_text: attempt.timeout_text(),
        has_sent: AtomicBool::new(false),
        _ticket: Arc::clone(&TICKET),
    });

    let (results, result) = mpsc::channel();
    let running = Arc::clone(&session);
    let thread = std::thread::Builder::new().name("mail".to_owned()).spawn(move || {
        match running.connect() {
            Ok(mut connection) => {
                // The result goes first: the answer to QUIT changes nothing, and may never come.
                let _ = results.send(running.deliver(&mut connection));
                connection.abort();
            }
            Err(failure) => drop(results.send(Err(failure))),
        }
    });
    thread.map_err(|why| deferred(format!("cannot start a thread: {why}")))?;
    result
        .recv_timeout(attempt.time_left())
        .unwrap_or_else(|_| Err(session.broken(&session.timeout_text)))
}

impl MailSession {
    fn connect(&self) -> Result<SmtpConnection, DeliveryOutcome> {
        let tls = match &self.security {
            MailSecurity::Tls(tls) => Some(&tls.parameters),
            MailSecurity::StartTls(_) | MailSecurity::None => None,
        };
        SmtpConnection::connect(&self.server, Some(self.time_left()?), &self.hello, tls, None)
            .map_err(|error| self.judge(&error))
    }

    fn deliver(&self, connection: &mut SmtpConnection) -> Result<String, DeliveryOutcome> {
        if let MailSecurity::StartTls(tls) = &self.security {
            if !connection.can_starttls() {
                return Err(deferred(
                    "the server does not offer STARTTLS; turn off `require_tls` to send without it",
                ));
            }
            connection
                .starttls(&tls.parameters, &self.hello)
                .map_err(|error| self.judge(&error))?;
        }
        if let MailSecurity::StartTls(tls) | MailSecurity::Tls(tls) = &self.security {
            tls.verify(connection)?;
        }
        self.log_in(connection)?;

        let envelope = self.mail.envelope();
        let is_ascii = envelope
            .to()
            .iter()
            .chain(envelope.from())
            .all(|address| address.to_string().is_ascii());
        // Addresses beyond ASCII have to be announced (RFC 6531). A server that does not know how would refuse
        // the whole mail for it, and not just those addresses.
        let announces =
            !is_ascii && connection.server_info().supports_feature(Extension::SmtpUtfEight);
        let options = if announces { vec![MailParameter::SmtpUtfEight] } else { Vec::new() };
        self.command(connection, Mail::new(envelope.from().cloned(), options))?;

        // One address that no longer exists must not keep the alert from the others.
        let mut refusals = Vec::new();
        for address in envelope.to() {
            match self.command(connection, Rcpt::new(address.clone(), Vec::new())) {
                Err(failure) if failure.status == DeliveryStatus::Rejected => {
                    refusals.push(format!("not sent to {address}: {}", failure.answer));
                }
                other => other?,
            }
        }
        if refusals.len() == envelope.to().len() {
            return Err(rejected(refusals.join("; ")));
        }

        self.command(connection, Data)?;
        // The flag is set before the clock is read, so a mail that may arrive never counts as unsent.
        self.has_sent.store(true, Ordering::SeqCst);
        self.time_left()?;
        let response =
            connection.message(&self.mail.formatted()).map_err(|error| self.judge(&error))?;
        let answer = format!("{} {}", response.code(), response.first_line().unwrap_or_default());
        Ok([vec![answer], refusals].concat().join("; "))
    }

    fn log_in(&self, connection: &mut SmtpConnection) -> Result<(), DeliveryOutcome> {
        let offered =
            connection.server_info().get_auth_mechanism(&[Mechanism::Plain, Mechanism::Login]);
        match (&self.login, offered) {
            (Some(login), Some(Mechanism::Plain)) => {
                self.command(connection, format!("AUTH PLAIN {}\r\n", login.plain))
            }
            (Some(login), Some(other)) => connection
                .auth(&[other], &login.credentials)
                .map(drop)
                .map_err(|error| self.judge(&error)),
            // A relay that offers no login may need none, and says so itself if it does.
            _ => Ok(()),
        }
    }

    fn command(
        &self,
        connection: &mut SmtpConnection,
        line: impl Display,
    ) -> Result<(), DeliveryOutcome> {
        // After the deadline the caller has reported a failure, so the session must not go on.
        self.time_left()?;
        connection.command(line).map(drop).map_err(|error| self.judge(&error))
    }

    fn time_left(&self) -> Result<Duration, DeliveryOutcome> {
        self.deadline
            .checked_duration_since(monotonic())
            .ok_or_else(|| self.broken(&self.timeout_text))
    }

    fn judge(&self, error: &SmtpError) -> DeliveryOutcome {
        if error.is_permanent() {
            rejected(error.to_string())
        } else if error.is_transient() {
            deferred(error.to_string())
        } else {
            // A read that has timed out calls itself "temporarily unavailable".
            self.time_left().err().unwrap_or_else(|| {
                self.broken(&strobe_broker_base::http::client::tls_config::with_advice(error))
            })
        }
    }

    fn broken(&self, reason: &str) -> DeliveryOutcome {
        if self.has_sent.load(Ordering::SeqCst) { unanswered(reason) } else { deferred(reason) }
    }
}

fn security_of(attempt: &SendAttempt<'_>) -> Result<MailSecurity, DeliveryOutcome> {
    let settings = attempt.settings;
    let (host, port) = settings.text("smarthost").rsplit_once(':').unwrap_or_default();
    let parameters = || tls::for_mail(attempt, host.trim_matches(['[', ']']));

    // Port 465 speaks TLS from its first byte (RFC 8314).
    if settings.json("force_implicit_tls").as_bool().unwrap_or(port == "465") {
        parameters().map(MailSecurity::Tls)
    } else if settings.json("require_tls") == false {
        Ok(MailSecurity::None)
    } else {
        parameters().map(MailSecurity::StartTls)
    }
}

fn login_of(attempt: &SendAttempt<'_>) -> Result<Option<MailLogin>, DeliveryOutcome> {
    let Some(user) = attempt.settings.json("auth_username").as_str() else { return Ok(None) };
    let password = attempt.secret_in(attempt.settings, "auth_password")?;
    let plain = BASE64_STANDARD
        .encode([attempt.settings.text("auth_identity"), user, &password].join("\0"));
    // A server that quotes the login does so in Base64, as it was sent.
    attempt.hide(&plain);
    attempt.hide(&BASE64_STANDARD.encode(&password));
    Ok(Some(MailLogin { credentials: Credentials::new(user.to_owned(), password), plain }))
}

const SESSIONS_MAX: usize = 512;
