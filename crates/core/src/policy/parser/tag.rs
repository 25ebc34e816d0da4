//! Parses `[[image.tag]]` and `[[image.withdrawn]]`.

use serde::Deserialize;

use super::error::{PolicyError, check_vote_values, name, rule};
use super::git_refs::add_full_names;
use crate::attestation::Commit;
use crate::oci::Digest;
use crate::policy::model::Withdrawn;
use crate::policy::tag::{Bar, Feed, Glob, Pattern, TagKind, TagRule};
use crate::policy::version::{GitTags, Template};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct FileTag {
    name: String,
    rule: FileTagKind,
    environment: Option<String>,
    #[serde(default)]
    targets: Vec<String>,
    #[serde(default)]
    refs: Vec<String>,
    versions: Option<String>,
    #[serde(default)]
    prereleases: bool,
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum FileTagKind {
    Immutable,
    Forward,
    Newest,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct FileWithdrawn {
    configs: Vec<Digest>,
    commit: Option<Commit>,
    reason: String,
}

/// Reads `git_tags`: how the git tags of an image contain the version.
pub(super) fn git_tags(place: &str, text: Option<&str>) -> Result<GitTags, PolicyError> {
    let Some(text) = text else { return Ok(GitTags::default()) };
    let text = text.strip_prefix("refs/tags/").unwrap_or(text);
    GitTags::parse(text).ok_or_else(|| {
        let why = format!("git_tags: {text:?} must have `{{version}}` once, such as \"web-v{{version}}\"");
        rule(place, why)
    })
}

/// Reads the tag rules of an image. `targets` and `refs` are those of the image rule.
pub(super) fn rules(
    place: &str,
    tags: Vec<FileTag>,
    bar: impl Fn(Option<String>) -> Result<Bar, PolicyError>,
    git_tags: &GitTags,
    targets: &[String],
    refs: &[String],
) -> Result<Vec<TagRule>, PolicyError> {
    let read = tags.into_iter().map(|tag| {
        let bar = bar(tag.environment.clone())?;
        tag.read(place, bar, git_tags)
    });
    let mut rules = read.collect::<Result<Vec<_>, _>>()?;
    if let Some(why) = unused_rule(&rules, targets, refs) {
        return Err(rule(place, format!("tag: {why}")));
    }
    let named: Vec<Pattern> = rules
        .iter()
        .map(|rule| &rule.tags)
        .filter(|tags| matches!(tags, Pattern::Named(_)))
        .cloned()
        .collect();
    for rule in rules.iter_mut().filter(|rule| named.contains(&rule.tags)) {
        let specificity = rule.tags.specificity();
        rule.excluded.extend(named.iter().filter(|other| other.specificity() > specificity).cloned());
    }
    Ok(rules)
}

/// Why one of the tag rules can never apply, if there is one.
fn unused_rule(tags: &[TagRule], targets: &[String], refs: &[String]) -> Option<String> {
    tags.iter().enumerate().find_map(|(at, TagRule { tags: pattern, feed, .. })| {
        if let Some(before) = tags.iter().take(at).find(|before| before.tags.covers(pattern)) {
            let wide = &before.tags;
            return Some(format!(
                "the rule for `{pattern}` never applies: the rule for `{wide}` comes first and matches all its tags"
            ));
        }
        if !targets.is_empty()
            && let Some(target) = feed.targets.iter().find(|target| !targets.contains(target))
        {
            return Some(format!("`{pattern}` takes builds of {target:?}, but `targets` of the image does not list it"));
        }
        let may_feed = |git_ref: &String| {
            let known = Glob::new(git_ref);
            let meets = feed.refs.is_empty() || feed.refs.iter().any(|own| own.meets(&known));
            // The versions that a pattern will match are not known yet.
            if known.is_exact() { feed.takes(Some(git_ref)) } else { meets }
        };
        let fed = refs.is_empty() || feed.is_open() || refs.iter().any(may_feed);
        (!fed).then(|| format!("`{pattern}` takes releases of {feed}, but `refs` of the image allows none of them"))
    })
}

impl FileTag {
    fn read(self, place: &str, bar: Bar, git_tags: &GitTags) -> Result<TagRule, PolicyError> {
        let allowed = |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'.' | b'_' | b'-' | b'*');
        let begins = !self.name.is_empty() && !self.name.starts_with(['.', '-']);
        let tags = if self.name.contains('{') {
            let bad = || {
                let known = "`{version}`, `{major}.{minor}` or `{major}`, with plain text around them";
                rule(place, format!("tag: {:?} is not a valid name: use {known}", self.name))
            };
            Pattern::Named(Template::parse(&self.name).ok_or_else(bad)?)
        } else if begins && self.name.bytes().all(allowed) {
            Pattern::Glob(Glob::new(&self.name))
        } else {
            return Err(rule(place, format!("tag: {:?} cannot match any tag", self.name)));
        };
        let kind = match self.rule {
            FileTagKind::Immutable => TagKind::Immutable,
            FileTagKind::Forward => TagKind::Forward,
            FileTagKind::Newest => TagKind::Newest,
        };
        if self.prereleases && kind != TagKind::Newest {
            return Err(rule(place, "tag: prereleases: only allowed with `rule = \"newest\"`"));
        }
        for (what, list) in [("tag: targets", &self.targets), ("tag: refs", &self.refs)] {
            check_vote_values(place, what, list)?;
        }
        let versions = self.versions.map(|range| {
            let bad = |why| rule(place, format!("tag: versions: {range:?} is not a version range: {why}"));
            range.parse().map_err(|why: semver::Error| bad(why))
        });
        let refs = add_full_names(&self.refs).iter().map(|git_ref| Glob::new(git_ref)).collect();
        let (versions, git_tags) = (versions.transpose()?, git_tags.clone());
        let targets = self.targets.into_iter().collect();
        let feed = Feed { targets, refs, versions, git_tags, prereleases: self.prereleases };
        Ok(TagRule { tags, kind, bar, feed, excluded: Vec::new() })
    }
}

impl FileWithdrawn {
    pub(super) fn read(self, place: &str) -> Result<Withdrawn, PolicyError> {
        let Self { configs, commit, reason } = self;
        if configs.is_empty() {
            let why = "withdrawn: `configs` is empty; list the configuration digests of the images";
            return Err(rule(place, why));
        }
        name(place, "withdrawn: reason", &reason)?;
        Ok(Withdrawn { configs: configs.into_iter().collect(), commit, reason })
    }
}
