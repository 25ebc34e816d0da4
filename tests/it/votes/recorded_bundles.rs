//! Verifies the bundles of the tests, and records them for `.ci/newest-sigstore`.
//!
//! If `RECORD_BUNDLES_IN` names a folder, each verification writes a file there. `tests/newest-sigstore` reads the files.

use std::path::Path;
use std::{env, fs, thread};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate::attestation::verify::verify_attestation;
use quorate::attestation::{
    AcceptedSigner, Attestation, Bundle, LogOperators, SigstoreTrust, TransparencyRequirement,
};
use quorate::oci::Digest;
use quorate::reason::Reason;
use serde_json::json;

/// A trust, with the settings that another verifier needs to build the same trust.
#[derive(Debug)]
pub(super) struct TestTrust {
    pub(super) sigstore: SigstoreTrust,
    root: String,
    requires_log: bool,
}

impl TestTrust {
    pub(super) fn new(root: &str, transparency: TransparencyRequirement) -> Self {
        Self::with_operators(root, transparency, &LogOperators::default()).unwrap()
    }

    pub(super) fn with_operators(
        root: &str,
        transparency: TransparencyRequirement,
        operators: &LogOperators,
    ) -> Result<Self, String> {
        quorate::init().unwrap();
        let requires_log = matches!(transparency, TransparencyRequirement::Rekor { .. });
        let sigstore = SigstoreTrust::with_operators(root.as_bytes(), transparency, operators)
            .map_err(|error| error.to_string())?;
        Ok(Self { sigstore, root: root.to_owned(), requires_log })
    }
}

pub(super) fn verify_and_record(
    bundle: &[u8],
    signers: &[(&AcceptedSigner, &TestTrust)],
) -> Result<Attestation, (Reason, String)> {
    if let Some(folder) = env::var_os("RECORD_BUNDLES_IN") {
        // The other verifier takes one signer at a time.
        for (signer, trust) in signers {
            record(Path::new(&folder), bundle, signer, trust);
        }
    }
    verify(bundle, signers)
}

fn verify(bundle: &[u8], signers: &[(&AcceptedSigner, &TestTrust)]) -> Result<Attestation, (Reason, String)> {
    let signers = signers.iter().map(|(signer, trust)| (*signer, &trust.sigstore));
    verify_attestation(&Bundle::parse(bundle)?, signers)
        .map_err(|rejection| (rejection.reason, rejection.detail))
}

fn record(folder: &Path, bundle: &[u8], signer: &AcceptedSigner, trust: &TestTrust) {
    let key = if let AcceptedSigner::Key(key) = signer { Some(key.to_pem()) } else { None };
    let record = json!({
        "test": thread::current().name().and_then(|path| path.rsplit("::").next()),
        "bundle": STANDARD.encode(bundle),
        "key": key,
        "trusted_root": trust.root,
        "requires_log": trust.requires_log,
        "requires_sct": trust.sigstore.requires_sct(),
        "is_accepted": verify(bundle, &[(signer, trust)]).is_ok(),
    })
    .to_string();

    let name = format!("{}.json", Digest::of(record.as_bytes()).to_hex());
    fs::write(folder.join(name), record).unwrap();
}
