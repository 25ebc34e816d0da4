//! Chooses the content of a vote: from the builder's options, its build results, the CI job and the checkout.

use std::collections::BTreeMap;
use std::path::PathBuf;

use quorate_clients::registry::Registry;
use quorate_storage::build_output::BuildOutput;
use quorate_storage::{pushed_config, tree};
use quorate_system::ci::origin::{self, BuildOrigin};
use quorate_system::git;
use quorate_system::messages::Messages;
use quorate_types::error::Error;
use quorate_types::nix::NarHash;
use quorate_types::oci::{Digest, ImageConfig, NixSystem, Reference, Repository, Tag, TagOrDigest};
use quorate_verify::attestation::{BuildContent, BuildPredicate, CommitHash};
use quorate_verify::policy::model::version::GitTagTemplate;
use quorate_verify::policy::{ImageRule, Policy};

use super::labelled_commit::LabelledCommit;
use super::pushed_builds::PushedBuilds;
use super::stated_build::StatedBuild;
use super::vote_ref::VoteRefFinder;
use crate::ops::compare::CompareSource;

const MISSING_RESULT: &str = "one of `--result`, `--nar-hash` and `--build-metadata` is required";

/// What the request and the policy state about the image that gets the vote. `predicate` has neither.
#[derive(Default)]
pub(crate) struct VotedRelease {
    /// Its repositories. No build result is read from there.
    repositories: Vec<Repository>,
    /// The git repositories from which the policy accepts builds.
    sources: Vec<String>,
    /// The form of git tags, by which a short `--ref` is read.
    git_tags: GitTagTemplate,
    /// The rules of the policy for the image.
    rules: Vec<ImageRule>,
    /// The tag by which the request names the image.
    candidate_tag: Option<Tag>,
}

/// All inputs from which the content of a builder's votes is chosen.
pub(crate) struct VoteInputs<'a> {
    pub(super) stated: StatedBuild,
    /// The images of `--digests`.
    pub(super) pushed: Option<PushedBuilds<'a>>,
    release: VotedRelease,
    /// The configuration digests of the images that were read to find their system.
    known_config_digests: BTreeMap<NixSystem, Digest>,
}

/// The options for the build of one system.
struct SystemBuildOptions<'a> {
    system: NixSystem,
    nar_hash: Option<NarHash>,
    result: Option<&'a BuildOutput>,
    built_image: Option<&'a BuildOutput>,
    metadata: Option<&'a PathBuf>,
    release_repositories: &'a [Repository],
    config_digest: Option<Digest>,
    /// The configuration digest of the image, if it was read before.
    known_config_digest: Option<Digest>,
    /// The configuration digest of the image in `--digests`.
    pushed_config_digest: Option<Digest>,
}

impl VotedRelease {
    pub(crate) fn new(image: &Reference, policy: Option<&Policy>) -> Self {
        let repository = &image.repository;
        let rules = policy.map_or_default(|policy| policy.rules_for_repository(repository));
        let names = rules.iter().copied().flat_map(ImageRule::accepted_names);

        Self {
            repositories: names.chain([repository]).cloned().collect(),
            sources: rules.iter().flat_map(|rule| rule.sources.iter().cloned()).collect(),
            git_tags: policy.map_or_default(|policy| policy.git_tags_for(repository)),
            rules: rules.into_iter().cloned().collect(),
            candidate_tag: match &image.target {
                TagOrDigest::Tag(tag) => Some(tag.clone()),
                TagOrDigest::Digest(_) => None,
            },
        }
    }
}

impl<'a> VoteInputs<'a> {
    /// Reads the built images, to find their systems.
    pub(crate) async fn read(
        registry: &Registry,
        mut stated: StatedBuild,
        pushed: Option<PushedBuilds<'a>>,
        release: VotedRelease,
    ) -> Result<Self, Error> {
        let known_config_digests = stated.detect_systems(registry).await?;
        let mut inputs = Self { stated, pushed, release, known_config_digests };

        // Values without a system belong to the only system.
        if let [system] = inputs.list_systems()[..] {
            inputs.stated.system = Some(system);
        }
        Ok(inputs)
    }

