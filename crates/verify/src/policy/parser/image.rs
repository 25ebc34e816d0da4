//! Parses `[[image]]`.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;

use quorate_types::fields;
use quorate_types::oci::pattern::RepositoryPattern;
use quorate_types::oci::{NixSystem, Platform, Repository};
use serde::Deserialize;

use super::error::{PolicyError, check_name, check_vote_values, table_error};
use super::tag::{self, RawTagRule, RawWithdrawal};
use crate::attestation::Provenance;
use crate::attestation::source::normalize_source;
use crate::policy::decision::distinct_builders::{MAX_BUILDERS_COMPARED, count_distinct_builders};
use crate::policy::model::builder::{Builder, IndependenceDomain, IndependenceDomains};
use crate::policy::model::git_refs::add_full_ref_names;
use crate::policy::model::tag::{RequiredQuorum, default_tag_rules};
use crate::policy::model::time_values::{PolicyDuration, PolicyTimestamp};
use crate::policy::model::{AgreementLevel, ImageRule, OptionalVoteField};

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an `[[image]]` table")]
pub(super) struct RawImageRule {
    pub(super) repository: String,
    platforms: Vec<String>,
    #[serde(default)]
    optional: Vec<String>,
    #[serde(default)]
    since: BTreeMap<String, RawSequence>,
    #[serde(default)]
    single: bool,
    #[serde(default, deserialize_with = "fields::parse_positive")]
    quorum: Option<NonZeroU32>,
    #[serde(default, deserialize_with = "fields::parse_quorums")]
    environments: Option<BTreeMap<String, NonZeroU32>>,
    verify: Option<String>,
    #[serde(default)]
    distinct_by: IndependenceDomains,
    #[serde(default)]
    agree: AgreementLevel,
    #[serde(default)]
    hear_all: bool,
    #[serde(default)]
    sources: Vec<String>,
    #[serde(default)]
    targets: Vec<String>,
    #[serde(default)]
    refs: Vec<String>,
    #[serde(default)]
    required_fields: BTreeSet<OptionalVoteField>,
    #[serde(default)]
    names: Vec<String>,
    max_age: Option<PolicyDuration>,
    verify_max_age: Option<PolicyDuration>,
    epoch: Option<PolicyTimestamp>,
    #[serde(default, deserialize_with = "fields::parse_unsigned")]
    min_sequence: u64,
    #[serde(default)]
    types: Vec<String>,
    #[serde(default)]
    unbound: bool,
    git_tags: Option<String>,
    #[serde(default, deserialize_with = "fields::parse_optional_tables")]
    tag: Option<Vec<RawTagRule>>,
    #[serde(default, deserialize_with = "fields::parse_tables")]
    withdrawn: Vec<RawWithdrawal>,
}

/// How many distinct operators can agree on a platform. Fails if the quorum is higher, even with the compromised builders.
fn count_possible_votes(
    table: &str,
    platform: &Platform,
    system: NixSystem,
    distinct_by: &IndependenceDomains,
    quorum: NonZeroU32,
    builders: &[Builder],
) -> Result<usize, PolicyError> {
    let eligible = || {
        builders
            .iter()
            .filter(|builder| builder.has_uncompromised_credential() && builder.can_vote_for(system))
    };

    for (builder, domain) in eligible().flat_map(|one| distinct_by.iter().map(move |domain| (one, domain))) {
        if builder.domain_value(domain).is_none() {
            let by = domain.as_str();
            let name = &builder.name;
            let problem = match domain {
                IndependenceDomain::Issuer => "has several issuers".to_owned(),
                _ => format!("names no {by}"),
            };
            return Err(table_error(table, format!("distinct_by: {by}, but [[builder]] {name:?} {problem}")));
        }
    }

    // The first domain is always the operator.
    let extra_domain_count = distinct_by.iter().skip(1).count();
    if extra_domain_count > 1 && eligible().count() > MAX_BUILDERS_COMPARED {
        return Err(table_error(
            table,
            format!(
                "distinct_by: several domains are only supported for up to {MAX_BUILDERS_COMPARED} builders"
            ),
        ));
    }

    let possible = count_distinct_builders(eligible(), distinct_by);
    // A stolen key must be revoked at once, also before its builder has a new one.
    let count_with_compromised = || {
        count_distinct_builders(builders.iter().filter(|builder| builder.can_vote_for(system)), distinct_by)
    };
    let is_enough = |count| count >= quorum.get() as usize;
    if !is_enough(possible) && !is_enough(count_with_compromised()) {
        let plural = if possible == 1 { "" } else { "s" };
        let distinctness = distinct_by
            .describe_extra_domains()
            .map(|domains| format!(" that differ in operator and {domains}"));
        let distinctness = distinctness.unwrap_or_default();
        return Err(table_error(
            table,
            format!(
                "quorum = {quorum}, but {platform} has builders of {possible} operator{plural}{distinctness}"
            ),
        ));
    }

    Ok(possible)
}

