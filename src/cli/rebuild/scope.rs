//! The options of `rebuild` that choose the work.

use std::collections::BTreeSet;
use std::num::NonZeroU8;

use clap::Args;
use jiff::civil::DateTime;
use jiff::tz::Offset;
use jiff::{SignedDuration, Timestamp};
use quorate_rebuild::job::RebuildJob;
use quorate_types::error::Error;
use quorate_types::oci::platform::PlatformError;
use quorate_types::oci::reference::ReferenceError;
use quorate_types::oci::{NixSystem, Reference, Repository};
use quorate_types::reason::Reason;
use quorate_verify::attestation::source::{is_same_source, to_source_uri};
use quorate_verify::policy::model::git_refs::expand_short_ref;
use quorate_verify::policy::model::time_values::parse_positive_duration;
use quorate_verify::policy::model::version::GitTagTemplate;
use quorate_verify::policy::rebuild::is_copy_of_other_repository;
use quorate_verify::policy::{Builder, Glob, ImageRule, Policy};

use crate::cli::value_parsers::{
    NAME_SEPARATORS, SeparatedList, flatten_lists, list_parser, normalize_image_name,
};
use crate::ops::rebuild::{RebuildProject, RebuildScope, TagTimeLimit};

const USUAL_COMMIT_PREFIX: &str = "git-";

#[derive(Args)]
pub(super) struct RebuildScopeArgs {
    /// Repositories or candidates [default: all of `--policy`]
    ///
    /// The default leaves out copies. With only `--source`, there is no default.
    #[arg(value_name = "IMAGE", value_parser = parse_repository_or_candidate)]
    images: Vec<(Repository, Option<Reference>)>,
    /// Git repository to fetch [default: of `--policy`]
    ///
    /// Without `--policy`, each run reads `quorate.toml` from its default branch. That needs `IMAGE`, and `--package` or `--build`.
    #[arg(long, value_name = "URL", env = "QUORATE_REBUILD_SOURCE")]
    pub(super) source: Option<String>,
    /// Name of the git repository in votes, if `--source` is a mirror
    #[arg(long, value_name = "URI", env = "QUORATE_SOURCE_URI")]
    source_uri: Option<String>,
    /// Build only this target [default: all of `--policy`]
    ///
    /// If the policy of `--source` has `targets`, the default is the name of `--package`, or else the last part of `IMAGE`.
    #[arg(long, value_name = "NAME", env = "QUORATE_TARGET")]
    target: Option<String>,
    /// Platforms, or `all` [default: all]
    ///
    /// `all` means the platforms of each image in the policy, as far as this builder may vote for them. For `--check`, the default is the
    /// platform of this machine.
    #[arg(long = "platform", value_name = "PLATFORM", value_parser = list_parser(NAME_SEPARATORS, parse_platform_choice), env = "QUORATE_BUILD_PLATFORM")]
    system: Vec<SeparatedList<PlatformChoice>>,
    /// Build only these branches and tags, such as `v*`
    ///
    /// May be repeated. The default is `refs` of the policy. Short forms are read as in a policy: `v*` matches git tags, and `main` is a branch.
    #[arg(long = "ref", value_name = "PATTERN", env = "QUORATE_REBUILD_REF")]
    refs: Vec<SeparatedList<String>>,
    /// Leave out git tags that are older than this duration, date or time. `any` sets no limit
    ///
    /// Examples: `8w`, `2026-12-30`, `2026-12-30T09:41:07+01:00`. Without an offset, a date or time is in UTC. A git tag
    /// without an annotation has the time of its commit, unless this builder saw it appear.
    #[arg(long, value_name = "WHEN", default_value = "30d", value_parser = parse_since, env = "QUORATE_SINCE")]
    since: TagTimeLimit,
    /// Check at most so many tags, and so many branches
    #[arg(long, value_name = "N", default_value_t = 200, env = "QUORATE_NEWEST")]
    newest: usize,
    /// Divide the commits between machines with one key: `1/2` on one, `2/2` on the other
    #[arg(long, value_name = "K/N", default_value = "1/1", value_parser = parse_machine_share, env = "QUORATE_SHARE")]
    share: (u8, NonZeroU8),
    /// Text before the commit or git tag in the tag of a candidate
    #[arg(long, value_name = "TEXT", default_value = USUAL_COMMIT_PREFIX, env = "QUORATE_COMMIT_PREFIX")]
    pub(super) commit_prefix: String,
    /// Digits of the commit in the tag of a candidate, at least 7 [default: all]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(7..=64), env = "QUORATE_COMMIT_LENGTH")]
    commit_length: Option<u8>,
}