    /// The image that was built for a system, if an option names it.
    pub(super) fn find_built_image(&self, system: NixSystem) -> Option<CompareSource> {
        if let Some(pushed) = &self.pushed {
            return pushed.find_image(system).map(CompareSource::Place);
        }

        let options = self.options_for_system(system).ok()?;
        // With `--config-digest`, the result need not be an image.
        let built = options.built_image.or(options.result.filter(|_| options.config_digest.is_none()));
        built.cloned().map(CompareSource::Built)
    }

    /// The path of `--built-image` or `--result` for a system.
    pub(super) fn find_build_output(&self, system: NixSystem) -> Option<&BuildOutput> {
        let options = self.options_for_system(system).ok()?;
        options.built_image.or(options.result)
    }

    pub(super) fn find_metadata_file(&self, system: NixSystem) -> Option<&PathBuf> {
        self.options_for_system(system).ok()?.metadata
    }

    /// Refuses a build if a label of its image states another commit, unless `--commit` is given. `config` is the configuration
    /// of the build, and only the labels that `is_relevant` selects are compared.
    pub(super) async fn check_labels(
        &self,
        build: &BuildPredicate,
        config: Option<&ImageConfig>,
        is_relevant: impl Fn(&LabelledCommit) -> bool,
    ) -> Result<(), Error> {
        if self.stated.origin.commit.is_some() {
            return Ok(());
        }

        let of_config = config.and_then(|config| LabelledCommit::parse(&config.labels));
        let labels = match &self.pushed {
            Some(pushed) => pushed.list_labelled_commits(build.system),
            None => of_config.as_slice(),
        };
        for labelled in labels {
            if is_relevant(labelled) && labelled.contradicts(build, &self.release.sources).await {
                return Err(self.other_commit_error(build, labelled));
            }
        }
        Ok(())
    }

    fn other_commit_error(&self, build: &BuildPredicate, labelled: &LabelledCommit) -> Error {
        let platform = build.system.platform();
        let hash = &labelled.hash;
        if labelled.is_dirty {
            return Error::invalid_request(format!(
                "the build for {platform} is labelled with {hash}-dirty, so its checkout had uncommitted changes"
            ))
            .hint("build the commit again in a checkout without changes. If the label is wrong, `--commit` turns this check off");
        }

        let error = Error::invalid_request(format!(
            "the build for {platform} is labelled with the commit {hash}, but the vote would be for {}",
            build.commit
        ));
        error.hint(match &self.pushed {
            Some(pushed) => format!(
                "check out the commit that the build jobs have built, and give it as `--commit`. That option also overrides \
                 a wrong label. If `{}` is left from an earlier run, empty it before the download",
                pushed.folder.display()
            ),
            None => "the result is probably left from an earlier build, so build this commit again. If the label is wrong, \
                     `--commit` turns this check off"
                .to_owned(),
        })
    }

    /// The build of each system, with computed values for missing options.
    pub(crate) async fn resolve_builds(
        &self,
        registry: &Registry,
        messages: &impl Messages,
    ) -> Result<Vec<BuildPredicate>, Error> {
        let origin =
            origin::derive_build_origin(self.stated.origin.clone(), self.stated.may_infer, messages).await;
        self.require_options(origin.as_ref().err())?;

        if let Some(target) =
            self.stated.target.as_ref().filter(|target| NixSystem::is_named_in_attribute(target))
        {
            return Err(Error::invalid_request(format!("`--target {target}` names a platform"))
                .hint("use a name without it: all platforms of a release have the same target"));
        }

        let origin = origin?;
        let may_use_git = self.stated.may_infer && git::has_repository().await;
        if may_use_git && let Some(mistake) = origin::describe_origin_mistake(&origin).await {
            messages.warn(&mistake);
        }

        let BuildOrigin { commit, sequence, source_uri, git_ref, .. } = origin;
        let git_ref = self.resolve_ref(git_ref, &commit, may_use_git, messages).await?;

        let mut builds = Vec::new();
        for system in self.list_systems() {
            let options = self.options_for_system(system)?;
            let config_digest = options.resolve_config_digest(registry).await?;
            let content = BuildContent { config_digest, nar_hash: options.resolve_nar_hash(config_digest)? };

            let build = BuildPredicate {
                commit: commit.clone(),
                system,
                content,
                builder: self.stated.builder.clone().unwrap_or_default(),
                sequence,
                source_uri: source_uri.clone(),
                git_ref: git_ref.clone(),
                target: self.stated.target.clone(),
                remarks: self.stated.collect_remarks(system)?,
            };

            // An invalid statement must not be signed.
            let predicate = build.to_predicate();
            predicate.map_err(|why| {
                Error::invalid_request(format!("these values do not make a valid vote: {why}"))
            })?;
            builds.push(build);
        }

        Ok(builds)
    }