/// Parses platforms, each with the Nix system that builds for it. `seen` has the platforms of earlier lists.
fn parse_platforms(
    table: &str,
    field: &str,
    list: &[String],
    seen: &mut BTreeSet<Platform>,
) -> Result<BTreeMap<Platform, NixSystem>, PolicyError> {
    let mut map = BTreeMap::new();
    let mut spellings = BTreeSet::new();
    for text in list {
        let platform =
            Platform::from_any_name(text).map_err(|error| table_error(table, format!("{field}: {error}")))?;
        let system = NixSystem::for_platform(&platform)
            .ok_or_else(|| table_error(table, format!("{field}: no Nix system builds for {platform}")))?;

        // Two names of a platform in one list are one entry. A repeated name is a copy that was not edited.
        let is_other_name = spellings.insert(text) && map.contains_key(&platform);
        if !seen.insert(platform.clone()) && !is_other_name {
            return Err(table_error(table, format!("{field}: {platform} is listed twice")));
        }
        map.insert(platform, system);
    }
    Ok(map)
}

/// Parses `quorum` or `environments` into the strictest quorum and the quorum of each environment.
fn parse_quorums(
    table: &str,
    quorum: Option<NonZeroU32>,
    environments: Option<BTreeMap<String, NonZeroU32>>,
) -> Result<(RequiredQuorum, BTreeMap<String, NonZeroU32>), PolicyError> {
    match (quorum, environments) {
        (Some(quorum), None) => Ok((RequiredQuorum { quorum, environment: None }, BTreeMap::new())),
        (None, Some(environments)) if !environments.is_empty() => {
            environments.keys().try_for_each(|text| check_name(table, "environments", text))?;

            let strictest = environments.iter().max_by_key(|(_, quorum)| **quorum);
            let (name, &quorum) =
                strictest.ok_or_else(|| table_error(table, "environments: there is none"))?;
            Ok((RequiredQuorum { quorum, environment: Some(name.clone()) }, environments))
        }
        _ => Err(table_error(table, "there must be either `quorum`, or `environments` with at least one")),
    }
}

#[derive(Deserialize)]
#[serde(
    untagged,
    expecting = "`since` needs a sequence: the seconds that `git show --no-patch --format=%ct` prints"
)]
enum RawSequence {
    Number(u64),
}

