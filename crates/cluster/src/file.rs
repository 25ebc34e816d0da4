//! `cluster.toml`: the modes and exemptions of one cluster. They affect neither release jobs nor the digest
//! of the policy.
//!
//! Only `find_image_coverage` decides whether an image is checked, and whether a failed check refuses or only warns.
//! The webhook, its alert for running images and the check before an upgrade all call it (invariant 21).

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use quorate_types::fields;
use quorate_types::oci::pattern::RepositoryPattern;
use quorate_types::oci::{Digest, Repository};
use quorate_types::reason::WeakSpotCode;
use quorate_verify::policy::model::time_values::{ClusterDuration, PolicyTimestamp};
use quorate_verify::policy::parser::error::{check_text, line_at_offset, parse_toml, table_error};
use quorate_verify::policy::{ImageRule, Policy, PolicyError, WeakSpot};
use serde::Deserialize;
use toml::Spanned;

use crate::mirror::{RawMirror, RegistryMirrors};
use crate::name::expand_image_name;
use crate::project::{Project, ProjectList, RawProject};

/// The default of `stale`: how long cached votes are used while a registry is down.
pub const DEFAULT_STALE_PERIOD: SignedDuration = SignedDuration::from_hours(24);
/// The maximum length of the `reason` of an exemption.
const MAX_REASON_LENGTH: usize = 300;
/// The name of a namespace is a DNS label.
const MAX_NAMESPACE_BYTES: usize = 63;

/// A parsed `cluster.toml`, validated against the policy.
#[derive(Debug, Clone)]
pub struct ClusterSettings {
    digest: Digest,
    /// `None` if the file states no `mode`. A running webhook then warns, and no command installs the file.
    default_mode: Option<EnforcementMode>,
    /// `None` if the file states no `node`.
    node_mode: Option<EnforcementMode>,
    namespace_modes: BTreeMap<String, EnforcementMode>,
    exemptions: Arc<[Exemption]>,
    stale_period: SignedDuration,
    mirrors: Arc<RegistryMirrors>,
    projects: Arc<ProjectList>,
    /// The project whose policy these settings accompany. `None` for the repositories outside all projects.
    project: Option<Arc<Project>>,
}

/// How a cluster treats an image that is neither approved nor exempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize)]
#[serde(rename_all = "lowercase", expecting = "`enforce`, `warn` or `audit`")]
pub enum EnforcementMode {
    /// The Pod is refused.
    Enforce,
    /// The Pod is admitted, and the client gets a warning.
    #[default]
    Warn,
    /// The Pod is admitted, and the audit log records the result.
    Audit,
}

/// An exemption, which lets images run without a quorum.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Exemption {
    pub(crate) pattern: RepositoryPattern,
    /// The reason for the exemption, which reports show.
    pub reason: String,
    /// When the exemption expires.
    pub until: Option<Timestamp>,
    /// If set, the exemption applies only to this digest.
    pub digest: Option<Digest>,
}

/// Whether an exemption or a policy rule applies to an image.
#[derive(Debug, Clone, Copy)]
pub enum ImageCoverage<'a> {
    /// An exemption applies: the image needs no votes.
    Exempt(&'a Exemption),
    /// A policy rule applies: the image needs a quorum.
    Judged,
    /// No exemption and no policy rule applies.
    Uncovered,
}

