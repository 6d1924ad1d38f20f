//! The extra steps in the start of a broker that finds its cluster by itself: with `broker.seeds`, or after a restore.

use crate::api::services::Services;
use crate::sessions::run::network::NetworkSocket;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use strobe_broker_base::cluster::keys::FormationSettings;
use strobe_broker_base::cluster::run::formation::{FoundPlace, WaitingListener, find_place};
use strobe_broker_base::cluster::run::reformation::{FormerMember, find_former_place};
use strobe_broker_base::cluster::run::{PlaneHandle, RAFT_FILE};
use strobe_broker_base::cluster::secret::ClusterSecret;
use strobe_broker_base::http::account::{AccountRecord, AccountRole};
use strobe_broker_base::http::error::ServiceError;
use strobe_broker_base::parts::BrokerParts;
use strobe_broker_base::settings::config::BrokerConfig;
use strobe_broker_base::storage::state_dir;
use strobe_broker_base::system::clock::wall_s;
use strobe_broker_base::system::error::BrokerError;
use strobe_broker_base::system::threads::{StopFlag, lock};
use strobe_broker_copies::note_new_cluster;
use strobe_broker_operations::restore::folders::authority_id;
use strobe_broker_operations::restore::{self, plan};
use strobe_cluster::kinds::grants::{HostTerms, ReusableToken};
use strobe_cluster::kinds::members::MemberStage;
use strobe_wire::ids::HostId;
use strobe_wire::link::{LinkSocket, QuicLink};
use strobe_wire::pki::{CertificateAuthority, CertificateRole, CertificateSubject, TlsIdentity};

type OpenLink<'a> = &'a dyn Fn(&LinkSocket, TlsIdentity) -> Result<QuicLink, BrokerError>;

/// Call [`Self::enter_cluster`] before the stores are opened, and [`Self::watch_readiness`] once the services exist.
pub(super) struct SeededStart {
    settings: FormationSettings,
    secret: ClusterSecret,
}

impl SeededStart {
    pub(super) fn of(config: &BrokerConfig) -> Result<Option<Self>, BrokerError> {
        let Some(settings) =
            FormationSettings::of(&config.settings).expect("checked with the config")
        else {
            return Ok(None);
        };
        let Some(secret_dir) = &settings.secret_dir else { return Ok(None) };
        let secret =
            ClusterSecret::read(secret_dir).map_err(BrokerError::io("use the cluster secret"))?;
        Ok(Some(Self { settings, secret }))
    }

    pub(super) fn enter_cluster(
        &self,
        config: &BrokerConfig,
        open_link: OpenLink<'_>,
    ) -> Result<(), BrokerError> {
        let authority = &self.secret.authority;
        let ca_dir = config.dir.join("ca");
        if ["store", RAFT_FILE].iter().any(|name| config.dir.join(name).exists()) {
            return match CertificateAuthority::load(&ca_dir)? {
                Some(own) if own.fingerprint() == authority.fingerprint() => Ok(()),
                Some(_) => Err(BrokerError::io("use the cluster secret")(io::Error::other(
                    OTHER_AUTHORITY,
                ))),
                None => Ok(authority.save(&ca_dir)?),
            };
        }
        authority.save(&ca_dir)?;

        let own_id = authority_id(authority);
        let check_founding = |stopping: &StopFlag| {
            restore::check_founding(config, &self.settings, &own_id, stopping)
        };
        listen_during(config, authority, open_link, |listener| {
            let place = find_place(&self.settings, authority, listener, &check_founding)?;
            if matches!(place, FoundPlace::Founder { .. }) {
                note_new_cluster(&config.dir)?;
            }
            place.save(&config.dir)
        })
    }

    /// A broker stays ready once it was. Without a quorum it still answers, which is when people need it most.
    pub(super) fn watch_readiness(
        self,
        parts: &BrokerParts,
        services: Arc<Services>,
    ) -> Result<(), BrokerError> {
        *lock(&services.operations.health.unready) = Some(CATCHING_UP.to_owned());
        let plane = Arc::clone(&parts.plane);
        let stopping = parts.threads.stop_flag();
        parts.threads.spawn("strobe-ready", move || {
            while !stopping.is_set() {
                let outcome =
                    check_membership(&plane).and_then(|()| self.register_secret(&services));
                let mut unready = lock(&services.operations.health.unready);
                let Err(why) = outcome else { return *unready = None };
                if !why.is_temporary() && unready.as_ref() != Some(&why.message) {
                    log::error!("not ready: {why}");
                }
                *unready = Some(why.message);
                drop(unready);
                std::thread::park_timeout(CHECK_EVERY);
            }
        })
    }

