//! Signed statements about images: parsed (`Bundle`), then verified (`Attestation`).

pub use quorate_verify::attestation::{
    AcceptedSigner, Attestation, BuildContent, BuildPredicate, BuildRemarks, Bundle, BundleRejection,
    CertificateClaim, CertificateIdentity, CertificateMatcher, CommitHash, LogKey, LogOperators,
    MonitoredLog, NamedTrusts, Provenance, PublicKey, RawBundle, Signer, SigstoreTrust, Statement,
    StatementClaim, SubjectAlternativeName, TransparencyRequirement, TreeHead, VerificationSummary,
    VerifierId, Witness, WitnessQuorum, to_source_uri,
};
#[doc(hidden)]
pub use quorate_verify::attestation::{
    AcceptedSigner as MaySign, BuildContent as Content, BuildPredicate as Build, BuildRemarks as Remarks,
    BundleRejection as Rejection, CertificateIdentity as Identity, CertificateMatcher as Matcher,
    CommitHash as Commit, LogOperators as Operators, MonitoredLog as Observed, NamedTrusts as Trusts,
    RawBundle as Sealed, SigstoreTrust as Trust, StatementClaim as Claim, SubjectAlternativeName as San,
    TransparencyRequirement as Transparency, TreeHead as Head, VerificationSummary as Summary,
    VerifierId as Verifier, WitnessQuorum as Witnesses, to_source_uri as source_uri,
};

/// Sigstore bundles, version 0.3 (sigstore/protobuf-specs, `sigstore_bundle.proto`).
pub mod bundle {
    #[doc(hidden)]
    pub use quorate_verify::attestation::bundle::RawBundle as Sealed;
    pub use quorate_verify::attestation::bundle::{Bundle, MAX_BYTES, RawBundle};
}

/// DSSE envelopes (secure-systems-lab/dsse, `protocol.md` and `envelope.md`).
pub mod envelope {
    pub use quorate_verify::attestation::envelope::{build_envelope, pre_auth_encoding};
    #[doc(hidden)]
    pub use quorate_verify::attestation::envelope::{build_envelope as seal, pre_auth_encoding as pae};
}

/// The identity and build claims in a Fulcio certificate (sigstore/fulcio, `docs/oid-info.md`).
pub mod identity {
    pub use quorate_verify::attestation::identity::{
        CertificateClaim, CertificateIdentity, SubjectAlternativeName,
    };
    #[doc(hidden)]
    pub use quorate_verify::attestation::identity::{
        CertificateIdentity as Identity, SubjectAlternativeName as San,
    };
}

/// Public keys of builders.
pub mod key {
    pub use quorate_verify::attestation::key::{PublicKey, PublicKeyError};
}

/// The trusted logs that `monitor` reads, and the verification of their checkpoints.
pub mod observed {
    pub use quorate_verify::attestation::observed::{MonitoredLog, TreeHead, stable_tree_name};
    #[doc(hidden)]
    pub use quorate_verify::attestation::observed::{
        MonitoredLog as Observed, TreeHead as Head, stable_tree_name as tree_of,
    };
}

/// Operators of transparency logs. Two logs of one operator can fail or be forged together.
pub mod operators {
    pub use quorate_verify::attestation::operators::LogOperators;
    #[doc(hidden)]
    pub use quorate_verify::attestation::operators::LogOperators as Operators;
}

/// The predicate `https://quorate.dev/predicates/build/v1`, documented in `docs/reference/predicates.md`.
pub mod predicate {
    pub use quorate_verify::attestation::predicate::{
        BUILD_V1, BuildContent, BuildPredicate, BuildRemarks, CommitHash, CommitHashError, DISSENT_V1,
    };
    #[doc(hidden)]
    pub use quorate_verify::attestation::predicate::{
        BuildContent as Content, BuildPredicate as Build, BuildRemarks as Remarks, CommitHash as Commit,
        CommitHashError as CommitError,
    };
}

/// Provenance statements of other tools. They link a manifest to a commit, but have no config digest and no
/// sequence.
pub mod provenance {
    pub use quorate_verify::attestation::provenance::{GITHUB_WORKFLOW, Provenance, SLSA_V1};
}

/// Cryptography of the `sigstore-*` crates, provided by `ring`.
pub mod provider {
    #[doc(hidden)]
    pub use quorate_verify::attestation::provider::RingProvider as Ring;
    pub use quorate_verify::attestation::provider::{RING, RingProvider};
}

/// Signers of bundles, and the signers that a policy accepts.
pub mod signer {
    #[doc(hidden)]
    pub use quorate_verify::attestation::signer::{
        AcceptedSigner as MaySign, CertificateMatch as Likeness, CertificateMatcher as Matcher,
    };
    pub use quorate_verify::attestation::signer::{
        AcceptedSigner, CertificateMatch, CertificateMatcher, SanPattern, Signer,
    };
}

/// Normal form of source repository URLs, so that different spellings of one repository are equal.
pub mod source {
    pub use quorate_verify::attestation::source::to_source_uri;
    #[doc(hidden)]
    pub use quorate_verify::attestation::source::to_source_uri as source_uri;
}

/// Strict parser for in-toto statements v1 (in-toto/attestation, `spec/v1/statement.md`). Also accepts v0.1.
pub mod statement {
    #[doc(hidden)]
    pub use quorate_verify::attestation::statement::StatementClaim as Claim;
    pub use quorate_verify::attestation::statement::{PAYLOAD_TYPE, Statement, StatementClaim, TYPE};
}

/// SLSA verification summaries (slsa.dev, `verification_summary/v1`). They record the result of a promotion for
/// tools that can verify only one signature.
pub mod summary {
    pub use quorate_verify::attestation::summary::{
        InputAttestation, SUMMARY_V1, VerificationSummary, VerifierId, VerifierIdError,
    };
    #[doc(hidden)]
    pub use quorate_verify::attestation::summary::{
        InputAttestation as Input, VerificationSummary as Summary, VerifierId as Verifier,
        VerifierIdError as VerifierError,
    };
}

/// The authorities and logs of a Sigstore trusted root, and the proofs that signatures need.
pub mod trust {
    #[doc(hidden)]
    pub use quorate_verify::attestation::trust::{
        NamedTrusts as Trusts, SigstoreTrust as Trust, TransparencyRequirement as Transparency,
    };
    pub use quorate_verify::attestation::trust::{
        NamedTrusts, SigstoreTrust, TransparencyRequirement, TrustError,
    };
}

/// Verification of bundles: signature, certificate, log entries and timestamps.
pub mod verify {
    pub use quorate_verify::attestation::verify::{
        Attestation, BundleRejection, VerifiedSignature, verify_attestation, verify_provenance,
        verify_signature,
    };
    #[doc(hidden)]
    pub use quorate_verify::attestation::verify::{
        BundleRejection as Rejection, VerifiedSignature as Proven, verify_attestation as verify,
        verify_signature as prove,
    };
}

/// Witnesses of transparency logs, and their cosignatures on checkpoints (C2SP `tlog-cosignature`).
pub mod witness {
    #[doc(hidden)]
    pub use quorate_verify::attestation::witness::WitnessQuorum as Witnesses;
    pub use quorate_verify::attestation::witness::{LogKey, Witness, WitnessError, WitnessQuorum};
}