/// Finds whether an exemption or a policy rule applies to an image of `repository`. `digest` is `None` if
/// only the tag is known.
pub fn find_image_coverage<'a>(
    policy: &Policy,
    cluster: Option<&'a ClusterSettings>,
    repository: &Repository,
    digest: Option<Digest>,
    now: Timestamp,
) -> ImageCoverage<'a> {
    // Callers select the policy by the repository. Whatever they do, no policy answers for another project (invariant 53).
    if cluster.is_some_and(|cluster| !cluster.is_responsible_for(repository)) {
        return ImageCoverage::Uncovered;
    }

    match cluster.and_then(|cluster| cluster.find_exemption(policy, repository, digest, now)) {
        Some(exemption) => ImageCoverage::Exempt(exemption),
        None if policy.find_image_rule(repository).is_some() => ImageCoverage::Judged,
        None => ImageCoverage::Uncovered,
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "a table of cluster settings")]
struct RawClusterSettings {
    #[serde(deserialize_with = "fields::parse_positive")]
    version: u32,
    mode: Option<EnforcementMode>,
    node: Option<EnforcementMode>,
    stale: Option<ClusterDuration>,
    #[serde(default)]
    namespace: Vec<Spanned<RawNamespaceMode>>,
    #[serde(default)]
    exempt: Vec<Spanned<RawExemption>>,
    #[serde(default)]
    mirror: Vec<Spanned<RawMirror>>,
    #[serde(default)]
    project: Vec<Spanned<RawProject>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "a table with `name` and `mode`")]
struct RawNamespaceMode {
    name: String,
    mode: EnforcementMode,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "a table with `repository` and `reason`")]
struct RawExemption {
    repository: String,
    reason: String,
    until: Option<PolicyTimestamp>,
    digest: Option<Digest>,
}

impl RawClusterSettings {
    fn parse(file: &str) -> Result<Self, PolicyError> {
        let raw: Self = parse_toml(file)?;
        match raw.version {
            1 => Ok(raw),
            other => Err(table_error("version", format!("version {other} is not supported; use version 1"))),
        }
    }
}

/// Validates the `[[namespace]]` tables. `file` is the text of the cluster file, for line numbers.
fn parse_namespace_modes(
    file: &str,
    entries: Vec<Spanned<RawNamespaceMode>>,
) -> Result<BTreeMap<String, EnforcementMode>, PolicyError> {
    let mut modes = BTreeMap::new();
    for entry in entries {
        let line = line_at_offset(file, entry.span().start);
        let RawNamespaceMode { name, mode } = entry.into_inner();
        let location = format!("[[namespace]] {name:?}");

        let is_plain = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-';
        if name.is_empty() || name.len() > MAX_NAMESPACE_BYTES || !name.bytes().all(is_plain) {
            let why = "`name` must be one namespace: lower-case letters, digits and `-`";
            return Err(table_error(&location, why).with_line(line));
        }

        if modes.insert(name, mode).is_some() {
            return Err(table_error(&location, "the namespace is listed twice").with_line(line));
        }
    }
    Ok(modes)
}

impl ClusterSettings {
    /// Parses a `cluster.toml`, and validates it against `policy`.
    ///
    /// # Errors
    /// When the file is invalid. An exemption with the same pattern as a policy rule needs `digest` and
    /// `until`. A file with `[[project]]` is refused, because no single policy applies to it.
    pub fn parse(file: &str, policy: &Policy) -> Result<Self, PolicyError> {
        let raw = RawClusterSettings::parse(file)?;
        if let Some(table) = raw.project.first() {
            let why = "each project has its own policy, so the file does not work with a single one; check it with \
                       `quorate webhook check --cluster FILE`";
            return Err(table_error("[[project]]", why).with_line(line_at_offset(file, table.span().start)));
        }
        Self::from_raw(file, raw, policy.image_rules())
    }

    /// Parses a `cluster.toml` with projects, for the repositories outside all of them. `None` if it has no projects.
    ///
    /// No policy takes part, so none can make the file invalid (invariant 53).
    pub fn parse_with_projects(file: &str) -> Result<Option<Self>, PolicyError> {
        let raw = RawClusterSettings::parse(file)?;
        if raw.project.is_empty() { Ok(None) } else { Self::from_raw(file, raw, &[]).map(Some) }
    }