    /// Reports all missing options at once, together with those that `origin_error` names.
    fn require_options(&self, origin_error: Option<&Error>) -> Result<(), Error> {
        let mut problems = Vec::new();
        let mut hints = Vec::new();

        if self.stated.builder.is_none() {
            problems.push("`--builder` must be given".to_owned());
            hints.push("`--builder` is the name in the policy. `attest` finds it itself if it has the policy and a key");
        }
        if self.stated.lacks_result() && self.pushed.is_none() {
            problems.push(MISSING_RESULT.to_owned());
            hints.push("`--result` names the image of your own build, and a merge job uses `attest --digests` instead");
        } else if self.list_systems().is_empty() {
            if let Some(script) = self.stated.find_script_without_image() {
                return Err(script.unknown_format_error());
            }
            problems.push("`--platform` must be given".to_owned());
            hints.push("`--result amd64=PATH` also sets the platform");
        }
        if problems.is_empty() {
            return Ok(());
        }

        problems.extend(origin_error.map(ToString::to_string));
        let error = hints.into_iter().fold(Error::invalid_request(problems.join("; ")), Error::add_hint);
        Err(origin_error.into_iter().fold(error, Error::add_hints_of))
    }

    /// The git ref of the vote. `found` is the value of `--ref`, or else the ref of the CI job or of the checkout.
    async fn resolve_ref(
        &self,
        found: Option<String>,
        commit: &CommitHash,
        may_use_git: bool,
        messages: &dyn Messages,
    ) -> Result<Option<String>, Error> {
        let finder = VoteRefFinder::new(commit, &self.release.git_tags, &self.release.rules, messages);
        let git_ref = found.map(|name| finder.expand_ref(name));
        let is_ref_given = self.stated.origin.git_ref.is_some();

        let of_ref = match &git_ref {
            Some(given) if is_ref_given && may_use_git => finder.find_other_commit_of_ref(given).await,
            _ => None,
        };
        let of_candidate = match &self.release.candidate_tag {
            Some(candidate) => finder.find_other_commit_of_candidate(candidate, may_use_git).await,
            None => None,
        };
        let is_commit_given = self.stated.origin.commit.is_some();
        finder.check_other_commits(of_ref.into_iter().chain(of_candidate).collect(), is_commit_given)?;

        let git_ref =
            if is_ref_given || !may_use_git { git_ref } else { self.derive_ref(git_ref, &finder).await };
        if !is_commit_given
            && let Some((tag, git_ref)) = self.release.candidate_tag.as_ref().zip(git_ref.as_ref())
        {
            finder.check_version_of_candidate(tag, git_ref)?;
        }
        Ok(git_ref)
    }

    /// The git ref of a vote without `--ref`. `git_ref` is the ref of the CI job or of the checkout.
    async fn derive_ref(&self, git_ref: Option<String>, finder: &VoteRefFinder<'_>) -> Option<String> {
        // The certificate of a CI job names the ref of the job.
        if git_ref.is_some() && origin::find_job_ref().is_some() {
            return git_ref;
        }

        if let Some(candidate) = &self.release.candidate_tag
            && let Some(tag) = finder.find_tag_of_candidate(candidate).await
        {
            return Some(tag);
        }

        let Some(branch) = git_ref else { return finder.find_only_version_tag().await };
        finder.warn_of_unnamed_version(&branch).await;
        Some(branch)
    }

