//! HTTP over a Unix socket, as Docker serves its API.

use super::race::{client_error, socket_timeout};
use std::io::{ErrorKind, Read, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;
use ureq::Error;
use ureq::unversioned::transport::{
    Buffers, ConnectionDetails, LazyBuffers, NextTimeout, Transport,
};

#[derive(Debug)]
pub(super) struct UnixTransport {
    stream: UnixStream,
    buffers: LazyBuffers,
}

impl UnixTransport {
    pub(super) fn open(path: &Path, details: &ConnectionDetails<'_>) -> Result<Self, Error> {
        // A blocking connect would wait without a limit while the server's backlog is full.
        let stream = UnixStream::from(mio::net::UnixStream::connect(path)?);
        stream.set_nonblocking(false)?;
        let config = details.config;
        let buffers = LazyBuffers::new(config.input_buffer_size(), config.output_buffer_size());
        Ok(Self { stream, buffers })
    }
}

impl Transport for UnixTransport {
    fn buffers(&mut self) -> &mut dyn Buffers {
        &mut self.buffers
    }

    fn transmit_output(&mut self, amount: usize, timeout: NextTimeout) -> Result<(), Error> {
        self.stream.set_write_timeout(socket_timeout(timeout)?)?;
        let written = self.stream.write_all(&self.buffers.output()[..amount]);
        written.map_err(|why| client_error(why, timeout))
    }

    fn await_input(&mut self, timeout: NextTimeout) -> Result<bool, Error> {
        self.stream.set_read_timeout(socket_timeout(timeout)?)?;
        let len = loop {
            match self.stream.read(self.buffers.input_append_buf()) {
                Err(why) if why.kind() == ErrorKind::Interrupted => {}
                read => break read.map_err(|why| client_error(why, timeout))?,
            }
        };
        self.buffers.input_appended(len);
        Ok(len > 0)
    }

    /// A new connection costs next to nothing, so none is kept.
    fn is_open(&mut self) -> bool {
        false
    }
}
