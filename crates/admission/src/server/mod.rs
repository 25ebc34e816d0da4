//! An HTTP/1.1 and HTTP/2 server, with or without TLS. The size and duration of requests are limited.

mod client_queue;
mod clients;
mod identity;

use std::convert::Infallible;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use client_queue::{QueueTicket, WaitingClients};
use clients::AnyClientCertVerifier;
use futures_util::future::BoxFuture;
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode, Version, header};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto::Builder;
use hyper_util::server::graceful::{GracefulShutdown, Watcher};
pub(crate) use identity::ReplicaKey;
pub use identity::ServerIdentity;
use quorate_system::sync::lock;
use quorate_types::error::Error;
use rustls::ServerConfig;
use serde_json::Value;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Notify, Semaphore};
use tokio_rustls::TlsAcceptor;

/// The most bytes of a request body. The API server sends an object and its previous version, each at most 3
/// MiB in etcd.
const MAX_BODY_BYTES: usize = 16 << 20;
/// The most bytes of the head of an HTTP/1.1 request.
const MAX_HEAD_BYTES: usize = 64 << 10;
/// The most concurrent requests on an HTTP/2 connection.
const MAX_HTTP2_STREAMS: u32 = 250;
/// The timeout for a TLS handshake, and for the body of a request.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(10);
/// A connection without a complete request is closed after this. API servers close theirs after 90 seconds.
const IDLE_TIMEOUT: Duration = Duration::from_secs(120);
/// While all connections are in use, one is closed after each interval.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// A request.
#[derive(Debug)]
pub struct ServerRequest {
    /// The HTTP method.
    pub method: Method,
    /// The path without the query.
    pub path: String,
    /// The part of the URL after the `?`.
    pub query: String,
    /// The body.
    pub body: Bytes,
    /// Whether the client is another replica of this server.
    pub by_twin: bool,
}

/// A response.
#[derive(Debug)]
pub struct ServerResponse {
    /// The HTTP status.
    pub status: StatusCode,
    /// The `Content-Type` header.
    pub media_type: &'static str,
    /// The body.
    pub body: Vec<u8>,
}

impl ServerResponse {
    /// A plain text response. A newline is added.
    pub fn text(status: StatusCode, text: impl Into<String>) -> Self {
        Self { status, media_type: "text/plain; charset=utf-8", body: (text.into() + "\n").into_bytes() }
    }

    /// A JSON response with status 200.
    pub fn json(document: &Value) -> Self {
        let body = document.to_string().into_bytes();
        Self { status: StatusCode::OK, media_type: "application/json", body }
    }
}

/// The function that answers requests.
pub type RequestHandler = Arc<dyn Fn(ServerRequest) -> BoxFuture<'static, ServerResponse> + Send + Sync>;

/// A socket for an address. `0.0.0.0` and `[::]` stand for all addresses of this machine: some Pods only have an IPv6
/// address, others none.
async fn bind_listener(address: SocketAddr) -> std::io::Result<TcpListener> {
    if !address.ip().is_unspecified() {
        return TcpListener::bind(address).await;
    }
    match TcpListener::bind((Ipv6Addr::UNSPECIFIED, address.port())).await {
        Ok(listener) => Ok(listener),
        Err(_) => TcpListener::bind((Ipv4Addr::UNSPECIFIED, address.port())).await,
    }
}

fn build_tls_acceptor(identity: Arc<ServerIdentity>) -> TlsAcceptor {
    let clients = AnyClientCertVerifier { provider: Arc::new(quorate_clients::new_tls_provider()) };
    #[allow(deprecated, reason = "it takes the provider that `quorate::init` or its caller has installed")]
    let mut config =
        ServerConfig::builder().with_client_cert_verifier(Arc::new(clients)).with_cert_resolver(identity);
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    TlsAcceptor::from(Arc::new(config))
}

/// A listening server.
pub struct HttpServer {
    listener: TcpListener,
    tls: Option<(TlsAcceptor, Arc<ServerIdentity>)>,
    limits: HttpServerLimits,
}