    fn options_for_system(&self, system: NixSystem) -> Result<SystemBuildOptions<'_>, Error> {
        Ok(SystemBuildOptions {
            system,
            nar_hash: self
                .stated
                .find_value_for_system("--nar-hash", &self.stated.nar_hash, system)?
                .copied(),
            result: self.stated.find_value_for_system("--result", &self.stated.result, system)?,
            built_image: self.stated.find_value_for_system(
                "--built-image",
                &self.stated.built_image,
                system,
            )?,
            metadata: self.stated.find_value_for_system(
                "--build-metadata",
                &self.stated.build_metadata,
                system,
            )?,
            release_repositories: &self.release.repositories,
            config_digest: self
                .stated
                .find_value_for_system("--config-digest", &self.stated.config_digest, system)?
                .copied(),
            known_config_digest: self.known_config_digests.get(&system).copied(),
            pushed_config_digest: self.pushed.as_ref().and_then(|pushed| pushed.find_config_digest(system)),
        })
    }

    /// The systems of the pushed images and of the options, each once.
    fn list_systems(&self) -> Vec<NixSystem> {
        let pushed = self.pushed.as_ref().map_or_default(PushedBuilds::list_systems);
        let mut stated = self.stated.list_systems();
        stated.retain(|system| !pushed.contains(system));
        [pushed, stated].concat()
    }
}

impl SystemBuildOptions<'_> {
    /// The given or the computed narHash. They must be equal. A build that left only metadata or a digest has the narHash of
    /// its image ID, unless one is given: the metadata of buildx differs in each run.
    fn resolve_nar_hash(&self, config_digest: Digest) -> Result<NarHash, Error> {
        let computed = self.result.map(|result| {
            let path = result.path();
            let failed = |cause| {
                let error =
                    Error::invalid_request(format!("cannot hash `{}`", path.display())).caused_by(cause);
                match result.advise_on_broken_link() {
                    Some(hint) => error.hint(hint),
                    None => error,
                }
            };
            tree::resolve_store_path(path).and_then(|path| tree::compute_nar_hash(&path)).map_err(failed)
        });

        match (self.nar_hash, computed.transpose()?) {
            (Some(given), Some(computed)) if given != computed => {
                Err(Error::invalid_request(format!("`--nar-hash` is {given}, but `--result` has {computed}")))
            }
            (_, Some(hash)) | (Some(hash), None) => Ok(hash),
            (None, None) if self.metadata.is_some() || self.pushed_config_digest.is_some() => {
                Ok(pushed_config::hash_image_id(config_digest))
            }
            (None, None) => Err(Error::invalid_request(MISSING_RESULT)),
        }
    }

    /// The given or the computed configuration digest. They must be equal.
    async fn resolve_config_digest(&self, registry: &Registry) -> Result<Digest, Error> {
        let (option, built) = match (self.built_image, self.result) {
            (Some(built), _) => ("--built-image", built.clone()),
            (None, Some(built)) => ("--result", built.clone()),
            (None, None) => return self.resolve_config_digest_without_image(registry).await,
        };

        let computed = match self.known_config_digest {
            Some(known) => Some(known),
            None => built.config_digest(registry, self.system).await?,
        };

        match (self.config_digest, computed) {
            (Some(given), Some(computed)) if given != computed => Err(Error::invalid_request(format!(
                "`--config-digest` is {given}, but `{option}` has {computed}"
            ))
            .hint("leave out `--config-digest`; it must come from your own build, not from the registry")),
            (_, Some(digest)) => Ok(digest),
            // Every path has a narHash, but not every path is an image.
            (Some(given), None) if self.built_image.is_none() => Ok(given),
            (_, None) => Err(built.unknown_format_error()),
        }
    }

    /// Takes the digest from `--build-metadata`, `--digests` or `--config-digest`.
    async fn resolve_config_digest_without_image(&self, registry: &Registry) -> Result<Digest, Error> {
        let from_metadata = match self.metadata {
            Some(path) => Some(
                pushed_config::fetch_pushed_config_digest(
                    registry,
                    path,
                    self.system,
                    self.release_repositories,
                )
                .await?,
            ),
            None => self.pushed_config_digest,
        };

        match (self.config_digest, from_metadata) {
            (Some(given), Some(read)) if given != read => Err(Error::invalid_request(format!(
                "`--config-digest` is {given}, but `--build-metadata` has {read}"
            ))),
            (given, read) => read.or(given).ok_or_else(|| {
                Error::invalid_request("the image configuration of the build is not known")
                    .hint("add one of `--result`, `--built-image`, `--build-metadata` and `--config-digest`")
            }),
        }
    }
}
