//! Verifies the bundles of the tests in both ways: with the library's check of the proofs of Rekor v2, and without it.

use quorate_types::reason::Reason;
use serde_json::Value;

use crate::attestation::provider::install_ring_provider;
use crate::attestation::verify::verify_attestation;
use crate::attestation::{
    AcceptedSigner, Attestation, Bundle, LogOperators, SigstoreTrust, TransparencyRequirement,
};

/// The reason code and the detail.
pub(super) type Rejection = (Reason, String);

/// A trust, and its twin in which only `quorate` checks the proofs of Rekor v2.
#[derive(Debug)]
pub(super) struct TestTrust {
    pub(super) sigstore: SigstoreTrust,
    twin: SigstoreTrust,
}

impl TestTrust {
    /// A trust that requires one log entry.
    pub(super) fn from_root(root: &Value) -> Self {
        load_trust(root, TransparencyRequirement::default())
    }

    pub(super) fn new(root: &str, transparency: TransparencyRequirement) -> Self {
        Self::with_operators(root, transparency, &LogOperators::default()).unwrap()
    }

    pub(super) fn with_operators(
        root: &str,
        transparency: TransparencyRequirement,
        operators: &LogOperators,
    ) -> Result<Self, String> {
        install_ring_provider().unwrap();
        let load = |transparency| {
            SigstoreTrust::with_operators(root.as_bytes(), transparency, operators)
                .map_err(|error| error.to_string())
        };
        let twin = load(transparency.clone())?.without_proof_checks_of_library();
        Ok(Self { sigstore: load(transparency)?, twin })
    }
}

pub(super) fn load_trust(root: &Value, transparency: TransparencyRequirement) -> TestTrust {
    TestTrust::new(&root.to_string(), transparency)
}

pub(super) fn verify_bundle(
    bundle: &Value,
    signers: &[(&AcceptedSigner, &TestTrust)],
) -> Result<Attestation, Rejection> {
    verify_bytes(bundle.to_string().as_bytes(), signers)
}

pub(super) fn verify_bytes(
    bundle: &[u8],
    signers: &[(&AcceptedSigner, &TestTrust)],
) -> Result<Attestation, Rejection> {
    let bundle = Bundle::parse(bundle)?;
    let verify = |select: fn(&TestTrust) -> &SigstoreTrust| {
        verify_attestation(&bundle, signers.iter().map(|(signer, trust)| (*signer, select(trust))))
            .map_err(|rejection| (rejection.reason, rejection.detail))
    };

    let result = verify(|trust| &trust.sigstore);
    let of_twin = verify(|trust| &trust.twin);
    // A detail can contain the current time.
    let [both, alone] = [&result, &of_twin].map(|one| one.as_ref().map_err(|(reason, _)| reason));
    assert_eq!(both, alone, "the result depends on the library's check of the proof");

    result
}

/// Whether a bundle was accepted, or else the reason code.
pub(super) fn outcome(result: Result<Attestation, Rejection>) -> Result<(), Reason> {
    result.map(drop).map_err(|(reason, _)| reason)
}

/// Collects wrong results, and reports them all at the end.
#[derive(Default)]
pub(super) struct Mismatches(Vec<String>);

impl Mismatches {
    pub(super) fn compare(
        &mut self,
        what: &str,
        found: Result<Attestation, Rejection>,
        expected: Result<(), Reason>,
    ) {
        let code = found.as_ref().map(|_| ()).map_err(|(reason, _)| *reason);
        if code != expected {
            self.0.push(format!("{what}: expected {expected:?}, found {:?}", found.map(|_| ())));
        }
    }
}

impl Drop for Mismatches {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            assert!(self.0.is_empty(), "{:#?}", self.0);
        }
    }
}
