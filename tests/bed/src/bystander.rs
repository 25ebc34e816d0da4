//! Addresses that a client must not or cannot reach. The test owns them, so a broken guard contacts no other program.

use std::net::Ipv4Addr;

use tokio::net::TcpSocket;

use crate::{Registry, RegistryOptions};

/// A server that no client may contact.
pub struct Bystander(Registry);

impl Bystander {
    pub fn start() -> Self {
        Self(Registry::start(RegistryOptions::default()))
    }

    /// Its loopback address and port.
    pub fn host(&self) -> String {
        self.0.host()
    }

    /// Another address of this server. For guards, it is not loopback, but reserved, like a cloud's metadata service.
    pub fn reserved_host(&self) -> String {
        self.host().replace("127.0.0.1", "0.0.0.0")
    }

    #[track_caller]
    pub fn assert_not_contacted(&self) {
        assert_eq!(self.0.connections(), 0, "a client has contacted {}", self.host());
    }
}

/// A port that refuses connections. Its socket does not listen, but keeps the port from other programs.
pub struct ClosedPort(TcpSocket);

impl ClosedPort {
    pub fn reserve() -> Self {
        let socket = TcpSocket::new_v4().expect("a socket is available");
        socket.bind((Ipv4Addr::LOCALHOST, 0).into()).expect("loopback has a free port");
        Self(socket)
    }

    /// Its loopback address and port.
    pub fn host(&self) -> String {
        self.0.local_addr().expect("the socket is bound").to_string()
    }
}
