//! The git tags that release a project.

use quorate_verify::policy::model::version::ReleaseVersion;

use crate::tag_options::format_usual_pattern;
use crate::tag_trigger::{PatternStart, TagTrigger};
use crate::{Forge, GitTagPattern, ReleaseBranch};

/// How many of the newest git tags with a version are searched for the usual forms `v1.4.2` and `1.4.2`.
const MAX_COMPARED_TAGS: usize = 10;

/// How the git tags of releases are written: the text before the version, which is `v` in `v1.4.2`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GitTagFormat {
    prefix: String,
    /// Whether a policy must state this, because checks would not compare the versions of such tags.
    is_unusual: bool,
    /// The highest version in the existing git tags.
    highest_version: Option<ReleaseVersion>,
    /// The existing git tags that start a release, newest first.
    tags: Vec<String>,
    /// The trigger of the old job.
    trigger: TagTrigger,
    /// Whether the user has chosen the form, so that no old job changes it.
    is_given: bool,
}

impl Default for GitTagFormat {
    fn default() -> Self {
        Self::with_prefix("v")
    }
}

impl GitTagFormat {
    fn with_prefix(prefix: &str) -> Self {
        Self {
            prefix: prefix.to_owned(),
            is_unusual: !is_usual_prefix(prefix),
            highest_version: None,
            tags: Vec::new(),
            trigger: TagTrigger::AnyTag,
            is_given: false,
        }
    }