    fn from_raw(file: &str, raw: RawClusterSettings, rules: &[ImageRule]) -> Result<Self, PolicyError> {
        let RawClusterSettings {
            mode: default_mode,
            node: node_mode,
            stale,
            namespace,
            exempt,
            mirror,
            project,
            ..
        } = raw;
        let projects = ProjectList::parse(file, project)?;

        let mut exemptions: Vec<Exemption> = Vec::new();
        for exemption in exempt {
            let line = line_at_offset(file, exemption.span().start);
            let exemption = exemption
                .into_inner()
                .into_exemption(rules, &projects, &exemptions)
                .map_err(|error| error.with_line(line))?;
            exemptions.push(exemption);
        }

        let namespace_modes = parse_namespace_modes(file, namespace)?;
        let stale_period = stale.map_or(DEFAULT_STALE_PERIOD, |stale_period| stale_period.0);
        Ok(Self {
            digest: Digest::of(file.as_bytes()),
            default_mode,
            node_mode,
            namespace_modes,
            exemptions: exemptions.into(),
            stale_period,
            mirrors: Arc::new(RegistryMirrors::parse(file, mirror)?),
            projects: Arc::new(projects),
            project: None,
        })
    }

    pub fn projects(&self) -> &Arc<ProjectList> {
        &self.projects
    }

    /// These settings for the policy of one of their projects.
    pub fn for_project(&self, project: &Arc<Project>) -> Self {
        Self { project: Some(project.clone()), ..self.clone() }
    }

    /// The project of [`Self::for_project`].
    pub fn project(&self) -> Option<&Project> {
        self.project.as_deref()
    }

    pub fn project_name(&self) -> Option<&str> {
        self.project().map(Project::name)
    }

    /// Whether the policy that these settings accompany may answer for `repository`.
    pub fn is_responsible_for(&self, repository: &Repository) -> bool {
        self.projects.find_owner(repository).map(|owner| owner.name()) == self.project_name()
    }

    /// The warnings about the rules and exemptions that have no effect for the project's `policy`.
    pub fn list_project_warnings(&self, policy: &Policy) -> Vec<String> {
        let Some(project) = self.project() else { return Vec::new() };

        let ties_with_rule = |exemption: &&Exemption| {
            !exemption.is_break_glass()
                && project.repositories().iter().any(|pattern| pattern.is_broader_than(&exemption.pattern))
                && policy.image_rules().iter().any(|rule| *rule.pattern() == exemption.pattern)
        };
        let ties = self.exemptions.iter().filter(ties_with_rule).map(|exemption| {
            format!(
                "the exemption of `{}` is ignored, because the policy has a rule with the same pattern; it needs `digest` \
                 and `until`",
                exemption.pattern
            )
        });
        project.list_ignored_rules(policy).chain(ties).collect()
    }

    /// Reads only the mode for nodes, which is needed even if the policy cannot be loaded.
    ///
    /// # Errors
    /// When the file is invalid.
    pub fn parse_node_mode(file: &str) -> Result<EnforcementMode, PolicyError> {
        RawClusterSettings::parse(file).map(|file| file.node.unwrap_or_default())
    }

    /// The SHA-256 of the file.
    pub fn digest(&self) -> Digest {
        self.digest
    }

    /// The mode of the webhook in `namespace`.
    pub fn namespace_mode(&self, namespace: &str) -> EnforcementMode {
        self.find_mode(Some(namespace))
    }

    /// The mode of a namespace. `None` stands for the namespaces without a table.
    pub(crate) fn find_mode(&self, namespace: Option<&str>) -> EnforcementMode {
        namespace
            .and_then(|name| self.namespace_modes.get(name))
            .copied()
            .or(self.default_mode)
            .unwrap_or_default()
    }

    /// The namespaces with a table, and `None` for all others.
    pub(crate) fn list_namespaces(&self) -> impl Iterator<Item = Option<&str>> {
        self.namespace_modes.keys().map(|name| Some(name.as_str())).chain([None])
    }

    pub fn states_mode(&self) -> bool {
        self.default_mode.is_some()
    }

    pub fn states_mode_of_nodes(&self) -> bool {
        self.node_mode.is_some()
    }

