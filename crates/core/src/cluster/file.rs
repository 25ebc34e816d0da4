//! `cluster.toml`: the modes and exemptions of one cluster. They affect neither release jobs nor the digest
//! of the policy.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use serde::Deserialize;
use toml::Spanned;

use crate::oci::pattern::RepositoryPattern;
use crate::oci::{Digest, Repository};
use crate::policy::parser::error::{check_text, line_at_offset, table_error};
use crate::policy::time_values::{PolicyDuration, PolicyTimestamp};
use crate::policy::{ImageRule, Policy, PolicyError, WeakSpot};
use crate::reason::WeakSpotCode;

/// The default of `stale`: how long cached votes are used while a registry is down.
pub const STALE: SignedDuration = SignedDuration::from_hours(24);
/// The maximum length of the `reason` of an exemption.
const MAX_REASON: usize = 300;

/// A parsed `cluster.toml`, validated against the policy.
#[derive(Debug, Clone)]
pub struct Cluster {
    digest: Digest,
    mode: Mode,
    node: Mode,
    namespaces: BTreeMap<String, Mode>,
    exemptions: Vec<Exemption>,
    stale: SignedDuration,
}

/// How a cluster treats an image that is neither approved nor exempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Mode {
    /// The Pod is refused.
    Enforce,
    /// The Pod is admitted, and the client gets a warning.
    #[default]
    Warn,
    /// The Pod is admitted, and the audit log records the result.
    Audit,
}

/// An exemption, which lets images run without a quorum.
#[derive(Debug, Clone)]
pub struct Exemption {
    pattern: RepositoryPattern,
    /// The reason for the exemption, which reports show.
    pub reason: String,
    /// When the exemption expires.
    pub until: Option<Timestamp>,
    /// If set, the exemption applies only to this digest.
    pub digest: Option<Digest>,
}

/// Whether an exemption or a policy rule applies to an image.
#[derive(Debug, Clone, Copy)]
pub enum Standing<'a> {
    /// An exemption applies: the image needs no votes.
    Exempt(&'a Exemption),
    /// A policy rule applies: the image needs a quorum.
    Judged,
    /// No exemption and no policy rule applies.
    Uncovered,
}