    /// The form of the newest git tag with a version. `tags` has the newest tag first.
    ///
    /// A recent `v1.4.2` or `1.4.2` has priority, because charts and libraries of a project have tags with a prefix.
    pub fn from_existing_tags<'a>(tags: impl IntoIterator<Item = &'a str>) -> Self {
        let tags: Vec<&str> = tags.into_iter().collect();
        let recent: Vec<Self> =
            tags.iter().copied().filter_map(Self::from_tag).take(MAX_COMPARED_TAGS).collect();
        let usual = recent.iter().find(|form| is_usual_prefix(&form.prefix));
        let form = usual.or(recent.first()).cloned().unwrap_or_default();

        let versions = tags.iter().filter_map(|tag| tag.strip_prefix(form.prefix.as_str()));
        let highest_version =
            versions.filter(|version| version.contains('.')).filter_map(ReleaseVersion::parse).max();
        Self { highest_version, tags: tags.into_iter().map(str::to_owned).collect(), ..form }
    }

    /// The form of the git tags that start an old job. If none exists yet, the first pattern of the job shows it.
    pub(crate) fn for_trigger(&self, trigger: &TagTrigger) -> Self {
        if self.is_given {
            return self.clone();
        }

        let starts = trigger.list_starts();
        let is_released = |tag: &&str| starts.is_empty() || starts.iter().any(|start| start.matches(tag));
        let found = Self::from_existing_tags(self.tags.iter().map(String::as_str).filter(is_released));

        let written =
            starts.iter().find_map(PatternStart::version_prefix).filter(|_| found.highest_version.is_none());
        Self { trigger: trigger.clone(), ..written.map_or(found, Self::with_prefix) }
    }

    /// The form that the user has chosen instead of the `derived` one. `self` is the form of all git tags in the checkout.
    ///
    /// # Errors
    /// If the jobs would release other git tags than the pattern names.
    pub fn for_option(
        &self,
        given: &GitTagPattern,
        derived: &Self,
        forge: Forge,
    ) -> Result<Self, &'static str> {
        if given.as_str() == derived.to_option_value() {
            return Ok(Self { is_given: true, ..derived.clone() });
        }

        let mut format = Self { is_given: true, ..self.for_trigger(&given.trigger) };
        if format.is_guessed() {
            format.prefix.clear();
        }
        let usual = [format.format_tag("*"), format.format_tag("[0-9]*")];
        let is_only_form = format.workflow_patterns().iter().all(|pattern| usual.contains(pattern));

        match (&given.trigger, forge == Forge::GitLab) {
            (TagTrigger::Expression(_), false) => {
                Err("only GitLab has regular expressions; use a pattern such as `v*`")
            }
            (TagTrigger::Expression(_), true) if format.old_expression().is_none() => {
                Err("the expression must begin with the text before the version, as in `/^v.*/`")
            }
            (TagTrigger::Patterns(_), true) if !is_only_form => {
                Err("on GitLab, use a form such as `v*`, or a regular expression such as `/^v[0-9.]+$/`")
            }
            // The event `release` has no filter, so a narrower pattern needs the push of a git tag.
            _ if is_only_form && derived.release_event_types().is_some() => {
                Ok(Self { trigger: derived.trigger.clone(), ..format })
            }
            _ => Ok(format),
        }
    }

    /// The value of `--git-tags`.
    pub fn to_option_value(&self) -> String {
        self.old_expression().map_or_else(|| self.workflow_patterns().join(","), str::to_owned)
    }

    /// A project that releases a branch keeps its versions, if it has any.
    pub fn is_released_with(&self, branch: Option<&ReleaseBranch>) -> bool {
        branch.is_none() || self.is_given || self.highest_version.is_some()
    }

    pub(crate) fn without_trigger(self) -> Self {
        Self { trigger: TagTrigger::AnyTag, ..self }
    }

    /// Whether the form is only the default.
    pub(crate) fn is_guessed(&self) -> bool {
        self.highest_version.is_none()
            && self.trigger.list_starts().iter().all(|start| start.version_prefix().is_none())
    }

    /// The doubt about a prefix such as `chart-v`, unless the trigger of the old job has it too.
    pub(crate) fn doubt_unusual_prefix(&self) -> Option<String> {
        let is_in_trigger = self.trigger.list_starts().iter().any(|start| self.has_form(start));
        (!is_usual_prefix(&self.prefix) && !is_in_trigger).then(|| {
            format!(
                "the git tags `{}` may belong to another component, such as a chart or a library",
                self.format_tag("*")
            )
        })
    }

    /// A git tag with another form that also starts the old job: a recent one, or an example for a pattern.
    pub(crate) fn find_other_form(&self) -> Option<String> {
        let recent =
            self.tags.iter().filter_map(|tag| Some((tag, Self::from_tag(tag)?))).take(MAX_COMPARED_TAGS);
        let mut others =
            recent.filter(|(_, form)| form.prefix != self.prefix && is_usual_prefix(&form.prefix));

        let example = self.format_tag("1.4.2");
        let starts = self.trigger.list_starts();
        let other_starts = starts.iter().filter(|start| !start.matches(&example));
        let mut prefixes =
            other_starts.filter_map(PatternStart::version_prefix).filter(|other| *other != self.prefix);
        let other_tag = self.find_newer_number().or_else(|| others.next().map(|(tag, _)| tag));
        other_tag.cloned().or_else(|| prefixes.next().map(|prefix| format!("{prefix}1.4.2")))
    }

    /// A git tag such as `41` that is newer than all versions. The project may have changed to such numbers.
    fn find_newer_number(&self) -> Option<&String> {
        let mut newer_tags = self.tags.iter().take_while(|tag| Self::from_tag(tag).is_none());
        newer_tags.find(|tag| !self.prefix.is_empty() && tag.parse::<u64>().is_ok())
    }

    fn from_tag(tag: &str) -> Option<Self> {
        let (at, parsed) = ReleaseVersion::find_in_name(tag)?;
        let (prefix, version) = tag.split_at_checked(at)?;

        // `build-17` and `nightly-20260316` are not releases.
        let has_two_numbers = version.split(['-', '+']).next().is_some_and(|numbers| numbers.contains('.'));
        // The prefix goes into TOML, YAML and patterns.
        let is_plain = prefix.bytes().all(|b| b.is_ascii_alphanumeric() || b"._/@-".contains(&b));
        if !has_two_numbers || !is_plain {
            return None;
        }

        let is_unusual = !is_usual_prefix(prefix) || !parsed.to_final_release().is_semver();
        Some(Self { is_unusual, ..Self::with_prefix(prefix) })
    }

    /// The existing git tag with the highest version.
    pub fn highest_tag(&self) -> Option<String> {
        self.highest_version.as_ref().map(|version| self.format_tag(&version.to_string()))
    }

    /// The git tag of a version.
    pub fn format_tag(&self, version: &str) -> String {
        format!("{}{version}", self.prefix)
    }

    /// A git tag for the next release. Its version is higher than all existing versions.
    pub fn next_tag(&self) -> String {
        if let Some(prerelease) = self.highest_version.as_ref().filter(|version| version.is_prerelease()) {
            return self.format_tag(&prerelease.to_final_release().to_string());
        }

        let highest = self.highest_version.as_ref().map_or_default(ToString::to_string);
        let next = highest.rsplit_once('.').and_then(|(line, last)| {
            let number = last.parse::<u64>().ok()?.checked_add(1)?;
            let width = last.len();
            Some(format!("{line}.{number:0width$}"))
        });
        let tag = self.format_tag(next.as_deref().unwrap_or("1.0.0"));

        // After `v1.10.2` and `v1.11`, a fix would move the image tag of `v1.12`.
        let mut versions = self.tags.iter().filter_map(|tag| tag.strip_prefix(&self.prefix));
        let has_fixes = versions.any(|version| count_numbers(version) == 3);
        if has_fixes && count_numbers(&highest) == 2 { tag + ".0" } else { tag }
    }

    /// The version of [`Self::next_tag`], if it has two numbers. Its image tag is also the tag of its line, which moves.
    pub fn find_short_next_version(&self) -> Option<String> {
        let tag = self.next_tag();
        tag.strip_prefix(&self.prefix).filter(|version| count_numbers(version) == 2).map(str::to_owned)
    }

    /// The filter `tags` of a workflow. It has the patterns of the old job, except for those that include tags of another form,
    /// which the policy would refuse.
    pub fn workflow_patterns(&self) -> Vec<String> {
        let mut patterns = match &self.trigger {
            TagTrigger::Patterns(patterns) => patterns.clone(),
            _ => Vec::new(),
        };
        patterns.retain(|text| text.starts_with('!') || self.has_form(&PatternStart::of(text)));

        if patterns.iter().all(|text| text.starts_with('!')) {
            patterns.insert(0, format_usual_pattern(&self.prefix));
        }
        patterns
    }

    /// The regular expression of the old job on GitLab, unless it includes tags of another form.
    pub(crate) fn old_expression(&self) -> Option<&str> {
        let TagTrigger::Expression(expression) = &self.trigger else { return None };
        self.trigger.list_starts().iter().all(|start| self.has_form(start)).then_some(expression.as_str())
    }

    /// The types of GitHub's event `release`, if it starts a release instead of the push of a git tag.
    pub fn release_event_types(&self) -> Option<&[&'static str]> {
        if let TagTrigger::Release(types) = &self.trigger { Some(types) } else { None }
    }

    fn has_form(&self, start: &PatternStart) -> bool {
        start.version_prefix() == Some(self.prefix.as_str())
    }

    /// The pattern of a policy for the git refs.
    pub fn refs_pattern(&self) -> String {
        format!("refs/tags/{}*", self.prefix)
    }

    /// The `git_tags` line of the policy. Empty if the default is sufficient.
    pub fn policy_line(&self) -> String {
        if self.is_unusual { format!("git_tags = \"{}{{version}}\"\n", self.prefix) } else { String::new() }
    }
}

