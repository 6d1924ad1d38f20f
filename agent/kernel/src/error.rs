//! Why the program ends.

use std::error::Error;
use std::io;

/// Any error of this program.
#[derive(Debug, thiserror::Error)]
pub(crate) enum KernelError {
    #[error("{0}; see --help")]
    Usage(String),
    #[error("missing {0}; start strobe-kernel.service, or grant CAP_BPF and CAP_PERFMON")]
    Capabilities(String),
    #[error(
        "cannot use the kernel's BTF in /sys/kernel/btf/vmlinux: {0}; it needs CONFIG_DEBUG_INFO_BTF=y"
    )]
    Btf(String),
    #[error(
        "eBPF is not permitted here: {0}; the capabilities must be those of the host's user namespace, \
         and seccomp, SELinux and lockdown must allow it"
    )]
    Forbidden(String),
    #[error(
        "the kernel refused the probes, which need Linux 5.15 or newer with CONFIG_FAIR_GROUP_SCHED=y: {0}"
    )]
    Unsupported(String),
    #[error("cannot {action}: {source}")]
    Io { action: String, source: io::Error },
}

impl KernelError {
    /// Classifies an error of the loader.
    pub(crate) fn of_loader(error: impl Error + 'static) -> Self {
        let causes = std::iter::successors(Some(&error as &dyn Error), |&cause| cause.source());
        let system_error = causes.clone().find_map(|cause| cause.downcast_ref::<io::Error>());

        // The verifier's log lists every instruction, and ends with its reason.
        let text = causes.fold(error.to_string(), |text, cause| {
            if text.contains(&cause.to_string()) { text } else { format!("{text}: {cause}") }
        });
        let skipped = text.lines().count().saturating_sub(MESSAGE_LINES_MAX);
        let text = text.lines().skip(skipped).collect::<Vec<_>>().join("\n");
        match system_error.and_then(io::Error::raw_os_error) {
            Some(libc::EPERM) => Self::Forbidden(text),
            Some(libc::ENOMEM | libc::EMFILE | libc::ENFILE) => {
                failed_to("load the probes")(io::Error::other(text))
            }
            _ => Self::Unsupported(text),
        }
    }

    pub(crate) fn exit_status(&self) -> u8 {
        match self {
            Self::Io { .. } => 1,
            Self::Usage(_) => 2,
            Self::Capabilities(_) | Self::Btf(_) | Self::Forbidden(_) | Self::Unsupported(_) => {
                NO_RESTART_STATUS
            }
        }
    }
}

/// Returns a function that says of an error what was being done.
pub(crate) fn failed_to<E: Into<io::Error>>(action: &str) -> impl Fn(E) -> KernelError {
    move |source| KernelError::Io { action: action.to_owned(), source: source.into() }
}

/// `EX_CONFIG`, after which the systemd unit is not restarted.
const NO_RESTART_STATUS: u8 = 78;
const MESSAGE_LINES_MAX: usize = 12;
