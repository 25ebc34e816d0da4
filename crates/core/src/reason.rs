//! Reason codes: why a vote was rejected, or a release or a tag was refused.
//!
//! The codes are stable: scripts may rely on them. `quorate explain CODE` prints the cause and the fix of each.

use std::fmt;

/// An enumeration of stable codes, with a text for each.
macro_rules! codes {
    (
        $(#[$about:meta])* $codes:ident;
        $(#[$about_words:meta])* $words:ident;
        $($(#[$more:meta])* $name:ident = $code:literal, $text:literal;)*
    ) => {
        $(#[$about])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum $codes {
            $($(#[$more])* #[doc = concat!("\n", $text)] $name,)*
        }

        impl $codes {
            /// All codes, in the order of `src/report/reasons.md`.
            pub const ALL: &'static [Self] = &[$(Self::$name),*];

            /// The code, in lower case with hyphens.
            pub fn code(self) -> &'static str {
                match self { $(Self::$name => $code,)* }
            }

            $(#[$about_words])*
            pub fn $words(self) -> &'static str {
                match self { $(Self::$name => $text,)* }
            }
        }
    };
}

pub(crate) use codes;

codes! {
    /// Why `attest` does not vote for an image.
    Mismatch;
    /// The fix.
    hint;

    NotAnImage = "not-an-image", "name the image";
    ConfigDiffers = "config-differs",
        "`quorate compare IMAGE BUILD` names the field or file that differs; `--record-dissent` signs the disagreement and \
         blocks the release";
    ConfigAbsent = "config-absent", "push the image again: the registry lacks its configuration";
    ConfigMalformed = "config-malformed", "push the image again with another tool";
    PlatformDiffers = "platform-differs", "check `--system`: it must be the system of the image";
    LayersDiffer = "layers-differ",
        "do not release this image: its layers are not the layers of its configuration; if `quorate push` pushed it, push \
         it again with `--no-reuse`";
    LayerDiffers = "layer-differs",
        "do not release this image: its layers are not the layers of its configuration; if `quorate push` pushed it, push \
         it again with `--no-reuse`";
    LayerAbsent = "layer-absent", "push the image again: the registry lacks a layer";
    LayerMalformed = "layer-malformed", "push the image again, uncompressed or with gzip";
    LayerType = "layer-type", "push the image again, uncompressed or with gzip";
    LayerTable = "layer-table", "push the image again, without eStargz or zstd:chunked";
    LayerUrls = "layer-urls", "push the image again, with all its layers and without `urls`";
    Equivocation = "equivocation",
        "make the build reproducible on this builder; signing both results would block the release";
}

codes! {
    /// Why a vote was rejected, or a release or a tag was refused.
    Reason;
    /// The meaning of the code, in one sentence.
    text;

    BundleTooLarge = "bundle-too-large", "The bundle is larger than 1 MiB.";
    BundleWithheld = "bundle-withheld", "The registry lists the bundle, but does not return it.";
    BundleManifest = "bundle-manifest", "The manifest that carries the bundle is malformed, or belongs to another image.";
    BundleMalformed = "bundle-malformed", "The bundle is not strict JSON in the Sigstore bundle format.";
    BundleVersion = "bundle-version", "The bundle is not version 0.3.";
    BundleContent = "bundle-content", "The bundle does not contain exactly one DSSE envelope with exactly one signature.";
    PayloadType = "payload-type", "The payload of the envelope is not `application/vnd.in-toto+json`.";
    StatementMalformed = "statement-malformed", "The payload is not a strict in-toto statement.";
    StatementType = "statement-type", "The `_type` of the statement is not in-toto Statement v1 or v0.1.";
    SubjectAmbiguous = "subject-ambiguous", "The statement does not have exactly one subject with exactly one SHA-256 digest.";
    PredicateType = "predicate-type", "The predicate type does not count as a vote.";
    PredicateMalformed = "predicate-malformed", "The predicate lacks a required field, or has a malformed or unknown field.";
    SignerUnknown = "signer-unknown", "No builder of the policy made this signature.";
    SignerKind = "signer-kind", "The bundle was signed with a certificate, but the policy accepts only keys.";
    SignerAmbiguous = "signer-ambiguous", "The signature matches more than one builder of the policy, so it counts for none.";
    CertificateMalformed = "certificate-malformed", "The certificate, or an extension of Fulcio in it, cannot be read.";
    CertificateIdentity = "certificate-identity", "The certificate does not name exactly one identity and one issuer, or its fields contradict each other.";
    CertificateClaims = "certificate-claims", "A claim of the certificate differs from the value that the policy requires for this builder.";
    CertificateUntrusted = "certificate-untrusted", "The certificate was not issued by a certificate authority of the trusted root.";
    CertificateTime = "certificate-time", "The certificate, or one of its issuers, was not valid at the verified time.";
    CertificateSct = "certificate-sct", "No certificate transparency log of the trusted root has signed the certificate.";
    LogMissing = "log-missing", "The bundle has no transparency log entry, but the policy requires one.";
    LogTooFew = "log-too-few", "The bundle has entries in fewer logs than the policy requires.";
    LogTooMany = "log-too-many", "The bundle has more than 8 log entries.";
    LogUnknown = "log-unknown", "The log entry is from a log that is not in the trusted root.";
    LogProof = "log-proof", "The inclusion proof or the checkpoint of the log entry is invalid.";
    LogEntry = "log-entry", "The log entry belongs to another signature, key or payload.";
    LogUnwitnessed = "log-unwitnessed", "The checkpoint of the log entry lacks a required cosignature, or has an invalid one.";
    LogTime = "log-time", "The key of the log was not valid at the verified time.";
    TimestampTooMany = "timestamp-too-many", "The bundle has more than 32 timestamps.";
    TimestampInvalid = "timestamp-invalid", "A timestamp is not valid under the trusted root.";
    NoVerifiedTime = "no-verified-time", "No trusted log or timestamp authority confirms the time of the signature.";
    TimeInFuture = "time-in-future", "The verified time is later than the clock of this machine.";
    SignatureInvalid = "signature-invalid", "The signature is invalid.";

    NotAnIndex = "not-an-index", "The image is not an index, and the policy accepts only indexes for this repository.";
    IndexMalformed = "index-malformed", "The index is not strict JSON in the OCI format.";
    IndexNested = "index-nested", "An entry of the index is not an image manifest.";
    PlatformMissing = "platform-missing", "The index lacks a platform that the policy requires.";
    PlatformExtra = "platform-extra", "The index has a platform that is not in the policy.";
    PlatformTwice = "platform-twice", "The index has two images for one platform.";
    ChildAbsent = "child-absent", "The registry lacks a manifest or configuration that the index names.";
    ChildMalformed = "child-malformed", "A manifest or configuration is malformed, or differs from its descriptor.";
    ChildPlatform = "child-platform", "The configuration of an image states another platform than the index.";
    Withdrawn = "withdrawn", "The policy has withdrawn this release.";
    NoRule = "no-rule", "The policy has no rule for this image.";

    BuilderClaim = "builder-claim", "The statement names another builder than the one that signed it.";
    SystemNotAllowed = "system-not-allowed", "The policy does not accept votes of this builder for this system.";
    KeyOutsideWindow = "key-outside-window", "The builder's key or certificate is not accepted at the verified time.";
    KeyRevoked = "key-revoked", "The builder's key or certificate identity was revoked before the verified time.";
    KeyCompromised = "key-compromised", "The policy marks the builder's key or certificate identity as compromised.";
    CertificateSource = "certificate-source", "The certificate was issued for another repository, commit or ref than the statement names.";
    Waived = "waived", "The policy waives the statement, so it counts neither for nor against the release.";
    NameMismatch = "name-mismatch", "The statement is about another repository.";
    SystemMismatch = "system-mismatch", "The statement names another system than the platform of the image.";
    SourceMissing = "source-missing", "The statement names no source repository, but the policy requires one.";
    SourceNotAllowed = "source-not-allowed", "The policy does not accept the source repository of the statement.";
    TargetMissing = "target-missing", "The statement names no target, but the policy requires one.";
    TargetNotAllowed = "target-not-allowed", "The policy does not accept the target of the statement.";
    RefNotAllowed = "ref-not-allowed", "The statement names no git ref, or one that the policy does not accept.";
    VersionMissing = "version-missing", "The vote does not name the git tag that other votes name.";
    FieldMissing = "field-missing", "The statement lacks a field that the policy requires.";
    TooOld = "too-old", "The vote is older than the policy allows.";
    BeforeEpoch = "before-epoch", "The vote was signed before the epoch of the policy.";
    SequenceTooLow = "sequence-too-low", "The sequence is lower than the policy allows.";
    CommitUnexpected = "commit-unexpected", "The statement is about another commit than the expected one.";
    SequenceAhead = "sequence-ahead", "The sequence is more than ten minutes later than the verified time.";
    OtherGroup = "other-group", "The statement is about another commit, sequence, source or target than the other votes.";
    NothingDisputed = "nothing-disputed", "The dissent is against an image that contains exactly what the builder built.";
    UnboundAlone = "unbound-alone", "The attestation names no build result, and no vote for this build confirms it.";
    UnboundAmbiguous = "unbound-ambiguous", "The attestation fits several builds or platforms.";
    OtherManifest = "other-manifest", "The builder voted for another manifest with the same content.";
    ContentDiffers = "content-differs", "The builder got another build result.";
    BuilderSilent = "builder-silent", "The builder has not voted, but the policy requires a vote from every builder.";
    SignedDissent = "signed-dissent", "The builder signed that its build differs from this image.";
    Equivocation = "equivocation", "The builder signed two different results for one build.";

    AnchorMissing = "anchor-missing", "The policy requires the release in a release log, but it is not there.";
    AnchorInvalid = "anchor-invalid", "The signature of the release log is invalid, or too few witnesses signed it.";
    AnchorContradiction = "anchor-contradiction", "The release log has another result for the same build.";
    AnchorStale = "anchor-stale", "The witnesses signed the release log too long ago.";
    TagOutdated = "tag-outdated", "The release log has a newer release for this tag.";

    TagImmutable = "tag-immutable", "The tag is immutable and names another image.";
    TagBackwards = "tag-backwards", "The tag only moves forward, and names a release that is not older.";
    TagUnordered = "tag-unordered", "The tag only moves forward, but too few votes state the sequence of this release.";
    TagUnverified = "tag-unverified", "The tag names an image that the policy does not approve.";
    TagFeed = "tag-feed", "The tag does not accept releases with this target, git ref or version.";
    TagUnexpected = "tag-unexpected", "The tag does not name the image that `--expect-old` states.";
    TagNotNewest = "tag-not-newest", "The tag follows the newest release, and this release is older.";
    TagUnsettled = "tag-unsettled", "It could not be checked whether a newer release exists. The tag stays.";
    TagPrerelease = "tag-prerelease", "The tag follows the newest release and does not accept pre-releases. The tag stays.";
    TagVersion = "tag-version", "The votes do not state the version in the name of the tag.";
    TagRaced = "tag-raced", "The tag changed while it was being moved.";
    JournalOther = "journal-other", "The journal belongs to another release or policy.";
    JournalMalformed = "journal-malformed", "The file is not a promotion journal, or is larger than 4 MiB.";
}

impl Reason {
    /// Whether only this tag stays, while the other tags of the release move.
    pub fn is_no_failure(self) -> bool {
        matches!(self, Self::TagNotNewest | Self::TagPrerelease)
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.code())
    }
}

impl serde::Serialize for Reason {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.code())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_are_unique() {
        let codes: std::collections::BTreeSet<&str> =
            Reason::ALL.iter().map(|reason| reason.code()).collect();
        assert_eq!(codes.len(), Reason::ALL.len());
    }
}