    /// Whether a webhook treats each image alike with both settings. A missing file or `mode` means `warn`.
    pub fn have_same_effect(one: Option<&Self>, other: Option<&Self>) -> bool {
        let [one, other] = [one, other].map(|settings| match settings {
            Some(file) => (
                file.find_mode(None),
                file.namespace_modes.clone(),
                file.exemptions.clone(),
                file.stale_period,
                file.mirrors.clone(),
                file.projects.clone(),
            ),
            None => (
                EnforcementMode::default(),
                BTreeMap::new(),
                Arc::default(),
                DEFAULT_STALE_PERIOD,
                Arc::default(),
                Arc::default(),
            ),
        });
        one == other
    }

    /// The mode of nodes, which is the same for all namespaces.
    pub fn mode_on_nodes(&self) -> EnforcementMode {
        self.node_mode.unwrap_or_default()
    }

    /// How long cached votes are used while a registry is down.
    pub fn stale_period(&self) -> SignedDuration {
        self.stale_period
    }

    /// The mirrors from which images are read.
    pub fn mirrors(&self) -> Arc<RegistryMirrors> {
        self.mirrors.clone()
    }

    /// Whether the webhook enforces the policy in any namespace.
    pub fn enforces_any_namespace(&self) -> bool {
        self.list_namespaces().any(|name| self.find_mode(name) == EnforcementMode::Enforce)
    }

    /// The exemptions, in the order of the file.
    pub fn exemptions(&self) -> &[Exemption] {
        &self.exemptions
    }

    /// The exemption that applies to an image. An exemption with `digest` and `until` has priority. Otherwise
    /// the most specific exemption applies, if it is more specific than the policy rule and the pattern of the project.
    fn find_exemption(
        &self,
        policy: &Policy,
        repository: &Repository,
        digest: Option<Digest>,
        now: Timestamp,
    ) -> Option<&Exemption> {
        let applies = |exemption: &&Exemption| {
            exemption.pattern.covers(repository)
                && exemption.until.is_none_or(|until| now < until)
                && (exemption.digest.is_none() || exemption.digest == digest)
        };
        let matching = || self.exemptions.iter().filter(applies);

        // The pattern of the project counts too, so that a policy exempts nothing by deleting a rule (invariant 21).
        let more_specific = matching().filter(|exemption| {
            let of_rule = policy.find_image_rule(repository).map(ImageRule::pattern);
            let of_project = self.project().and_then(|project| project.find_pattern(repository));
            of_rule
                .into_iter()
                .chain(of_project)
                .all(|other| other.specificity() < exemption.pattern.specificity())
        });

        matching()
            .find(|exemption| exemption.is_break_glass())
            .or_else(|| more_specific.max_by_key(|exemption| exemption.pattern.specificity()))
    }

    /// Warnings about the exemptions, in the order of the file.
    pub fn weak_spots(&self, policy: &Policy, now: Timestamp) -> Vec<WeakSpot> {
        let mut spots = Vec::new();
        for exemption in self.exemptions() {
            let mut add_spot = |code, why: &str| {
                spots.push(WeakSpot::new(code, format!("{}: {why}", exemption.pattern)));
            };

            if exemption.until.is_some_and(|until| until <= now) {
                add_spot(WeakSpotCode::ExemptEnded, "the exemption has expired; remove it");
            } else if exemption.pattern.covers_whole_host() && exemption.digest.is_none() {
                add_spot(
                    WeakSpotCode::ExemptHost,
                    "anyone with push access to this registry can run images here",
                );
            }

            let is_overridden = |rule: &&ImageRule| rule.pattern().is_broader_than(&exemption.pattern);
            if !exemption.is_break_glass()
                && let Some(rule) = policy.image_rules().iter().find(is_overridden)
            {
                let rule = rule.repository();
                add_spot(
                    WeakSpotCode::ExemptPolicy,
                    &format!("the exemption overrides the policy rule for {rule}"),
                );
            }
        }
        spots
    }
}

impl Exemption {
    /// The repository pattern of the exemption.
    pub fn repository_pattern(&self) -> String {
        self.pattern.to_string()
    }

    /// Whether the exemption has a digest and an expiry. Such an exemption overrides every policy rule.
    pub fn is_break_glass(&self) -> bool {
        self.digest.is_some() && self.until.is_some()
    }
}

