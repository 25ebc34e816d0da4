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
use quorate_verify::policy::rebuild::is_copy_of_other_repository;
use quorate_verify::policy::{Builder, Glob, ImageRule, Policy};

use crate::cli::value_parsers::{
    NAME_SEPARATORS, SeparatedList, flatten_lists, list_parser, normalize_image_name,
};
use crate::ops::rebuild::{RebuildProject, RebuildScope, TagTimeLimit};

#[derive(Args)]
pub(super) struct RebuildScopeArgs {
    /// Repositories or candidates [default: all images of the policy, except copies]
    #[arg(value_name = "IMAGE", value_parser = parse_repository_or_candidate)]
    images: Vec<(Repository, Option<Reference>)>,
    /// Git repository to fetch [default: of the policy]
    #[arg(long, value_name = "URL", env = "QUORATE_REBUILD_SOURCE")]
    pub(super) source: Option<String>,
    /// Name of the git repository in votes, if `--source` is a mirror
    #[arg(long, value_name = "URI", env = "QUORATE_SOURCE_URI")]
    source_uri: Option<String>,
    /// Build only this target [default: all of the policy]
    #[arg(long, value_name = "NAME", env = "QUORATE_TARGET")]
    target: Option<String>,
    /// Platforms, or `all` [default: of this machine]
    ///
    /// `all` means the platforms of each image in the policy, as far as this builder may vote for them.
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
    #[arg(long, value_name = "TEXT", default_value = "git-", env = "QUORATE_COMMIT_PREFIX")]
    commit_prefix: String,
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

impl RebuildScopeArgs {
    /// The work of a builder. `has_fixed_recipe`: the options name one command or package, whatever the target is.
    pub(super) fn resolve_scope(
        &self,
        policy: Option<(&Policy, &Builder)>,
        has_fixed_recipe: bool,
    ) -> Result<RebuildScope, Error> {
        const ALL_DIGITS: u8 = u8::MAX;

        let (policy, builder) = policy.unzip();
        let mut projects = Vec::new();
        let mut images = BTreeSet::new();
        for (repository, candidate) in self.list_images(policy)? {
            if self.images.is_empty()
                && policy.is_some_and(|policy| is_copy_of_other_repository(policy, &repository))
            {
                continue;
            }

            let rules = policy.map(|policy| policy.rules_for_repository(&repository));
            if rules.as_ref().is_some_and(Vec::is_empty) {
                return Err(Error::invalid_request(format!("the policy has no rule for `{repository}`"))
                    .hint("name a repository of the policy, or none"));
            }

            let rules = rules.unwrap_or_default();
            let targets: Vec<&String> = rules.iter().flat_map(|rule| &rule.targets).collect();
            if let Some(target) = &self.target
                && !targets.is_empty()
                && !targets.contains(&target)
            {
                return Err(Error::invalid_request(format!(
                    "the policy does not allow the target `{target}` for `{repository}`"
                ))
                .hint("leave out `--target`, or use one of `targets`"));
            }
            // Each target is an image of its own. A repository without targets has one image.
            let target_count = if self.target.is_some() { 1 } else { targets.len().max(1) };
            images.extend((0..target_count).map(|target_index| (repository.clone(), target_index)));

            for (url, source_uri) in
                self.list_git_sources(&repository, &rules.iter().flat_map(|rule| &rule.sources).collect())?
            {
                projects.push(RebuildProject {
                    repository: repository.clone(),
                    candidate: candidate.clone(),
                    url,
                    source_uri,
                    refs: self.expand_ref_patterns(policy, &repository)?,
                    systems: self.select_systems(builder, &rules)?,
                });
            }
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
            target: self.target.clone(),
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

    fn expand_ref_patterns(
        &self,
        policy: Option<&Policy>,
        repository: &Repository,
    ) -> Result<Vec<Glob>, Error> {
        let git_tags = policy.map(|policy| policy.git_tags_for(repository)).unwrap_or_default();

        let mut patterns = Vec::new();
        for pattern in flatten_lists(&self.refs) {
            let full = expand_short_ref(&pattern, &git_tags).map_err(|unclear| {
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
            Error::invalid_request("the images are not known: there is no policy, or it has a path with `/*`")
                .hint("name each repository: `quorate rebuild IMAGE…`")
        })?;
        Ok(names.into_iter().map(|repository| (repository, None)).collect())
    }

    /// The address of each git repository, and its name in votes.
    fn list_git_sources(
        &self,
        image: &Repository,
        allowed: &BTreeSet<&String>,
    ) -> Result<Vec<(String, Option<String>)>, Error> {
        let to_git_url = |uri: &str| uri.strip_prefix("git+").unwrap_or(uri).to_owned();
        let Some(url) = self.source.as_ref().or(self.source_uri.as_ref()) else {
            if allowed.is_empty() {
                return Err(Error::invalid_request(format!("the policy has no `sources` for `{image}`"))
                    .hint_policy_change(
                        "add `sources = [\"git+https://HOST/OWNER/NAME\"]` to `[[image]]`, or `--source URL`",
                    ));
            }
            return Ok(allowed.iter().map(|uri| (to_git_url(uri), Some((*uri).clone()))).collect());
        };

        let uri = to_source_uri(self.source_uri.as_ref().unwrap_or(url)).or_else(|| self.source_uri.clone());
        let listed =
            allowed.iter().find(|listed| uri.as_ref().is_some_and(|uri| is_same_source(listed, uri)));
        if !allowed.is_empty() && listed.is_none() {
            return Err(Error::invalid_request(format!("`--source` is not in the `sources` of `{image}`"))
                .hint("if it is a mirror, add `--source-uri URI` with the name from the policy"));
        }
        Ok(vec![(to_git_url(url), listed.map(|listed| (*listed).clone()).or(uri))])
    }

    /// The systems to build for the image of `rules`. Without a policy, there is no `builder`.
    pub(super) fn select_systems(
        &self,
        builder: Option<&Builder>,
        rules: &[&ImageRule],
    ) -> Result<Vec<NixSystem>, Error> {
        let mut systems = BTreeSet::new();
        for choice in flatten_lists(&self.system) {
            match (choice, builder) {
                (PlatformChoice::One(system), _) => systems.extend([system]),
                (PlatformChoice::AllOfPolicy, Some(builder)) => {
                    let listed =
                        rules.iter().flat_map(|rule| rule.required.values().chain(rule.optional.values()));
                    systems.extend(listed.copied().filter(|system| builder.can_vote_for(*system)));
                }
                (PlatformChoice::AllOfPolicy, None) => {
                    return Err(Error::invalid_request(
                        "`--platform all` needs a policy, and this run reads none",
                    )
                    .hint("name the platform, as in `--platform amd64`"));
                }
            }
        }

        if self.system.is_empty() {
            let own_system = NixSystem::from_any_name(std::env::consts::ARCH);
            systems.insert(own_system.map_err(|_| {
                Error::invalid_request("the platform of this machine is not known").hint("add `--platform`")
            })?);
        }

        if let Some(builder) = builder
            && let Some(system) = systems.iter().find(|system| !builder.can_vote_for(**system))
        {
            return Err(Error::invalid_request(format!(
                "the policy does not let this builder vote for {} ({})",
                system.platform(),
                Reason::SystemNotAllowed
            ))
            .hint("use `--platform` with one of the builder's `systems`"));
        }

        Ok(systems.into_iter().collect())
    }
}
