//! The Rekor v1 of `tests/bed` answers like the real server.
//!
//! The program's own client sends each kind of request to both. Only a duplicate entry is left out: Trillian in memory
//! does not detect one, so the server never returns 409 here.

use std::fmt::Debug;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_bed::RekorV1;
use quorate_clients::http::service::{RequestBody, ServiceClient};
use quorate_clients::http::{HttpClient, HttpOptions, REQUEST_TIMEOUT};
use quorate_clients::sigstore::log::{EntryVerifier, LogSubmission, RekorLog, RekorVersion, submit_envelope};
use quorate_clients::sigstore::reader::{RekorReader, UnverifiedTreeHead};
use quorate_clients::sigstore::signer::KeyPair;
use quorate_types::error::Error;
use quorate_types::oci::Digest;
use quorate_verify::attestation::SubjectAlternativeName::{Email, Uri};
use quorate_verify::attestation::envelope::pre_auth_encoding;
use quorate_verify::attestation::observed::stable_tree_name;
use rcgen::{CertificateParams, SanType};
use serde_json::{Value, json};
use sigstore_types::{Checkpoint, DsseEnvelope};
use tokio::runtime::Runtime;
use url::Url;

use super::server::RealRekorV1;

const WORKFLOW: &str = "https://github.com/Acme/app/.github/workflows/build.yml@refs/heads/main";
const EMAIL: &str = "builder@acme.example";

pub(super) fn compare_answers(real: RealRekorV1) {
    quorate_clients::install_crypto_providers().unwrap();
    let mut logs = BothLogs::new(real);
    assert_eq!(logs.compare(async |log| Ok(log.discover().await?.is_v2())), Ok(false));
    assert_eq!(logs.compare_shards(), [(0, 0, true)]);

    let keys = [KeyPair::generate().unwrap().0, KeyPair::generate_ed25519().unwrap().0];
    compare_submissions(&logs, &keys);
    assert_eq!(logs.compare_shards(), [(0, 5, true)]);

    logs.real.rotate_shard();
    logs.imitation.rotate_shard();
    assert_eq!(
        logs.submit(EntryVerifier::Key(keys[0].public()), &sign(&keys[0], Digest::of(b"later"))),
        Ok(5)
    );
    assert_eq!(logs.compare_shards(), [(0, 5, false), (5, 1, true)]);

    compare_entries(&logs);
    compare_consistency_proofs(&logs);
    compare_searches(&logs, &keys);
    compare_entries_by_id(&logs, &keys[0]);
}

/// Adds the entries 0 to 4: two with these keys, two with certificates, and one of a stranger.
fn compare_submissions(logs: &BothLogs, keys: &[KeyPair; 2]) {
    for (index, key) in (0_u64..).zip(keys) {
        let envelope = sign(key, Digest::of(&index.to_be_bytes()));
        assert_eq!(logs.submit(EntryVerifier::Key(key.public()), &envelope), Ok(index));
    }

    let names = [SanType::URI(WORKFLOW.try_into().unwrap()), SanType::Rfc822Name(EMAIL.try_into().unwrap())];
    for (index, name) in (2_u64..).zip(names) {
        let (key, pem) = KeyPair::generate().unwrap();
        let mut parameters = CertificateParams::default();
        parameters.subject_alt_names = vec![name];
        let certificate = parameters.self_signed(&rcgen::KeyPair::from_pem(&pem).unwrap()).unwrap();
        let envelope = sign(&key, Digest::of(&index.to_be_bytes()));
        assert_eq!(logs.submit(EntryVerifier::Certificate(certificate.der()), &envelope), Ok(index));
    }

    // The index has a subject and a key under the same kind of name.
    let (stranger, _) = KeyPair::generate().unwrap();
    let about_key = sign(&stranger, Digest::of(keys[1].public().to_pem().as_bytes()));
    assert_eq!(logs.submit(EntryVerifier::Key(stranger.public()), &about_key), Ok(4));

    assert_refused(logs.submit(EntryVerifier::Key(keys[0].public()), &about_key), Some(400));
    assert_refused(logs.submit(EntryVerifier::Certificate(b"no certificate"), &about_key), Some(400));
    let as_v2 = logs.compare(async |log| {
        let v2 = RekorLog { url: log.url.clone(), version: RekorVersion::V2 };
        submit_envelope(&log.service, &v2, EntryVerifier::Key(stranger.public()), &about_key, |_| None)
            .await
            .map(drop)
    });
    assert_refused(as_v2, Some(404));
}

fn compare_entries(logs: &BothLogs) {
    let read = |shard: usize, from: u64, to: u64| {
        logs.compare(async |log| {
            let batch = log.reader.batches(from, to).next().unwrap();
            log.reader.fetch_entries(&log.fetch_shard(shard).await?, batch).await
        })
    };
    assert_eq!(read(0, 0, 5).unwrap().len(), 5);
    assert_eq!(read(1, 0, 1).unwrap().len(), 1);
    // Rekor leaves out entries that it does not have, with the status 200.
    assert_refused(read(1, 0, 2), None);

    let prove = |shard: usize, index: u64, size: u64| {
        logs.compare(async |log| {
            let proof =
                log.reader.fetch_entry_with_proof(&log.fetch_shard(shard).await?, index, size).await?;
            let signed = read_size_and_root(proof.checkpoint.as_deref().unwrap());
            Ok((proof.hashes, proof.tree_size, proof.entry, signed))
        })
    };
    assert_eq!(prove(0, 2, 5).unwrap().0.len(), 3);
    assert_eq!(prove(1, 0, 1).unwrap().0.len(), 0);
    assert_refused(prove(1, 1, 2), None);
}

