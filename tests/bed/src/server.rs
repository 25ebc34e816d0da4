//! The HTTP server of all services: its sockets, recorded requests and faults.

use std::convert::Infallible;
use std::future::{Future, pending};
use std::net::{Ipv4Addr, SocketAddr};
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use http::header::{CONTENT_LENGTH, CONTENT_TYPE};
use http::{HeaderName, HeaderValue, Response, StatusCode};
use http_body::Frame;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::server::conn::{http1, http2};
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Sleep, sleep};
use tokio_rustls::{Accept, TlsAcceptor};

use crate::authority::TlsAuthority;
use crate::fault::{CannedResponse, Fault, FaultAction, Faults};
use crate::traffic::{RecordedRequest, Traffic, round_trip_depth};
use crate::{runtime, tls};

type ResponseFuture = Pin<Box<dyn Future<Output = Response<Bytes>> + Send>>;
type Handler = dyn Fn(http::Request<Bytes>) -> ResponseFuture + Send + Sync;

/// A server on its own loopback port. It stops and closes its connections when dropped.
pub(crate) struct Server {
    address: SocketAddr,
    shared: Arc<ServerState>,
    accepting: Mutex<Vec<AbortHandle>>,
}

/// A request extension that marks requests over TLS.
#[derive(Clone, Copy)]
pub(crate) struct OverTls;

/// A response extension with which a handler resets the connection instead of responding.
#[derive(Clone, Copy)]
pub(crate) struct ResetConnection;

struct ServerState {
    handler: Box<Handler>,
    latency: Mutex<Duration>,
    traffic: Arc<Traffic>,
    connections: AtomicUsize,
    faults: Faults,
}

impl Server {
    /// Starts a server. `handler` gets the server's address, which some responses contain.
    pub(crate) fn start<H, F>(latency: Duration, handler: impl FnOnce(SocketAddr) -> H) -> Server
    where
        H: Fn(http::Request<Bytes>) -> F + Send + Sync + 'static,
        F: Future<Output = Response<Bytes>> + Send + 'static,
    {
        let (listener, address) = bind_loopback();
        let handler = handler(address);
        let shared = Arc::new(ServerState {
            handler: Box::new(move |request| Box::pin(handler(request))),
            latency: Mutex::new(latency),
            traffic: Arc::default(),
            connections: AtomicUsize::new(0),
            faults: Faults::default(),
        });
        let server = Server { address, shared, accepting: Mutex::default() };
        server.listen(listener, None);
        server
    }

    /// Also listens on a new port with TLS. Returns its address, and the root certificate in PEM. Without
    /// `http2`, only HTTP/1.1 is offered.
    pub(crate) fn listen_tls(&self, name: &str, http2: bool) -> (SocketAddr, String) {
        let authority = TlsAuthority::generate(name);
        (self.listen_tls_with(&authority, http2, None), authority.root_pem())
    }

    /// Also listens on a new port with TLS and the given certificate. With `clients`, requires client
    /// certificates of that authority.
    pub(crate) fn listen_tls_with(
        &self,
        authority: &TlsAuthority,
        http2: bool,
        clients: Option<&TlsAuthority>,
    ) -> SocketAddr {
        let (listener, address) = bind_loopback();
        self.listen(
            listener,
            Some(TlsAcceptor::from(Arc::new(tls::server_config(authority, http2, clients)))),
        );
        address
    }

    fn listen(&self, listener: std::net::TcpListener, tls: Option<TlsAcceptor>) {
        let _context = runtime::runtime_handle().enter();
        let listener = TcpListener::from_std(listener).expect("the socket is non-blocking");
        let accepting = runtime::runtime_handle()
            .spawn(accept_connections(listener, self.shared.clone(), tls))
            .abort_handle();
        self.accepting.lock().expect("no handle panics").push(accepting);
    }

