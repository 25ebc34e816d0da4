//! The size limits that the manual lists. Its table is generated from this file.

/// Defines each constant, and `LIMITS`.
macro_rules! limits {
    ($($(#[$attribute:meta])* $name:ident: $type:ty = $value:expr, $label:literal;)+) => {
        $($(#[$attribute])* pub const $name: $type = $value;)+

        /// The label of each limit in the manual, and its value.
        pub const LIMITS: &[(&str, u64)] = &[$(($label, $name as u64)),+];
    };
}

limits! {
    /// The most bytes of a manifest or index.
    MAX_MANIFEST_BYTES: u64 = 4 << 20, "manifest or index";
    /// The most bytes of a bundle. Bundles usually have 4 to 16 KiB.
    MAX_ATTESTATION_BYTES: usize = 1 << 20, "vote or other attestation";
    /// With this many attestations for one subject, `attest` adds no vote. Readers accept `MAX_REFERRERS`, which leaves room for
    /// dissents and for simultaneous votes.
    MAX_ATTESTATIONS: usize = 200, "attestations of one platform in one repository, up to which `attest` adds votes";
    /// The most log entries in a bundle.
    MAX_LOG_ENTRIES: usize = 8, "log entries of a vote";
    /// The most timestamps in a bundle.
    MAX_TIMESTAMPS: usize = 32, "timestamps of a vote";
    /// The most children of an index that are fetched. No policy can name more platforms.
    MAX_INDEX_MANIFESTS: usize = 64, "images in an index";
    /// The most pages of one list, if its caller sets no other limit.
    MAX_REFERRER_PAGES: usize = 20, "pages of a list of referrers";
    /// The most entries in a list of referrers, and the most attestations that are read for one subject.
    MAX_REFERRERS: usize = 1_000, "attestations and other referrers that are read for one platform, in each repository";
    /// The most tags of one slot. Earlier versions could fill the first 100 with one vote. The others leave room for as many
    /// attestations as a reader accepts.
    MAX_SLOT_TAGS: usize = 100 + MAX_REFERRERS, "vote tags of one builder for one image";
    /// The most bytes of manifests, lists and blobs that one run may hold, however many there are.
    MAX_BYTES_IN_MEMORY: u64 = 16 << 20, "manifests and votes in one run";
    /// The most tags in a repository that are listed. `quorate` itself adds some for each release.
    MAX_LISTED_TAGS: usize = 100_000, "tags of a repository, for `promote` and `status`";
    MAX_OFFERED_VERSIONS: usize = 20, "versions that `publish` offers without `--all`";
    MAX_STATUS_RELEASES: usize = 20, "released images that `status` reads without `--all`";
    MAX_STATUS_CANDIDATES: usize = 50, "candidates whose votes `status` reads without `--all`";
    MAX_STATUS_TAGS: usize = 5_000, "tags that `status` resolves without `--all`";
    /// It applies if the repository has candidate tags, and more images than `MAX_STATUS_CANDIDATES` without a release tag.
    MAX_STATUS_OTHER_IMAGES: usize = 200, "images under other tags that `status` searches for votes without `--all`";
    MAX_MANIFEST_CACHE_BYTES: u64 = 64 << 20, "manifests in the cache of `status`";
    /// The most manifests that `keep` lists for one release in one repository.
    MAX_KEPT_MANIFESTS: usize = 10_000, "manifests of one release with their attachments, for `status`";
    /// The highest number of repositories in `--votes-from`.
    MAX_EVIDENCE_REPOSITORIES: usize = 8, "repositories for `--votes-from`";
    /// The most votes that a run reads from files.
    MAX_VOTE_FILES: usize = 200, "votes from files";
    /// The most bytes of all votes that a run reads from files.
    MAX_VOTE_FILES_BYTES: usize = 16 << 20, "size of votes from files";
    /// A file counts each time that the policy names it.
    MAX_COMMITTED_POLICY_BYTES: usize = 16 << 20, "policy from git, together with its files";
    /// Each file costs several runs of `git`, and a policy names about one for each key.
    MAX_COMMITTED_POLICY_FILES: usize = 256, "files that a policy from git names";
    /// The most bytes of an offline bundle, as of any manifest.
    MAX_PACK_BYTES: usize = 4 << 20, "offline bundle";
    /// The most entries of one kind that a comparison lists. It counts all of them.
    MAX_LISTED_DIFFERENCES: usize = 2_000, "listed differences of one kind, such as unexplained programs";
    /// Each container and each volume can have an image. The largest Pods, of CI systems, have about a hundred.
    MAX_OBJECT_IMAGES: usize = 1_000, "images of one object, for the webhook. Each container and volume counts";
    /// A kubeconfig has about 30 keys and values for each cluster.
    MAX_KUBECONFIG_NODES: usize = 200_000, "keys and values in a kubeconfig";
    MAX_YAML_KEYS: usize = 200, "keys of one object in a kubeconfig";
    /// `init` names the files that it leaves out.
    MAX_SEARCHED_BYTES: usize = 1 << 20, "CI files, or Nix files, that `init` searches";
    MAX_DOCKERFILE_BYTES: u64 = 1 << 20, "Dockerfile or list of requirements, for `rebuild --check`";
    MAX_BUILDER_REPORT_BYTES: u64 = 4 << 10, "report of a builder";
    MAX_BUILD_LOG_BYTES: u64 = 16 << 20, "log of a build of `rebuild`, which keeps its end";
    /// The most output of zstd for each further byte of input, similar to DEFLATE. Callers only check their deadline
    /// between two pieces, so no piece may take minutes.
    MAX_ZSTD_RATIO: u64 = 1_100, "decompressed zstd layer above 1 GiB, in multiples of the layer";
}

/// The most bytes of the mark of a rollback.
pub const MAX_ROLLBACK_MARK_BYTES: u64 = 64 << 10;