/// A value of `--platform`.
#[derive(Clone, Copy, PartialEq, Eq)]
enum PlatformChoice {
    AllOfPolicy,
    One(NixSystem),
}

fn parse_platform_choice(text: &str) -> Result<PlatformChoice, PlatformError> {
    if text == "all" {
        Ok(PlatformChoice::AllOfPolicy)
    } else {
        NixSystem::from_any_name(text).map(PlatformChoice::One)
    }
}

fn parse_repository_or_candidate(text: &str) -> Result<(Repository, Option<Reference>), ReferenceError> {
    let text = normalize_image_name(text);
    match text.parse::<Reference>() {
        Err(ReferenceError::NoTarget(_)) => Ok((text.parse()?, None)),
        candidate => candidate.map(|candidate| (candidate.repository.clone(), Some(candidate))),
    }
}

fn parse_since(text: &str) -> Result<TagTimeLimit, &'static str> {
    let text = text.trim();
    if text == crate::cli::value_parsers::NO_REQUIREMENT {
        return Ok(TagTimeLimit::MaxAge(SignedDuration::MAX));
    }

    let age = parse_positive_duration(text).map(TagTimeLimit::MaxAge);
    age.or_else(|| parse_time(text).map(TagTimeLimit::Fixed)).ok_or(
        "use a duration such as `12h` or `30d`, a date such as `2026-12-30`, a time such as `2026-12-30T09:41:07Z`, or `any`",
    )
}

/// Reads a date, a time of RFC 3339, or a time as `git log` prints it.
fn parse_time(text: &str) -> Option<Timestamp> {
    const GIT_FORMATS: [&str; 2] = ["%Y-%m-%d %H:%M:%S %z", "%a %b %e %H:%M:%S %Y %z"];

    let from_git = || GIT_FORMATS.iter().find_map(|format| Timestamp::strptime(format, text).ok());
    let in_utc = || Offset::UTC.to_timestamp(text.trim_end_matches(" UTC").parse::<DateTime>().ok()?).ok();
    text.parse().ok().or_else(from_git).or_else(in_utc)
}

fn parse_machine_share(text: &str) -> Result<(u8, NonZeroU8), &'static str> {
    let numbers =
        text.split_once('/').and_then(|(part, parts)| Some((part.parse().ok()?, parts.parse().ok()?)));
    let is_valid = |(part, parts): &(u8, NonZeroU8)| (1..=parts.get()).contains(part);
    numbers.filter(is_valid).ok_or("use the number of this machine and of all machines, such as `1/2`")
}

/// The parts of the work that the other options of `rebuild` decide.
#[derive(Clone, Copy)]
pub(super) struct ScopeInputs<'a> {
    pub(super) policy: &'a Policy,
    pub(super) builder: &'a Builder,
    /// Whether the policy comes from the source, and so must only narrow the work (invariant 57).
    pub(super) is_policy_fetched: bool,
    /// Whether the options name one command or package, whatever the target is.
    pub(super) has_fixed_recipe: bool,
    /// The name of that package.
    pub(super) package: Option<&'a str>,
}

impl RebuildScopeArgs {
    pub(super) fn has_images(&self) -> bool {
        !self.images.is_empty()
    }

    /// The target, if it has candidates of its own beside those of the main image.
    pub(super) fn find_variant(&self) -> Option<&str> {
        self.target.as_deref().filter(|_| self.commit_prefix != USUAL_COMMIT_PREFIX)
    }

