//! An HTTP proxy that gives host names to servers on loopback, and a TCP relay that delays or drops data.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::thread;

/// Starts a `CONNECT` proxy (RFC 9110, section 9.3.6) that forwards each host name to one server, and returns its
/// address. It runs until the process ends.
pub fn start_tls_proxy(server: SocketAddr) -> SocketAddr {
    start_tls_proxy_by_name(move |_| Some(server))
}

/// Like [`start_tls_proxy`], but `server` resolves each host name. The proxy refuses unknown names.
pub fn start_tls_proxy_by_name(
    server: impl Fn(&str) -> Option<SocketAddr> + Clone + Send + Sync + 'static,
) -> SocketAddr {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let address = listener.local_addr().unwrap();
    thread::spawn(move || {
        for client in listener.incoming() {
            let server = server.clone();
            // The proxy ignores the error of a client that disconnects early.
            thread::spawn(move || client.and_then(|client| serve_tunnel(client, server)));
        }
    });
    address
}

fn serve_tunnel(mut client: TcpStream, server: impl Fn(&str) -> Option<SocketAddr>) -> io::Result<()> {
    let head = BufReader::new(client.try_clone()?).lines();
    let head: Vec<_> = head.take_while(|line| line.as_ref().is_ok_and(|line| !line.is_empty())).collect();
    let [Ok(first), ..] = &head[..] else { return Ok(()) };
    let name = first.strip_prefix("CONNECT ").and_then(|rest| rest.split(':').next());
    let Some(server) = name.and_then(server) else {
        return client.write_all(b"HTTP/1.1 405 Method Not Allowed\r\n\r\n");
    };
    let server = TcpStream::connect(server)?;
    // Nagle's algorithm would delay a message that is written in several parts.
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    client.write_all(b"HTTP/1.1 200 OK\r\n\r\n")?;
    let (mut to_server, mut from_server) = (server.try_clone()?, server);
    let mut from_client = client.try_clone()?;
    thread::spawn(move || {
        let _ = io::copy(&mut from_client, &mut to_server);
        to_server.shutdown(std::net::Shutdown::Write)
    });
    let copied = io::copy(&mut from_server, &mut client);
    client.shutdown(std::net::Shutdown::Both)?;
    copied.map(drop)
}

/// The size of the relay's buffer.
const MAX_PIECE_BYTES: usize = 16 << 10;

/// Starts a TCP relay to a server, and returns its address. It calls `should_deliver` before it forwards each chunk, in
/// both directions, and closes the connection if the result is `false`. It runs until the process ends.
pub fn start_lossy_relay(
    server: SocketAddr,
    should_deliver: impl Fn() -> bool + Send + Sync + 'static,
) -> SocketAddr {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let address = listener.local_addr().unwrap();
    let should_deliver = Arc::new(should_deliver);
    thread::spawn(move || {
        for client in listener.incoming() {
            let should_deliver = should_deliver.clone();
            // If the server is down, the connection of the client is closed.
            thread::spawn(move || {
                let (client, server) = (client?, TcpStream::connect(server)?);
                client.set_nodelay(true)?;
                server.set_nodelay(true)?;
                let (from, to, back) = (client.try_clone()?, server.try_clone()?, should_deliver.clone());
                thread::spawn(move || relay_bytes(from, to, &*should_deliver));
                relay_bytes(server, client, &*back)
            });
        }
    });
    address
}

fn relay_bytes(mut from: TcpStream, mut to: TcpStream, should_deliver: &dyn Fn() -> bool) -> io::Result<()> {
    let mut piece = vec![0; MAX_PIECE_BYTES];
    loop {
        let carried = match from.read(&mut piece)? {
            0 => return to.shutdown(Shutdown::Write),
            read if should_deliver() => to.write_all(&piece[..read]),
            _ => Err(io::ErrorKind::ConnectionReset.into()),
        };
        if carried.is_err() {
            from.shutdown(Shutdown::Both)?;
            return to.shutdown(Shutdown::Both);
        }
    }
}