impl RawExemption {
    fn into_exemption(
        self,
        rules: &[ImageRule],
        projects: &ProjectList,
        earlier: &[Exemption],
    ) -> Result<Exemption, PolicyError> {
        let location = format!("[[exempt]] {:?}", self.repository);
        let pattern = RepositoryPattern::parse_allowing_host(&self.repository)
            .map_err(|why| table_error(&location, describe_tag_or_digest(&self.repository).unwrap_or(why)))?;
        check_text(&location, "reason", &self.reason, MAX_REASON_LENGTH)?;
        let until = self.until.map(|until| until.0);
        let exemption = Exemption { pattern, reason: self.reason, until, digest: self.digest };

        if earlier.iter().any(|other| other.pattern == exemption.pattern && other.digest == exemption.digest)
        {
            return Err(table_error(&location, "the repository is exempt twice"));
        }
        if exemption.is_break_glass() {
            return Ok(exemption);
        }

        let refuse_tie = |other: &str| {
            Err(table_error(
                &location,
                format!(
                    "{other} the same pattern, so delete the exemption. An exemption for an emergency needs `digest` and `until`"
                ),
            ))
        };
        if rules.iter().any(|rule| *rule.pattern() == exemption.pattern) {
            return refuse_tie("the policy has a rule with");
        }
        if let Some(project) =
            projects.as_slice().iter().find(|one| one.repositories().contains(&exemption.pattern))
        {
            return refuse_tie(&format!("the project `{}` has", project.name()));
        }

        Ok(exemption)
    }
}