/// Limits for all clients together.
#[derive(Clone, Copy)]
struct HttpServerLimits {
    max_connections: usize,
    /// The most bytes of incomplete requests.
    max_incomplete_bytes: usize,
}

impl HttpServerLimits {
    /// Some systems only allow 1,024 open files per process.
    const DEFAULT: Self = Self { max_connections: 500, max_incomplete_bytes: 128 << 20 };
}

impl HttpServer {
    /// Listens on `address`, with TLS if there is an identity.
    ///
    /// # Errors
    /// When the address cannot be used.
    pub async fn listen(address: SocketAddr, identity: Option<Arc<ServerIdentity>>) -> Result<Self, Error> {
        let listener = bind_listener(address).await.map_err(|error| {
            Error::invalid_request(format!("cannot listen on {address}")).caused_by(error)
        })?;

        let tls = identity.map(|identity| (build_tls_acceptor(identity.clone()), identity));
        Ok(Self { listener, tls, limits: HttpServerLimits::DEFAULT })
    }

    /// The address of the server. If port 0 was given, this has the port that the system chose.
    ///
    /// # Errors
    /// When the socket is closed.
    pub fn local_address(&self) -> std::io::Result<SocketAddr> {
        self.listener.local_addr()
    }

    /// Serves requests until `end`. Then it finishes the requests in progress, for at most `grace`.
    ///
    /// If all connections are in use, the one that has waited longest for a complete request is closed.
    pub async fn serve(self, handler: RequestHandler, end: impl Future<Output = ()>, grace: Duration) {
        self.serve_with_notice(handler, end, Duration::ZERO, grace).await;
    }

    /// Like [`Self::serve`], but goes on for the time of `notice` after `end`, and meanwhile ends each connection with its
    /// next response. The API server reuses its connections, and denies a Pod if one is closed while it sends a request.
    pub(crate) async fn serve_with_notice(
        self,
        handler: RequestHandler,
        end: impl Future<Output = ()>,
        notice: Duration,
        grace: Duration,
    ) {
        let is_ending = Arc::new(AtomicBool::new(false));
        let end = async {
            end.await;
            is_ending.store(true, Ordering::Relaxed);
            tokio::time::sleep(notice).await;
        };
        let connection_permits = Arc::new(Semaphore::new(self.limits.max_connections));
        let idle = WaitingClients::new(usize::MAX);
        let bodies = WaitingClients::new(self.limits.max_incomplete_bytes);
        let graceful = GracefulShutdown::new();
        tokio::pin!(end);

        loop {
            let accepted = async {
                let Ok((stream, _)) = self.listener.accept().await else {
                    // For example, the process has too many open files.
                    idle.evict_oldest();
                    tokio::time::sleep(RETRY_INTERVAL).await;
                    return None;
                };

                loop {
                    if let Ok(permit) = connection_permits.clone().try_acquire_owned() {
                        return Some((stream, permit));
                    }
                    idle.evict_oldest();
                    // The next iteration takes the free place.
                    let _ = tokio::time::timeout(RETRY_INTERVAL, connection_permits.acquire()).await;
                }
            };

            let accepted = tokio::select! {
                biased;
                () = &mut end => break,
                accepted = accepted => accepted,
            };
            let Some((stream, permit)) = accepted else { continue };

            let _ = stream.set_nodelay(true);
            let tls = self.tls.clone();
            let handler = handler.clone();
            let watcher = graceful.watcher();
            let client = ClientConnection::new(idle.clone(), bodies.clone(), is_ending.clone());
            tokio::spawn(async move {
                let _permit = permit;
                let served = client.serve_socket(stream, tls, handler, watcher);
                tokio::select! {
                    () = served => {}
                    () = client.wait_until_must_close() => {}
                }
            });
        }

        drop(self.listener);
        let _ = tokio::time::timeout(grace, graceful.shutdown()).await;
    }
}

