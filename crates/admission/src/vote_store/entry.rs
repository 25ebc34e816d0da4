//! The `CacheEntry` objects of the store: compressed data with the signature of a replica.

use std::io::{Read as _, Write as _};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use quorate_clients::kubernetes::ObjectMetadata;
use quorate_cluster::kept::MAX_ENTRY_BYTES;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Reference};
use serde::{Deserialize, Serialize};

use crate::server::ReplicaKey;
use crate::vote_folder::hash_reference;

/// The size limit of `data`. An object in etcd has at most 1.5 MiB.
pub(super) const MAX_DATA_BYTES: usize = 1 << 20;
/// The name of the entry with the TUF cache.
pub(super) const TRUSTED_ROOTS_ENTRY: &str = "trusted-roots";
/// The name of an image's entry is this prefix and the hash of its reference.
const IMAGE_ENTRY_PREFIX: &str = "image-";
/// The limit of Kubernetes for the name of a label, without its prefix.
const MAX_LABEL_NAME_CHARS: usize = 63;

/// An object of the store, of the kind `CacheEntry`.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", expecting = "a `CacheEntry` object")]
pub(super) struct VoteStoreObject {
    api_version: String,
    kind: String,
    pub(super) metadata: ObjectMetadata,
    #[serde(default)]
    spec: CacheEntrySpec,
}

/// The content of an entry. Bytes are in base64.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, expecting = "the `spec` of a `CacheEntry`")]
struct CacheEntrySpec {
    /// The image, for people. It is not signed and never read.
    subject: String,
    /// Whether the votes contain a dissent.
    dissent: bool,
    /// The content, compressed with gzip.
    data: String,
    /// The certificate of the replica that wrote the entry, in DER.
    certificate: String,
    /// The signature of the name, `dissent` and `data`.
    signature: String,
}

/// The name of the entry for the image with this hash of its reference.
pub(super) fn image_entry_name(key: Digest) -> String {
    format!("{IMAGE_ENTRY_PREFIX}{}", key.to_hex())
}

/// The label of the entries that have a tag. With it, a new replica finds them before it has imported all entries.
pub(super) fn tag_label(tag: &Reference) -> String {
    let mut hash = hash_reference(tag).to_hex();
    hash.truncate(MAX_LABEL_NAME_CHARS);
    format!("tag.quorate.dev/{hash}")
}

/// The hash of the image's reference; `None` if this is not the name of an image's entry.
pub(super) fn parse_image_key(name: &str) -> Option<Digest> {
    Digest::from_hex(name.strip_prefix(IMAGE_ENTRY_PREFIX)?).ok()
}

impl VoteStoreObject {
    /// Creates and signs an entry.
    pub(super) fn new(
        name: &str,
        subject: String,
        content: &[u8],
        has_dissent: bool,
        key: &ReplicaKey,
    ) -> Result<Self, Error> {
        let mut entry = Self::unsigned(name, subject, content, has_dissent)?;
        entry.spec.certificate = STANDARD.encode(key.certificate_der());
        entry.spec.signature = STANDARD.encode(key.sign(entry.signed_message().as_bytes())?);
        Ok(entry)
    }

    /// Creates an entry from which replicas only take a verified dissent.
    pub(super) fn unsigned(
        name: &str,
        subject: String,
        content: &[u8],
        has_dissent: bool,
    ) -> Result<Self, Error> {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
        let data = encoder.write_all(content).and_then(|()| encoder.finish());
        let data = data.map_err(|error| Error::undecided("cannot compress an entry").caused_by(error))?;

        Ok(Self {
            api_version: "quorate.dev/v1".to_owned(),
            kind: "CacheEntry".to_owned(),
            metadata: ObjectMetadata { name: name.to_owned(), ..ObjectMetadata::default() },
            spec: CacheEntrySpec {
                subject,
                dissent: has_dissent,
                data: STANDARD.encode(data),
                ..CacheEntrySpec::default()
            },
        })
    }

    /// Whether a replica of this webhook wrote the entry as it is.
    pub(super) fn is_authentic(&self, key: &ReplicaKey) -> bool {
        let CacheEntrySpec { certificate, signature, .. } = &self.spec;
        let Ok(certificate) = STANDARD.decode(certificate) else { return false };
        let Ok(signature) = STANDARD.decode(signature) else { return false };

        key.is_signed_by_replica(self.signed_message().as_bytes(), &certificate, &signature)
    }

