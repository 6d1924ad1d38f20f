//! The server over real sockets. The test that lowers the file limit of its process is a program of its own.

mod broker;
mod door;
mod tls;