fn compare_consistency_proofs(logs: &BothLogs) {
    let prove = |from: u64, to: u64| {
        logs.compare(async |log| {
            let checkpoint = Checkpoint::from_text(&log.fetch_shard(0).await?.checkpoint).unwrap();
            log.reader.fetch_consistency_proof(stable_tree_name(checkpoint.origin()), from, to).await
        })
    };
    assert_eq!(prove(3, 5).unwrap().len(), 4);
    assert_eq!(prove(2, 4).unwrap().len(), 1);
    assert_refused(prove(3, 6), Some(400));
    assert_refused(prove(4, 3), Some(400));

    let unknown_tree = logs.compare(async |log| log.reader.fetch_consistency_proof("7", 1, 2).await);
    assert_refused(unknown_tree, Some(400));
}

fn compare_searches(logs: &BothLogs, keys: &[KeyPair; 2]) {
    let by_key = |key: &KeyPair| {
        logs.compare(async |log| log.fetch_indexes(&log.reader.search_by_key(key.public()).await?).await)
    };
    assert_eq!(by_key(&keys[0]), Ok(vec![0, 5]));
    assert_eq!(by_key(&keys[1]), Ok(vec![1, 4]));
    assert_eq!(by_key(&KeyPair::generate().unwrap().0), Ok(vec![]));

    // The field `publicKey` finds no vote by itself.
    let content = STANDARD.encode(keys[0].public().to_pem());
    let bytes = json!({ "publicKey": { "format": "x509", "content": content } }).to_string().into_bytes();
    let body = RequestBody { content_type: "application/json", accept: "application/json", bytes };
    let without_hash = logs.compare(async |log| {
        let response = log.service.post(&log.url.join("api/v1/index/retrieve").unwrap(), &body).await?;
        Ok(serde_json::from_slice::<Value>(&response.bytes).unwrap())
    });
    assert_eq!(without_hash, Ok(json!([])));

    let by_name =
        |name| logs.compare(async |log| log.fetch_indexes(&log.reader.search_by_name(&name).await?).await);
    assert_eq!(by_name(Uri(WORKFLOW.to_owned())), Ok(vec![2]));
    assert_eq!(by_name(Uri(WORKFLOW.to_lowercase())), Ok(vec![2]));
    assert_eq!(by_name(Uri(WORKFLOW.replace("/main", ""))), Ok(vec![]));
    assert_eq!(by_name(Email(EMAIL.to_owned())), Ok(vec![3]));
    assert_eq!(by_name(Email(format!("other-{EMAIL}"))), Ok(vec![]));
    assert_refused(by_name(Email("builder".to_owned())), Some(422));
    assert_refused(by_name(Uri(WORKFLOW.repeat(8))), Some(422));
}

fn compare_entries_by_id(logs: &BothLogs, key: &KeyPair) {
    let unknown = Digest::of(b"no entry").to_hex();
    let fetch_unknown =
        |count: usize| logs.compare(async |log| log.fetch_indexes(&vec![unknown.clone(); count]).await);
    assert_refused(fetch_unknown(1), None);
    assert_refused(fetch_unknown(11), Some(422));

    // After a 409, the program gets the earlier entry by its ID.
    let get_earlier = logs.compare(async |log| {
        let mut answers = Vec::new();
        for id in log.reader.search_by_key(key.public()).await?.iter().chain([&unknown]) {
            let url = log.url.join(&format!("api/v1/log/entries/{id}")).unwrap();
            let response = log.service.get_json(&url, None).await?;
            let entry = &serde_json::from_slice::<Value>(&response.bytes).unwrap_or_default()[id];
            answers.push((response.status, entry["logIndex"].as_u64(), entry["body"].to_string()));
        }
        answers.sort();
        Ok(answers)
    });
    let answers: Vec<_> =
        get_earlier.unwrap().into_iter().map(|(status, index, _)| (status, index)).collect();
    assert_eq!(answers, [(200, Some(0)), (200, Some(5)), (404, None)]);
}

/// The server and the imitation, which get the same requests.
struct BothLogs {
    real: RealRekorV1,
    imitation: RekorV1,
    clients: [LogClient; 2],
    runtime: Runtime,
}

/// What the program makes of an error of a log.
#[derive(Debug, PartialEq)]
struct Refusal {
    code: String,
    /// `None` if the log has answered with 200, but the program misses a part of the answer.
    status: Option<u16>,
}