/// The client of a connection.
struct ClientConnection {
    idle_queue: Arc<WaitingClients>,
    body_queue: Arc<WaitingClients>,
    state: Mutex<ConnectionState>,
    /// Notified when the connection must be closed.
    evicted: Arc<Notify>,
    is_server_ending: Arc<AtomicBool>,
}

struct ConnectionState {
    /// The number of requests that are being answered.
    active_requests: usize,
    /// The place in the queue of idle connections, while no request is being answered.
    idle_ticket: Option<QueueTicket>,
}

impl ClientConnection {
    fn new(
        idle_queue: Arc<WaitingClients>,
        body_queue: Arc<WaitingClients>,
        is_server_ending: Arc<AtomicBool>,
    ) -> Arc<Self> {
        let evicted = Arc::new(Notify::new());
        let state = Mutex::new(ConnectionState {
            active_requests: 0,
            idle_ticket: Some(idle_queue.enqueue(&evicted)),
        });
        Arc::new(Self { idle_queue, body_queue, state, evicted, is_server_ending })
    }

    fn lock_state(&self) -> MutexGuard<'_, ConnectionState> {
        lock(&self.state)
    }

    /// Returns when the connection must be closed: it is idle for too long, or another client needs its
    /// place.
    async fn wait_until_must_close(&self) {
        loop {
            let waited =
                self.lock_state().idle_ticket.as_ref().map_or(Duration::ZERO, QueueTicket::time_in_queue);
            if waited >= IDLE_TIMEOUT {
                return;
            }

            tokio::select! {
                () = self.evicted.notified() => return,
                () = tokio::time::sleep(IDLE_TIMEOUT.saturating_sub(waited)) => {}
            }
        }
    }

    /// Serves a new connection, after a handshake if the server uses TLS.
    async fn serve_socket(
        self: &Arc<Self>,
        stream: TcpStream,
        tls: Option<(TlsAcceptor, Arc<ServerIdentity>)>,
        handler: RequestHandler,
        watcher: Watcher,
    ) {
        let Some((acceptor, identity)) = tls else {
            self.serve(stream, false, handler, watcher).await;
            return;
        };

        let Ok(Ok(stream)) = tokio::time::timeout(CLIENT_TIMEOUT, acceptor.accept(stream)).await else {
            return;
        };
        let presented = stream.get_ref().1.peer_certificates();
        let is_replica =
            presented.is_some_and(|shown| identity.current_key().recognizer.is_replica_chain(shown));

        self.serve(stream, is_replica, handler, watcher).await;
    }

    async fn serve(
        self: &Arc<Self>,
        stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
        is_replica: bool,
        handler: RequestHandler,
        watcher: Watcher,
    ) {
        let client = self.clone();
        let service = service_fn(move |request| {
            let client = client.clone();
            let handler = handler.clone();
            async move { Ok::<_, Infallible>(client.handle_request(request, is_replica, &handler).await) }
        });

        let mut builder = Builder::new(TokioExecutor::new());
        builder
            .http1()
            .timer(TokioTimer::new())
            .header_read_timeout(IDLE_TIMEOUT)
            .max_buf_size(MAX_HEAD_BYTES);
        builder
            .http2()
            .timer(TokioTimer::new())
            .keep_alive_interval(Duration::from_secs(30))
            .max_concurrent_streams(MAX_HTTP2_STREAMS);

        let served = builder.serve_connection(TokioIo::new(stream), service).into_owned();
        // An error here means that the client closed the connection.
        let _ = watcher.watch(served).await;
    }

    async fn handle_request(
        self: Arc<Self>,
        request: Request<Incoming>,
        is_replica: bool,
        handler: &RequestHandler,
    ) -> Response<Full<Bytes>> {
        let (head, body) = request.into_parts();
        let reply = match self.read_body(body).await {
            Ok(body) => {
                let _answering = ActiveRequestGuard::new(&self);
                let path = head.uri.path().to_owned();
                let query = head.uri.query().unwrap_or_default().to_owned();
                handler(ServerRequest { method: head.method, path, query, body, by_twin: is_replica }).await
            }
            Err(reply) => reply,
        };

        let mut response = Response::new(Full::new(Bytes::from(reply.body)));
        *response.status_mut() = reply.status;
        let media_type = header::HeaderValue::from_static(reply.media_type);
        response.headers_mut().insert(header::CONTENT_TYPE, media_type);
        // HTTP/2 has no such header, and loses no request at its end.
        if head.version == Version::HTTP_11 && self.is_server_ending.load(Ordering::Relaxed) {
            response.headers_mut().insert(header::CONNECTION, header::HeaderValue::from_static("close"));
        }
        response
    }

    /// Reads the body of a request.
    async fn read_body(&self, body: Incoming) -> Result<Bytes, ServerResponse> {
        let evicted = Arc::new(Notify::new());
        let ticket = self.body_queue.enqueue(&evicted);
        let mut body = Limited::new(body, MAX_BODY_BYTES);

        let read_frames = async {
            let mut received = BytesMut::new();
            while let Some(frame) = body.frame().await {
                let frame = frame.map_err(|_| {
                    let why =
                        format!("the request is incomplete, or larger than {} MiB", MAX_BODY_BYTES >> 20);
                    ServerResponse::text(StatusCode::PAYLOAD_TOO_LARGE, why)
                })?;
                if let Ok(data) = frame.into_data() {
                    ticket.add_received_bytes(data.len());
                    received.extend_from_slice(&data);
                }
            }
            Ok(received.freeze())
        };

        let timed_out =
            || Err(ServerResponse::text(StatusCode::REQUEST_TIMEOUT, "the request did not arrive in time"));
        tokio::select! {
            whole = tokio::time::timeout(CLIENT_TIMEOUT, read_frames) => whole.unwrap_or_else(|_| timed_out()),
            () = evicted.notified() => timed_out(),
        }
    }
}

