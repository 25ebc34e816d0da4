//! The next command, if a request names no index, and jobs have pushed tags such as `1.4.2-amd64`.

use std::collections::BTreeSet;

use quorate_report::printed_command::PrintedCommand;
use quorate_types::error::Error;
use quorate_types::oci::{NixSystem, Reference, Repository, Tag, TagOrDigest};
use quorate_verify::policy::model::names::is_version_tag;
use quorate_verify::policy::{ImageRule, Policy};

use super::session::CommandSession;

/// Seconds to wait for the list of tags. Without it, an error keeps its general hint.
const LIST_TIMEOUT_SECONDS: u64 = 5;

/// The tags of a repository.
pub(super) struct PushedTags(BTreeSet<Tag>);

/// The tags `BASE-SUFFIX` of one build.
pub(super) struct PlatformTags {
    pub(super) base: String,
    pub(super) suffixes: Vec<String>,
}

impl PushedTags {
    pub(super) async fn list(repository: &Repository, session: &CommandSession) -> Option<Self> {
        session.registry_client(LIST_TIMEOUT_SECONDS).ok()?.list_tags(repository).await.ok()?.map(Self)
    }

    /// The platform tags of the build that `tag` names. `git-v1.4.2`, `v1.4.2` and `1.4.2` name the same build.
    pub(super) fn find_platform_tags(&self, tag: &Tag) -> Option<PlatformTags> {
        let mut bases = vec![tag.to_string()];
        if let Some(version) = find_version(tag) {
            bases.extend(["git-v", "v", ""].map(|prefix| format!("{prefix}{version}")));
        }

        bases.into_iter().find_map(|base| {
            let suffixes =
                self.0.iter().filter_map(|tag| tag.as_str().strip_prefix(&base)?.strip_prefix('-'));
            let suffixes: Vec<String> = suffixes
                .filter(|suffix| NixSystem::from_any_name(suffix).is_ok())
                .map(str::to_owned)
                .collect();
            (!suffixes.is_empty()).then_some(PlatformTags { base, suffixes })
        })
    }
}

impl PlatformTags {
    /// The option with which `assemble` finds these images, and its value. A policy can select the platforms itself.
    pub(super) fn find_platform_option(&self, has_policy: bool) -> Option<(&'static str, String)> {
        let is_usual =
            |suffix: &String| NixSystem::from_any_name(suffix).is_ok_and(|one| one.tag_suffix() == suffix);
        match (self.suffixes.iter().all(is_usual), has_policy) {
            (true, true) => None,
            (true, false) => Some(("--platform", self.suffixes.join(","))),
            (false, _) => Some(("--suffix", self.suffixes.join(","))),
        }
    }

    /// The hint that offers a command for these images.
    pub(super) fn to_hint(&self, command: &str) -> String {
        let tags: Vec<String> =
            self.suffixes.iter().map(|suffix| format!("`{}-{suffix}`", self.base)).collect();
        format!(
            "the registry has {}. If no other platform is still being built, run:\n{command}",
            tags.join(", ")
        )
    }
}

/// The tag of the index before its release. Only `promote` writes a version tag, or `latest`.
pub(super) fn to_candidate_tag(tag: &Tag) -> Tag {
    let candidate = match find_version(tag) {
        Some(version) if is_version_tag(tag) => format!("git-v{version}").parse().ok(),
        _ if tag.as_str() == "latest" => "candidate".parse().ok(),
        _ => None,
    };
    candidate.unwrap_or_else(|| tag.clone())
}

/// `1.4.2` of the tags `1.4.2`, `v1.4.2` and `git-v1.4.2`.
fn find_version(tag: &Tag) -> Option<&str> {
    let name = tag.as_str().strip_prefix("git-").unwrap_or(tag.as_str());
    name.parse().is_ok_and(|name: Tag| is_version_tag(&name)).then(|| name.trim_start_matches('v'))
}