    pub(crate) fn set_latency(&self, latency: Duration) {
        *self.shared.latency.lock().expect("nothing panics with it") = latency;
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    pub(crate) fn requests(&self) -> Vec<RecordedRequest> {
        self.shared.traffic.requests()
    }

    pub(crate) fn depth(&self) -> usize {
        round_trip_depth(&self.requests())
    }

    /// The number of accepted connections.
    pub(crate) fn connections(&self) -> usize {
        self.shared.connections.load(Ordering::Relaxed)
    }

    pub(crate) fn clear_requests(&self) {
        self.shared.traffic.clear();
    }

    pub(crate) fn add_fault(&self, fault: Fault) {
        self.shared.faults.add(fault);
    }

    pub(crate) fn clear_faults(&self) {
        self.shared.faults.clear();
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        for accepting in self.accepting.lock().expect("no handle panics").iter() {
            accepting.abort();
        }
    }
}

fn bind_loopback() -> (std::net::TcpListener, SocketAddr) {
    let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("loopback has a free port");
    listener.set_nonblocking(true).expect("a fresh socket can be made non-blocking");
    let address = listener.local_addr().expect("a bound socket has an address");
    (listener, address)
}

async fn accept_connections(listener: TcpListener, shared: Arc<ServerState>, tls: Option<TlsAcceptor>) {
    // Dropping this future also drops the set, which closes all connections.
    let mut connections = JoinSet::new();
    loop {
        if let Ok((stream, _)) = listener.accept().await {
            shared.connections.fetch_add(1, Ordering::Relaxed);
            // Avoid delays of small responses by Nagle's algorithm. An error means that the client is gone.
            let _ = stream.set_nodelay(true);
            match &tls {
                None => connections.spawn(serve_plain(stream, shared.clone())),
                Some(tls) => connections.spawn(serve_tls(tls.accept(stream), shared.clone())),
            };
        }
        while connections.try_join_next().is_some() {}
    }
}

async fn serve_plain(stream: TcpStream, shared: Arc<ServerState>) {
    let reset = Arc::new(AtomicBool::new(false));
    let service = service_fn(|request| {
        let (shared, reset) = (shared.clone(), reset.clone());
        async move {
            shared.respond(request).await.inspect_err(|outcome| {
                reset.store(matches!(outcome, NoResponse::Reset), Ordering::Relaxed);
            })
        }
    });
    let mut connection = http1::Builder::new().serve_connection(TokioIo::new(stream), service);
    // An error comes from a fault or a disconnected client, so it can be ignored.
    let _ = (&mut connection).await;
    if reset.load(Ordering::Relaxed) {
        let stream = connection.into_parts().io.into_inner();
        let _ = stream.set_zero_linger();
    }
}

async fn serve_tls(handshake: Accept<TcpStream>, shared: Arc<ServerState>) {
    // The handshake fails if the client does not trust the certificate.
    let Ok(stream) = handshake.await else { return };
    let http2 = stream.get_ref().1.alpn_protocol() == Some(b"h2");
    let service = service_fn(move |mut request: http::Request<Incoming>| {
        let shared = shared.clone();
        request.extensions_mut().insert(OverTls);
        // `hyper` removes the body of HEAD responses only for HTTP/1.1 (RFC 9110, section 9.3.2).
        let without_body = http2 && request.method() == http::Method::HEAD;
        async move {
            let response = shared.respond(request).await?;
            Ok::<_, NoResponse>(if without_body {
                response.map(|_| ResponseBody::new(Bytes::new(), false))
            } else {
                response
            })
        }
    });
    let io = TokioIo::new(stream);
    let _ = match http2 {
        true => http2::Builder::new(TokioExecutor::new()).serve_connection(io, service).await,
        false => http1::Builder::new().serve_connection(io, service).await,
    };
}

/// Why a request gets no response.
#[derive(Debug)]
enum NoResponse {
    Reset,
    ClientLeft,
}

impl std::fmt::Display for NoResponse {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("no response")
    }
}

impl std::error::Error for NoResponse {}

impl ServerState {
    async fn respond(&self, request: http::Request<Incoming>) -> Result<Response<ResponseBody>, NoResponse> {
        let (head, body) = request.into_parts();
        let pending_request = self.traffic.begin_request(&head);
        let target = head.uri.path_and_query().map_or_else(String::new, |p| p.to_string());
        let action = self.faults.next_action(head.method.as_str(), &target);
        let body = body.collect().await.map_err(|_| NoResponse::ClientLeft)?.to_bytes();
        let latency = *self.latency.lock().expect("nothing panics with it");
        sleep(latency).await;

        let is_get = head.method == http::Method::GET;
        let real = (self.handler)(http::Request::from_parts(head, body));
        let mut cut = false;
        let response = match action {
            None => real.await,
            Some(FaultAction::Status(answer)) => to_response(&answer),
            Some(FaultAction::Html) => to_response(&CannedResponse::status(200).body(
                "text/html; charset=utf-8",
                "<!DOCTYPE html><title>Sign in</title><p>Sign in to continue.</p>\n",
            )),
            Some(FaultAction::PullQuota { limit, remaining }) => {
                count_pull(real.await, is_get, limit, &remaining)
            }
            Some(FaultAction::Hang) => pending().await,
            Some(FaultAction::Reset) => return Err(NoResponse::Reset),
            Some(FaultAction::Delay(duration)) => {
                sleep(duration).await;
                real.await
            }
            Some(FaultAction::Hold(gate)) => {
                gate.wait_until_open().await;
                real.await
            }
            Some(FaultAction::HeldStatus(gate, answer)) => {
                gate.wait_until_open().await;
                to_response(&answer)
            }
            Some(FaultAction::AfterWriteStatus(answer)) => {
                real.await;
                to_response(&answer)
            }
            Some(FaultAction::AfterWriteHang) => {
                real.await;
                pending().await
            }
            Some(FaultAction::Replace(bytes)) => with_body(real.await, bytes.into()),
            Some(FaultAction::Truncate) => {
                let response = real.await;
                let half = response.body().slice(..response.body().len() / 2);
                with_body(response, half)
            }
            Some(FaultAction::HalfBody) => {
                cut = true;
                real.await
            }
        };
        if response.extensions().get::<ResetConnection>().is_some() {
            return Err(NoResponse::Reset);
        }
        pending_request.record_status(response.status().as_u16());
        Ok(response.map(|bytes| ResponseBody::new(bytes, cut)))
    }
}

