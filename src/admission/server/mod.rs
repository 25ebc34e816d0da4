//! An HTTP/1.1 and HTTP/2 server, with or without TLS. The size and duration of requests are limited.

mod clients;
mod identity;
mod waiting;

use std::convert::Infallible;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures_util::future::BoxFuture;
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode, header};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto::Builder;
use hyper_util::server::graceful::{GracefulShutdown, Watcher};
use rustls::ServerConfig;
use serde_json::Value;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpListener;
use tokio::sync::{Notify, Semaphore};
use tokio_rustls::TlsAcceptor;

use crate::error::Error;
use clients::AnyClient;
pub use identity::Identity;
pub(crate) use identity::ReplicaKey;
use waiting::{QueuePlace, Waiting};

/// The most bytes of a request body. The API server sends an object and its previous version, each at most 3
/// MiB in etcd.
const MAX_BODY: usize = 16 << 20;
/// The most bytes of the head of an HTTP/1.1 request.
const MAX_HEAD: usize = 64 << 10;
/// The timeout for a TLS handshake, and for the body of a request.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(10);
/// A connection without a complete request is closed after this. API servers close theirs after 90 seconds.
const IDLE_TIMEOUT: Duration = Duration::from_secs(120);
/// While all connections are in use, one is closed after each interval.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// A request.
#[derive(Debug)]
pub struct Asked {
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
pub struct Reply {
    /// The HTTP status.
    pub status: StatusCode,
    /// The `Content-Type` header.
    pub media_type: &'static str,
    /// The body.
    pub body: Vec<u8>,
}

impl Reply {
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
pub type Answers = Arc<dyn Fn(Asked) -> BoxFuture<'static, Reply> + Send + Sync>;

/// A socket for an address. `0.0.0.0` and `[::]` stand for all addresses of this machine: some Pods only have an IPv6
/// address, others none.
async fn bind(address: SocketAddr) -> std::io::Result<TcpListener> {
    if !address.ip().is_unspecified() {
        return TcpListener::bind(address).await;
    }
    match TcpListener::bind((Ipv6Addr::UNSPECIFIED, address.port())).await {
        Ok(listener) => Ok(listener),
        Err(_) => TcpListener::bind((Ipv4Addr::UNSPECIFIED, address.port())).await,
    }
}

/// A listening server.
pub struct Server {
    listener: TcpListener,
    tls: Option<(TlsAcceptor, Arc<Identity>)>,
    limits: Limits,
}

/// Limits for all clients together.
#[derive(Clone, Copy)]
struct Limits {
    connections: usize,
    /// The most bytes of incomplete requests.
    incomplete: usize,
}

impl Limits {
    /// Some systems only allow 1,024 open files per process.
    const DEFAULT: Self = Self { connections: 500, incomplete: 128 << 20 };
}

impl Server {
    /// Listens on `address`, with TLS if there is an identity.
    ///
    /// # Errors
    /// When the address cannot be used.
    pub async fn listen(address: SocketAddr, identity: Option<Arc<Identity>>) -> Result<Self, Error> {
        let listener = bind(address)
            .await
            .map_err(|error| Error::request(format!("cannot listen on {address}")).because(error))?;
        let tls = identity.map(|identity| {
            let clients = AnyClient { provider: Arc::new(rustls::crypto::ring::default_provider()) };
            let mut config = ServerConfig::builder()
                .with_client_cert_verifier(Arc::new(clients))
                .with_cert_resolver(identity.clone());
            config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
            (TlsAcceptor::from(Arc::new(config)), identity)
        });
        Ok(Self { listener, tls, limits: Limits::DEFAULT })
    }

    /// The address of the server. If port 0 was given, this has the port that the system chose.
    ///
    /// # Errors
    /// When the socket is closed.
    pub fn address(&self) -> std::io::Result<SocketAddr> {
        self.listener.local_addr()
    }

