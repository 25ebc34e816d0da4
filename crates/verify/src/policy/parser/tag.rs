//! Parses `[[image.tag]]` and `[[image.withdrawn]]`.

use quorate_types::oci::Digest;
use serde::Deserialize;

use super::error::{PolicyError, check_name, check_vote_values, table_error};
use crate::attestation::CommitHash;
use crate::policy::model::Withdrawal;
use crate::policy::model::git_refs::{add_full_ref_names, explain_former_branch};
use crate::policy::model::tag::{BuildFilter, Glob, RequiredQuorum, TagKind, TagPattern, TagRule};
use crate::policy::model::version::{GitTagTemplate, TagTemplate};

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an `[[image.tag]]` table")]
pub(super) struct RawTagRule {
    name: String,
    rule: RawTagKind,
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
enum RawTagKind {
    Immutable,
    Forward,
    Newest,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an `[[image.withdrawn]]` table")]
pub(super) struct RawWithdrawal {
    configs: Vec<Digest>,
    commit: Option<CommitHash>,
    reason: String,
}

/// Reads `git_tags`: how the git tags of an image contain the version.
pub(super) fn parse_git_tag_template(table: &str, text: Option<&str>) -> Result<GitTagTemplate, PolicyError> {
    let Some(text) = text else { return Ok(GitTagTemplate::default()) };
    let text = text.strip_prefix("refs/tags/").unwrap_or(text);
    GitTagTemplate::parse(text).ok_or_else(|| {
        let problem =
            format!("git_tags: {text:?} must have `{{version}}` once, such as \"web-v{{version}}\"");
        table_error(table, problem)
    })
}

/// Reads the tag rules of an image. `targets` and `refs` are those of the image rule.
pub(super) fn parse_tag_rules(
    table: &str,
    tags: Vec<RawTagRule>,
    quorum_for: impl Fn(Option<String>) -> Result<RequiredQuorum, PolicyError>,
    git_tags: &GitTagTemplate,
    targets: &[String],
    refs: &[String],
) -> Result<Vec<TagRule>, PolicyError> {
    let parsed = tags.into_iter().map(|tag| {
        let quorum = quorum_for(tag.environment.clone())?;
        tag.parse(table, quorum, git_tags)
    });
    let mut rules = parsed.collect::<Result<Vec<_>, _>>()?;
    if let Some(problem) = describe_unreachable_rule(&rules, targets, refs) {
        return Err(table_error(table, format!("tag: {problem}")));
    }

    let templates: Vec<TagPattern> = rules
        .iter()
        .map(|rule| &rule.tags)
        .filter(|tags| matches!(tags, TagPattern::Named(_)))
        .cloned()
        .collect();
    for rule in rules.iter_mut().filter(|rule| templates.contains(&rule.tags)) {
        let specificity = rule.tags.specificity();
        rule.overriding_patterns
            .extend(templates.iter().filter(|other| other.specificity() > specificity).cloned());
    }

    Ok(rules)
}

/// Why one of the tag rules can never apply, if there is one.
fn describe_unreachable_rule(rules: &[TagRule], targets: &[String], refs: &[String]) -> Option<String> {
    for (at, TagRule { tags: pattern, build_filter, .. }) in rules.iter().enumerate() {
        if let Some(earlier) = rules.iter().take(at).find(|earlier| earlier.tags.is_superset_of(pattern)) {
            let wide = &earlier.tags;
            return Some(format!(
                "the rule for `{pattern}` never applies: the rule for `{wide}` comes first and matches all its tags"
            ));
        }

        if !targets.is_empty()
            && let Some(target) = build_filter.targets.iter().find(|target| !targets.contains(target))
        {
            return Some(format!(
                "`{pattern}` takes builds of {target:?}, but `targets` of the image does not list it"
            ));
        }

        let can_match_ref = |git_ref: &String| {
            let allowed_ref = Glob::new(git_ref);
            let has_overlap = build_filter.refs.is_empty()
                || build_filter.refs.iter().any(|own| own.overlaps(&allowed_ref));
            // The versions that a pattern will match are not known yet.
            if allowed_ref.is_exact() { build_filter.accepts_ref(Some(git_ref)) } else { has_overlap }
        };
        let is_reachable =
            refs.is_empty() || build_filter.accepts_any_ref() || refs.iter().any(can_match_ref);
        // A policy that 0.3.0 accepted still loads, and gets a warning.
        let mut patterns = refs.iter().map(String::as_str).chain(build_filter.refs.iter().map(Glob::as_str));
        if !is_reachable
            && !patterns.any(|name| explain_former_branch(name, &build_filter.git_tags).is_some())
        {
            return Some(format!(
                "`{pattern}` takes releases of {build_filter}, but `refs` of the image allows none of them"
            ));
        }
    }
    None
}

fn parse_version_range(table: &str, range: &str) -> Result<semver::VersionReq, PolicyError> {
    semver::VersionReq::parse(range).map_err(|problem| {
        table_error(table, format!("tag: versions: {range:?} is not a version range: {problem}"))
    })
}

impl RawTagRule {
    fn parse(
        self,
        table: &str,
        quorum: RequiredQuorum,
        git_tags: &GitTagTemplate,
    ) -> Result<TagRule, PolicyError> {
        let is_allowed = |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'.' | b'_' | b'-' | b'*');
        let has_valid_start = !self.name.is_empty() && !self.name.starts_with(['.', '-']);
        let tags = if self.name.contains('{') {
            let invalid_name_error = || {
                let known = "`{version}`, `{major}.{minor}` or `{major}`, with plain text around them";
                table_error(table, format!("tag: {:?} is not a valid name: use {known}", self.name))
            };
            TagPattern::Named(TagTemplate::parse(&self.name).ok_or_else(invalid_name_error)?)
        } else if has_valid_start && self.name.bytes().all(is_allowed) {
            TagPattern::Glob(Glob::new(&self.name))
        } else {
            return Err(table_error(table, format!("tag: {:?} cannot match any tag", self.name)));
        };

        let kind = match self.rule {
            RawTagKind::Immutable => TagKind::Immutable,
            RawTagKind::Forward => TagKind::Forward,
            RawTagKind::Newest => TagKind::Newest,
        };
        if self.prereleases && kind != TagKind::Newest {
            return Err(table_error(table, "tag: prereleases: only allowed with `rule = \"newest\"`"));
        }

        for (what, list) in [("tag: targets", &self.targets), ("tag: refs", &self.refs)] {
            check_vote_values(table, what, list)?;
        }
        let versions = self.versions.map(|range| parse_version_range(table, &range)).transpose()?;
        let refs =
            add_full_ref_names(&self.refs, git_tags).iter().map(|git_ref| Glob::new(git_ref)).collect();
        let git_tags = git_tags.clone();
        let targets = self.targets.into_iter().collect();

        let build_filter = BuildFilter { targets, refs, versions, git_tags, prereleases: self.prereleases };
        Ok(TagRule { tags, kind, required_quorum: quorum, build_filter, overriding_patterns: Vec::new() })
    }
}

impl RawWithdrawal {
    pub(super) fn parse(self, table: &str) -> Result<Withdrawal, PolicyError> {
        let Self { configs, commit, reason } = self;
        if configs.is_empty() {
            let problem = "withdrawn: `configs` is empty; list the configuration digests of the images";
            return Err(table_error(table, problem));
        }
        check_name(table, "withdrawn: reason", &reason)?;
        Ok(Withdrawal { configs: configs.into_iter().collect(), commit, reason })
    }
}
