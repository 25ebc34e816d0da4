//! Sixteen builders attest one image at the same moment, in a registry without the referrers API.

use std::collections::BTreeMap;

use futures_util::future::{join_all, try_join_all};
use quorate_bed::image::Image;
use quorate_clients::registry::{BundleLocation, Registry, RegistryClientOptions, UnlistedVotes, VoteSearch};
use quorate_types::oci::{Descriptor, Repository, Slot, media_type};

const BUILD_PREDICATE: &str = "https://quorate.dev/predicates/build/v1";

/// Attaches sixteen bundles at the same time, each with its own connections, as sixteen CI jobs would.
///
/// Returns how many of them a reader finds, and how many builders got a note that
/// other tools may not find theirs.
pub(crate) async fn attach_sixteen_at_once(host: &str, name: &str) -> (usize, usize) {
    quorate_clients::install_crypto_providers().unwrap();
    let image = Image::build("linux", "amd64", None, &[("app", name.as_bytes(), 0o755)]);
    let pushed = image.clone();
    let (at, path) = (host.to_owned(), name.to_owned());
    tokio::task::spawn_blocking(move || pushed.push_with_authorization(None, &at, &path, "v1"))
        .await
        .unwrap()
        .unwrap();
    let subject = Descriptor::from_content(media_type::MANIFEST, &image.manifest);
    let repository: Repository = format!("{host}/{name}").parse().unwrap();
    let slots: Vec<Slot> = (0..16).map(|n| format!("b{n:02}").parse().unwrap()).collect();
    let attached = try_join_all(slots.iter().map(async |slot| {
        let registry = Registry::new(RegistryClientOptions::default())?;
        let bundle = format!(r#"{{"bundle":"{slot}"}}"#).into_bytes();
        let kind = ("dev.sigstore.bundle.predicateType".to_owned(), BUILD_PREDICATE.to_owned());
        registry.attach_bundle(false, &repository, &subject, slot, &bundle, BTreeMap::from([kind])).await
    }));
    let attached = attached.await.unwrap();
    assert!(
        attached.iter().all(|one| matches!(one.place, BundleLocation::Tag(_))),
        "there is no referrers API"
    );
    let reader = Registry::new(RegistryClientOptions::default()).unwrap();
    let search = VoteSearch {
        repository: &repository,
        subject: subject.digest,
        slots: &slots,
        predicate_types: &[BUILD_PREDICATE],
    };
    let found = reader.read_votes(search, UnlistedVotes::Skip).await.unwrap();
    assert!(found.skipped.is_empty(), "{:?}", found.skipped);
    (found.bundles.len(), attached.iter().filter(|one| !one.notes.is_empty()).count())
}

/// Runs [`attach_sixteen_at_once`] in this many repositories, and asserts that no bundle is lost.
pub(crate) async fn assert_nothing_is_lost(host: &str, runs: usize) {
    // Few runs at a time, so that the sixteen builders compete, and not the runs.
    for few in (0..runs).collect::<Vec<_>>().chunks(4) {
        let found = join_all(few.iter().map(async |run| {
            let name = format!("acme/run-{run}");
            attach_sixteen_at_once(host, &name).await.0
        }));
        assert_eq!(found.await, vec![16; few.len()], "runs {few:?}");
    }
}
