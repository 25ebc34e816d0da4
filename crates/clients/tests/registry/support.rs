//! Helpers for tests of the registry client: registries, clients and bundles. The tests of the program use them too.

#![allow(dead_code, reason = "each of the two test programs uses a part")]

use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::TcpListener;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use quorate_bed::image::Image;
use quorate_bed::{Auth, CannedResponse, FaultAction, Registry as Bed, RegistryOptions};
use quorate_clients::credentials::{CredentialSource, Credentials, Secret};
use quorate_clients::registry::{
    BundleLocation, Referrers, Registry, RegistryClientOptions, RegistryError, UnlistedVotes, VoteSearch,
};
use quorate_types::oci::{Descriptor, Reference, Repository, Slot, media_type};

pub(crate) const BUILD_PREDICATE: &str = "https://quorate.dev/predicates/build/v1";
pub(crate) const USER: &str = "builder";
pub(crate) const PASSWORD: &str = "correct-horse-battery";

pub(crate) fn client_options() -> RegistryClientOptions {
    quorate_clients::install_crypto_providers().unwrap();
    RegistryClientOptions {
        deadline: Duration::from_secs(300),
        request_timeout: Duration::from_secs(120),
        ..RegistryClientOptions::default()
    }
}

/// A client without credentials.
pub(crate) fn anonymous_client() -> Registry {
    Registry::new(client_options()).unwrap()
}

/// A client with the credentials of `bed`.
pub(crate) fn logged_in_client(bed: &Bed) -> Registry {
    Registry::new(RegistryClientOptions {
        credentials: Credentials::none().with_source(CredentialSource::from_login(
            &bed.host(),
            USER,
            Secret::new(PASSWORD),
        )),
        ..client_options()
    })
    .unwrap()
}

pub(crate) fn start_registry(referrers: bool) -> Bed {
    Bed::start(RegistryOptions { referrers, ..RegistryOptions::default() })
}

pub(crate) fn start_bearer_registry(lifetime: Duration, latency: Duration) -> Bed {
    Bed::start(RegistryOptions { latency, auth: bearer_auth(lifetime), ..RegistryOptions::default() })
}

pub(crate) fn bearer_auth(lifetime: Duration) -> Auth {
    Auth::Bearer { user: USER.to_owned(), password: PASSWORD.to_owned(), lifetime, anonymous_pull: false }
}

pub(crate) fn repository(bed: &Bed) -> Repository {
    format!("{}/acme/app", bed.host()).parse().unwrap()
}

/// An image in the registry, and its descriptor.
pub(crate) fn push_subject(bed: &Bed) -> Descriptor {
    let image = Image::build("linux", "amd64", None, &[("app", b"hello", 0o755)]);
    image.push_with_authorization(bed.authorization().as_deref(), &bed.host(), "acme/app", "v1").unwrap();
    bed.clear_requests();
    Descriptor::from_content(media_type::MANIFEST, &image.manifest)
}

pub(crate) fn tag_reference(bed: &Bed, tag: &str) -> Reference {
    repository(bed).at_tag(tag.parse().unwrap())
}

pub(crate) fn slot(name: &str) -> Slot {
    name.parse().unwrap()
}

pub(crate) fn bundle(name: &str) -> Vec<u8> {
    format!(r#"{{"bundle":"{name}"}}"#).into_bytes()
}

pub(crate) fn annotations(predicate_type: &str) -> BTreeMap<String, String> {
    BTreeMap::from([("dev.sigstore.bundle.predicateType".to_owned(), predicate_type.to_owned())])
}

pub(crate) fn response_statuses(bed: &Bed, method: &str, part: &str) -> Vec<u16> {
    bed.requests()
        .iter()
        .filter(|r| r.method == method && r.path.contains(part))
        .filter_map(|r| r.status)
        .collect()
}

pub(crate) fn error_reason<T: std::fmt::Debug>(result: Result<T, RegistryError>) -> &'static str {
    result.unwrap_err().reason()
}