    /// Each broker tries this, since the founder may have died first.
    fn register_secret(&self, services: &Services) -> Result<(), ServiceError> {
        if let Some(token) = &self.secret.agent_token {
            let terms = HostTerms {
                ephemeral_ms: self.settings.ephemeral_ms.map(u64::cast_signed),
                ..HostTerms::default()
            };
            services
                .hosts
                .grants
                .register(token, ReusableToken { terms, ..ReusableToken::default() })?;
        }

        let access = &services.access;
        access.auth.refresh()?;
        if let Some(password) = &self.secret.admin_password
            && let Some(token) =
                access.auth.setup_token().filter(|_| access.auth.directory().setup_round == 0)
        {
            let hash = access
                .accounts
                .hash_password(password)
                .map_err(|why| ServiceError::invalid(format!("admin-password: {why}")))?;
            let admin = AccountRecord {
                hash: Some(hash),
                ..AccountRecord::new("admin", AccountRole::Administrator)
            };
            if let Err(why) = access.accounts.add_by_link(&token, &admin) {
                // Another broker may have been quicker, while this one hashed the password.
                access.auth.refresh()?;
                return if access.auth.setup_token().is_none() { Ok(()) } else { Err(why) };
            }
            log::warn!("created the user admin, with the password in the cluster secret");
        }
        Ok(())
    }
}

/// Has a member that was restored as a replacement form its cluster again. Call it before the stores are opened.
pub(super) fn reenter_cluster(
    config: &BrokerConfig,
    open_link: OpenLink<'_>,
) -> Result<(), BrokerError> {
    let Some(former) =
        plan::read(&config.dir).map_err(BrokerError::io("read the plan of the restore"))?
    else {
        return Ok(());
    };
    let formation = FormationSettings::of(&config.settings).expect("checked with the config");
    if formation.is_none() {
        check_old_address(config, &former).map_err(BrokerError::io("enter the cluster"))?;
    }

    let authority = state_dir::authority(&config.dir, wall_s())?;
    listen_during(config, &authority, open_link, |listener| {
        plan::complete(
            &config.dir,
            &find_former_place(&former, formation.as_ref(), &authority, listener)?,
        )
    })
}

/// Fails if the others would look for this broker where it plainly is not. A name, or a forwarded port, may still fit.
fn check_old_address(config: &BrokerConfig, former: &FormerMember) -> io::Result<()> {
    let (address, listen) = (&former.addresses[&former.id], config.listen);
    if address.parse::<SocketAddr>().is_ok_and(|old| !listen.ip().is_unspecified() && old != listen)
    {
        return Err(io::Error::other(format!(
            "this broker was at {address}, but listens on {listen}. For new addresses, start all brokers with --restore, \
             --seeds and --broker-name"
        )));
    }
    Ok(())
}

fn listen_during(
    config: &BrokerConfig,
    authority: &CertificateAuthority,
    open_link: OpenLink<'_>,
    enter: impl FnOnce(WaitingListener<'_>) -> io::Result<()>,
) -> Result<(), BrokerError> {
    let mut socket = NetworkSocket::bind(config.listen)?.socket;
    let subject = CertificateSubject { role: CertificateRole::Broker, host: HostId(0) };
    let mut link = open_link(&socket, authority.issue(&subject, wall_s(), WAIT_S_MAX)?)?;
    enter(WaitingListener { socket: &mut socket, link: &mut link })
        .map_err(BrokerError::io("enter the cluster"))
}

fn check_membership(plane: &PlaneHandle) -> Result<(), ServiceError> {
    if !plane.is_clustered() {
        return Err(ServiceError::refused(
            "this broker has data but no cluster; run `strobe cluster join`, or empty its directory",
        ));
    }
    if plane.report()?.left {
        return Err(ServiceError::refused(
            "this broker has left the cluster; empty its directory to join again",
        ));
    }

    plane.confirmed_read(|_| ())?;
    let report = plane.report()?;
    let is_up = report
        .members
        .iter()
        .any(|it| it.id == report.me && !it.down && it.stage != MemberStage::Learner);
    if is_up && report.voters.contains(&report.me) {
        Ok(())
    } else {
        Err(ServiceError::unavailable(CATCHING_UP))
    }
}

const CATCHING_UP: &str = "this broker is catching up with its cluster";
const OTHER_AUTHORITY: &str = "the state directory was made with another certificate authority; restore the secret that it was made with";
const CHECK_EVERY: Duration = Duration::from_millis(200);
/// The life of the certificate with which an empty broker answers.
const WAIT_S_MAX: u64 = 365 * 86_400;
