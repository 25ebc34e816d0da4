//! Every reason code, with its meaning, cause and fix. `quorate explain` prints this table, and the manual is generated
//! from it.

use super::explanation::{CodeExplanation, CodeTopic, codes};

codes! {
    /// Why a vote was rejected, or a release or a tag was refused.
    enum Reason {
        topic "Attestations that are not accepted" {
            BundleTooLarge = "bundle-too-large",
                meaning: "The bundle is larger than 1 MiB.",
                cause: "another file was attached as a bundle, or given with `--votes`",
                fix: "attest again if the vote is missing";
            BundleWithheld = "bundle-withheld",
                meaning: "The registry lists the bundle, but does not return it.",
                cause: "a clean-up job, an incomplete copy, or an attacker who hides a dissent",
                fix: "attest again; if the detail mentions a dissent, ask its builder";
            BundleManifest = "bundle-manifest",
                meaning: "The manifest that carries the bundle is malformed, or belongs to another image.",
                cause: "the bundle was attached by hand, or by a tool with another layout",
                fix: "attest again with `quorate attest`";
            BundleMalformed = "bundle-malformed",
                meaning: "The bundle is not strict JSON in the Sigstore bundle format.",
                cause: "another tool wrote the bundle, or it was changed",
                fix: "attest again";
            BundleVersion = "bundle-version",
                meaning: "The bundle is not version 0.3.",
                cause: "an older signing tool",
                fix: "attest again with `quorate attest`";
            BundleContent = "bundle-content",
                meaning: "The bundle does not contain exactly one DSSE envelope with exactly one signature.",
                cause: "a plain signature, or several signatures in one envelope",
                fix: "create one bundle for each builder";
            PayloadType = "payload-type",
                meaning: "The payload of the envelope is not `application/vnd.in-toto+json`.",
                cause: "the bundle is not an attestation",
                fix: "none needed";
            StatementMalformed = "statement-malformed",
                meaning: "The payload is not a strict in-toto statement.",
                cause: "a duplicate key, an unknown field, or a repository without a host",
                fix: "attest with `quorate attest`, or sign the statement that `quorate predicate` prints",
                see: "reference/predicates.md#vote";
            StatementType = "statement-type",
                meaning: "The `_type` of the statement is not in-toto Statement v1 or v0.1.",
                cause: "an unknown signing tool",
                fix: "attest again with `quorate attest`";
            SubjectAmbiguous = "subject-ambiguous",
                meaning: "The statement does not have exactly one subject with exactly one SHA-256 digest.",
                cause: "one statement for several images",
                fix: "sign one statement for each platform";
            PredicateType = "predicate-type",
                meaning: "The predicate type does not count as a vote.",
                cause: "provenance, an SBOM or another attestation",
                fix: "none needed; the policy can accept some other types with `types`",
                see: "reference/policy.md#other-types";
            PredicateMalformed = "predicate-malformed",
                meaning: "The predicate lacks a required field, or has a malformed or unknown field.",
                cause: "written by hand, or for another version",
                fix: "sign the statement that `quorate predicate` prints; put your own data under `extensions`",
                see: "reference/predicates.md#vote";
            SignerUnknown = "signer-unknown",
                meaning: "No builder of the policy made this signature.",
                cause: "the builder is not in this copy of the policy, or its key was replaced",
                fix: "use the project's current policy, add the builder to it, or attest with the key in the policy";
            SignerKind = "signer-kind",
                meaning: "The bundle was signed with a certificate, but the policy accepts only keys.",
                cause: "a signature without a key (keyless)",
                fix: "attest with a key, or add `issuer` and `san` to the builder";
            SignerAmbiguous = "signer-ambiguous",
                meaning: "The signature matches more than one builder of the policy, so it counts for none.",
                cause: "two builders have the same key or certificate identity",
                fix: "give each builder its own identity";
            CertificateMalformed = "certificate-malformed",
                meaning: "The certificate, or an extension of Fulcio in it, cannot be read.",
                cause: "another kind of certificate authority",
                fix: "sign with a certificate from Fulcio";
            CertificateIdentity = "certificate-identity",
                meaning: "The certificate does not name exactly one identity and one issuer, or its fields contradict each \
                    other.",
                cause: "another kind of certificate authority",
                fix: "sign with a certificate from Fulcio";
            CertificateClaims = "certificate-claims",
                meaning: "A claim of the certificate differs from the value that the policy requires for this builder.",
                cause: "the runner, trigger, repository or environment differs from `require`",
                fix: "run the job as `require` describes it, or correct `require`";
            CertificateUntrusted = "certificate-untrusted",
                meaning: "The certificate was not issued by a certificate authority of the trusted root.",
                cause: "another authority, or an outdated trusted root",
                fix: "sign with the authority that the policy trusts, or update the trusted root";
            CertificateTime = "certificate-time",
                meaning: "The certificate, or one of its issuers, was not valid at the verified time.",
                cause: "the signature was made before or after the few minutes in which the certificate is valid",
                fix: "attest again";
            CertificateSct = "certificate-sct",
                meaning: "No certificate transparency log of the trusted root has signed the certificate.",
                cause: "another log, an outdated trusted root, or a certificate that was never published",
                fix: "update the trusted root";
            LogMissing = "log-missing",
                meaning: "The bundle has no transparency log entry, but the policy requires one.",
                cause: "the vote was signed without a log",
                fix: "attest with `--transparency rekor`";
            LogTooFew = "log-too-few",
                meaning: "The bundle has entries in fewer logs than the policy requires.",
                cause: "signed with one log while `logs` requires more, or with two logs of one operator while `operators` \
                    requires two",
                fix: "attest with as many logs; name their operators in `log_operators`";
            LogTooMany = "log-too-many",
                meaning: "The bundle has more than 8 log entries.",
                cause: "an unknown signing tool",
                fix: "attest again";
            LogUnknown = "log-unknown",
                meaning: "The log entry is from a log that is not in the trusted root.",
                cause: "another log, an outdated trusted root, or a Rekor v1 if the policy accepts only Rekor v2",
                fix: "pass the project's trusted root with `--trusted-root`, update it, or use a log of the trusted root";
            LogProof = "log-proof",
                meaning: "The inclusion proof or the checkpoint of the log entry is invalid.",
                cause: "a changed bundle, a faulty log, or an entry without a proof",
                fix: "attest again; if that fails too, ask the operator of the log";
            LogEntry = "log-entry",
                meaning: "The log entry belongs to another signature, key or payload.",
                cause: "a bundle that was put together from parts",
                fix: "attest again";
            LogUnwitnessed = "log-unwitnessed",
                meaning: "The checkpoint of the log entry lacks a required cosignature, or has an invalid one.",
                cause: "the log does not use these witnesses, a witness was down, or the log shows the witnesses another \
                    history",
                fix: "use a log that the witnesses in `witness_keys` sign, then `attest --again`";
            LogTime = "log-time",
                meaning: "The key of the log was not valid at the verified time.",
                cause: "the trusted root limits the time in which the key is valid",
                fix: "update the trusted root";
            TimestampTooMany = "timestamp-too-many",
                meaning: "The bundle has more than 32 timestamps.",
                cause: "an unknown signing tool",
                fix: "attest again";
            TimestampInvalid = "timestamp-invalid",
                meaning: "A timestamp is not valid under the trusted root.",
                cause: "another timestamp authority, an outdated trusted root, or an authority that cannot be read",
                fix: "use the timestamp authority of the trusted root",
                see: "reference/policy.md#trust";
            NoVerifiedTime = "no-verified-time",
                meaning: "No trusted log or timestamp authority confirms the time of the signature.",
                cause: "signed without a timestamp",
                fix: "attest with `--tsa-url`";
            TimeInFuture = "time-in-future",
                meaning: "The verified time is later than the clock of this machine.",
                cause: "the clock of this machine is slow, or the clock of the authority is more than a minute fast",
                fix: "set the clock; `attest` waits for up to a minute";
            SignatureInvalid = "signature-invalid",
                meaning: "The signature is invalid.",
                cause: "the envelope was changed",
                fix: "attest again";
        }
        topic "The image",
            about: "The release is refused. More votes do not help."
        {
            NotAnIndex = "not-an-index",
                meaning: "The image is not an index, and the policy accepts only indexes for this repository.",
                cause: "the reference names the image of one platform. Only a project that releases without an index needs \
                    `single = true` in its image rule",
                fix: "name the index that contains the image. If a release tag was overwritten, move it back",
                see: "reference/policy.md#platforms";
            IndexMalformed = "index-malformed",
                meaning: "The index is not strict JSON in the OCI format.",
                cause: "the index was written by a tool that adds unknown keys",
                fix: "assemble the index with `quorate assemble`";
            IndexNested = "index-nested",
                meaning: "An entry of the index is not an image manifest.",
                cause: "an index inside the index, or an artifact such as BuildKit's provenance",
                fix: "run `quorate assemble NEW_TAG IMAGE`, which makes a candidate of its images only";
            PlatformMissing = "platform-missing",
                meaning: "The index lacks a platform that the policy requires.",
                cause: "a build failed or was late, or a new platform is in `platforms` instead of `since`",
                fix: "assemble again with the images of all platforms";
            PlatformExtra = "platform-extra",
                meaning: "The index has a platform that is not in the policy.",
                cause: "an extra image, or an outdated policy",
                fix: "if the project has added this platform, repeat that change (`since`) in this `[[image]]`. Otherwise, make the \
                    index with `quorate assemble` and without this image, or add the platform to `optional`";
            PlatformTwice = "platform-twice",
                meaning: "The index has two images for one platform.",
                cause: "BuildKit's provenance, which is listed as `unknown/unknown`, or two spellings of one platform",
                fix: "run `quorate assemble NEW_TAG IMAGE`, which leaves out provenance, or assemble with \
                    only one of the images";
            ChildAbsent = "child-absent",
                meaning: "The registry lacks a manifest or configuration that the index names.",
                cause: "a clean-up job, or an incomplete copy",
                fix: "push the image again. A mirror needs all platforms of the index, also for `verify --platform`";
            ChildMalformed = "child-malformed",
                meaning: "A manifest or configuration is malformed, or differs from its descriptor.",
                cause: "wrong sizes or types, layers with `urls`, or different numbers of layers and diff IDs",
                fix: "push the image again with another tool";
            ChildPlatform = "child-platform",
                meaning: "The configuration of an image states another platform than the index.",
                cause: "an image was pushed under the wrong tag; or a single image fits two platforms of the policy",
                fix: "assemble with `quorate assemble`, which reads the platform from the configuration";
            CopyHasSubject = "copy-has-subject",
                meaning: "The release is not copied, because its index or a platform's manifest has a `subject`.",
                cause: "another tool or an attacker added the field. Such copies can crowd out the votes of another release",
                fix: "find out which job added `subject`, and release an image from `quorate push` and `quorate assemble`";
            Withdrawn = "withdrawn",
                meaning: "The policy has withdrawn this release.",
                cause: "its owner found a fault and withdrew the release; the detail has the reason",
                fix: "use another release; if `latest` names this one, `quorate status` prints the command that moves it",
                see: "reference/policy.md#withdrawn-releases";
            NoRule = "no-rule",
                meaning: "The policy has no rule for this image.",
                cause: "another repository than in the policy, or the wrong policy",
                fix: "add an `[[image]]` for the repository, or use the right policy";
        }
        topic "Votes that do not count" {
            BuilderClaim = "builder-claim",
                meaning: "The vote names another builder than the one that signed it.",
                cause: "`--builder` is not the builder's name in the policy",
                fix: "attest with the name in the policy, or add the other name to `ids`";
            SystemNotAllowed = "system-not-allowed",
                meaning: "The policy does not accept votes of this builder for this platform.",
                cause: "the platform is not in `systems` of the builder",
                fix: "vote with another builder, or add the platform";
            KeyOutsideWindow = "key-outside-window",
                meaning: "The builder's key or certificate is not accepted at the verified time.",
                cause: "an old key is still in use, or a new one is used too early",
                fix: "attest with the key that the policy accepts now";
            KeyRevoked = "key-revoked",
                meaning: "The builder's key or certificate identity was revoked before the verified time.",
                cause: "a stolen or retired key is still in use",
                fix: "find out who signs with it; attest with a new key";
            KeyCompromised = "key-compromised",
                meaning: "The policy marks the builder's key or certificate identity as compromised.",
                cause: "signed by the builder or by the thief; both look the same",
                fix: "attest with a new key";
            CertificateSource = "certificate-source",
                meaning: "The certificate was issued for another repository, commit or ref than the vote names.",
                cause: "the job checked out another commit or ref, or was given `--commit`, `--source-uri` or `--ref`",
                fix: "attest the commit for which the job was started; for a workflow that builds other repositories, and \
                    for Buildkite or CircleCI, set `claims = \"workflow\"`";
            Waived = "waived",
                meaning: "The policy waives the vote or dissent, so it counts neither for nor against the release.",
                cause: "a `[[waive]]` in the policy",
                fix: "none needed; the waiver ends at its `until`";
            NameMismatch = "name-mismatch",
                meaning: "The vote is about another repository.",
                cause: "the image was copied",
                fix: "add the original repository to `names` in the policy";
            SystemMismatch = "system-mismatch",
                meaning: "The vote names another platform than the image has.",
                cause: "a vote that another tool made",
                fix: "attest again with the right `--platform`";
            SourceMissing = "source-missing",
                meaning: "The vote names no source repository, but the policy requires one.",
                cause: "attested without `--source-uri`",
                fix: "attest with `--source-uri`";
            SourceNotAllowed = "source-not-allowed",
                meaning: "The policy does not accept the source repository of the vote.",
                cause: "a renamed or transferred git repository, another spelling, or a fork",
                fix: "if the git repository was renamed, add its new URL to `sources` in the policy, and keep the old one. \
                    Otherwise, attest with a `--source-uri` from `sources`",
                see: "runbooks/change-policy.md#rename-the-git-repository";
            TargetMissing = "target-missing",
                meaning: "The vote names no target, but the policy requires one.",
                cause: "attested without `--target`",
                fix: "attest with `--target`";
            TargetNotAllowed = "target-not-allowed",
                meaning: "The policy does not accept the target of the vote.",
                cause: "another flake attribute was built",
                fix: "attest the build of a target that the policy accepts";
            RefNotAllowed = "ref-not-allowed",
                meaning: "The vote names no git ref, or one that the policy does not accept.",
                cause: "built from another branch or tag, or attested without `--ref`",
                fix: "attest with the git ref that was built";
            VersionMissing = "version-missing",
                meaning: "The vote does not name the git tag that other votes name, or that git tag is no version.",
                cause: "the builder voted for a branch, or without `--ref`; or the git tag has other text after its numbers, \
                    as in `v1.4.0.post1`",
                fix: "check out the git tag, build, and run `attest` again; for `v1.4.0.post1`, create the git tag `v1.4.0.1`";
            FieldMissing = "field-missing",
                meaning: "The vote lacks a field that the policy requires.",
                cause: "attested without the option for this field",
                fix: "attest with that option";
            TooOld = "too-old",
                meaning: "The vote is older than the policy allows.",
                cause: "an old release, or builders that voted at very different times",
                fix: "release a newer commit, or raise `max_age` or `verify_max_age` in the policy",
                see: "reference/policy.md#rules-on-time";
            BeforeEpoch = "before-epoch",
                meaning: "The vote was signed before the epoch of the policy.",
                cause: "a release from before `epoch`",
                fix: "release a newer commit";
            SequenceTooLow = "sequence-too-low",
                meaning: "The sequence is lower than the policy allows.",
                cause: "a release from before `min_sequence`",
                fix: "release a newer commit";
            CommitUnexpected = "commit-unexpected",
                meaning: "The vote is about another commit than the expected one.",
                cause: "`--expect-commit` or a candidate tag such as `git-5f1c2d9` names another commit",
                fix: "wait for the votes for that commit; if the hash in the tag is no commit, add `--expect-commit`";
            SequenceAhead = "sequence-ahead",
                meaning: "The sequence is more than ten minutes later than the verified time.",
                cause: "a wrong clock on the machine of the commit, or milliseconds instead of seconds",
                fix: "use the commit time in seconds";
            OtherGroup = "other-group",
                meaning: "The vote is about another commit, sequence, source, target or image repository than the other votes.",
                cause: "the builders were given different values",
                fix: "give all builders the same `--commit`, `--sequence`, `--source-uri` and `--target`, and have them vote in the same image repository";
            NothingDisputed = "nothing-disputed",
                meaning: "The dissent is against an image that contains exactly what the builder built.",
                cause: "a dissent for another build",
                fix: "sign a vote instead";
            UnboundAlone = "unbound-alone",
                meaning: "The attestation names no build result, and no vote for this build confirms it.",
                cause: "provenance was signed before any builder voted with `quorate attest`",
                fix: "vote with `quorate attest`; the policy accepts other types only in addition",
                see: "reference/policy.md#other-types";
            UnboundAmbiguous = "unbound-ambiguous",
                meaning: "The attestation fits several builds or platforms.",
                cause: "votes for one commit have different sources, targets or sequences; or a manifest is in the index \
                    twice",
                fix: "give all builders the same `--sequence`, `--source-uri` and `--target`, or vote with `quorate \
                    attest`";
            OtherManifest = "other-manifest",
                meaning: "The builder voted for another manifest with the same content.",
                cause: "the image was pushed again",
                fix: "vote for the manifest that is in the index";
            ContentDiffers = "content-differs",
                meaning: "The builder got another build result.",
                cause: "the build is not reproducible, or a builder is compromised",
                fix: "compare the builds: `verify --explain-dissent` shows what differs. If only the narHashes differ, \
                      set `agree = \"image\"` in the policy. If the vote is a mistake, add a waiver (`[[waive]]`)",
                see: "runbooks/dissent.md";
            BuilderSilent = "builder-silent",
                meaning: "The builder has not voted, but the policy requires a vote from every builder.",
                cause: "the builder is slow or down, or an attacker hides its vote",
                fix: "wait for its vote; `hear_all` in the policy requires it";
            SignedDissent = "signed-dissent",
                meaning: "The builder signed that its build differs from this image.",
                cause: "its build result was another one",
                fix: "compare the builds: `verify --explain-dissent` shows what differs. If the dissent is a mistake, add a \
                    waiver (`[[waive]]`) to the policy",
                see: "runbooks/dissent.md";
            Equivocation = "equivocation",
                meaning: "The builder signed two different results for one build.",
                cause: "the build is not reproducible on one machine, or the key was stolen",
                fix: "find out which; remove the builder from the policy until then. If one vote is a mistake, add a \
                    waiver (`[[waive]]`)";
        }
        topic "Release logs" {
            AnchorMissing = "anchor-missing",
                meaning: "The policy requires the release in a release log, but it is not there.",
                cause: "promoted without `--release-log-key`, or not promoted; or the registry hides the log",
                fix: "for a release that has its tags, run `quorate anchor submit`; for a candidate, `quorate status` shows the \
                    next step";
            AnchorInvalid = "anchor-invalid",
                meaning: "The signature of the release log is invalid, or too few witnesses signed it.",
                cause: "the policy names another key or other witnesses, or the log was changed",
                fix: "ask the owner of the log; if its key or witnesses have changed, update the policy";
            AnchorContradiction = "anchor-contradiction",
                meaning: "The release log has another result for the same build.",
                cause: "the build is not reproducible, or an attacker released in secret",
                fix: "compare both releases with `quorate anchor status -o json` before you run either. The log keeps the \
                    first result, so release a new commit";
            AnchorStale = "anchor-stale",
                meaning: "The witnesses signed the release log too long ago.",
                cause: "nothing was promoted for a long time and no job renews the log, or the registry returns an old \
                    copy",
                fix: "have the owner of the log run `quorate anchor renew`";
            TagOutdated = "tag-outdated",
                meaning: "The release log has a newer release for this tag.",
                cause: "the tag was moved back or was not moved, or the registry returns an old answer",
                fix: "`quorate status` shows the newer release, and how to complete or withdraw it",
                see: "reference/policy.md#withdrawn-releases";
        }
        topic "Tags that do not move" {
            TagImmutable = "tag-immutable",
                meaning: "The tag is immutable and names another image.",
                cause: "this version was released before",
                fix: "release under a new version. To return to the released image, promote its version tag instead";
            TagBackwards = "tag-backwards",
                meaning: "The tag only moves forward, and names a release that is not older.",
                cause: "an older release was promoted after a newer one",
                fix: "leave this tag on the newer release. Only for a rollback, add `--allow-rollback`";
            TagUnordered = "tag-unordered",
                meaning: "The tag only moves forward, but too few votes state the sequence of this release.",
                cause: "attestations of other types, which have no sequence",
                fix: "vote with `quorate attest`; or if this is the newest release, add `--allow-rollback`",
                see: "reference/policy.md#other-types";
            TagUnverified = "tag-unverified",
                meaning: "The tag names an image that the policy does not approve.",
                cause: "an image from before `quorate`, or a newer release that has a dissent, has lost its votes, or no \
                    longer meets the policy",
                fix: "leave the tag out with `--tag`, or restore or withdraw the newer release; for the last release before \
                    `quorate`, add `--adopt previous`; for an image without a version tag, or a tag that was moved by hand, \
                    add `--adopt DIGEST`",
                see: "reference/promotion.md#a-tag-names-an-unapproved-image";
            TagFeed = "tag-feed",
                meaning: "The tag does not accept releases with this target, git ref or version.",
                cause: "a build of a branch or another target, or votes without a git ref",
                fix: "use a release that the tag accepts, or correct `targets`, `refs` and `versions` of the tag rule",
                see: "reference/policy.md#tags";
            TagUnexpected = "tag-unexpected",
                meaning: "The tag does not name the image that `--expect-old` states.",
                cause: "another job moved the tag",
                fix: "check the image that the tag names now, then use its digest in `--expect-old`";
            TagNotNewest = "tag-not-newest",
                meaning: "The tag follows the newest release, and this release is not known to be newer.",
                cause: "a fix for an older version, or a job that finished late; or one of the two versions is a date, and \
                    the policy has no `git_tags`",
                fix: "to move the tag to this release, add `--allow-rollback`";
            TagBehind = "tag-behind",
                meaning: "The tag would move to a newer approved release, which the request does not name.",
                cause: "a rollback by another tool or an earlier version, or a promotion of the newer release that has not finished",
                fix: "withdraw the newer release if it is broken, or else promote it; or leave the tag out with `--tag`",
                see: "reference/promotion.md#a-fix-after-a-rollback";
            TagRolledBack = "tag-rolled-back",
                meaning: "A rollback has marked this release, so no moving tag returns to it.",
                cause: "a repeated job of the broken release, or another version with the same images",
                fix: "release a fix. If this release is good after all, `--allow-rollback` ends its mark",
                see: "reference/promotion.md#marks-of-a-rollback";
            TagUnsettled = "tag-unsettled",
                meaning: "It could not be checked whether a newer release exists. The tag stays.",
                cause: "many tags with higher versions that are not valid releases, or a list of tags that cannot be read \
                    (exit code 3)",
                fix: "delete those tags, or use a login that can list tags, and promote again; if this is the newest \
                    release, add `--allow-rollback`";
            TagPrerelease = "tag-prerelease",
                meaning: "The tag follows the newest release and does not accept pre-releases.",
                cause: "a release such as `1.5.0-rc.1`, or a quorum that needs a vote for one",
                fix: "let the builders vote for a final release, or set `prereleases = true` in the tag rule",
                see: "reference/policy.md#tags";
            SeveralReleases = "several-releases",
                meaning: "The request names several commits, but the index has the time of one commit.",
                cause: "two versions have the same images, and each has its own index",
                fix: "promote each release by its own candidate tag, and only with its own version in `--tag`",
                see: "concepts/votes.md#one-image-for-several-commits";
            TagVersion = "tag-version",
                meaning: "No quorum of votes states the version in the name of the tag.",
                cause: "another release, votes for a branch or a pre-release, another form of git tags, or a suffix \
                    without a tag rule such as `{version}-alpine`",
                fix: "use the release of that version. To give this image the version, create its git tag, and have each \
                    builder build it and attest again with `--ref GIT_TAG`. For another form of git tags, set `git_tags` in the policy. \
                    If you changed the tag of a pinned image, delete the digest and pin again",
                see: "reference/policy.md#versions";
            TagRaced = "tag-raced",
                meaning: "The tag changed while it was being moved.",
                cause: "another job moved the tag at the same time (exit code 3)",
                fix: "find the other job, then promote again";
            JournalOther = "journal-other",
                meaning: "The journal belongs to another release or policy.",
                cause: "one file was used for two promotions (exit code 2)",
                fix: "name another file with `--journal`";
            JournalMalformed = "journal-malformed",
                meaning: "The file is not a promotion journal, or is larger than 4 MiB.",
                cause: "`--journal` names another file, which was not changed (exit code 2)",
                fix: "name another file with `--journal`";
        }
    }

    /// Why images do not make a release.
    enum ImageFaultCode {
        topic "assemble",
            about: "Nothing was written (exit code 1)."
        {
            NotAnImage = "source-not-an-image",
                meaning: "A source is an artifact, or an index of artifacts.",
                fix: "name the image, not something that is attached to it";
            Malformed = "source-malformed",
                meaning: "The manifest, index or configuration of a source is malformed or missing, or a layer has \
                    `urls`.",
                fix: "build the image again, and push it";
            Nested = "source-nested",
                meaning: "A source has more than four levels of indexes inside its index.",
                fix: "name the images, or the index that contains them";
            SuffixMismatch = "suffix-mismatch",
                meaning: "The tag ends in another platform than the configuration of the image states.",
                fix: "find out which build pushed under the wrong tag. If a cross build states the wrong architecture, set \
                    `arch` of nix2container or `architecture` of dockerTools";
            PlatformMismatch = "platform-mismatch",
                meaning: "A plan, descriptor, `.env` file or index states another platform than the configuration of the \
                    image.",
                fix: "find out which build handed over the wrong image";
            DescriptorMismatch = "descriptor-mismatch",
                meaning: "A descriptor states another media type or size than the manifest has.",
                fix: "create the descriptor again from the pushed manifest";
            PlatformUnknown = "platform-unknown",
                meaning: "No Nix system builds for the platform in the configuration. Supported: Linux on amd64, arm64, \
                    arm/v7, arm/v6, 386, riscv64, ppc64le, s390x and loong64.",
                fix: "build for a supported platform, and state it by the name that OCI uses: `arm64` for \
                    `aarch64`, `amd64` for `x86_64`. With Nix, set `arch` of nix2container or `architecture` \
                    of dockerTools",
                see: "reference/policy.md#platforms";
            DuplicatePlatform = "duplicate-platform",
                meaning: "Two sources are for the same platform.",
                fix: "leave one of them out";
            DuplicateDigest = "duplicate-digest",
                meaning: "Two sources are the same manifest.",
                fix: "leave one of them out; if they should differ, find out which build handed over the wrong image";
            PlatformMissing = "platform-missing",
                meaning: "There is no image for a platform that `--platform` or the policy requires.",
                fix: "add the image. If no policy requires it, list the platforms with `--platform`";
            PlatformExtra = "platform-extra",
                meaning: "There is an image for a platform that is not in `--platform` or the policy.",
                fix: "leave the image out. For a new platform, add it to the policy with `since`; without a policy, add it to `--platform`";
            RevisionMissing = "revision-missing",
                meaning: "`--commit` is given, but an image does not state its commit.",
                fix: "build it with the label `org.opencontainers.image.revision`, or leave out `--commit`";
            RevisionMismatch = "revision-mismatch",
                meaning: "An image was built from another commit than `--commit`.",
                fix: "assemble the images of one commit. If an image inherits the label \
                    `org.opencontainers.image.revision` from its base image, set this label in its own build";
            RevisionsDiffer = "revisions-differ",
                meaning: "The images were built from different commits.",
                fix: "assemble the images of one commit. If an image inherits the label \
                    `org.opencontainers.image.revision` from its base image, set this label in its own build";
            Content = "content-mismatch",
                meaning: "With `--check-content`: a layer differs from the configuration, or is malformed. The detail has \
                    the code that `attest` uses.",
                fix: "push the image again, from the build";
            Programs = "programs-mismatch",
                meaning: "With `--check-content`: the image has programs (ELF files), but none for its platform.",
                fix: "find out which build made it: the image would not run";
            AnnotationPlatform = "annotation-platform",
                meaning: "An annotation is for a platform that no image has.",
                fix: "add the image, or leave the annotation out";
        }
    }

    /// Why `push` refuses an image, in addition to a [`ImageFaultCode`].
    enum PushCode {
        topic "push",
            about: "The image has no tag yet (exit code 1). `suffix-mismatch`, `platform-mismatch` and `platform-unknown` \
                mean the same as for `assemble`."
        {
            LayerDiffers = "layer-differs",
                meaning: "The store paths on this machine do not give the layer that the image names.",
                fix: "repair the store with `nix-store --verify --check-contents --repair`, or build the image on this \
                    machine, and push again",
                see: "reference/images.md#push-an-image";
        }
    }

    /// Why `attest` does not vote for an image.
    enum BuildMismatchCode {
        topic "attest",
            about: "Nothing was signed (exit code 1). With `--record-dissent`, a dissent is signed instead, except for \
                `equivocation`. If a wrong input explains the difference, such as an image of another platform, `attest` \
                exits with 2 and signs no dissent."
        {
            NotAnImage = "not-an-image",
                meaning: "The manifest belongs to an artifact.",
                fix: "name the image";
            ConfigDiffers = "config-differs",
                meaning: "The pushed configuration is not the configuration that this builder got.",
                fix: "check that you built the same commit, without changed files. If the difference stays, \
                    `--record-dissent` signs a dissent, which blocks the release",
                see: "runbooks/dissent.md";
            ConfigAbsent = "config-absent",
                meaning: "The registry does not have the configuration.",
                fix: "push the image again: the registry lacks its configuration";
            ConfigMalformed = "config-malformed",
                meaning: "The configuration is malformed.",
                fix: "push the image again with another tool";
            PlatformDiffers = "platform-differs",
                meaning: "The configuration states another platform than `--platform`.",
                fix: "check `--platform`: it must be the platform of the image";
            LayersDiffer = "layers-differ",
                meaning: "The manifest and the configuration have different numbers of layers.",
                fix: "do not release this image: its layers are not the layers of its configuration; if `quorate push` \
                    pushed it, push it again with `--no-reuse`";
            LayerDiffers = "layer-differs",
                meaning: "A pushed layer is not the layer that the configuration names.",
                fix: "do not release this image: its layers are not the layers of its configuration; if `quorate push` \
                    pushed it, push it again with `--no-reuse`",
                see: "reference/signing.md#what-attest-compares";
            LayerAbsent = "layer-absent",
                meaning: "The registry does not have a layer.",
                fix: "push the image again: the registry lacks a layer";
            LayerMalformed = "layer-malformed",
                meaning: "A layer has the wrong size, or is not valid gzip or zstd. Or a zstd layer begins with a \
                    skippable frame, or expands to more than 1 GiB plus 1,100 times its compressed size.",
                fix: "push the image again, uncompressed or with gzip, or with zstd at a lower level";
            LayerType = "layer-type",
                meaning: "The type of a layer is not supported.",
                fix: "push the image again, uncompressed or with gzip or zstd";
            LayerTable = "layer-table",
                meaning: "A layer has an annotation for lazy pulling (eStargz, zstd:chunked), or for a snapshotter of \
                    containerd. Containers could get other files than the layer contains.",
                fix: "push the image again, without eStargz or zstd:chunked";
            LayerUrls = "layer-urls",
                meaning: "A layer has `urls`, from which clients would download it.",
                fix: "push the image again, with all its layers and without `urls`";
            NarHashDiffers = "nar-hash-differs",
                meaning: "The image is equal, but a counted vote states another narHash, and the policy compares narHashes.",
                fix: "give `--result` the same kind of file as the other builder, such as the archive instead of its folder. \
                    If equal images are enough, add `agree = \"image\"` to `[[image]]`. If the results really differ, \
                    `--record-dissent` signs your vote, which blocks the release";
            Equivocation = "equivocation",
                meaning: "This key has signed another result for the same build.",
                fix: "make the build reproducible on this builder; signing both results would block the release. If the \
                      earlier result was a mistake, waive it in the policy, and attest with this policy";
        }
    }

    /// Why an offline bundle cannot be made or used.
    enum PackCode {
        topic "Offline bundles",
            about: "`quorate pack` and `verify --offline-bundle` cannot use the file. Exit code 2 for a file, 3 for an attached \
                bundle, 1 if it could not be created."
        {
            Malformed = "pack-malformed",
                meaning: "The file is not a strict OCI manifest, or a part has another digest or size.",
                fix: "create it again with `quorate pack`";
            Type = "pack-type",
                meaning: "The file is a manifest of something else.",
                fix: "use a file that `quorate pack` wrote";
            Incomplete = "pack-incomplete",
                meaning: "A part or the image is missing.",
                fix: "create it again with `quorate pack`";
            TooLarge = "pack-too-large",
                meaning: "The file has more than 4 MiB, or 1,000 parts.",
                fix: "verify with the registry";
        }
    }

    /// An error that a script can handle without reading its message.
    enum ErrorCode {
        topic "resolve",
            about: "With `-o json`, the field `error.code` has this code (exit code 2)."
        {
            ImageAbsent = "image-absent",
                meaning: "The registry itself has confirmed that the image does not exist. A failed read never has this code.",
                cause: "the tag was not pushed yet, or the name is misspelt",
                fix: "check the reference",
                see: "reference/registries.md#missing-objects";
        }
    }

    /// Why a request to a signing service or a TUF repository failed.
    enum ServiceCode {
        topic "Signing services and TUF repositories",
            about: "Fulcio, Rekor, the timestamp authority or the TUF repository did not answer, or sent an invalid answer \
                (exit code 3). Nothing was attached."
        {
            Unreachable = "service-unreachable",
                meaning: "There was no connection, or it broke each time.",
                fix: "check the URL and the network; for your own certificate authority, add `--ca-file FILE`";
            Timeout = "service-timeout",
                meaning: "The answer was not complete in time.",
                fix: "check the network and try again; if the whole command ran out of time, raise `--timeout`";
            ServerError = "service-server-error",
                meaning: "The service answered each time with status 408, 429 or 5xx.",
                fix: "try again later";
            Refused = "service-refused",
                meaning: "The service refused the request.",
                fix: "read its answer in the message; if Fulcio refuses the identity token, the token may have expired";
            Malformed = "service-malformed",
                meaning: "The answer does not follow the API of the service.",
                fix: "check whether a proxy or a login page answered";
            TooLarge = "service-too-large",
                meaning: "The answer is larger than the limit.",
                fix: "check whether a proxy or a login page answered";
        }
    }

    /// Why a request to a registry failed.
    enum RegistryCode {
        topic "Registries",
            about: "The registry did not answer, or sent an invalid answer (exit code 3). Nothing was decided."
        {
            Setup = "registry-setup",
                meaning: "The certificates or TLS roots cannot be loaded.",
                fix: "check `--ca-file`, `SSL_CERT_FILE` and the folder `certs.d`",
                see: "reference/registries.md#logins";
            Unreachable = "registry-unreachable",
                meaning: "There was no connection, it broke each time, or a 404 came from another server than a registry.",
                fix: "check host and network; add `--plain-http HOST` for a server without TLS, or `--ca-file FILE` for \
                    your own certificate authority",
                see: "reference/registries.md#logins";
            Timeout = "registry-timeout",
                meaning: "The answer was not complete in time.",
                fix: "check the network and try again; if the whole command ran out of time, raise `--timeout`";
            Denied = "registry-denied",
                meaning: "The registry refused the login (status 401 or 403).",
                fix: "run `docker login` with an account that can pull; `assemble`, `attest` and `promote` also push";
            Throttled = "registry-throttled",
                meaning: "The registry limits the number of requests (status 429, or 403 for GitHub's secondary rate \
                    limit).",
                fix: "try again later";
            ServerError = "registry-server-error",
                meaning: "The registry answered each time with status 408 or 5xx, or does not return a tag that it lists.",
                fix: "try again later";
            Refused = "registry-refused",
                meaning: "The registry refused the request.",
                fix: "read its answer in the message; if a server on this machine requires TLS, add `--tls HOST`";
            Malformed = "registry-malformed",
                meaning: "The answer does not follow the OCI specification.",
                fix: "check whether a proxy or a login page answered";
            DigestMismatch = "registry-digest-mismatch",
                meaning: "The content has another digest or size than requested.",
                fix: "do not trust this registry or proxy until you know why";
            TooLarge = "registry-too-large",
                meaning: "The content is larger than the limit.",
                fix: "check the size of the manifest or blob in the registry";
            TooMany = "registry-too-many",
                meaning: "There are more pages, entries, attestations or tags than the limit.",
                fix: "check whether someone floods the repository";
            Redirect = "registry-redirect",
                meaning: "The registry redirects to an address that is not allowed, such as from https to http.",
                fix: "ask the registry's administrator to correct its external address";
            Credentials = "registry-credentials",
                meaning: "The credentials cannot be read, or must not be sent to this host.",
                fix: "check the login; `--token-realm HOST` trusts a token service of another site";
        }
    }

    /// A weak spot of a policy or a cluster file.
    enum WeakSpotCode {
        topic "policy check",
            about: "Weak spots are allowed. With `--strict`, one is enough for exit code 1."
        {
            QuorumBelowTwo = "quorum-below-two",
                meaning: "One builder can release an image. If it is a CI job, everyone who can start this job can \
                    release.",
                fix: "add a builder of another operator, and set `quorum = 2`";
            OneVoice = "one-voice",
                meaning: "For a required platform, only one operator can ever vote.",
                fix: "add a builder of another operator for this platform";
            VerifyBelowStrictest = "verify-below-strictest",
                meaning: "Images run with fewer votes than the strictest environment requires.",
                fix: "set `verify` to the strictest environment";
            NoSources = "no-sources",
                meaning: "The builders can release a build of any repository.",
                fix: "set `sources`";
            AnyBranch = "any-branch",
                meaning: "Tag rules have `refs`, but the image has none. The image of a branch gets no such tag, but can \
                    run by its digest.",
                fix: "set `refs` in `[[image]]`";
            NeverMatches = "never-matches",
                meaning: "A value of `sources`, `targets` or `refs` has a form that no vote has, or a builder's \
                    certificates never have a claim that the policy requires.",
                fix: "correct the value as `quorate policy check` describes";
            OneDomain = "one-domain",
                meaning: "All builders have one organisation, jurisdiction, infrastructure or issuer.",
                fix: "add a builder from another one";
            Alike = "alike",
                meaning: "Two names differ only in case, spaces or punctuation, or look alike (a Cyrillic `А`). They count \
                    as two operators.",
                fix: "correct the name if it is one operator";
            OneRepository = "one-repository",
                meaning: "Two operators sign with workflows of one repository. Everyone with write access has two votes.",
                fix: "move one workflow to another repository";
            NoOwnerId = "no-owner-id",
                meaning: "A certificate is accepted by the name of the repository's owner. Another account could get this \
                    name later.",
                fix: "add the id of the repository or owner to `require`";
            AnyRef = "any-ref",
                meaning: "Certificates for several git refs are accepted, and the rule has no `refs`.",
                fix: "set `refs`, or name the ref in `san`";
            Unbound = "unbound",
                meaning: "Attestations count that name no build result.",
                fix: "remove `types` and `unbound`, and vote with `quorate attest`";
            NoLog = "no-log",
                meaning: "Signatures of the builder need not be in a log, so a stolen key is not noticed.",
                fix: "use a trust with `transparency = \"rekor\"`";
            WitnessesApart = "witnesses-apart",
                meaning: "Half of the witnesses are enough. A log could show two histories, each to one half.",
                fix: "require more than half of the witnesses";
            LogMissed = "log-missed",
                meaning: "Images run while a release log cannot be read. An attacker could block the log.",
                fix: "remove `unreachable = \"pass\"`",
                see: "reference/policy.md#anchor";
            RekorV1Only = "rekor-v1-only",
                meaning: "The builder has an Ed25519 key, which Rekor v2 does not support.",
                fix: "use a P-256 key for this builder";
            ExemptHost = "exempt-host",
                meaning: "An exemption covers a whole registry. Everyone who can push there can run images.",
                fix: "exempt single repositories";
            ExemptPolicy = "exempt-policy",
                meaning: "An exemption covers repositories that the policy has a rule for.",
                fix: "remove or narrow the exemption";
            ExemptEnded = "exempt-ended",
                meaning: "The exemption has ended.",
                fix: "remove it";
        }
    }

    /// A problem in the configuration of containerd.
    enum NodeCode {
        topic "node check",
            about: "containerd pulls images without a check, or pulls none (exit code 1)."
        {
            LocalPull = "local-pull",
                meaning: "An option makes containerd pull images without asking its image verifiers.",
                fix: "remove the option; the detail names another way to the same result";
            VerifiersOff = "verifiers-off",
                meaning: "The plugin for image verifiers is disabled, or has no folder.",
                fix: "enable the plugin, and set its `bin_dir`";
            NoVerifier = "no-verifier",
                meaning: "The folder of image verifiers has no link to `quorate`.",
                fix: "add the link";
            NoProgram = "no-program",
                meaning: "A file in the folder cannot be started, so every pull fails.",
                fix: "remove the file, or make it executable";
            Skipped = "skipped",
                meaning: "containerd runs too many other verifiers first.",
                fix: "raise `max_verifiers`, or remove other verifiers";
            Impatient = "impatient",
                meaning: "containerd stops waiting before `quorate` answers.",
                fix: "raise `per_verifier_timeout`, or lower `QUORATE_TIMEOUT`";
            SandboxRefused = "sandbox-refused",
                meaning: "The pause image, with which every Pod starts, is refused.",
                fix: "exempt this image";
            HostUnreachable = "host-unreachable",
                meaning: "containerd has a mirror or a certificate for a registry, and `quorate` cannot reach that registry.",
                fix: "copy the certificate to `/etc/quorate/ca.crt`. For a mirror, add `[[mirror]]` to the cluster file";
        }
    }

    /// A finding of `monitor`.
    enum FindingCode {
        topic "monitor",
            about: "Each finding is exit code 1."
        {
            Alone = "alone",
                meaning: "A builder signed a vote for an image, but no other operator agrees.",
                fix: "ask the owner of the key; if the signature is right, add it to a `--signature-list`; if not, revoke the \
                    key";
            Unknown = "unknown",
                meaning: "A builder signed something that is not attached to any image.",
                fix: "ask the owner of the key; if the signature is right, add it to a `--signature-list`; if not, revoke the \
                    key";
            Shrunk = "shrunk",
                meaning: "A log has fewer entries than before.",
                fix: "report both checkpoints to the operator of the log; do not trust the log";
            Split = "split",
                meaning: "A log has shown two histories.",
                fix: "report both checkpoints to the operator of the log; do not trust the log";
        }
    }

    /// Why `rebuild` does not vote for a build.
    enum RebuildCode {
        topic "rebuild",
            about: "Nothing was signed for this build."
        {
            Differs = "differs",
                meaning: "The build of this machine is not the published image. A second build had the same result, unless \
                    the report states that Nix cannot repeat it. Or a published layer fails its check against the \
                    configuration.",
                fix: "run the printed `quorate compare`. If CI's build has an argument, a label or a secret that `build-image` \
                    lacks, the project adds it to the script for a new release. If an input has changed since the first \
                    build, and the version is not released yet, the project runs all its CI jobs again. Or it makes a new \
                    release, and gives up this one with `quorate policy withdraw`, which ends this failure. If the \
                    published image is wrong, `--record-dissent` blocks the release",
                see: "runbooks/dissent.md#if-rebuild-reports-a-difference";
            Unstable = "unstable",
                meaning: "Two builds of one commit on this machine gave different images, or a derivation had two \
                    different outputs.",
                fix: "run the printed `quorate compare` or read the log. The project makes the build reproducible for a new \
                    release. Withdrawing this candidate ends the failure",
                see: "reference/rebuild.md#give-up-a-version";
            Contradiction = "contradiction",
                meaning: "A vote names a source, tag, sequence or target that git or the policy does not confirm.",
                fix: "if the git repository was renamed, add its new URL to `sources` in the policy. Otherwise, ask the \
                    operator of that builder. A new vote corrects a wrong source or a missing target. Waive any other \
                    mistaken vote, or revoke a stolen key";
            SourceUnsigned = "source-unsigned",
                meaning: "The git tag, or the commit of a branch, has no signature by a valid key of `--signed-by`. Or the \
                    tag was signed under another name.",
                fix: "first ask the project who pushed it. If the version is not released, only a maintainer who made this \
                    git tag, and has checked its commit, signs it again with `git tag -s -f`, and pushes it with `--force`. \
                    An SSH key needs the git settings `gpg.format=ssh` and `user.signingKey`. \
                    If a maintainer has a new key, get it from that maintainer, and add it to `--signed-by`. \
                    `--since` leaves out the releases from before the project signed its git tags",
                see: "reference/rebuild.md#give-up-a-version";
            SourceOffBranch = "source-off-branch",
                meaning: "The default branch does not contain the commit. With `--on-branch`, none of its branches does.",
                fix: "ask the project who pushed it. For a real release, push or merge its \
                    commit to an allowed branch. For a backport, first protect its branch on the forge, and then add the \
                    branch to `--on-branch`",
                see: "reference/rebuild.md#give-up-a-version";
            Invalid = "invalid",
                meaning: "The policy or an option does not allow the vote.",
                fix: "correct the setting that the report names";
            Failed = "failed",
                meaning: "A build, git, the registry or a signing service failed.",
                fix: "read the log of the build. The next round builds again, and so does a restart of the service";
            Rejected = "rejected",
                meaning: "Another builder's vote does not count on this machine, or this builder's vote lacks a log or a witness.",
                fix: "use the project's current policy, and its `--trusted-root` if it has a private Sigstore; `quorate \
                    explain` has the fix for the reason in the report. `--retry` replaces this builder's vote";
        }
    }

    /// The kinds of differences between two builds, the most severe first. If a severe difference exists, a milder one does
    /// not explain it.
    enum DifferenceCauseCode {
        topic "Differences between builds",
            about: "`compare`, and `verify --explain-dissent`, name the most severe difference."
        {
            Unknown = "split-unknown",
                meaning: "The images differ, but a part of one image could not be read.",
                cause: "the other builder did not push its image",
                fix: "have that builder push its image under a tag, and run `quorate compare` on both images";
            Files = "split-files",
                meaning: "A file has different content, or exists on one side only.",
                cause: "another input, an embedded time or path, or an attack",
                fix: "compare the file with `diffoscope`";
            Permissions = "split-permissions",
                meaning: "Files have other permissions or owners.",
                cause: "another umask or user in the build",
                fix: "set permissions in the build";
            Fields = "split-fields",
                meaning: "Fields of the configuration or the manifest differ.",
                cause: "another label, variable or command in the image definition",
                fix: "build with the same image definition";
            StorePath = "split-store-path",
                meaning: "The images are equal, but the store paths that they were built from differ.",
                cause: "the Nix store path has other metadata",
                fix: "set `agree = \"image\"` in the policy, or make the store path reproducible";
            Timestamps = "split-timestamps",
                meaning: "Times differ, and nothing else.",
                cause: "`created` is the time of the build, or files lack a fixed time",
                fix: "set `SOURCE_DATE_EPOCH`";
            Order = "split-order",
                meaning: "The same files are in another order.",
                cause: "the build reads a folder in the order of the disk",
                fix: "sort the files";
            Headers = "split-headers",
                meaning: "The same files have other headers in the archive.",
                cause: "another version of the tool that writes the layer",
                fix: "use the same version";
            Compression = "split-compression",
                meaning: "The same layers are compressed in another way.",
                cause: "another compressor",
                fix: "none needed";
        }
    }

    /// The words with which reports state a result. Their types are elsewhere, so this enum only explains them.
    enum VerdictWord {
        topic "Verdicts",
            about: "The result for a release, for a builder in the table of votes, or for a row of `status`."
        {
            Met = "met",
                meaning: "The release is approved: each platform has the quorum, and no builder dissents.",
                fix: "none needed";
            Short = "short",
                meaning: "The release is refused, because a platform has fewer votes than the quorum.",
                cause: "builders have not voted yet, or their votes are rejected or deleted",
                fix: "repeat the job of a missing builder, or read the output of its `rebuild`. `quorate explain missing` has \
                    further steps";
            Dissent = "dissent",
                meaning: "A builder got another result, or signed a rejection. More votes do not approve the release.",
                cause: "the build is not reproducible, or a builder is compromised",
                fix: "compare the builds: `verify --explain-dissent` shows what differs. If the dissent is a mistake, add a \
                    waiver (`[[waive]]`) to the policy",
                see: "runbooks/dissent.md";
            Refused = "refused",
                meaning: "The release is not approved. In JSON, it means that more votes do not help.",
                cause: "the image, its tag or a release log does not fit the policy",
                fix: "`quorate explain` has the fix of the code or the word that the report prints next to it";
            Undecided = "undecided",
                meaning: "The votes could not be checked, so the image is neither approved nor refused (exit code 3).",
                cause: "a registry, a log or a TUF repository did not answer, or refused the login",
                fix: "fix the printed cause, and run the same command again";
            Missing = "missing",
                meaning: "The builder has no vote for this platform.",
                cause: "the builder is late or down, its votes are in another repository, or a clean-up deleted them",
                fix: "repeat the builder's job, or read the output of its `rebuild`, which may have refused the source. For an \
                    older release, `rebuild` needs `--since any`, or `IMAGE:VERSION` if it is withdrawn, and another builder's \
                    valid vote. If the votes are in another repository, name it with `--votes-from`. If the builder is down, keep the quorum, \
                    and let a spare builder vote: run `quorate key generate` on another trusted machine, add the key with \
                    `quorate policy add-builder`, roll out the policy, and run `quorate rebuild` there, with the same \
                    `--signed-by` and `--on-branch`. With `hear_all`, a spare does not help. A vote by hand checks no source, \
                    so only the builder's owner can decide on it: check out the git tag or the commit in the report, build it as \
                    the job does, and run `quorate attest IMAGE --result FILE` with the builder's usual signing options, and the \
                    `--target` in the report. `--again` renews an expired vote",
                see: "runbooks/README.md#if-a-builder-is-down";
            Rejected = "rejected",
                meaning: "The builder has a vote for this platform, but it does not count.",
                cause: "the code below the table of votes",
                fix: "`quorate explain` has the fix of that code";
            Waiting = "waiting",
                meaning: "A candidate lacks votes.",
                cause: "builders have not voted yet",
                fix: "wait, or see `quorate explain missing`; `quorate status` prints the command for after the votes";
            Unapproved = "unapproved",
                meaning: "A release tag names an image that lacks votes.",
                cause: "the tag was moved by hand, the votes were deleted, or the policy no longer counts them",
                fix: "follow the remedy that `status` prints",
                see: "guides/promote.md#see-what-is-released";
            Superseded = "superseded",
                meaning: "A candidate is approved, but `promote` would move no tag to it.",
                cause: "newer releases have its tags, or its votes state no version",
                fix: "none needed. To release a build without a version, create its git tag, and have each builder build it and attest \
                    again with `--ref GIT_TAG`";
            RolledBack = "rolled-back",
                meaning: "A rollback has marked this approved release, so no moving tag returns to it.",
                cause: "`promote --allow-rollback` of an older release",
                fix: "none needed. To make checks refuse the release, withdraw it",
                see: "runbooks/roll-back.md#withdraw-a-release";
            Unreadable = "unreadable",
                meaning: "`status` could not read an image or its votes (exit code 3).",
                cause: "the registry did not answer, or refused the login",
                fix: "fix the printed cause, and run the same command again";
        }
    }

    /// A limit of the check that the verdict does not show.
    enum VerdictNoteCode {
        topic "Notes on a verdict",
            about: "A note names a limit of the check. It does not change the result."
        {
            PackAlone = "pack-alone",
                meaning: "only the offline bundle was checked: a builder may have dissented since",
                fix: "verify with the registry to see newer votes";
            FilesAlone = "files-alone",
                meaning: "only the given files were checked: another builder may dissent",
                fix: "verify with the registry to see all votes";
            SomePlatforms = "some-platforms",
                meaning: "only the given platforms were checked",
                fix: "leave out `--platform` to check all platforms";
            Single = "single",
                meaning: "this is the image of one platform: no other platform was checked",
                fix: "if the image belongs to an index, verify the index";
            LogMissed = "log-missed",
                meaning: "a release log could not be read, and the policy allows images without it",
                fix: "verify again when the log can be read";
            OriginUnread = "origin-unread",
                meaning: "another repository in `names`, or the origin of a mirror, cannot be read, and may have a dissent; if a builder stores its \
                    votes there, require it with `--votes-from`",
                fix: "verify again when that repository can be read";
        }
    }

    /// Why an attachment is not copied.
    enum AttachmentCode {
        topic "Attachments that are not copied",
            about: "`assemble` and `promote --to` skip the attachment, and continue."
        {
            Failed = "failed",
                meaning: "The attachment could not be read or written.",
                fix: "run the same command again";
            Invalid = "invalid",
                meaning: "The attachment is missing, malformed, about another image, or could run as an image.",
                fix: "attach it again; the detail names the fault";
            UnverifiedVote = "unverified-vote",
                meaning: "The attachment may be a vote. Only verified votes are copied.",
                fix: "none needed";
            Limit = "limit",
                meaning: "The attachments are too many or too large.",
                fix: "copy the attachment with another tool, such as `oras cp`";
            TagTaken = "tag-taken",
                meaning: "The tag of the attachment names other content at the target.",
                fix: "remove the tag at the target if it is outdated, and run the same command again";
        }
    }
}