pub(crate) fn respond_with(code: u16) -> FaultAction {
    FaultAction::Status(CannedResponse::status(code))
}

/// Whether the registry has the referrers API.
pub(crate) async fn has_referrers_api(
    registry: &Registry,
    repository: &Repository,
    subject: &Descriptor,
) -> bool {
    matches!(registry.fetch_referrers(repository, subject.digest).await.unwrap(), Referrers::Listed(_))
}

pub(crate) async fn attach_named_bundle(
    registry: &Registry,
    bed: &Bed,
    subject: &Descriptor,
    name: &str,
) -> BundleLocation {
    let by_api = has_referrers_api(registry, &repository(bed), subject).await;
    let attached = registry
        .attach_bundle(
            by_api,
            &repository(bed),
            subject,
            &slot(name),
            &bundle(name),
            annotations(BUILD_PREDICATE),
        )
        .await
        .unwrap();
    attached.place
}

pub(crate) async fn collect_bundle_names(
    registry: &Registry,
    bed: &Bed,
    subject: &Descriptor,
    slots: &[&str],
) -> Result<Vec<String>, RegistryError> {
    let slots: Vec<Slot> = slots.iter().map(|s| slot(s)).collect();
    let search = VoteSearch {
        repository: &repository(bed),
        subject: subject.digest,
        slots: &slots,
        predicate_types: &[BUILD_PREDICATE],
    };
    let found = registry.read_votes(search, UnlistedVotes::Skip).await?;
    let mut names: Vec<String> = found
        .bundles
        .iter()
        .map(|b| {
            let value: serde_json::Value = serde_json::from_slice(b).unwrap();
            value["bundle"].as_str().unwrap().to_owned()
        })
        .chain(found.skipped.iter().map(|s| format!("!{}", s.reason)))
        .collect();
    names.sort();
    Ok(names)
}

/// A server that answers every connection with the output of `answer`. Returns its address, and
/// a counter of the written bytes.
pub(crate) fn start_raw_server(
    answer: impl Fn(&mut dyn Write) -> std::io::Result<()> + Send + Sync + 'static,
) -> (String, Arc<AtomicU64>) {
    start_raw_server_by_path(move |_, out| answer(out))
}

/// A server that answers every request with the output of `answer`, which gets its path and query. Returns
/// its address, and a counter of the written bytes.
pub(crate) fn start_raw_server_by_path(
    answer: impl Fn(&str, &mut dyn Write) -> std::io::Result<()> + Send + Sync + 'static,
) -> (String, Arc<AtomicU64>) {
    struct CountingStream(std::net::TcpStream, Arc<AtomicU64>);
    impl Write for CountingStream {
        fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
            let n = self.0.write(bytes)?;
            self.1.fetch_add(n as u64, Ordering::Relaxed);
            Ok(n)
        }
        fn flush(&mut self) -> std::io::Result<()> {
            self.0.flush()
        }
    }
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let host = listener.local_addr().unwrap().to_string();
    let written = Arc::new(AtomicU64::new(0));
    let (count, answer) = (written.clone(), Arc::new(answer));
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            let Ok(mut stream) = stream else { return };
            let (count, answer) = (count.clone(), answer.clone());
            std::thread::spawn(move || {
                let mut head = Vec::new();
                let mut byte = [0];
                while !head.ends_with(b"\r\n\r\n") && stream.read(&mut byte).is_ok_and(|n| n == 1) {
                    head.push(byte[0]);
                }
                let head = String::from_utf8_lossy(&head);
                let target = head.split(' ').nth(1).unwrap_or_default();
                answer(target, &mut CountingStream(stream, count)).ok();
            });
        }
    });
    (host, written)
}

pub(crate) fn reference_at(host: &str) -> Reference {
    format!("{host}/acme/app:v1").parse().unwrap()
}