/// A request for an image that is not an index yet.
pub(super) struct MissingIndex<'a> {
    pub(super) image: &'a Reference,
    pub(super) policy: Option<&'a Policy>,
    /// The command to run if the candidate exists.
    pub(super) for_candidate: &'a dyn Fn(&Reference) -> Option<String>,
}

impl MissingIndex<'_> {
    /// Adds the next command to the error about a tag that does not exist.
    pub(super) async fn advise_on_missing_tag(&self, error: Error, session: &CommandSession) -> Error {
        if !error.is_not_found() {
            return error;
        }

        let lead = match self.find_origin() {
            Some(origin) => format!(
                "check the reference. A release in `{origin}` must first be copied here, with `promote --to` or `publish`"
            ),
            None => "check the reference".to_owned(),
        };
        let error = match self.advise_listing(&lead, session) {
            Some(hint) => error.hint(hint),
            None => error,
        };
        match &self.image.target {
            TagOrDigest::Tag(tag) => self.advise(error, tag, session).await,
            TagOrDigest::Digest(_) => error,
        }
    }

    /// The repository of which the policy makes this one a copy.
    fn find_origin(&self) -> Option<&Repository> {
        let repository = &self.image.repository;
        let rules = self.policy?.rules_for_repository(repository);
        rules.into_iter().flat_map(ImageRule::accepted_names).find(|name| *name != repository)
    }

    /// `None` without a policy, which `status` needs.
    fn advise_listing(&self, lead: &str, session: &CommandSession) -> Option<String> {
        let status = session.format_command(PrintedCommand::new("status", &self.image.repository));
        self.policy.is_some().then(|| format!("{lead}. To list the releases and candidates:\n{status}"))
    }

    /// Adds the next command to the refusal of a tag such as `1.4.2-amd64`.
    pub(super) async fn advise_on_platform_tag(&self, error: Error, session: &CommandSession) -> Error {
        let TagOrDigest::Tag(tag) = &self.image.target else { return error };
        let base = NixSystem::from_tag_suffix(tag.as_str()).and_then(|system| {
            let base = [system.as_str(), system.tag_suffix()]
                .into_iter()
                .find_map(|end| tag.as_str().strip_suffix(end))?;
            base.strip_suffix('-')?.parse::<Tag>().ok()
        });

        match base {
            Some(base) => self.advise(error, &base, session).await,
            None => error,
        }
    }

    async fn advise(&self, error: Error, tag: &Tag, session: &CommandSession) -> Error {
        let Some(pushed) = PushedTags::list(&self.image.repository, session).await else { return error };
        match self.find_hint(&pushed, tag, session) {
            Some(hint) => error.hint(hint),
            None => error,
        }
    }

    fn find_hint(&self, pushed: &PushedTags, tag: &Tag, session: &CommandSession) -> Option<String> {
        let candidate_tag = to_candidate_tag(tag);
        let candidate = self.image.repository.at_tag(candidate_tag.clone());
        let mut same_version = pushed.0.iter().filter(|other| find_version(other) == find_version(tag));
        let released = same_version.find(|other| is_version_tag(other));
        if pushed.0.contains(&candidate_tag) {
            let command = (self.for_candidate)(&candidate).filter(|_| candidate != *self.image)?;
            let start = released.map_or_default(|other| format!("the registry has `{other}`, and "));
            return Some(format!("{start}the candidate of this release is `{candidate_tag}`:\n{command}"));
        }

        let Some(found) = pushed.find_platform_tags(tag) else {
            return self.advise_listing(&format!("the registry has `{}`", released?), session);
        };
        let base = (found.base != candidate_tag.as_str()).then_some(&found.base);
        let mut command = PrintedCommand::new("assemble", candidate).with_options("--from-tags", base);
        if let Some((name, value)) = found.find_platform_option(self.policy.is_some()) {
            command = command.with_option(name, value);
        }
        Some(found.to_hint(&session.format_command(command)))
    }
}
