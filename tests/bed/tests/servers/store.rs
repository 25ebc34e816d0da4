//! A store behind a server whose requests the test answers.

use std::sync::{Arc, Mutex};

use quorate_bed::client::{get, get_manifest, put_manifest};
use quorate_bed::image::{Image, MANIFEST};
use quorate_bed::{ManualServer, Store, StoreKind};
use serde_json::{Value, json};

fn serve(kind: StoreKind) -> (ManualServer, Arc<Mutex<Store>>) {
    let store = Arc::new(Mutex::new(Store::new(kind, &["team/app"])));
    let served = store.clone();
    let server = ManualServer::start(move |request| {
        let response = served.lock().expect("no request panics").serve(&request);
        request.respond(response);
    });
    (server, store)
}

fn image(text: &str) -> Image {
    Image::build("linux", "amd64", None, &[("text", text.as_bytes(), 0o644)])
}

#[test]
fn only_gitea_drops_a_manifest_with_its_last_tag() {
    for (kind, status) in [(StoreKind::WithoutReferrers, 200), (StoreKind::Gitea, 404)] {
        let (server, _) = serve(kind);
        let (host, tagged, by_digest) = (server.host(), image("tagged"), image("by digest"));
        by_digest.push(&host, "team/app", &by_digest.manifest_digest).expect("pushed");
        for image in [&tagged, &by_digest, &image("last")] {
            image.push(&host, "team/app", "v1").expect("pushed");
        }
        let pull =
            |image: &Image| get_manifest(&host, "team/app", &image.manifest_digest).expect("an answer");
        assert_eq!(pull(&tagged).status, status);
        assert_eq!(pull(&by_digest).body, by_digest.manifest);
    }
}

#[test]
fn a_manifest_needs_its_blobs() {
    let (server, _) = serve(StoreKind::WithReferrers);
    let status = put_manifest(&server.host(), "team/app", "v1", MANIFEST, &image("a").manifest);
    assert_eq!(status.expect("an answer"), 400);
}

#[test]
fn referrers_are_listed_unless_the_test_hides_them() {
    let (server, store) = serve(StoreKind::WithReferrers);
    let host = server.host();
    let subject = image("a").push(&host, "team/app", "v1").expect("pushed");
    let referrer = json!({"artifactType": "text/plain", "subject": {"digest": subject}}).to_string();
    put_manifest(&host, "team/app", "note", MANIFEST, referrer.as_bytes()).expect("an answer");
    let list = || {
        let response = get(&host, &format!("/v2/team/app/referrers/{subject}"), None).expect("an answer");
        serde_json::from_slice::<Value>(&response.body).expect("JSON")["manifests"].take()
    };
    let digest = list()[0]["digest"].as_str().expect("a referrer").to_owned();
    store.lock().expect("no request panics").repository_mut("team/app").unlisted.insert(digest);
    assert_eq!(list(), json!([]));
}

#[test]
fn a_dropped_request_resets_its_connection() {
    let server = ManualServer::start(drop);
    assert!(get(&server.host(), "/v2/", None).is_err());
}