/// The fix for a `repository` that is the name of an image, as in a Pod.
fn describe_tag_or_digest(name: &str) -> Option<String> {
    let (before, _) = name.rsplit('/').next()?.split_once([':', '@'])?;
    let is_host_with_port = !name.contains('/') && (before.contains('.') || before == "localhost");
    let repository = expand_image_name(name).ok().filter(|_| !is_host_with_port)?.repository;
    Some(format!(
        "repository: remove the tag or digest, and write `{repository}`. To exempt only one image, set `digest`"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::RepositoryAdmission;

    const DIGEST: &str = "sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa";

    fn sample_policy() -> Policy {
        let key = quorate_verify::attestation::PublicKey::from_ed25519(&[1; 32]).unwrap().to_pem();
        let image = |repository: &str| {
            format!("[[image]]\nrepository = \"{repository}\"\nplatforms = [\"linux/amd64\"]\nquorum = 1\n")
        };
        let text = format!(
            "version = 1\n{}{}[[builder]]\nname = \"a\"\noperator = \"A\"\nkey = '''{key}'''\n",
            image("ghcr.io/acme/app"),
            image("ghcr.io/acme/tools/*")
        );
        Policy::parse(&text, |_| Err(String::new())).unwrap()
    }

    fn exemption_toml(repository: &str, extra_fields: &str) -> String {
        format!("[[exempt]]\nrepository = \"{repository}\"\nreason = \"{repository}\"\n{extra_fields}\n")
    }

    fn parse_with_exemptions(exemptions: &[(&str, &str)]) -> Result<ClusterSettings, PolicyError> {
        let tables = exemptions.iter().map(|(repository, more)| exemption_toml(repository, more));
        ClusterSettings::parse(&format!("version = 1\n{}", tables.collect::<String>()), &sample_policy())
    }

    #[test]
    fn the_more_specific_of_rule_and_exemption_applies() {
        let ends = format!("digest = \"{DIGEST}\"\nuntil = 2026-01-01T00:00:00Z");
        let cluster = parse_with_exemptions(&[
            ("ghcr.io/*", ""),
            ("ghcr.io/acme/tools/debug", ""),
            ("ghcr.io/acme/app", &ends),
            ("docker.io/library/*", "until = 2026-01-01T00:00:00Z"),
        ])
        .unwrap();
        let exemption_reason = |repository: &str, digest: Option<&str>, now: &str| {
            let digest = digest.map(|digest| digest.parse().unwrap());
            let (repository, now) = (repository.parse().unwrap(), now.parse().unwrap());
            cluster
                .find_exemption(&sample_policy(), &repository, digest, now)
                .map(|exemption| exemption.reason.clone())
        };
        let (before, after) = ("2025-12-31T23:59:59Z", "2026-01-01T00:00:00Z");
        for (repository, digest, now, reason) in [
            ("ghcr.io/other/app", None, before, Some("ghcr.io/*")),
            ("ghcr.io/acme/other", None, before, Some("ghcr.io/*")),
            ("ghcr.io/acme/tools/one", None, before, None),
            ("ghcr.io/acme/tools/debug", None, before, Some("ghcr.io/acme/tools/debug")),
            ("ghcr.io/acme/app", None, before, None),
            ("ghcr.io/acme/app", Some(DIGEST), before, Some("ghcr.io/acme/app")),
            ("ghcr.io/acme/app", Some(DIGEST), after, None),
            ("docker.io/nginx", None, before, Some("docker.io/library/*")),
            ("docker.io/nginx", None, after, None),
            ("quay.io/acme/app", None, before, None),
        ] {
            assert_eq!(
                exemption_reason(repository, digest, now).as_deref(),
                reason,
                "{repository} {digest:?} {now}"
            );
        }
        let spots = cluster.weak_spots(&sample_policy(), after.parse().unwrap());
        let codes: Vec<_> =
            spots.iter().map(|spot| (spot.code, spot.detail.split(':').next().unwrap())).collect();
        let expected = [
            ("exempt-host", "ghcr.io/*"),
            ("exempt-policy", "ghcr.io/acme/tools/debug"),
            ("exempt-ended", "ghcr.io/acme/app"),
            ("exempt-ended", "docker.io/library/*"),
        ];
        assert_eq!(codes, expected);
    }

    #[test]
    fn a_refusal_mentions_an_expired_exemption() {
        let until = "until = 2026-01-01T00:00:00Z";
        let by_digest = format!("digest = \"{DIGEST}\"\n{until}");
        let cluster =
            parse_with_exemptions(&[("ghcr.io/acme/app", &by_digest), ("quay.io/db", until)]).unwrap();
        let policy = sample_policy();
        let reason = |repository: &str, digest: Digest| {
            let repository = &repository.parse().unwrap();
            let admission = RepositoryAdmission {
                policy: &policy,
                cluster: Some(&cluster),
                repository,
                now: Timestamp::MAX,
            };
            admission.decide_judged_image(digest, None, "a vote is missing".to_owned()).1
        };

        let (exempt, other) = (DIGEST.parse().unwrap(), Digest::of(b""));
        let uncovered = "neither the policy nor an exemption of the cluster matches it";
        let expired = "its exemption expired at 2026-01-01T00:00:00Z";
        assert_eq!(reason("ghcr.io/acme/app", exempt), format!("a vote is missing; {expired}"));
        assert_eq!(reason("ghcr.io/acme/app", other), "a vote is missing");
        assert_eq!(reason("quay.io/db", other), format!("{uncovered}; {expired}"));
        assert_eq!(reason("quay.io/other", other), uncovered);
    }

    #[test]
    fn no_other_spelling_of_a_repository_with_a_rule_is_exempt() {
        let cluster = parse_with_exemptions(&[("ghcr.io/*", "")]).unwrap();
        let digest = format!("@{DIGEST}");
        for host in ["ghcr.io", "GHCR.io", "GHCR.IO", "ghcr.io:443"] {
            for end in ["", ":latest", ":1.4.2", &digest, &format!(":1.4.2{digest}")] {
                let image = expand_image_name(&format!("{host}/acme/app{end}")).unwrap();
                let standing = find_image_coverage(
                    &sample_policy(),
                    Some(&cluster),
                    &image.repository,
                    None,
                    Timestamp::MIN,
                );
                assert!(matches!(standing, ImageCoverage::Judged), "{host}/acme/app{end}: {standing:?}");
            }
        }
        // The next path is another repository.
        let other = "ghcr.io/acme/app/debug".parse().unwrap();
        let standing = find_image_coverage(&sample_policy(), Some(&cluster), &other, None, Timestamp::MIN);
        assert!(matches!(standing, ImageCoverage::Exempt(_)), "{standing:?}");
    }

    #[test]
    fn ambiguous_files_are_refused() {
        let error_for =
            |exemptions: &[(&str, &str)]| parse_with_exemptions(exemptions).unwrap_err().to_string();
        let digest = format!("digest = \"{DIGEST}\"");
        assert!(
            error_for(&[("ghcr.io/acme/app", "")]).starts_with("line 2: [[exempt]] \"ghcr.io/acme/app\"")
        );
        assert!(error_for(&[("ghcr.io/acme/app", &digest)]).contains("needs `digest` and `until`"));
        assert!(error_for(&[("ghcr.io/acme/tools/*", "")]).contains("needs `digest` and `until`"));
        assert!(error_for(&[("quay.io/a", ""), ("quay.io/a", "")]).starts_with("line 6: "));
        assert!(error_for(&[("nginx", "")]).contains("names no registry host"));
        assert!(error_for(&[("docker.io", "")]).ends_with("write `docker.io/*`"));
        assert!(error_for(&[("bitnami/*", "")]).ends_with("begin it with the host, such as `docker.io/`"));
        for name in ["postgres:16", "docker.io/library/postgres:16", &format!("postgres@{DIGEST}")] {
            let error = error_for(&[(name, "")]);
            assert!(
                error.contains("remove the tag or digest, and write `docker.io/library/postgres`"),
                "{error}"
            );
        }
        assert!(error_for(&[("quay.io:8443", "")]).ends_with("write `quay.io:8443/*`"));
        assert!(error_for(&[("quay.io/a", "forever = true")]).contains("forever"));
        assert!(ClusterSettings::parse("version = 2", &sample_policy()).is_err());
        let parse_with =
            |text: &str| ClusterSettings::parse(&format!("version = 1\n{text}"), &sample_policy());
        let shop = "mode = \"audit\"\n[[namespace]]\nname = \"shop\"\nmode = \"enforce\"\n";
        let read = parse_with(shop).unwrap();
        assert_eq!(
            (read.namespace_mode("shop"), read.namespace_mode("other")),
            (EnforcementMode::Enforce, EnforcementMode::Audit)
        );
        assert_eq!(parse_with("").unwrap().namespace_mode("shop"), EnforcementMode::Warn);
        let on_nodes =
            |text: &str| ClusterSettings::parse_node_mode(&format!("version = 1\n{text}")).unwrap();
        assert_eq!(
            (on_nodes("mode = \"enforce\""), on_nodes("node = \"enforce\"")),
            (EnforcementMode::Warn, EnforcementMode::Enforce)
        );
        // The mode for nodes is readable even if an exemption conflicts with the policy.
        assert_eq!(
            on_nodes("node = \"enforce\"\n[[exempt]]\nrepository = \"a\"\nreason = \"b\""),
            EnforcementMode::Enforce
        );
        assert!(ClusterSettings::parse_node_mode("node = \"enforce\"").is_err(), "no version");
        let hours = |text: &str| parse_with(text).unwrap().stale_period().as_hours();
        assert_eq!((hours(""), hours("stale = \"3d\"")), (24, 72));
        assert_eq!(hours("stale = \"1d 12h\""), 36);
        assert_eq!(hours("stale = \"9999999d\""), 9_999_999 * 24);
        for bad in [
            "mode = \"off\"",
            "stale = \"0h\"",
            "[[namespace]]\nname = \"shop-*\"\nmode = \"warn\"",
            "[[namespace]]\nname = \"a\"",
        ] {
            assert!(parse_with(bad).is_err(), "{bad}");
        }
        assert!(parse_with(&shop.replace("mode = \"audit\"\n", "").repeat(2)).is_err(), "twice");
        assert!(parse_with_exemptions(&[("quay.io/a", ""), ("quay.io/a", &digest)]).is_ok());
    }
}