impl RawImageRule {
    /// `earlier_rules` has the earlier rules of the policy. If several rules are for one repository, only the first
    /// one gets the default tag rules.
    pub(super) fn parse(
        self,
        table: &str,
        builders: &[Builder],
        earlier_rules: &[ImageRule],
    ) -> Result<ImageRule, PolicyError> {
        let types = self.parse_predicate_types(table)?;
        let pattern =
            RepositoryPattern::parse(&self.repository).map_err(|problem| table_error(table, problem))?;
        let accepted_names = self.parse_accepted_names(table, &pattern)?;

        let mut seen = BTreeSet::new();
        let required = parse_platforms(table, "platforms", &self.platforms, &mut seen)?;
        let mut optional = parse_platforms(table, "optional", &self.optional, &mut seen)?;
        let mut since = BTreeMap::new();
        for (text, RawSequence::Number(sequence)) in &self.since {
            let named = parse_platforms(table, "since", std::slice::from_ref(text), &mut seen)?;
            since.extend(named.keys().map(|platform| (platform.clone(), *sequence)));
            optional.extend(named);
        }
        if required.is_empty() {
            return Err(table_error(table, "platforms: at least one platform must be required"));
        }

        let (strictest, environments) = parse_quorums(table, self.quorum, self.environments)?;
        let quorum_for = |field: &str, environment: Option<String>| match environment {
            None => Ok(strictest.clone()),
            Some(name) => environments
                .get(&name)
                .map(|quorum| RequiredQuorum { quorum: *quorum, environment: Some(name.clone()) })
                .ok_or_else(|| {
                    table_error(table, format!("{field}: {name:?} is not one of its environments"))
                }),
        };
        let quorum_to_run = quorum_for("verify", self.verify)?;

        // The voices of a platform are the distinct operators that can vote for it.
        let mut fewest_voices = usize::MAX;
        for (platform, system) in required.iter().chain(&optional) {
            let possible = count_possible_votes(
                table,
                platform,
                *system,
                &self.distinct_by,
                strictest.quorum,
                builders,
            )?;
            if required.contains_key(platform) {
                fewest_voices = fewest_voices.min(possible);
            }
        }

        for (what, list) in [("sources", &self.sources), ("targets", &self.targets), ("refs", &self.refs)] {
            check_vote_values(table, what, list)?;
        }
        let git_tags = tag::parse_git_tag_template(table, self.git_tags.as_deref())?;
        let refs = add_full_ref_names(&self.refs, &git_tags);
        let withdrawn = self.withdrawn.into_iter().map(|one| one.parse(table)).collect::<Result<_, _>>()?;

        let tags = match self.tag {
            None if earlier_rules.iter().any(|other| other.pattern == pattern) => Vec::new(),
            None => default_tag_rules(&strictest, &git_tags),
            Some(tags) => tag::parse_tag_rules(
                table,
                tags,
                |name| quorum_for("tag", name),
                &git_tags,
                &self.targets,
                &refs,
            )?,
        };

        Ok(ImageRule {
            pattern,
            accepted_names,
            required,
            optional,
            since,
            single: self.single,
            quorum_to_run,
            environments,
            distinct_by: self.distinct_by,
            agree: self.agree,
            hear_all: self.hear_all,
            active_operators: fewest_voices,
            sources: self.sources.iter().map(|named| normalize_source(named).into_owned()).collect(),
            targets: self.targets.into_iter().collect(),
            refs: refs.into_iter().collect(),
            required_fields: self.required_fields,
            max_age: self.max_age.map(|age| age.0),
            verify_max_age: self.verify_max_age.map(|age| age.0),
            epoch: self.epoch.map(|moment| moment.0),
            min_sequence: self.min_sequence,
            types,
            git_tags,
            withdrawn,
            tag_rules: tags,
        })
    }

    fn parse_accepted_names(
        &self,
        table: &str,
        pattern: &RepositoryPattern,
    ) -> Result<BTreeSet<Repository>, PolicyError> {
        let parse = |name: &String| {
            name.parse::<Repository>().map_err(|problem| table_error(table, format!("names: {problem}")))
        };
        let names = self.names.iter().map(parse).collect::<Result<_, _>>()?;

        if matches!(pattern, RepositoryPattern::Below(_)) && !self.names.is_empty() {
            return Err(table_error(
                table,
                "names: only allowed for a single repository, not for a path with `*`",
            ));
        }
        Ok(names)
    }
}

impl RawImageRule {
    /// Reads `types`: the accepted predicate types of other tools. These statements have neither content nor
    /// sequence, so rules that need one of them are refused.
    fn parse_predicate_types(&self, table: &str) -> Result<BTreeSet<&'static str>, PolicyError> {
        let find_supported = |text: &String| {
            let known = Provenance::TYPES.iter().find(|known| *known == text);
            known.copied().ok_or_else(|| {
                let all = Provenance::TYPES.join(", ");
                table_error(table, format!("types: {text:?} is not supported; supported are {all}"))
            })
        };
        let types = self.types.iter().map(find_supported).collect::<Result<BTreeSet<_>, _>>()?;

        let all_have_source = types.iter().all(|kind| Provenance::type_has_source(kind));
        let needs_full_votes = self.hear_all || self.min_sequence > 0 || !self.since.is_empty();
        let problem = match (types.is_empty(), self.unbound) {
            (true, true) => "unbound: it has no effect without `types`",
            (false, false) => {
                "types: these statements have no `configDigest`, so they only count with `unbound = true`"
            }
            (false, true) if needs_full_votes => {
                "unbound: with `hear_all`, `min_sequence` or `since` every vote must name its content and sequence"
            }
            (false, true) if !all_have_source && self.sources.is_empty() => {
                "types: a statement of nix-seed names no source, so `sources` must list those that count"
            }
            (true, false) | (false, true) => return Ok(types),
        };
        Err(table_error(table, problem))
    }
}

#[cfg(test)]
mod tests {
    use crate::policy::{Policy, PolicyError};