impl BothLogs {
    fn new(real: RealRekorV1) -> Self {
        let imitation = RekorV1::start_with_one_shard();
        let clients = [real.url(), imitation.url()].map(|url| LogClient::new(url.parse().unwrap()));
        Self { real, imitation, clients, runtime: Runtime::new().unwrap() }
    }

    /// Sends a request to both logs, asserts that the results are equal, and returns the result.
    #[track_caller]
    fn compare<T: Debug + PartialEq>(
        &self,
        request: impl AsyncFn(&LogClient) -> Result<T, Error>,
    ) -> Result<T, Refusal> {
        let [real, imitation] = self.clients.each_ref().map(move |client| {
            self.runtime.block_on(request(client)).map_err(|error| {
                let message = error.to_string_with_causes();
                let status =
                    message.split_once(" answered ").and_then(|(_, rest)| rest.get(..3)?.parse().ok());
                Refusal { code: format!("{:?}", error.code()), status }
            })
        });
        assert_eq!(real, imitation, "the server is on the left");
        real
    }

    /// Submits an envelope, and returns the index of its entry.
    #[track_caller]
    fn submit(&self, verifier: EntryVerifier<'_>, envelope: &DsseEnvelope) -> Result<u64, Refusal> {
        let (index, _) = self.compare(async |log| {
            let v1 = RekorLog { url: log.url.clone(), version: RekorVersion::V1 };
            let LogSubmission::Entry(entry) =
                submit_envelope(&log.service, &v1, verifier, envelope, |_| None).await?
            else {
                panic!("only a Rekor v2 returns no entry");
            };

            // These fields depend on the key or the clock of the log, so they only have to be there.
            let mut fields = serde_json::to_value(&entry).unwrap();
            for pointer in ["/logId", "/integratedTime", "/inclusionPromise", "/inclusionProof/checkpoint"] {
                fields.pointer_mut(pointer).unwrap().take();
            }
            Ok((entry.log_index.get(), fields))
        })?;

        self.real.wait_until_indexed(&Digest::of(envelope.payload.as_bytes()).to_string());
        Ok(index)
    }

    /// The first index and the size of each shard, and whether it is active.
    #[track_caller]
    fn compare_shards(&self) -> Vec<(u64, u64, bool)> {
        let shards = self.compare(async |log| {
            let heads = log.reader.fetch_tree_heads().await?.into_iter();
            Ok(heads
                .map(|head| (head.before, read_size_and_root(&head.checkpoint), head.grows))
                .collect::<Vec<_>>())
        });
        shards.unwrap().into_iter().map(|(before, (size, _), grows)| (before, size, grows)).collect()
    }
}

/// The program's client for one log.
struct LogClient {
    url: Url,
    service: ServiceClient,
    reader: RekorReader,
}

impl LogClient {
    fn new(url: Url) -> Self {
        let http = HttpClient::new(HttpOptions {
            plain_http: Vec::new(),
            tls: Vec::new(),
            ca_file: None,
            time_limit: Duration::from_secs(3600),
            request_timeout: REQUEST_TIMEOUT,
        });
        let service = ServiceClient::with_client(&http.unwrap());
        let is_v2 = false;
        Self { reader: RekorReader::from_api_url(&service, &url, is_v2), url, service }
    }

    async fn discover(&self) -> Result<RekorReader, Error> {
        let (may_be_tiles_url, may_be_v1) = (true, true);
        RekorReader::discover(&self.service, &self.url, may_be_tiles_url, may_be_v1).await
    }

    async fn fetch_shard(&self, position: usize) -> Result<UnverifiedTreeHead, Error> {
        Ok(self.reader.fetch_tree_heads().await?.remove(position))
    }

    /// The sorted indexes of the entries with these IDs. The IDs differ between the logs.
    async fn fetch_indexes(&self, ids: &[String]) -> Result<Vec<u64>, Error> {
        if ids.is_empty() {
            return Ok(Vec::new());
        }

        let mut indexes: Vec<u64> =
            self.reader.fetch_entries_by_id(ids).await?.iter().map(|(index, _)| *index).collect();
        indexes.sort_unstable();
        Ok(indexes)
    }
}

#[track_caller]
fn assert_refused<T: Debug>(result: Result<T, Refusal>, status: Option<u16>) {
    assert_eq!(result.unwrap_err().status, status);
}

/// Signs an in-toto statement about one subject.
fn sign(key: &KeyPair, subject: Digest) -> DsseEnvelope {
    let statement = json!({ "subject": [{ "digest": { "sha256": subject.to_hex() } }] }).to_string();
    let signature = key.sign(&pre_auth_encoding(statement.as_bytes())).unwrap();
    let envelope = json!({
        "payloadType": "application/vnd.in-toto+json",
        "payload": STANDARD.encode(statement),
        "signatures": [{ "sig": STANDARD.encode(signature) }],
    });
    serde_json::from_value(envelope).unwrap()
}

fn read_size_and_root(checkpoint: &str) -> (u64, Digest) {
    let checkpoint = Checkpoint::from_text(checkpoint).unwrap();
    (checkpoint.tree_size(), Digest::from_bytes(*checkpoint.root_hash().as_bytes()))
}