/// Finds whether an exemption or a policy rule applies to an image of `repository`. `digest` is `None` if
/// only the tag is known.
pub fn standing<'a>(
    policy: &Policy,
    cluster: Option<&'a Cluster>,
    repository: &Repository,
    digest: Option<Digest>,
    now: Timestamp,
) -> Standing<'a> {
    match cluster.and_then(|cluster| cluster.exemption(policy, repository, digest, now)) {
        Some(exemption) => Standing::Exempt(exemption),
        None if policy.find_image_rule(repository).is_some() => Standing::Judged,
        None => Standing::Uncovered,
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WireCluster {
    version: u32,
    #[serde(default)]
    mode: Mode,
    #[serde(default)]
    node: Mode,
    stale: Option<PolicyDuration>,
    #[serde(default)]
    namespace: Vec<Spanned<FileNamespace>>,
    #[serde(default)]
    exempt: Vec<Spanned<FileExemption>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct FileNamespace {
    name: String,
    mode: Mode,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct FileExemption {
    repository: String,
    reason: String,
    until: Option<PolicyTimestamp>,
    digest: Option<Digest>,
}

impl WireCluster {
    fn read(file: &str) -> Result<Self, PolicyError> {
        let read: Self = toml::from_str(file)?;
        match read.version {
            1 => Ok(read),
            other => Err(table_error("version", format!("version {other} is not supported; use version 1"))),
        }
    }
}

impl Cluster {
    /// Parses a `cluster.toml`, and validates it against `policy`.
    ///
    /// # Errors
    /// When the file is invalid. An exemption with the same pattern as a policy rule needs `digest` and
    /// `until`.
    pub fn parse(file: &str, policy: &Policy) -> Result<Self, PolicyError> {
        let WireCluster { mode, node, stale, namespace, exempt, .. } = WireCluster::read(file)?;
        let mut exemptions: Vec<Exemption> = Vec::new();
        for exemption in exempt {
            let line = line_at_offset(file, exemption.span().start);
            let exemption =
                exemption.into_inner().read(policy, &exemptions).map_err(|error| error.with_line(line))?;
            exemptions.push(exemption);
        }
        let mut namespaces = BTreeMap::new();
        for one in namespace {
            let line = line_at_offset(file, one.span().start);
            let FileNamespace { name, mode } = one.into_inner();
            let place = format!("[[namespace]] {name:?}");
            let is_plain = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-';
            let why = if name.is_empty() || name.len() > 63 || !name.bytes().all(is_plain) {
                "`name` must be one namespace: lower-case letters, digits and `-`"
            } else if namespaces.insert(name, mode).is_some() {
                "the namespace is listed twice"
            } else {
                continue;
            };
            return Err(table_error(&place, why).with_line(line));
        }
        let stale = stale.map_or(STALE, |stale| stale.0);
        Ok(Self { digest: Digest::of(file.as_bytes()), mode, node, namespaces, exemptions, stale })
    }

    /// Reads only the mode for nodes, which is needed even if the policy cannot be loaded.
    ///
    /// # Errors
    /// When the file is invalid.
    pub fn node_mode(file: &str) -> Result<Mode, PolicyError> {
        WireCluster::read(file).map(|file| file.node)
    }

    /// The SHA-256 of the file.
    pub fn digest(&self) -> Digest {
        self.digest
    }

    /// The mode of the webhook in `namespace`.
    pub fn mode(&self, namespace: &str) -> Mode {
        self.namespaces.get(namespace).copied().unwrap_or(self.mode)
    }

    /// The mode of nodes, which is the same for all namespaces.
    pub fn on_nodes(&self) -> Mode {
        self.node
    }

    /// How long cached votes are used while a registry is down.
    pub fn stale(&self) -> SignedDuration {
        self.stale
    }

    /// Whether the webhook enforces the policy in any namespace.
    pub fn refuses(&self) -> bool {
        self.namespaces.values().chain([&self.mode]).any(|mode| *mode == Mode::Enforce)
    }

    /// The exemptions, in the order of the file.
    pub fn exemptions(&self) -> &[Exemption] {
        &self.exemptions
    }

    /// The exemption that applies to an image. An exemption with `digest` and `until` has priority. Otherwise
    /// the most specific exemption applies, if it is more specific than the policy rule.
    fn exemption(
        &self,
        policy: &Policy,
        repository: &Repository,
        digest: Option<Digest>,
        now: Timestamp,
    ) -> Option<&Exemption> {
        let applies = |one: &&Exemption| {
            one.pattern.covers(repository)
                && one.until.is_none_or(|until| now < until)
                && (one.digest.is_none() || one.digest == digest)
        };
        let matching = || self.exemptions.iter().filter(applies);
        let rule = policy.find_image_rule(repository).map(|rule| rule.pattern().specificity());
        let more_specific = matching().filter(|one| rule.is_none_or(|rule| rule < one.pattern.specificity()));
        matching()
            .find(|one| one.is_break_glass())
            .or_else(|| more_specific.max_by_key(|one| one.pattern.specificity()))
    }

    /// Warnings about the exemptions, in the order of the file.
    pub fn weak_spots(&self, policy: &Policy, now: Timestamp) -> Vec<WeakSpot> {
        let mut spots = Vec::new();
        for one in &self.exemptions {
            let mut weak = |code, why: &str| {
                spots.push(WeakSpot::new(code, format!("{}: {why}", one.pattern)));
            };
            if one.until.is_some_and(|until| until <= now) {
                weak(WeakSpotCode::ExemptEnded, "the exemption has expired; remove it");
            } else if one.pattern.covers_whole_host() && one.digest.is_none() {
                weak(
                    WeakSpotCode::ExemptHost,
                    "anyone with push access to this registry can run images here",
                );
            }
            let taken = |rule: &&ImageRule| rule.pattern().is_broader_than(&one.pattern);
            if let Some(rule) = policy.image_rules().iter().find(taken).filter(|_| !one.is_break_glass()) {
                let rule = rule.repository();
                weak(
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
    pub fn repository(&self) -> String {
        self.pattern.to_string()
    }

    /// Whether the exemption has a digest and an expiry. Such an exemption overrides every policy rule.
    pub fn is_break_glass(&self) -> bool {
        self.digest.is_some() && self.until.is_some()
    }
}

impl FileExemption {
    fn read(self, policy: &Policy, before: &[Exemption]) -> Result<Exemption, PolicyError> {
        let place = format!("[[exempt]] {:?}", self.repository);
        let pattern = RepositoryPattern::parse_allowing_host(&self.repository)
            .map_err(|why| table_error(&place, why))?;
        check_text(&place, "reason", &self.reason, MAX_REASON)?;
        let until = self.until.map(|until| until.0);
        let one = Exemption { pattern, reason: self.reason, until, digest: self.digest };
        if before.iter().any(|other| (&other.pattern, other.digest) == (&one.pattern, one.digest)) {
            return Err(table_error(&place, "the repository is exempt twice"));
        }
        if policy.image_rules().iter().any(|rule| *rule.pattern() == one.pattern) && !one.is_break_glass() {
            return Err(table_error(
                &place,
                "the policy has a rule with the same pattern, so the exemption needs `digest` and `until`",
            ));
        }
        Ok(one)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DIGEST: &str = "sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa";

    fn policy() -> Policy {
        let key = crate::attestation::PublicKey::from_ed25519(&[1; 32]).unwrap().to_pem();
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

    fn exempt(repository: &str, more: &str) -> String {
        format!("[[exempt]]\nrepository = \"{repository}\"\nreason = \"{repository}\"\n{more}\n")
    }

    fn cluster(exemptions: &[(&str, &str)]) -> Result<Cluster, PolicyError> {
        let tables = exemptions.iter().map(|(repository, more)| exempt(repository, more));
        Cluster::parse(&format!("version = 1\n{}", tables.collect::<String>()), &policy())
    }

    #[test]
    fn the_more_specific_of_rule_and_exemption_applies() {
        let ends = format!("digest = \"{DIGEST}\"\nuntil = 2026-01-01T00:00:00Z");
        let cluster = cluster(&[
            ("ghcr.io/*", ""),
            ("ghcr.io/acme/tools/debug", ""),
            ("ghcr.io/acme/app", &ends),
            ("docker.io/library/*", "until = 2026-01-01T00:00:00Z"),
        ])
        .unwrap();
        let by = |repository: &str, digest: Option<&str>, now: &str| {
            let digest = digest.map(|digest| digest.parse().unwrap());
            let (repository, now) = (repository.parse().unwrap(), now.parse().unwrap());
            cluster.exemption(&policy(), &repository, digest, now).map(|one| one.reason.clone())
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
            assert_eq!(by(repository, digest, now).as_deref(), reason, "{repository} {digest:?} {now}");
        }
        let spots = cluster.weak_spots(&policy(), after.parse().unwrap());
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
    fn no_other_spelling_of_a_repository_with_a_rule_is_exempt() {
        let cluster = cluster(&[("ghcr.io/*", "")]).unwrap();
        let digest = format!("@{DIGEST}");
        for host in ["ghcr.io", "GHCR.io", "GHCR.IO", "ghcr.io:443"] {
            for end in ["", ":latest", ":1.4.2", &digest, &format!(":1.4.2{digest}")] {
                let image = crate::cluster::name::written_out(&format!("{host}/acme/app{end}")).unwrap();
                let standing = standing(&policy(), Some(&cluster), &image.repository, None, Timestamp::MIN);
                assert!(matches!(standing, Standing::Judged), "{host}/acme/app{end}: {standing:?}");
            }
        }
        // The next path is another repository.
        let other = "ghcr.io/acme/app/debug".parse().unwrap();
        let standing = standing(&policy(), Some(&cluster), &other, None, Timestamp::MIN);
        assert!(matches!(standing, Standing::Exempt(_)), "{standing:?}");
    }

    #[test]
    fn ambiguous_files_are_refused() {
        let why = |exemptions: &[(&str, &str)]| cluster(exemptions).unwrap_err().to_string();
        let digest = format!("digest = \"{DIGEST}\"");
        assert!(why(&[("ghcr.io/acme/app", "")]).starts_with("line 2: [[exempt]] \"ghcr.io/acme/app\""));
        assert!(why(&[("ghcr.io/acme/app", &digest)]).contains("needs `digest` and `until`"));
        assert!(why(&[("ghcr.io/acme/tools/*", "")]).contains("needs `digest` and `until`"));
        assert!(why(&[("quay.io/a", ""), ("quay.io/a", "")]).starts_with("line 6: "));
        assert!(why(&[("nginx", "")]).contains("names no registry host"));
        assert!(why(&[("quay.io/a", "forever = true")]).contains("forever"));
        assert!(Cluster::parse("version = 2", &policy()).is_err());
        let modes = |text: &str| Cluster::parse(&format!("version = 1\n{text}"), &policy());
        let shop = "mode = \"audit\"\n[[namespace]]\nname = \"shop\"\nmode = \"enforce\"\n";
        let read = modes(shop).unwrap();
        assert_eq!((read.mode("shop"), read.mode("other")), (Mode::Enforce, Mode::Audit));
        assert_eq!(modes("").unwrap().mode("shop"), Mode::Warn);
        let on_nodes = |text: &str| Cluster::node_mode(&format!("version = 1\n{text}")).unwrap();
        assert_eq!(
            (on_nodes("mode = \"enforce\""), on_nodes("node = \"enforce\"")),
            (Mode::Warn, Mode::Enforce)
        );
        // The mode for nodes is readable even if an exemption conflicts with the policy.
        assert_eq!(
            on_nodes("node = \"enforce\"\n[[exempt]]\nrepository = \"a\"\nreason = \"b\""),
            Mode::Enforce
        );
        assert!(Cluster::node_mode("node = \"enforce\"").is_err(), "no version");
        let hours = |text: &str| modes(text).unwrap().stale().as_hours();
        assert_eq!((hours(""), hours("stale = \"3d\"")), (24, 72));
        for bad in [
            "mode = \"off\"",
            "stale = \"0h\"",
            "[[namespace]]\nname = \"shop-*\"\nmode = \"warn\"",
            "[[namespace]]\nname = \"a\"",
        ] {
            assert!(modes(bad).is_err(), "{bad}");
        }
        assert!(modes(&shop.replace("mode = \"audit\"\n", "").repeat(2)).is_err(), "twice");
        assert!(cluster(&[("quay.io/a", ""), ("quay.io/a", &digest)]).is_ok());
    }
}