/// Marks the connection as busy while a request is being answered.
struct ActiveRequestGuard<'a>(&'a ClientConnection);

impl<'a> ActiveRequestGuard<'a> {
    fn new(client: &'a ClientConnection) -> Self {
        let mut state = client.lock_state();
        state.active_requests += 1;
        state.idle_ticket = None;
        Self(client)
    }
}

impl Drop for ActiveRequestGuard<'_> {
    fn drop(&mut self) {
        let mut state = self.0.lock_state();
        state.active_requests -= 1;
        if state.active_requests == 0 {
            state.idle_ticket = Some(self.0.idle_queue.enqueue(&self.0.evicted));
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpStream;

    use super::*;

    /// Starts a server that answers with the length of each request.
    async fn start_length_server(limits: HttpServerLimits) -> SocketAddr {
        let server = HttpServer::listen("127.0.0.1:0".parse().unwrap(), None).await.unwrap();
        let server = HttpServer { limits, ..server };
        let address = server.local_address().unwrap();
        let handler: RequestHandler = Arc::new(|request| {
            Box::pin(async move { ServerResponse::text(StatusCode::OK, request.body.len().to_string()) })
        });
        tokio::spawn(server.serve(handler, std::future::pending(), Duration::ZERO));
        address
    }

    async fn connect_and_send(address: SocketAddr, text: &str) -> TcpStream {
        let mut client = TcpStream::connect(address).await.unwrap();
        client.write_all(text.as_bytes()).await.unwrap();
        client
    }

    /// What a client reads until the connection is closed.
    async fn read_until_closed(mut client: TcpStream) -> String {
        let mut text = String::new();
        // A connection that is closed early may be reset.
        let _ = client.read_to_string(&mut text).await;
        text
    }

    const COMPLETE_REQUEST: &str = "POST / HTTP/1.1\r\nConnection: close\r\nContent-Length: 4\r\n\r\nbody";

    #[tokio::test]
    async fn an_unspecified_address_is_reached_over_ipv4_and_ipv6() {
        let port = async |address: &str| {
            let server = HttpServer::listen(address.parse().unwrap(), None).await.unwrap();
            (server.local_address().unwrap().port(), server)
        };
        // Some machines have no IPv6.
        let families = if TcpListener::bind("[::1]:0").await.is_ok() { 2 } else { 1 };
        for (address, open) in [("0.0.0.0:0", families), ("[::]:0", families), ("127.0.0.1:0", 1)] {
            let (port, _server) = port(address).await;
            let mut reached = 0;
            for host in ["127.0.0.1", "::1"] {
                reached += usize::from(TcpStream::connect((host, port)).await.is_ok());
            }
            assert_eq!(reached, open, "{address}");
        }
    }

    #[tokio::test]
    async fn idle_connections_are_closed_for_new_clients() {
        let address =
            start_length_server(HttpServerLimits { max_connections: 4, ..HttpServerLimits::DEFAULT }).await;
        let mut slow = Vec::new();
        for part in ["", "POST / HT", "", "POST / HTTP/1.1\r\nContent-Length: 4\r\n\r\nbo"] {
            slow.push(connect_and_send(address, part).await);
        }
        for _ in 0..3 {
            assert!(
                read_until_closed(connect_and_send(address, COMPLETE_REQUEST).await)
                    .await
                    .ends_with("\r\n\r\n4\n")
            );
        }
        // Only the oldest connection was closed.
        assert_eq!(read_until_closed(slow.remove(0)).await, "");
        slow[2].write_all(b"dy").await.unwrap();
        let mut answer = [0; 15];
        slow[2].read_exact(&mut answer).await.unwrap();
        assert_eq!(&answer, b"HTTP/1.1 200 OK");
    }

    #[tokio::test]
    async fn incomplete_requests_are_dropped_for_new_ones() {
        let address =
            start_length_server(HttpServerLimits { max_incomplete_bytes: 10, ..HttpServerLimits::DEFAULT })
                .await;
        let head =
            "POST / HTTP/1.1\r\nConnection: close\r\nContent-Length: 8\r\nExpect: 100-continue\r\n\r\n";
        let send_half_request = async || {
            let mut client = connect_and_send(address, head).await;
            // The server waits for the body now.
            client.read_exact(&mut [0; 25]).await.unwrap();
            client.write_all(b"body").await.unwrap();
            client
        };
        let (first, mut second) = (send_half_request().await, send_half_request().await);
        assert!(
            read_until_closed(connect_and_send(address, COMPLETE_REQUEST).await)
                .await
                .ends_with("\r\n\r\n4\n")
        );
        assert!(read_until_closed(first).await.starts_with("HTTP/1.1 408 "));
        second.write_all(b"body").await.unwrap();
        assert!(read_until_closed(second).await.ends_with("\r\n\r\n8\n"));
    }

    #[tokio::test]
    async fn only_a_server_that_ends_closes_a_connection_with_its_response() {
        for is_ending in [false, true] {
            let server = HttpServer::listen("127.0.0.1:0".parse().unwrap(), None).await.unwrap();
            let address = server.local_address().unwrap();
            let handler: RequestHandler =
                Arc::new(|_| Box::pin(async { ServerResponse::text(StatusCode::OK, "") }));
            let end = async move {
                if !is_ending {
                    std::future::pending::<()>().await;
                }
            };
            tokio::spawn(server.serve_with_notice(handler, end, Duration::from_secs(3_600), Duration::ZERO));

            let client =
                connect_and_send(address, &format!("GET / HTTP/1.1\r\n\r\n{COMPLETE_REQUEST}")).await;
            let responses = read_until_closed(client).await;
            assert_eq!(responses.matches("200 OK").count(), if is_ending { 1 } else { 2 }, "{responses}");
        }
    }

    #[tokio::test]
    async fn large_bodies_are_accepted() {
        let address = start_length_server(HttpServerLimits::DEFAULT).await;
        let length = 10 << 20;
        let head = format!("POST / HTTP/1.1\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n");
        let client = connect_and_send(address, &(head + &" ".repeat(length))).await;
        assert!(read_until_closed(client).await.ends_with(&format!("\r\n\r\n{length}\n")));
    }
}