    /// A policy with two builders, and further lines in its rule.
    fn parse_with_rule_lines(lines: &str) -> Result<Policy, PolicyError> {
        let builder = |name: &str| {
            format!("[[builder]]\nname = \"{name}\"\noperator = \"{name}\"\nkey = \"{name}.pub\"\n")
        };
        let text = format!(
            "version = 1\n[[image]]\nrepository = \"ghcr.io/acme/app\"\nplatforms = [\"linux/amd64\"]\n\
             quorum = 2\n{lines}\n{}{}",
            builder("a"),
            builder("b")
        );
        Policy::parse(&text, |path| {
            Ok(crate::policy::tests::vectors::sample_key(path.trim_end_matches(".pub")).to_pem().into_bytes())
        })
    }

    const SLSA_TYPES_LINE: &str = "types = [\"https://slsa.dev/provenance/v1\"]";

    #[test]
    fn misleading_rules_are_refused() {
        let unbound = |more: &str| format!("{SLSA_TYPES_LINE}\nunbound = true\n{more}");
        let tag = |line: &str| format!("[[image.tag]]\nname = \"latest\"\nrule = \"forward\"\n{line}");
        let heads = "refs = [\"refs/heads/main\", \"refs/heads/next\"]";
        for good in [
            "since = { \"linux/arm64\" = 5 }".to_owned(),
            "single = true".to_owned(),
            unbound(""),
            unbound("sources = [\"git+https://git.example/app\"]")
                .replace("https://slsa.dev/provenance/v1", "nix-seed/provenance"),
            tag("refs = [\"refs/tags/v*\"]"),
            tag("versions = \">=1, <2\""),
            format!("{}\n{}", tag("").replace("latest", "v*"), tag("").replace("latest", "*")),
            format!("{heads}\n{}", tag("refs = [\"refs/heads/n*\"]")),
        ] {
            assert!(parse_with_rule_lines(&good).is_ok(), "{good}");
        }
        for (bad, expected_message) in [
            ("since = { \"linux/amd64\" = 5 }".to_owned(), "twice"),
            ("since = { \"linux/arm64\" = 5, \"linux/arm64/v8\" = 6 }".to_owned(), "twice"),
            ("since = { \"plan9/amd64\" = 5 }".to_owned(), "no Nix system"),
            ("since = { \"linux/arm64\" = -5 }".to_owned(), "since"),
            ("since = [\"linux/arm64\"]".to_owned(), "since"),
            ("single = \"yes\"".to_owned(), "single"),
            (SLSA_TYPES_LINE.to_owned(), "unbound = true"),
            ("unbound = true".to_owned(), "without `types`"),
            (unbound("").replace("v1", "v0.2"), "is not supported"),
            (unbound("").replace("slsa.dev/provenance", "quorate.dev/predicates/build"), "is not supported"),
            (unbound("hear_all = true"), "content and sequence"),
            (unbound("").replace("https://slsa.dev/provenance/v1", "nix-seed/provenance"), "`sources` must"),
            (unbound("min_sequence = 1"), "content and sequence"),
            (unbound("since = { \"linux/arm64\" = 5 }"), "content and sequence"),
            (tag("refs = [\"\"]"), "tag: refs"),
            (tag("versions = \"one\""), "not a version range"),
            (tag("versions = \"\""), "not a version range"),
            (tag("version = \"1\""), "unknown field"),
            (tag("hear_all = true"), "move it directly below `[[image]]`"),
            (tag("sources = ['git+https://git.example/app']"), "move it directly below `[[image]]`"),
            (tag("").replace("latest", "-rc*"), "cannot match any tag"),
            (tag("").replace("latest", "v 1"), "cannot match any tag"),
            (format!("{}\n{}", tag(""), tag("")), "never applies"),
            (
                format!("{}\n{}", tag("").replace("latest", "*"), tag("").replace("latest", "v*")),
                "the rule for `v*` never applies: the rule for `*` comes first",
            ),
            (format!("{heads}\n{}", tag("refs = [\"refs/tags/v*\"]")), "`refs` of the image allows none"),
            (format!("{heads}\n{}", tag("versions = \"^1\"")), "`refs` of the image allows none"),
        ] {
            let error = parse_with_rule_lines(&bad).map(|_| ()).unwrap_err().to_string();
            assert!(error.contains(expected_message), "{expected_message:?} is not in {error:?}");
        }
    }
}