/// The numbers at the start of a version: 3 for `1.4.2`.
fn count_numbers(version: &str) -> usize {
    version.split('.').take_while(|part| part.parse::<u64>().is_ok()).count()
}

fn is_usual_prefix(prefix: &str) -> bool {
    matches!(prefix, "" | "v")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_next_tag_follows_the_highest_version() {
        for (tags, next) in [
            (&[][..], "v1.0.0"),
            (&["v1.9.4", "v2.3.9", "nightly"], "v2.3.10"),
            (&["0.6.0-rc.1", "0.5.0"], "0.6.0"),
            (&["v1.8.0rc1", "v1.7.0"], "v1.8.0"),
            (&["2026.03"], "2026.04"),
            (&["v1.11", "v1.10.2"], "v1.12.0"),
            (&["v1.11", "v1.11-rc.1", "chart-1.0.2"], "v1.12"),
        ] {
            assert_eq!(GitTagFormat::from_existing_tags(tags.iter().copied()).next_tag(), next, "{tags:?}");
        }
    }

    #[test]
    fn a_number_is_only_another_form_if_it_is_newer_than_the_versions() {
        for (tags, other) in
            [(["41", "v1.0.0"], Some("41")), (["v1.0.0", "41"], None), (["nightly", "v1.0.0"], None)]
        {
            assert_eq!(
                GitTagFormat::from_existing_tags(tags).find_other_form().as_deref(),
                other,
                "{tags:?}"
            );
        }
    }

    #[test]
    fn an_unusual_prefix_is_a_guess_unless_the_trigger_has_it() {
        let found = GitTagFormat::from_existing_tags(["chart-v0.1.0", "app-v1.3.0"]);
        let patterns = |pattern: &str| TagTrigger::Patterns(vec![pattern.to_owned()]);
        for (trigger, is_guess) in
            [(TagTrigger::AnyTag, true), (patterns("*"), true), (patterns("app-v*"), false)]
        {
            assert_eq!(found.for_trigger(&trigger).doubt_unusual_prefix().is_some(), is_guess, "{trigger:?}");
        }
        assert_eq!(GitTagFormat::from_existing_tags(["chart-v0.1.0", "v1.3.0"]).doubt_unusual_prefix(), None);
    }

    #[test]
    fn the_newest_version_decides() {
        for (tags, tag, pattern, line) in [
            (&[][..], "v1.0.0", "v*", ""),
            (&["v0.6.0", "0.5.0"], "v1.0.0", "v*", ""),
            (&["helm-chart-0.3.0", "sdk/go/v0.2.0", "v1.1.0"], "v1.0.0", "v*", ""),
            (&["0.6.0", "v0.5.0"], "1.0.0", "[0-9]*", ""),
            (&["latest", "build-17", "nightly-2026-03-16", "0.6.0-rc.1"], "1.0.0", "[0-9]*", ""),
            (&["2026.03.16"], "1.0.0", "[0-9]*", "git_tags = \"{version}\"\n"),
            (&["v1.4"], "v1.0.0", "v*", "git_tags = \"v{version}\"\n"),
            (&["release-1.4.2"], "release-1.0.0", "release-[0-9]*", "git_tags = \"release-{version}\"\n"),
            (
                &["@acme/web@1.4.2"],
                "@acme/web@1.0.0",
                "@acme/web@[0-9]*",
                "git_tags = \"@acme/web@{version}\"\n",
            ),
            (&["${{ x }}-1.4.2", "it's-1.0.0", "ü1.0.0", "a\"1.0.0", "*1.0.0"], "v1.0.0", "v*", ""),
        ] {
            let found = GitTagFormat::from_existing_tags(tags.iter().copied());
            assert_eq!(
                (&*found.format_tag("1.0.0"), &*found.workflow_patterns().concat(), &*found.policy_line()),
                (tag, pattern, line),
                "{tags:?}"
            );
        }
    }
}