    /// Whether the entry states that it contains a dissent.
    pub(super) fn claims_dissent(&self) -> bool {
        self.spec.dissent
    }

    /// The size of the encoded content.
    pub(super) fn data_bytes(&self) -> usize {
        self.spec.data.len()
    }

    /// The content; `None` if it is malformed, or larger than the file of an image.
    pub(super) fn decode_content(&self) -> Option<Vec<u8>> {
        let compressed = STANDARD.decode(&self.spec.data).ok()?;
        let mut content = Vec::new();
        GzDecoder::new(&*compressed).take(MAX_ENTRY_BYTES as u64 + 1).read_to_end(&mut content).ok()?;
        (content.len() <= MAX_ENTRY_BYTES).then_some(content)
    }

    fn signed_message(&self) -> String {
        let name = &self.metadata.name;
        let data = Digest::of(self.spec.data.as_bytes());
        format!("quorate.dev/v1 CacheEntry\n{name}\n{}\n{data}\n", self.spec.dissent)
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::sync::Arc;

    use super::*;
    use crate::certificate::CertificateFolder;
    use crate::server::ServerIdentity;

    /// Issues a certificate by the authority in `folder`.
    fn issue_key(folder: &Path, name: &str) -> Arc<ReplicaKey> {
        CertificateFolder::new(folder).issue_certificate(name).unwrap();
        let read = |name| std::fs::read(folder.join(name)).unwrap();
        ServerIdentity::new(&read("tls.crt"), &read("tls.key")).unwrap().current_key()
    }

    /// Entries outlive an upgrade, so their fields and the signed message must stay as they are.
    #[test]
    fn a_stored_entry_of_version_1_opens() {
        let stored = serde_json::json!({
            "apiVersion": "quorate.dev/v1",
            "kind": "CacheEntry",
            "metadata": { "name": "trusted-roots" },
            "spec": {
                "subject": "TUF",
                "dissent": true,
                "data": "H4sIAAAAAAACAyvLL0ktBgDPeotRBQAAAA==",
                "certificate": "Y2VydGlmaWNhdGU=",
                "signature": "c2lnbmF0dXJl",
            },
        });
        let entry: VoteStoreObject = serde_json::from_value(stored.clone()).unwrap();
        assert_eq!(entry.metadata.name, TRUSTED_ROOTS_ENTRY);
        assert_eq!(entry.decode_content().unwrap(), b"votes");
        assert_eq!(
            entry.signed_message(),
            "quorate.dev/v1 CacheEntry\ntrusted-roots\ntrue\n\
             sha256:155030b1a5a84db71a9a46eadb6e4dac4d4728a9988064f674e669d313582991\n"
        );
        assert_eq!(serde_json::to_value(&entry).unwrap()["spec"], stored["spec"]);
    }

    #[test]
    fn only_an_unchanged_entry_of_a_replica_is_authentic() {
        quorate_clients::install_crypto_providers().unwrap();
        let [own, other] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let key = issue_key(own.path(), "quorate.quorate.svc");
        let signed_entry = |content: &[u8], key: &ReplicaKey| {
            VoteStoreObject::new("a", String::new(), content, true, key).unwrap()
        };
        let entry = signed_entry(b"votes", &key);
        assert_eq!(entry.decode_content().unwrap(), b"votes");
        assert!(entry.is_authentic(&key));
        assert!(entry.is_authentic(&issue_key(own.path(), "quorate.quorate.svc")), "after a renewal");

        let changed = |change: &dyn Fn(&mut VoteStoreObject)| {
            let mut entry = entry.clone();
            change(&mut entry);
            entry
        };
        for foreign in [
            changed(&|entry| entry.metadata.name = "b".to_owned()),
            changed(&|entry| entry.spec.dissent = false),
            changed(&|entry| entry.spec.data = signed_entry(b"fewer votes", &key).spec.data),
            changed(&|entry| entry.spec.signature.clear()),
            changed(&|entry| entry.spec.certificate = "?".to_owned()),
            signed_entry(b"votes", &issue_key(other.path(), "quorate.quorate.svc")),
            signed_entry(b"votes", &issue_key(own.path(), "other.quorate.svc")),
        ] {
            assert!(!foreign.is_authentic(&key), "{foreign:?}");
        }
        assert!(signed_entry(&vec![0; MAX_ENTRY_BYTES], &key).decode_content().is_some());
        assert!(signed_entry(&vec![0; MAX_ENTRY_BYTES + 1], &key).decode_content().is_none());
    }
}
