//! Tests of the running input, on sockets of their own.

mod limits;
mod senders;

use super::config::{SyslogAddress, SyslogConfig};
use super::tls::SyslogTlsFiles;
use crate::logs::record_sink::{RecordSink, RunningInput, wait_until};
use std::io::Write;
use std::net::{SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::path::Path;
use strobe_log_pipeline::PipelineOptions;
use strobe_test_support::TestDir;

fn config(addresses: &[SyslogAddress]) -> SyslogConfig {
    SyslogConfig {
        addresses: addresses.to_vec(),
        tls: SyslogTlsFiles::default(),
        pipeline: PipelineOptions::default(),
        spool_bytes_max: 1 << 20,
        streams_max: 100,
    }
}

fn start(dir: &Path, config: &SyslogConfig) -> RunningInput {
    RunningInput::start(dir, |context| super::start(config, context))
}

/// Returns an address whose port is free for both TCP and UDP.
fn free_address() -> SocketAddr {
    let mut addresses =
        std::iter::repeat_with(|| TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap());
    addresses.find(|address| UdpSocket::bind(address).is_ok()).unwrap()
}

fn send_tcp(address: SocketAddr, text: &str) {
    TcpStream::connect(address).unwrap().write_all(text.as_bytes()).unwrap();
}

#[test]
fn addresses_have_default_ports_and_errors_show_the_forms() {
    let shown = |text| SyslogAddress::parse(text).map(|address| address.to_string());
    assert_eq!(shown("udp://:5514").unwrap(), "udp://0.0.0.0:5514");
    assert_eq!(shown("tls://[::1]").unwrap(), "tls://[::1]:6514");
    assert_eq!(shown("tcp://localhost").unwrap(), "tcp://127.0.0.1:514");
    assert!(shown("unix://log").unwrap_err().ends_with("unix:///PATH"));
}