    /// The work of a builder.
    pub(super) fn resolve_scope(&self, inputs: ScopeInputs<'_>) -> Result<RebuildScope, Error> {
        const ALL_DIGITS: u8 = u8::MAX;

        let ScopeInputs { policy, builder, is_policy_fetched, has_fixed_recipe, .. } = inputs;
        let mut projects = Vec::new();
        let mut images = BTreeSet::new();
        let mut target = None;
        for (repository, candidate) in self.list_built_images(Some(policy))? {
            let rules = policy.rules_for_repository(&repository);
            if rules.is_empty() {
                return Err(Error::invalid_request(format!("the policy has no rule for `{repository}`"))
                    .hint("name a repository of the policy"));
            }

            let targets: Vec<&String> = rules.iter().flat_map(|rule| &rule.targets).collect();
            target = self.select_target(&repository, &targets, inputs)?;
            // Each target is an image of its own. A repository without targets has one image.
            let target_count = if target.is_some() { 1 } else { targets.len().max(1) };
            images.extend((0..target_count).map(|target_index| (repository.clone(), target_index)));

            let owners_rules = if is_policy_fetched { &[][..] } else { &rules };
            let git_tags =
                if is_policy_fetched { GitTagTemplate::default() } else { policy.git_tags_for(&repository) };
            let refs = self.expand_ref_patterns(&git_tags)?;
            for (url, source_uri) in self.list_git_sources(&repository, &rules)? {
                projects.push(RebuildProject {
                    repository: repository.clone(),
                    candidate: candidate.clone(),
                    url,
                    source_uri,
                    built_branches: list_branch_patterns(&refs, owners_rules),
                    refs: refs.clone(),
                    systems: self.select_systems(builder, &rules)?,
                });
            }
        }

        projects.retain(|project| !project.systems.is_empty());
        if projects.is_empty() {
            return Err(Error::invalid_request(
                "the policy lets this builder vote for no platform of its images",
            )
            .hint_policy_change("add one of these platforms to the builder's `systems`"));
        }
        if images.len() > 1 && is_policy_fetched {
            return Err(Error::invalid_request("with a policy from `--source`, a run builds one image")
                .hint("name one IMAGE, and run the command once for each"));
        }
        // Otherwise another builder could have one image confirmed as another.
        if images.len() > 1 && (has_fixed_recipe || self.target.is_some()) {
            return Err(Error::invalid_request(
                "`--build`, `--package` and `--target` describe one image, but there are several",
            )
            .hint("if the policy's `targets` are the packages of a flake, leave out these options. Otherwise, name one IMAGE and \
                 one `--target`, and run the command once for each"));
        }

        Ok(RebuildScope {
            projects,
            target,
            since: self.since,
            max_refs: self.newest,
            machine_share: self.share,
            commit_prefix: self.commit_prefix.clone(),
            commit_length: self.commit_length.unwrap_or(ALL_DIGITS).into(),
        })
    }

    /// The jobs of `--work` for this machine. Unless `--platform` names platforms, these are all jobs.
    pub(super) fn select_jobs(&self, mut jobs: Vec<RebuildJob>) -> Vec<RebuildJob> {
        let choices = flatten_lists(&self.system);
        if !choices.is_empty() && !choices.contains(&PlatformChoice::AllOfPolicy) {
            jobs.retain(|job| choices.contains(&PlatformChoice::One(job.system)));
        }
        jobs
    }

    /// The only target to build. A fetched policy could otherwise have one variant of an image confirmed as another.
    fn select_target(
        &self,
        repository: &Repository,
        allowed: &[&String],
        inputs: ScopeInputs<'_>,
    ) -> Result<Option<String>, Error> {
        // `init` names a target in the same way.
        let implied = inputs.package.or(repository.path().rsplit('/').next());
        let implied = implied.filter(|_| inputs.is_policy_fetched && !allowed.is_empty());
        let Some(target) = self.target.as_deref().or(implied).map(str::to_owned) else { return Ok(None) };
        if allowed.is_empty() || allowed.contains(&&target) {
            return Ok(Some(target));
        }

        let hint = if inputs.is_policy_fetched {
            "ask the project which of its `targets` this build is, and name that with `--target`"
        } else {
            "leave out `--target`, or use one of `targets`"
        };
        Err(Error::invalid_request(format!(
            "the policy does not allow the target `{target}` for `{repository}`"
        ))
        .hint(hint))
    }

    fn expand_ref_patterns(&self, git_tags: &GitTagTemplate) -> Result<Vec<Glob>, Error> {
        let mut patterns = Vec::new();
        for pattern in flatten_lists(&self.refs) {
            let full = expand_short_ref(&pattern, git_tags).map_err(|unclear| {
                Error::invalid_request("`--ref` needs a full name").hint(unclear.to_string())
            })?;
            patterns.push(Glob::new(&full));
        }
        Ok(patterns)
    }

    pub(super) fn list_images(
        &self,
        policy: Option<&Policy>,
    ) -> Result<Vec<(Repository, Option<Reference>)>, Error> {
        if !self.images.is_empty() {
            return Ok(self.images.clone());
        }

        let names = policy.and_then(|policy| {
            policy.image_rules().iter().map(|rule| rule.repository().parse().ok()).collect()
        });
        let names: BTreeSet<Repository> = names.ok_or_else(|| {
            Error::invalid_request("the images are not known, because the policy has a path with `/*`")
                .hint("name each repository: `quorate rebuild IMAGE…`")
        })?;
        Ok(names.into_iter().map(|repository| (repository, None)).collect())
    }

    /// [`Self::list_images`] without the copies, unless the user has named them.
    pub(super) fn list_built_images(
        &self,
        policy: Option<&Policy>,
    ) -> Result<Vec<(Repository, Option<Reference>)>, Error> {
        let mut images = self.list_images(policy)?;
        if let Some(policy) = policy.filter(|_| !self.has_images()) {
            images.retain(|(repository, _)| !is_copy_of_other_repository(policy, repository));
        }
        Ok(images)
    }

