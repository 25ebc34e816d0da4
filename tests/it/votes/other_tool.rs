//! Attestations that another tool has signed.

use quorate_bed::image;
use quorate_clients::http::service::ServiceClient;
use quorate_clients::registry::{Registry, RegistryClientOptions};
use quorate_clients::sigstore::signer::{KeyPair, KeySource};
use quorate_clients::sigstore::{log, tsa};
use quorate_support::TestEnv;
use quorate_types::oci::{Digest, Manifest};
use quorate_verify::attestation::Bundle;
use quorate_verify::attestation::envelope;

/// Signs a statement of another tool with the key of a builder, and attaches it to an image.
pub(crate) fn attach_statement(
    env: &TestEnv,
    image: &image::Image,
    builder: &str,
    (predicate_type, predicate): (&str, &serde_json::Value),
    by_api: bool,
) {
    let digest: Digest = image.manifest_digest.parse().unwrap();
    let payload = serde_json::json!({
        "_type": "https://in-toto.io/Statement/v1",
        "subject": [{ "name": env.repository(), "digest": { "sha256": digest.to_hex() } }],
        "predicateType": predicate_type,
        "predicate": predicate,
    });
    let payload = payload.to_string().into_bytes();
    let key = KeySource::File(env.path(&format!("{builder}.key")));
    let signer = KeyPair::load(&key, "").unwrap();
    let registry = Registry::new(RegistryClientOptions::default()).unwrap();
    let service = ServiceClient::with_client(registry.http());
    let (rekor, stamps) = (env.bed.log.url().parse().unwrap(), env.bed.tsa.url().parse().unwrap());
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let message = envelope::pre_auth_encoding(&payload);
        let signature = signer.sign(&message).unwrap();
        let by = log::EntryVerifier::Key(signer.public());
        let submission =
            log::submit_hashedrekord(&service, &rekor, by, &message, &signature, |_| None).await.unwrap();
        let log::LogSubmission::Entry(entry) = submission else { panic!("the log has the entry already") };
        let stamp = tsa::fetch_timestamp(&service, &stamps, &signature).await.unwrap();
        let sealed = envelope::build_envelope(payload, signature);
        let bundle =
            Bundle::from_key_signature(sealed, signer.public(), vec![*entry], vec![stamp]).to_json().unwrap();
        let subject = Manifest::parse(image.manifest.clone()).unwrap().descriptor();
        let kind = [("dev.sigstore.bundle.predicateType".to_owned(), predicate_type.to_owned())].into();
        let (repository, slot) = (env.repository().parse().unwrap(), builder.parse().unwrap());
        registry.attach_bundle(by_api, &repository, &subject, &slot, bundle.as_bytes(), kind).await.unwrap();
    });
}
