//! An RFC 3161 timestamp authority.

mod certificate;
mod token;

use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::SystemTime;

use bytes::Bytes;
use certificate::Chain;
pub(crate) use certificate::{VALID_FROM, VALID_UNTIL, distinguished_name, key_identifier};
use http::{Method, Response, StatusCode};

use crate::server::typed_response;
use crate::service::{self, Serve, Service};

/// A timestamp authority with a new root certificate.
pub type Tsa = Service<TsaState>;

pub struct TsaState {
    name: String,
    chain: Chain,
    time: Mutex<Option<SystemTime>>,
    serial: AtomicU64,
}

impl Tsa {
    /// Starts an authority with new keys and a new name.
    pub fn start() -> Tsa {
        let name = service::unique_name("tsa");
        Service::spawn(TsaState {
            chain: Chain::generate(&name),
            name,
            time: Mutex::default(),
            serial: AtomicU64::new(1),
        })
    }

    /// Sets the time in further timestamps, from 2020 to 2049. `None` for the current time.
    pub fn set_time(&self, time: Option<SystemTime>) {
        *self.state.time.lock().expect("no token panics") = time;
    }

    /// The signing certificate and the root certificate, in DER.
    pub fn chain(&self) -> [Vec<u8>; 2] {
        self.state.chain.der()
    }

    pub(crate) fn name(&self) -> &str {
        &self.state.name
    }
}

impl Serve for TsaState {
    const PATH: &'static str = "/api/v1/timestamp";

    fn serve(&self, request: &http::Request<Bytes>) -> Response<Bytes> {
        if (request.method(), request.uri().path()) != (&Method::POST, Self::PATH) {
            return text_response(StatusCode::NOT_FOUND, "404 page not found\n".to_owned());
        }
        let time = *self.time.lock().expect("no token panics");
        let serial = self.serial.fetch_add(1, Ordering::Relaxed);
        let time = time.unwrap_or_else(SystemTime::now);
        match token::respond(request.body(), &self.chain, serial, time) {
            Ok(reply) => typed_response(StatusCode::CREATED, "application/timestamp-reply", reply),
            Err(reason) => text_response(StatusCode::BAD_REQUEST, format!("{reason}\n")),
        }
    }
}

fn text_response(status: StatusCode, text: String) -> Response<Bytes> {
    typed_response(status, "text/plain; charset=utf-8", text)
}