    /// Serves requests until `end`. Then it finishes the requests in progress, for at most `grace`.
    ///
    /// If all connections are in use, the one that has waited longest for a complete request is closed.
    pub async fn serve(self, answers: Answers, end: impl Future<Output = ()>, grace: Duration) {
        let places = Arc::new(Semaphore::new(self.limits.connections));
        let (idle, bodies) = (Waiting::new(usize::MAX), Waiting::new(self.limits.incomplete));
        let open = GracefulShutdown::new();
        tokio::pin!(end);
        loop {
            let accepted = async {
                let Ok((stream, _)) = self.listener.accept().await else {
                    // For example, the process has too many open files.
                    idle.drop_oldest();
                    tokio::time::sleep(RETRY_INTERVAL).await;
                    return None;
                };
                loop {
                    if let Ok(place) = places.clone().try_acquire_owned() {
                        return Some((stream, place));
                    }
                    idle.drop_oldest();
                    // The next iteration takes the free place.
                    let _ = tokio::time::timeout(RETRY_INTERVAL, places.acquire()).await;
                }
            };
            let accepted = tokio::select! {
                biased;
                () = &mut end => break,
                accepted = accepted => accepted,
            };
            let Some((stream, place)) = accepted else { continue };
            let _ = stream.set_nodelay(true);
            let (tls, answers, watcher) = (self.tls.clone(), answers.clone(), open.watcher());
            let client = Client::new(idle.clone(), bodies.clone());
            tokio::spawn(async move {
                let _place = place;
                let served = async {
                    match tls {
                        None => client.serve(stream, false, answers, watcher).await,
                        Some((tls, identity)) => {
                            if let Ok(Ok(stream)) =
                                tokio::time::timeout(CLIENT_TIMEOUT, tls.accept(stream)).await
                            {
                                let shown = stream.get_ref().1.peer_certificates();
                                let is_replica =
                                    shown.is_some_and(|shown| identity.current().replicas.include(shown));
                                client.serve(stream, is_replica, answers, watcher).await;
                            }
                        }
                    }
                };
                tokio::select! {
                    () = served => {}
                    () = client.must_close() => {}
                }
            });
        }
        drop(self.listener);
        let _ = tokio::time::timeout(grace, open.shutdown()).await;
    }
}

/// The client of a connection.
struct Client {
    idle: Arc<Waiting>,
    bodies: Arc<Waiting>,
    state: Mutex<State>,
    /// Notified when the connection must be closed.
    dropped: Arc<Notify>,
}

struct State {
    /// The number of requests that are being answered.
    answers: usize,
    /// The place in the queue of idle connections, while no request is being answered.
    place: Option<QueuePlace>,
}

impl Client {
    fn new(idle: Arc<Waiting>, bodies: Arc<Waiting>) -> Arc<Self> {
        let dropped = Arc::new(Notify::new());
        let state = Mutex::new(State { answers: 0, place: Some(idle.enter(&dropped)) });
        Arc::new(Self { idle, bodies, state, dropped })
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns when the connection must be closed: it is idle for too long, or another client needs its
    /// place.
    async fn must_close(&self) {
        loop {
            let waited = self.state().place.as_ref().map_or(Duration::ZERO, QueuePlace::waited);
            if waited >= IDLE_TIMEOUT {
                return;
            }
            tokio::select! {
                () = self.dropped.notified() => return,
                () = tokio::time::sleep(IDLE_TIMEOUT.saturating_sub(waited)) => {}
            }
        }
    }

    async fn serve(
        self: &Arc<Self>,
        stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
        by_twin: bool,
        answers: Answers,
        watcher: Watcher,
    ) {
        let client = self.clone();
        let service = service_fn(move |request| {
            let (client, answers) = (client.clone(), answers.clone());
            async move { Ok::<_, Infallible>(client.answer(request, by_twin, &answers).await) }
        });
        let mut builder = Builder::new(TokioExecutor::new());
        builder.http1().timer(TokioTimer::new()).header_read_timeout(IDLE_TIMEOUT).max_buf_size(MAX_HEAD);
        builder
            .http2()
            .timer(TokioTimer::new())
            .keep_alive_interval(Duration::from_secs(30))
            .max_concurrent_streams(250);
        let served = builder.serve_connection(TokioIo::new(stream), service).into_owned();
        // An error here means that the client closed the connection.
        let _ = watcher.watch(served).await;
    }

    async fn answer(
        self: Arc<Self>,
        request: Request<Incoming>,
        by_twin: bool,
        answers: &Answers,
    ) -> Response<Full<Bytes>> {
        let (head, body) = request.into_parts();
        let reply = match self.read(body).await {
            Ok(body) => {
                let _answering = Answering::new(&self);
                let (path, query) =
                    (head.uri.path().to_owned(), head.uri.query().unwrap_or_default().to_owned());
                answers(Asked { method: head.method, path, query, body, by_twin }).await
            }
            Err(reply) => reply,
        };
        let mut response = Response::new(Full::new(Bytes::from(reply.body)));
        *response.status_mut() = reply.status;
        let media_type = header::HeaderValue::from_static(reply.media_type);
        response.headers_mut().insert(header::CONTENT_TYPE, media_type);
        response
    }

    /// Reads the body of a request.
    async fn read(&self, body: Incoming) -> Result<Bytes, Reply> {
        let dropped = Arc::new(Notify::new());
        let place = self.bodies.enter(&dropped);
        let mut body = Limited::new(body, MAX_BODY);
        let whole = async {
            let mut whole = BytesMut::new();
            while let Some(frame) = body.frame().await {
                let frame = frame.map_err(|_| {
                    let why = format!("the request is incomplete, or larger than {} MiB", MAX_BODY >> 20);
                    Reply::text(StatusCode::PAYLOAD_TOO_LARGE, why)
                })?;
                if let Ok(data) = frame.into_data() {
                    place.add(data.len());
                    whole.extend_from_slice(&data);
                }
            }
            Ok(whole.freeze())
        };
        let late = || Err(Reply::text(StatusCode::REQUEST_TIMEOUT, "the request did not arrive in time"));
        tokio::select! {
            whole = tokio::time::timeout(CLIENT_TIMEOUT, whole) => whole.unwrap_or_else(|_| late()),
            () = dropped.notified() => late(),
        }
    }
}

/// Marks the connection as busy while a request is being answered.
struct Answering<'a>(&'a Client);

impl<'a> Answering<'a> {
    fn new(client: &'a Client) -> Self {
        let mut state = client.state();
        state.answers += 1;
        state.place = None;
        Self(client)
    }
}

impl Drop for Answering<'_> {
    fn drop(&mut self) {
        let mut state = self.0.state();
        state.answers -= 1;
        if state.answers == 0 {
            state.place = Some(self.0.idle.enter(&self.0.dropped));
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpStream;

    use super::*;

    /// Starts a server that answers with the length of each request.
    async fn start(limits: Limits) -> SocketAddr {
        let server = Server::listen("127.0.0.1:0".parse().unwrap(), None).await.unwrap();
        let server = Server { limits, ..server };
        let address = server.address().unwrap();
        let answers: Answers = Arc::new(|asked| {
            Box::pin(async move { Reply::text(StatusCode::OK, asked.body.len().to_string()) })
        });
        tokio::spawn(server.serve(answers, std::future::pending(), Duration::ZERO));
        address
    }

    async fn send(address: SocketAddr, text: &str) -> TcpStream {
        let mut client = TcpStream::connect(address).await.unwrap();
        client.write_all(text.as_bytes()).await.unwrap();
        client
    }

    /// What a client reads until the connection is closed.
    async fn rest(mut client: TcpStream) -> String {
        let mut text = String::new();
        // A connection that is closed early may be reset.
        let _ = client.read_to_string(&mut text).await;
        text
    }

    const WHOLE: &str = "POST / HTTP/1.1\r\nConnection: close\r\nContent-Length: 4\r\n\r\nbody";

    #[tokio::test]
    async fn an_unspecified_address_is_reached_over_ipv4_and_ipv6() {
        let port = async |address: &str| {
            let server = Server::listen(address.parse().unwrap(), None).await.unwrap();
            (server.address().unwrap().port(), server)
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
        let address = start(Limits { connections: 4, ..Limits::DEFAULT }).await;
        let mut slow = Vec::new();
        for part in ["", "POST / HT", "", "POST / HTTP/1.1\r\nContent-Length: 4\r\n\r\nbo"] {
            slow.push(send(address, part).await);
        }
        for _ in 0..3 {
            assert!(rest(send(address, WHOLE).await).await.ends_with("\r\n\r\n4\n"));
        }
        // Only the oldest connection was closed.
        assert_eq!(rest(slow.remove(0)).await, "");
        slow[2].write_all(b"dy").await.unwrap();
        let mut answer = [0; 15];
        slow[2].read_exact(&mut answer).await.unwrap();
        assert_eq!(&answer, b"HTTP/1.1 200 OK");
    }

    #[tokio::test]
    async fn incomplete_requests_are_dropped_for_new_ones() {
        let address = start(Limits { incomplete: 10, ..Limits::DEFAULT }).await;
        let head =
            "POST / HTTP/1.1\r\nConnection: close\r\nContent-Length: 8\r\nExpect: 100-continue\r\n\r\n";
        let half = async || {
            let mut client = send(address, head).await;
            // The server waits for the body now.
            client.read_exact(&mut [0; 25]).await.unwrap();
            client.write_all(b"body").await.unwrap();
            client
        };
        let (first, mut second) = (half().await, half().await);
        assert!(rest(send(address, WHOLE).await).await.ends_with("\r\n\r\n4\n"));
        assert!(rest(first).await.starts_with("HTTP/1.1 408 "));
        second.write_all(b"body").await.unwrap();
        assert!(rest(second).await.ends_with("\r\n\r\n8\n"));
    }

    #[tokio::test]
    async fn large_bodies_are_accepted() {
        let address = start(Limits::DEFAULT).await;
        let length = 10 << 20;
        let head = format!("POST / HTTP/1.1\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n");
        let client = send(address, &(head + &" ".repeat(length))).await;
        assert!(rest(client).await.ends_with(&format!("\r\n\r\n{length}\n")));
    }
}