    /// The address of the git repository that the options name, and its name in votes.
    pub(super) fn locate_named_source(&self) -> Option<(String, Option<String>)> {
        let url = self.source.as_ref().or(self.source_uri.as_ref())?;
        let uri = to_source_uri(self.source_uri.as_ref().unwrap_or(url)).or_else(|| self.source_uri.clone());
        Some((to_git_url(url), uri))
    }

    /// The address of each git repository, and its name in votes.
    fn list_git_sources(
        &self,
        image: &Repository,
        rules: &[&ImageRule],
    ) -> Result<Vec<(String, Option<String>)>, Error> {
        let allowed: BTreeSet<&String> = rules.iter().flat_map(|rule| &rule.sources).collect();
        let Some((url, uri)) = self.locate_named_source() else {
            if allowed.is_empty() {
                return Err(Error::invalid_request(format!("the policy has no `sources` for `{image}`"))
                    .hint_policy_change(
                        "add `sources = [\"git+https://HOST/OWNER/NAME\"]` to `[[image]]`, or `--source URL`",
                    ));
            }
            // A policy keeps the former name of a git repository, and a stranger may own that name now (invariant 41).
            if let Some(rule) = rules.iter().find(|rule| rule.sources.len() > 1) {
                let sources = Vec::from_iter(rule.sources.iter().map(String::as_str)).join(", ");
                return Err(Error::invalid_request(format!("`{image}` has several sources: {sources}"))
                    .hint(format!("name the image and its current source: `{image} --source URL`")));
            }
            return Ok(allowed.iter().map(|uri| (to_git_url(uri), Some((*uri).clone()))).collect());
        };

        let listed =
            allowed.iter().find(|listed| uri.as_ref().is_some_and(|uri| is_same_source(listed, uri)));
        if !allowed.is_empty() && listed.is_none() {
            return Err(Error::invalid_request(format!("`--source` is not in the `sources` of `{image}`"))
                .hint("if it is a mirror, add `--source-uri URI` with the name from the policy"));
        }
        Ok(vec![(url, listed.map(|listed| (*listed).clone()).or(uri))])
    }

    /// The systems to build for the image of `rules`.
    fn select_systems(&self, builder: &Builder, rules: &[&ImageRule]) -> Result<Vec<NixSystem>, Error> {
        let choices = flatten_lists(&self.system);
        let mut systems = BTreeSet::new();
        for choice in if choices.is_empty() { vec![PlatformChoice::AllOfPolicy] } else { choices } {
            match choice {
                PlatformChoice::AllOfPolicy => {
                    let listed =
                        rules.iter().flat_map(|rule| rule.required.values().chain(rule.optional.values()));
                    systems.extend(listed.copied().filter(|system| builder.can_vote_for(*system)));
                }
                PlatformChoice::One(system) if builder.can_vote_for(system) => systems.extend([system]),
                PlatformChoice::One(system) => {
                    return Err(Error::invalid_request(format!(
                        "the policy does not let this builder vote for {} ({})",
                        system.platform(),
                        Reason::SystemNotAllowed
                    ))
                    .hint("use `--platform` with one of the builder's `systems`"));
                }
            }
        }
        Ok(systems.into_iter().collect())
    }

    /// The system for `--check`.
    pub(super) fn select_checked_system(&self) -> Result<NixSystem, Error> {
        let mut choices = flatten_lists(&self.system);
        choices.dedup();
        match choices[..] {
            [] => NixSystem::from_any_name(std::env::consts::ARCH).map_err(|_| {
                Error::invalid_request("the platform of this machine is not known").hint("add `--platform`")
            }),
            [PlatformChoice::One(system)] => Ok(system),
            _ => Err(Error::invalid_request("`--check` builds for one system")
                .hint("run it once for each platform, as in `--platform amd64`")),
        }
    }
}

fn to_git_url(uri: &str) -> String {
    uri.strip_prefix("git+").unwrap_or(uri).to_owned()
}

/// The patterns of `--ref` and of the rules that name branches. `refs/*` names none.
fn list_branch_patterns(refs: &[Glob], rules: &[&ImageRule]) -> Vec<Glob> {
    let of_rules = rules.iter().flat_map(|rule| &rule.refs).map(String::as_str);
    let patterns = refs.iter().map(Glob::as_str).chain(of_rules);
    patterns.filter(|pattern| pattern.starts_with("refs/heads/")).map(Glob::new).collect()
}
