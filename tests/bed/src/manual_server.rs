//! A server whose requests the test answers itself.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{HeaderMap, HeaderName, Response};
use tokio::sync::oneshot;

use crate::fault::CannedResponse;
use crate::server::{ResetConnection, Server, to_response};

/// A server that hands each request to the test. So the test decides when, and in which order, the requests of
/// its clients take effect.
pub struct ManualServer(Server);

/// A request to a [`ManualServer`]. If it is dropped without a response, the connection is reset.
pub struct Exchange {
    /// The HTTP method.
    pub method: String,
    /// The path, without the query.
    pub path: String,
    /// The user name of basic authentication.
    pub user: Option<String>,
    /// The `Content-Type`, or the empty string.
    pub content_type: String,
    /// The body.
    pub body: Bytes,
    headers: HeaderMap,
    query: String,
    response: oneshot::Sender<CannedResponse>,
}

impl ManualServer {
    /// Starts a server on a free loopback port. `receive` gets each request, and must not block.
    pub fn start(receive: impl Fn(Exchange) + Send + Sync + 'static) -> ManualServer {
        ManualServer(Server::start(Duration::ZERO, |_| {
            move |request: http::Request<Bytes>| {
                let (sender, response) = oneshot::channel();
                receive(Exchange::new(&request, sender));
                async move {
                    let Ok(answer) = response.await else {
                        let reset = Response::builder().extension(ResetConnection).body(Bytes::new());
                        return reset.expect("an empty response is valid");
                    };
                    to_response(&answer)
                }
            }
        }))
    }

    /// The server's address: `127.0.0.1:PORT`.
    pub fn host(&self) -> String {
        self.0.address().to_string()
    }
}

impl Exchange {
    fn new(request: &http::Request<Bytes>, response: oneshot::Sender<CannedResponse>) -> Exchange {
        let header = |name: HeaderName| request.headers().get(name).and_then(|value| value.to_str().ok());
        Exchange {
            method: request.method().to_string(),
            path: request.uri().path().to_owned(),
            user: header(AUTHORIZATION).and_then(parse_basic_user),
            content_type: header(CONTENT_TYPE).unwrap_or_default().to_owned(),
            body: request.body().clone(),
            headers: request.headers().clone(),
            query: request.uri().query().unwrap_or_default().to_owned(),
            response,
        }
    }

    /// Whether the method can change data.
    pub fn is_write(&self) -> bool {
        !matches!(self.method.as_str(), "GET" | "HEAD")
    }

    /// The first value of a header.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name)?.to_str().ok()
    }

    /// The first value of a query parameter.
    pub fn parameter(&self, name: &str) -> Option<String> {
        let mut parameters = form_urlencoded::parse(self.query.as_bytes());
        parameters.find(|(key, _)| key == name).map(|(_, value)| value.into_owned())
    }

    /// Sends the response, unless the client has disconnected.
    pub fn respond(self, answer: CannedResponse) {
        let _ = self.response.send(answer);
    }
}

fn parse_basic_user(authorization: &str) -> Option<String> {
    let login = String::from_utf8(STANDARD.decode(authorization.strip_prefix("Basic ")?).ok()?).ok()?;
    Some(login.split_once(':')?.0.to_owned())
}