pub(crate) fn to_response(answer: &CannedResponse) -> Response<Bytes> {
    let mut response = Response::new(Bytes::from(answer.body.clone()));
    *response.status_mut() = StatusCode::from_u16(answer.code).expect("a fault has a real status");
    let headers = response.headers_mut();
    if let Some(content_type) = &answer.content_type {
        let value = HeaderValue::from_str(content_type).expect("a media type is a header value");
        headers.insert(CONTENT_TYPE, value);
    }
    for (name, value) in &answer.headers {
        headers.append(
            HeaderName::try_from(name).expect("a fault has real header names"),
            HeaderValue::from_str(value).expect("a fault has real header values"),
        );
    }
    response
}

fn count_pull(
    mut response: Response<Bytes>,
    is_get: bool,
    limit: usize,
    remaining: &AtomicUsize,
) -> Response<Bytes> {
    let take_pull = || remaining.try_update(Ordering::SeqCst, Ordering::SeqCst, |count| count.checked_sub(1));
    if is_get && response.status().is_success() && take_pull().is_err() {
        return to_response(
            &CannedResponse::registry_error(429, "TOOMANYREQUESTS").header("retry-after", "21600"),
        );
    }

    for (name, count) in
        [("ratelimit-limit", limit), ("ratelimit-remaining", remaining.load(Ordering::SeqCst))]
    {
        let value = HeaderValue::from_str(&format!("{count};w=21600")).expect("a number is a header value");
        response.headers_mut().insert(name, value);
    }
    response
}

fn with_body(mut response: Response<Bytes>, body: Bytes) -> Response<Bytes> {
    response.headers_mut().remove(CONTENT_LENGTH);
    response.map(|_| body)
}

/// A response body in memory. With `cut`, the connection fails after the first half.
struct ResponseBody {
    rest: Option<Bytes>,
    length: u64,
    cut: Option<Pin<Box<Sleep>>>,
}

impl ResponseBody {
    fn new(bytes: Bytes, cut: bool) -> ResponseBody {
        ResponseBody {
            length: bytes.len() as u64,
            rest: Some(if cut { bytes.slice(..bytes.len() / 2) } else { bytes }),
            // Without the pause, the error would discard the first half before it is sent.
            cut: cut.then(|| Box::pin(sleep(Duration::from_millis(20)))),
        }
    }
}

impl http_body::Body for ResponseBody {
    type Data = Bytes;
    type Error = NoResponse;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, NoResponse>>> {
        if let Some(bytes) = self.rest.take().filter(|bytes| !bytes.is_empty()) {
            return Poll::Ready(Some(Ok(Frame::data(bytes))));
        }
        match &mut self.cut {
            None => Poll::Ready(None),
            Some(pause) => pause.as_mut().poll(context).map(|()| Some(Err(NoResponse::Reset))),
        }
    }

    fn is_end_stream(&self) -> bool {
        self.cut.is_none() && self.rest.as_ref().is_none_or(Bytes::is_empty)
    }

    fn size_hint(&self) -> http_body::SizeHint {
        http_body::SizeHint::with_exact(self.length)
    }
}

/// A response with a body of the given type.
pub(crate) fn typed_response(
    status: StatusCode,
    content_type: &'static str,
    body: impl Into<Bytes>,
) -> Response<Bytes> {
    let mut response = Response::new(body.into());
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    response
}

/// Calls an infallible service, and reads its whole response.
pub(crate) async fn call_service<S, B>(service: S, request: http::Request<Bytes>) -> Response<Bytes>
where
    S: tower::Service<http::Request<axum::body::Body>, Response = Response<B>, Error = Infallible>,
    B: http_body::Body,
    B::Error: std::fmt::Debug,
{
    let request = request.map(axum::body::Body::from);
    let Ok(response) = tower::ServiceExt::oneshot(service, request).await;
    let (head, body) = response.into_parts();
    let body = body.collect().await.expect("the body is held in memory");
    Response::from_parts(head, body.to_bytes())
}
