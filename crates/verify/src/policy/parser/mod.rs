//! The parser of the policy file (TOML).

mod anchor;
mod builder;
mod contract;
pub mod error;
mod image;
mod shared_repository;
mod tag;
mod trust;

use std::collections::{BTreeMap, BTreeSet};

use anchor::RawAnchor;
use builder::{DistinctBuilders, RawBuilder};
use error::{PolicyError, check_name, line_at_offset, parse_toml, table_error};
use image::RawImageRule;
use quorate_types::fields;
use quorate_types::oci::Digest;
use serde::Deserialize;
use toml::Spanned;
use trust::RawTrust;

use super::model::builder::{Builder, BuilderCredential};
use super::model::time_values::PolicyTimestamp;
use super::model::{AgreementLevel, ContractRule, ImageRule, Policy, ReleaseLogRule, TrustRule, Waiver};
use crate::attestation::{NamedTrusts, TransparencyRequirement, pem};

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "a policy")]
struct RawPolicy {
    #[serde(deserialize_with = "fields::parse_positive")]
    version: u32,
    #[serde(default, deserialize_with = "fields::parse_tables")]
    image: Vec<Spanned<RawImageRule>>,
    #[serde(default, deserialize_with = "fields::parse_tables")]
    builder: Vec<Spanned<RawBuilder>>,
    #[serde(default)]
    trust: BTreeMap<String, Spanned<RawTrust>>,
    #[serde(default, deserialize_with = "fields::parse_tables")]
    waive: Vec<Spanned<RawWaiver>>,
    #[serde(default, deserialize_with = "fields::parse_tables")]
    anchor: Vec<Spanned<RawAnchor>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "a `[[waive]]` table")]
struct RawWaiver {
    statement: Digest,
    reason: String,
    until: PolicyTimestamp,
}

/// Completes the error about a field of `[[image]]` in another table. A line at the end of the file belongs to a builder.
fn point_to_image_table(error: PolicyError, text: &str) -> PolicyError {
    const UNKNOWN_FIELD: &str = "unknown field `";

    let (line, message) = match &error {
        PolicyError::Toml(toml) => {
            (toml.span().and_then(|span| line_at_offset(text, span.start)), toml.message())
        }
        PolicyError::Rule { line, problem, .. } => (*line, problem.as_str()),
    };
    let is_image_field = |field: &&str| {
        field.chars().all(|c| c.is_ascii_lowercase() || c == '_')
            && !field.is_empty()
            && toml::from_str::<RawImageRule>(&format!("{field} = 1"))
                .is_err_and(|error| !error.message().starts_with(UNKNOWN_FIELD))
    };
    let field = message.strip_prefix(UNKNOWN_FIELD).and_then(|rest| rest.split('`').next());
    let Some(field) = field.filter(is_image_field) else { return error };

    let problem = format!("{message}. If it is for the image, move it directly below `[[image]]`");
    PolicyError::Rule { line, place: format!("`{field}`"), problem }
}

impl Policy {
    /// Parses a policy. `read_file` returns the content of a key, trusted root or log file by its path in the
    /// policy.
    ///
    /// The digest pins these files too. If the policy names no file, it is the SHA-256 of the text. Otherwise
    /// the hash continues with each file that was read: path, zero byte, length in decimal, zero byte,
    /// content. Keys come first, then trusted roots, then logs.
    ///
    /// # Errors
    /// Any part of the policy that could have less effect than it seems to have.
    pub fn parse(
        text: &str,
        mut read_file: impl FnMut(&str) -> Result<Vec<u8>, String>,
    ) -> Result<Self, PolicyError> {
        PolicyDocument::parse(text)?.load(&mut read_file)
    }
}

/// The tables of a policy, before its files are read. A caller that must wait for these files gets them between the two steps.
pub struct PolicyDocument<'a> {
    text: &'a str,
    tables: RawPolicy,
}

impl<'a> PolicyDocument<'a> {
    /// The first step of [`Policy::parse`].
    ///
    /// # Errors
    /// If the text is not TOML, or does not have the fields of a policy.
    pub fn parse(text: &'a str) -> Result<Self, PolicyError> {
        let tables: RawPolicy =
            parse_toml(text).map_err(|error| point_to_image_table(error, text).point_at_field(text))?;
        if tables.version != 1 {
            let problem = format!("{} is not supported; write `version = 1`", tables.version);
            return Err(table_error("version", problem));
        }
        Ok(Self { text, tables })
    }

    /// The paths that [`Self::load`] can ask for, in that order. A path can repeat.
    pub fn list_named_files(&self) -> impl Iterator<Item = &str> {
        let RawPolicy { builder, trust, anchor, .. } = &self.tables;
        let keys = builder.iter().flat_map(|table| table.get_ref().list_key_files());
        let roots = trust.values().filter_map(|table| table.get_ref().root_file());
        keys.chain(roots).chain(anchor.iter().filter_map(|table| table.get_ref().log_file()))
    }

    /// The second step of [`Policy::parse`]. It is not generic, because the program would contain a copy for each caller.
    ///
    /// # Errors
    /// Any part of the policy that could have less effect than it seems to have.
    pub fn load(
        self,
        read_file: &mut dyn FnMut(&str) -> Result<Vec<u8>, String>,
    ) -> Result<Policy, PolicyError> {
        let text = self.text;
        self.parse_tables(read_file).map_err(|error| error.point_at_field(text))
    }

    fn parse_tables(
        self,
        read_file: &mut dyn FnMut(&str) -> Result<Vec<u8>, String>,
    ) -> Result<Policy, PolicyError> {
        let Self { text, tables: file } = self;
        // This reads all text before the table, so only an error calls it.
        let line_at = |at| line_at_offset(text, at);
        let mut digest_input = text.as_bytes().to_vec();
        let mut read_and_pin = |path: &str| {
            let bytes = read_file(path).map_err(|problem| format!("cannot read `{path}`: {problem}"))?;
            digest_input.extend_from_slice(format!("{path}\0{}\0", bytes.len()).as_bytes());
            digest_input.extend_from_slice(&bytes);
            Ok(bytes)
        };

        let builders = parse_builder_tables(file.builder, line_at, &mut read_and_pin)?;
        let trusts = parse_trust_tables(file.trust, line_at, &mut read_and_pin)?;
        let defined_trusts: Vec<String> = trusts.keys().cloned().collect();
        let trusts = keep_used_trusts(trusts, &builders)?;
        let unused_trusts = defined_trusts.into_iter().filter(|name| !trusts.contains_key(name)).collect();
        let images = parse_image_tables(file.image, &builders, &trusts, line_at)?;
        let waivers = parse_waiver_tables(file.waive, line_at)?;
        let (release_logs, contracts) = parse_anchor_tables(file.anchor, &images, line_at, read_and_pin)?;

        Ok(Policy {
            digest: Digest::of(&digest_input),
            image_rules: images,
            builders,
            trusts,
            unused_trusts,
            waivers,
            release_logs,
            contracts,
        })
    }
}

fn parse_builder_tables(
    tables: Vec<Spanned<RawBuilder>>,
    line_at: impl Fn(usize) -> Option<usize>,
    mut read_file: impl FnMut(&str) -> Result<Vec<u8>, String>,
) -> Result<Vec<Builder>, PolicyError> {
    let mut builders = Vec::new();
    let mut distinct = DistinctBuilders::default();
    for builder in tables {
        let start = builder.span().start;
        let locate = |error: PolicyError| error.with_line(line_at(start));
        let builder = builder.into_inner();
        let table = format!("[[builder]] {:?}", builder.name);

        let read_key_file = |path: &str| -> Result<String, String> {
            pem::decode_key_file(&read_file(path)?).map_err(|why| format!("`{path}` is not PEM: {why}"))
        };
        let builder = builder.parse(&table, read_key_file).map_err(locate)?;
        distinct.add(&table, &builder).map_err(locate)?;
        builders.push(builder);
    }
    Ok(builders)
}

fn parse_trust_tables(
    tables: BTreeMap<String, Spanned<RawTrust>>,
    line_at: impl Fn(usize) -> Option<usize>,
    mut read_file: impl FnMut(&str) -> Result<Vec<u8>, String>,
) -> Result<BTreeMap<String, TrustRule>, PolicyError> {
    let mut trusts = BTreeMap::new();
    for (name, trust) in tables {
        let start = trust.span().start;
        let locate = |error: PolicyError| error.with_line(line_at(start));
        let table = format!("[trust.{name}]");
        let trust = trust.into_inner().parse(&table, &mut read_file).map_err(locate)?;
        trusts.insert(name, trust);
    }
    Ok(trusts)
}

fn parse_image_tables(
    tables: Vec<Spanned<RawImageRule>>,
    builders: &[Builder],
    trusts: &BTreeMap<String, TrustRule>,
    line_at: impl Fn(usize) -> Option<usize>,
) -> Result<Vec<ImageRule>, PolicyError> {
    let mut images: Vec<ImageRule> = Vec::new();
    for image in tables {
        let start = image.span().start;
        let locate = |error: PolicyError| error.with_line(line_at(start));
        let image = image.into_inner();
        let table = format!("[[image]] {:?}", image.repository);
        let image = image.parse(&table, builders, &images).map_err(locate)?;

        shared_repository::check_no_overlap(&table, &images, &image).map_err(locate)?;
        if image.needs_verified_time()
            && let Some(untimed_builder) =
                builders.iter().find(|builder| has_no_verified_time(trusts, builder))
        {
            let problem = format!(
                "the rule needs a verified time, but the trust of [[builder]] {:?} has \
                 `transparency = \"none\"`, where no time is verified",
                untimed_builder.name
            );
            return Err(locate(table_error(&table, problem)));
        }

        images.push(image);
    }

    shared_repository::assign_tags_to_rules(&mut images);
    Ok(images)
}

fn parse_waiver_tables(
    tables: Vec<Spanned<RawWaiver>>,
    line_at: impl Fn(usize) -> Option<usize>,
) -> Result<Vec<Waiver>, PolicyError> {
    let mut waivers = Vec::new();
    let mut statements = BTreeSet::new();
    for waiver in tables {
        let start = waiver.span().start;
        let locate = |error: PolicyError| error.with_line(line_at(start));
        let RawWaiver { statement, reason, until } = waiver.into_inner();
        let table = format!("[[waive]] {statement}");

        check_name(&table, "reason", &reason).map_err(locate)?;
        if !statements.insert(statement) {
            return Err(locate(table_error(&table, "the statement is waived twice")));
        }

        waivers.push(Waiver { statement, reason, until: until.0 });
    }
    Ok(waivers)
}

/// Reads the `[[anchor]]` tables: release logs and contracts.
fn parse_anchor_tables(
    tables: Vec<Spanned<RawAnchor>>,
    images: &[ImageRule],
    line_at: impl Fn(usize) -> Option<usize>,
    mut read_file: impl FnMut(&str) -> Result<Vec<u8>, String>,
) -> Result<(Vec<ReleaseLogRule>, Vec<ContractRule>), PolicyError> {
    let mut release_logs: Vec<ReleaseLogRule> = Vec::new();
    let mut contracts = Vec::new();
    for anchor in tables {
        let start = anchor.span().start;
        let locate = |error: PolicyError| error.with_line(line_at(start));
        let anchor = anchor.into_inner();
        let table = format!("[[anchor]] {:?}", anchor.name());
        let anchor = anchor.parse(&table, &mut read_file).map_err(locate)?;

        let scope = match &anchor {
            anchor::ParsedAnchor::Log(anchor) => &anchor.images,
            anchor::ParsedAnchor::Contract(contract) => &contract.images,
        };
        let refuse = |problem: String| Err(locate(table_error(&table, problem)));
        if let Some(unused) = scope.find_unused_pattern(images) {
            return refuse(format!("images: the policy has no `[[image]]` for `{unused}`"));
        }

        match anchor {
            anchor::ParsedAnchor::Log(anchor) => {
                if release_logs.iter().any(|other| other.reference() == anchor.reference()) {
                    return refuse(format!("the log `{}` is listed twice", anchor.key()));
                }
                release_logs.push(anchor);
            }
            anchor::ParsedAnchor::Contract(contract) => {
                let compares_only_images = |image: &&ImageRule| {
                    image.agree == AgreementLevel::Image && contract.images.overlaps(image.pattern())
                };
                if let Some(loose_rule) = images.iter().find(compares_only_images) {
                    let image = loose_rule.repository();
                    return refuse(format!(
                        "a contract counts votes for one narHash, but `{image}` has `agree = \"image\"`"
                    ));
                }
                contracts.push(contract);
            }
        }
    }

    Ok((release_logs, contracts))
}

/// Checks that the trust of each builder exists and suits its credentials, and drops the unused trusts. The default
/// trust exists even if the policy does not define it.
fn keep_used_trusts(
    mut trusts: BTreeMap<String, TrustRule>,
    builders: &[Builder],
) -> Result<BTreeMap<String, TrustRule>, PolicyError> {
    trusts.entry(NamedTrusts::DEFAULT.to_owned()).or_default();

    for builder in builders {
        let table = format!("[[builder]] {:?}", builder.name);
        let Some(trust) = trusts.get(&builder.trust) else {
            return Err(table_error(&table, format!("trust: there is no [trust.{}]", builder.trust)));
        };
        if trust.transparency != TransparencyRequirement::None {
            continue;
        }

        let no_time_reason = "its trust has `transparency = \"none\"`, where no time is verified";
        if builder.credentials.iter().any(BuilderCredential::needs_verified_time) {
            return Err(table_error(
                &table,
                format!(
                    "{no_time_reason}, so it cannot have `from`, `until` or a time in `revoked`. For a stolen key, use `revoked = \"compromised\"`"
                ),
            ));
        }
        if builder.credentials.iter().any(|credential| credential.issuer().is_some()) {
            return Err(table_error(
                &table,
                format!("{no_time_reason}, but a certificate is only valid for minutes"),
            ));
        }
    }

    let used: BTreeSet<&String> = builders.iter().map(|builder| &builder.trust).collect();
    trusts.retain(|name, _| used.contains(name));
    Ok(trusts)
}

fn has_no_verified_time(trusts: &BTreeMap<String, TrustRule>, builder: &Builder) -> bool {
    trusts.get(&builder.trust).is_none_or(|trust| trust.transparency == TransparencyRequirement::None)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::attestation::{
        CertificateClaim, CertificateIdentity, PublicKey, Signer, SubjectAlternativeName, WitnessQuorum,
    };
    use crate::policy::model::builder::Revocation;
    use crate::policy::{IndependenceDomain, TrustedRootSource};

    const WITNESS: &str = "witness.example/one+0a9da1ee+BHG1hRqns0eH8/jMrzqg86CCCkh5aMnDv6rl2Nw22mM9";

    fn sample_pem(n: u8) -> String {
        PublicKey::from_ed25519(&[n; 32]).unwrap().to_pem()
    }

    fn sample_policy_text() -> String {
        format!(
            "version = 1\n\
             [[image]]\nrepository = \"ghcr.io/acme/app\"\nplatforms = [\"linux/amd64\"]\nquorum = 2\n\
             [[builder]]\nname = \"a\"\noperator = \"A\"\nkey = '''{}'''\n\
             [[builder]]\nname = \"b\"\noperator = \"B\"\nkey = '''{}'''\n",
            sample_pem(1),
            sample_pem(2)
        )
    }

    fn parse_policy(text: &str) -> Result<Policy, PolicyError> {
        Policy::parse(text, |path| match path {
            "c.pub" => Ok(sample_pem(3).into_bytes()),
            _ => Err("no such file".to_owned()),
        })
    }

    #[test]
    fn the_listed_files_are_those_that_are_read() {
        let text = format!(
            "{}[[builder]]\nname = 'c'\noperator = 'C'\nkeys = [{{ key = '''{}''' }}, {{ key = '4.pub' }}]\n\
             [[builder]]\nname = 'd'\noperator = 'D'\nkey = '5.pub'\n\
             [trust.one]\ntrusted_root = 'one.json'\n[trust.public]\ntuf = 'staging'\n\
             [trust.two]\ntuf = 'https://tuf.test'\ntuf_root = 'two.json'\n\
             [[anchor]]\nlog = 'log.txt'\nmax_age = '1d'\n",
            sample_policy_text(),
            sample_pem(3)
        );
        let document = PolicyDocument::parse(&text).unwrap();
        let listed: Vec<String> = document.list_named_files().map(str::to_owned).collect();
        assert_eq!(listed, ["4.pub", "5.pub", "one.json", "two.json", "log.txt"]);

        let mut read = Vec::new();
        let _ = document.load(&mut |path| {
            read.push(path.to_owned());
            Ok(path.strip_suffix(".pub").map_or_default(|n| sample_pem(n.parse().unwrap())).into_bytes())
        });
        assert_eq!(read, listed);
    }

    #[test]
    fn a_policy_without_other_names_only_accepts_its_own_repository() {
        let names = "quorum = 2\nnames = ['ghcr.io/acme/app', 'inner.example/acme/app']\n";
        let policy = parse_policy(&sample_policy_text().replace("quorum = 2\n", names)).unwrap();
        let [own, other] = ["ghcr.io/acme/app", "inner.example/acme/app"].map(|name| name.parse().unwrap());
        let list_accepted = |policy: &Policy| {
            let rule = policy.find_image_rule(&own).unwrap();
            [&own, &other].map(|name| rule.accepts_statement_name(name, &own))
        };
        assert_eq!(list_accepted(&policy), [true, true]);

        let digest = policy.digest();
        let reduced = policy.without_other_names();
        assert_eq!(list_accepted(&reduced), [true, false]);
        assert_eq!(reduced.digest(), digest);
    }

    #[test]
    fn only_comments_withdrawals_and_revocations_leave_a_policy_the_same() {
        let text = sample_policy_text();
        let withdrawal =
            format!("quorum = 2\nwithdrawn = [{{ configs = ['{}'], reason = 'CVE' }}]", Digest::of(b""));
        for (changed, is_same) in [
            (format!("# ours\n{text}"), true),
            (text.replace("quorum = 2", &withdrawal), true),
            (format!("{text}revoked = 'compromised'\n"), true),
            (text.replace("quorum = 2", "quorum = 1"), false),
            (text.replace(&sample_pem(2), &sample_pem(3)), false),
            (format!("{text}[trust.default]\ntransparency = 'none'\n"), false),
        ] {
            let [before, after] = [&text, &changed].map(|text| parse_policy(text).unwrap());
            assert_eq!(before.is_same_except_for_withdrawals(&after), is_same, "{changed}");
        }
    }

    #[test]
    fn a_minimal_policy_is_valid() {
        let policy = parse_policy(&sample_policy_text()).unwrap();
        assert_eq!(policy.builders().len(), 2);
        assert_eq!(policy.digest(), Digest::of(sample_policy_text().as_bytes()));
        let rule = policy.find_image_rule(&"ghcr.io/acme/app".parse().unwrap()).unwrap();
        assert_eq!(rule.quorum_to_run.quorum.get(), 2);
        assert!(policy.find_image_rule(&"ghcr.io/acme/app2".parse().unwrap()).is_none());
        assert!(policy.find_image_rule(&"ghcr.io/acme/app/x".parse().unwrap()).is_none());
    }

    #[test]
    fn a_pinned_digest_pins_the_key_files() {
        let file =
            format!("{}[[builder]]\nname = \"c\"\noperator = \"C\"\nkey = \"c.pub\"\n", sample_policy_text());
        let one = Policy::parse(&file, |_| Ok(sample_pem(3).into_bytes())).unwrap();
        let two = Policy::parse(&file, |_| Ok(sample_pem(4).into_bytes())).unwrap();
        assert_ne!(one.digest(), two.digest());
    }

    #[test]
    fn the_most_specific_rule_applies() {
        let more = format!(
            "{}[[image]]\nrepository = \"ghcr.io/acme/*\"\nplatforms = [\"linux/arm64\"]\nquorum = 1\n\
             [[image]]\nrepository = \"ghcr.io/acme/inner/*\"\nplatforms = [\"linux/arm64\"]\nquorum = 2\n",
            sample_policy_text()
        );
        let policy = parse_policy(&more).unwrap();
        let quorum =
            |r: &str| policy.find_image_rule(&r.parse().unwrap()).map(|rule| rule.quorum_to_run.quorum.get());
        assert_eq!(quorum("ghcr.io/acme/app"), Some(2));
        assert_eq!(quorum("ghcr.io/acme/other"), Some(1));
        assert_eq!(quorum("ghcr.io/acme/deep/er"), Some(1));
        assert_eq!(quorum("ghcr.io/acme/inner/app"), Some(2), "the longest path");
        assert_eq!(quorum("ghcr.io/acme-evil/app"), None);
    }

    #[test]
    fn a_docker_hub_path_is_used_as_written() {
        let below = |path: &str| {
            let policy = parse_policy(&sample_policy_text().replace("ghcr.io/acme/app", path)).unwrap();
            let fits = |r: &&str| policy.find_image_rule(&r.parse().unwrap()).is_some();
            ["docker.io/acme/app", "docker.io/nginx", "docker.io/library/acme/app"].map(|r| fits(&r))
        };
        assert_eq!(below("docker.io/acme/*"), [true, false, false]);
        assert_eq!(below("index.docker.io/library/*"), [false, true, true]);
        assert!(parse_policy(&sample_policy_text().replace("ghcr.io/acme/app", "docker.io/*")).is_err());
    }

    #[test]
    fn errors_name_the_line_of_the_field() {
        let line = |text: &str, of: &str| text.lines().position(|line| line == of).unwrap() + 1;
        let image = sample_policy_text().replace("quorum = 2", "quorum = 3");
        let says = parse_policy(&image).unwrap_err().to_string();
        assert!(says.starts_with(&format!("line {}: ", line(&image, "quorum = 3"))), "{says}");
        let builder = sample_policy_text().replace("name = \"a\"", "name = \"\"");
        let says = parse_policy(&builder).unwrap_err().to_string();
        assert!(says.starts_with(&format!("line {}: ", line(&builder, "name = \"\""))), "{says}");
        let unknown = sample_policy_text().replace("quorum = 2", "quorum = 2\nquorom = 3");
        let says = parse_policy(&unknown).unwrap_err().to_string();
        assert!(says.contains(&format!("line {}", line(&unknown, "quorom = 3"))), "{says}");
    }

    #[test]
    fn the_stricter_revocation_of_key_and_builder_applies() {
        let keys = "[{ key = \"c.pub\", revoked = { from = 2026-01-01T00:00:00Z } }]";
        let one = sample_policy_text()
            .replace(&format!("key = '''{}'''", sample_pem(2)), &format!("keys = {keys}"));
        let from = |text: &str| parse_policy(text).unwrap().builders()[1].credentials[0].revoked;
        let early = Revocation::From("2026-01-01T00:00:00Z".parse().unwrap());
        assert_eq!(from(&one), early);
        let later =
            one.replace("operator = \"B\"", "operator = \"B\"\nrevoked = { from = 2027-01-01T00:00:00Z }");
        assert_eq!(from(&later), early);
        let earlier = "operator = \"B\"\nrevoked = { from = 2025-06-01T02:00:00+02:00 }";
        let earlier = from(&one.replace("operator = \"B\"", earlier));
        assert_eq!(earlier, Revocation::From("2025-06-01T00:00:00Z".parse().unwrap()));
    }

    #[test]
    fn bad_policies_are_refused_at_load() {
        let good = sample_policy_text();
        assert!(parse_policy(&good).is_ok());
        let image = &good[good.find("[[image]]").unwrap()..good.find("[[builder]]").unwrap()];
        let again = format!("{good}{image}");
        let staged =
            |all: &str, line: &str| good.replace("quorum = 2", &format!("environments = {all}\n{line}"));
        let tag = "[[image.tag]]\nname = \"v*\"\nrule = \"immutable\"\nenvironment = \"production\"";
        assert!(parse_policy(&staged("{ staging = 1, production = 2 }", tag)).is_ok());
        let digest = Digest::of(b"statement");
        let waived =
            format!("[[waive]]\nstatement = \"{digest}\"\nreason = \"r\"\nuntil = 2026-01-01T00:00:00Z\n");
        assert_eq!(parse_policy(&format!("{good}{waived}")).unwrap().waivers().len(), 1);
        let with_image = |line: &str| good.replace("quorum = 2", &format!("quorum = 2\n{line}"));
        let with_builder = |line: &str| good.replace("name = \"b\"", &format!("name = \"b\"\n{line}"));
        let with_keys =
            |keys: &str| good.replace(&format!("key = '''{}'''", sample_pem(2)), &format!("keys = {keys}"));
        let mirrored = "ghcr.io/acme/*\"\nnames = [\"r.example/app\"]\nx = \"";
        for (bad, expected_message) in [
            (good.replace("version = 1", "version = 2"), "version"),
            (good.replace("version = 1\n", ""), "version"),
            (good.replace("quorum = 2", "quorum = 0"), "quorum"),
            (good.replace("quorum = 2", "quorum = -1"), "quorum"),
            (good.replace("quorum = 2", "quorum = 1.5"), "quorum"),
            (good.replace("quorum = 2\n", ""), "quorum"),
            (good.replace("quorum = 2", "quorum = 3"), "of 2 operators"),
            (good.replace("quorum = 2", "quorom = 2"), "quorom"),
            (good.replace("operator = \"B\"", "operator = \"A\""), "1 operator"),
            (good.replace("name = \"b\"", "name = \"a\""), "also belongs to"),
            (good.replace("name = \"b\"", "name = \"b\"\nids = [\"a\"]"), "also belongs to"),
            (good.replace("name = \"b\"", "name = \"b\"\nslots = [\"a\"]"), "also belongs to"),
            (good.replace("name = \"b\"", "name = \"Bü\""), "name: it becomes"),
            (good.replace("name = \"b\"", "name = \"\""), "name"),
            (good.replace(&sample_pem(2), &sample_pem(1)), "also belongs to"),
            (good.replace(&sample_pem(2), "x.pub"), "x.pub"),
            (good.replace("operator = \"B\"\n", ""), "operator"),
            (good.replace("linux/amd64", "linux"), "platform"),
            (good.replace("linux/amd64", "plan9/amd64"), "platform"),
            (good.replace("[\"linux/amd64\"]", "[]"), "platform"),
            (good.replace("[\"linux/amd64\"]", "[\"linux/amd64\", \"linux/amd64\"]"), "twice"),
            (good.replace("ghcr.io/acme/app", "acme/app"), "host"),
            (good.replace("ghcr.io/acme/app", "ghcr.io/*/app"), "repository"),
            (again, "two rules"),
            (with_image("environments = { staging = 1 }"), "either `quorum`, or"),
            (staged("{}", ""), "either `quorum`, or"),
            (staged("{ staging = 0 }", ""), "environments"),
            (staged("{ staging = 1, production = 3 }", ""), "quorum = 3"),
            (staged("{ staging = 1 }", "verify = \"production\""), "not one of its environments"),
            (staged("{ staging = 1 }", tag), "not one of its environments"),
            (with_image("verify = \"production\""), "not one of its environments"),
            (with_image("distinct_by = \"moon\""), "a domain, or a list of them"),
            (with_image("distinct_by = [\"moon\"]"), "a domain, or a list of them"),
            (with_image("distinct_by = []"), "the list is empty"),
            (with_image("distinct_by = [\"issuer\", \"issuer\"]"), "a value twice"),
            (with_image("distinct_by = [\"issuer\", \"jurisdiction\"]"), "\"a\" names no jurisdiction"),
            (with_image("distinct_by = \"jurisdiction\""), "\"a\" names no jurisdiction"),
            (
                with_image("distinct_by = \"jurisdiction\"")
                    .replace("operator =", "jurisdiction = \"CH\"\noperator ="),
                "differ in operator and jurisdiction",
            ),
            (with_builder("jurisdiction = \"\""), "jurisdiction"),
            (format!("{good}[[waive]]\nreason = \"r\"\nuntil = 2026-01-01T00:00:00Z\n"), "statement"),
            (format!("{good}{}", waived.replace("sha256:", "sha512:")), "sha512"),
            (format!("{good}{}", waived.replace("\"r\"", "\"\"")), "reason"),
            (format!("{good}{}", waived.replace("until", "from")), "from"),
            (format!("{good}{waived}{waived}"), "waived twice"),
            (with_image("max_age = \"7\""), "7d or 4w"),
            (with_image("max_age = 7"), "max_age"),
            (with_image("epoch = 2026-01-01"), "offset"),
            (with_image("epoch = 2026-01-01T00:00:00"), "offset"),
            (with_image("min_sequence = -1"), "min_sequence"),
            (with_image("required_fields = [\"flake\"]"), "flake"),
            (with_builder("systems = []"), "systems"),
            (with_builder("systems = [\"x86_64-darwin\"]"), "systems"),
            (with_builder("systems = [\"aarch64-linux\"]"), "linux/amd64 has builders of 1 operator"),
            (
                with_builder("revoked = \"compromised\"").replace("quorum = 2", "quorum = 3"),
                "linux/amd64 has builders of 1 operator",
            ),
            (with_builder("revoked = \"yes\""), "yes"),
            (with_builder("revoked = true"), "use `revoked = \"compromised\"` or"),
            (with_builder("revoked = { from = 2026-01-01 }"), "offset"),
            (with_builder("keys = [{ key = \"c.pub\" }]"), "either `key`, or `keys`"),
            (with_keys("[]"), "there must be `key`, `keys`, `issuer` and `san`, or `identities`"),
            (with_keys("[{ key = \"c.pub\" }, { key = \"c.pub\" }]"), "also belongs to"),
            (
                with_keys("[{ key = \"c.pub\", from = 2026-01-02T00:00:00Z, until = 2026-01-02T00:00:00Z }]"),
                "not before",
            ),
            (good.replace("ghcr.io/acme/app", mirrored).replace("x = \"\"\n", ""), "names"),
            ("x = ".to_owned(), "TOML"),
        ] {
            let error = parse_policy(&bad).unwrap_err().to_string();
            assert!(error.contains(expected_message), "{expected_message:?} is not in {error:?}");
        }
    }

    /// A policy in which `lines` identify builder `b`, with `tables` at its end.
    fn policy_with_identity(lines: &str, tables: &str) -> String {
        sample_policy_text().replace(&format!("key = '''{}'''\n", sample_pem(2)), &format!("{lines}\n"))
            + tables
    }

    const ISSUER: &str = "issuer = \"https://ci.test\"";
    const WORKFLOW_URI: &str = "https://git.test/acme/app/.ci/build.yml@refs/heads/main";

    fn workflow_signer(org: &str) -> Signer {
        let san = format!("https://git.test/{org}/app/.ci/build.yml@refs/heads/main");
        Signer::Certificate(Box::new(CertificateIdentity {
            issuer: "https://ci.test".to_owned(),
            san: SubjectAlternativeName::Uri(san),
            claims: [(CertificateClaim::RunnerEnvironment, "hosted".to_owned())].into(),
        }))
    }

    #[test]
    fn a_builder_is_identified_by_keys_and_certificates() {
        let name_of = |lines: &str, org: &str| {
            let policy = parse_policy(&policy_with_identity(lines, "")).unwrap();
            policy.find_builder(&workflow_signer(org)).map(|builder| builder.name.clone())
        };
        let b = Some("b".to_owned());
        let exact = format!("{ISSUER}\nsan = \"{WORKFLOW_URI}\"");
        assert_eq!(name_of(&exact, "acme"), b);
        assert_eq!(name_of(&exact, "acme2"), None);
        assert_eq!(name_of(&exact.replace("ci.test", "ci.test/"), "acme"), None);
        let glob = exact.replace("acme/", "acme*/");
        assert_eq!(name_of(&glob, "acme2"), b);
        assert_eq!(name_of(&format!("{exact}\nrequire = {{ runner_environment = \"hosted\" }}"), "acme"), b);
        assert_eq!(name_of(&format!("{exact}\nrequire = {{ runner_environment = \"own\" }}"), "acme"), None);
        assert_eq!(name_of(&format!("{exact}\nrequire = {{ build_trigger = \"push\" }}"), "acme"), None);
        let several = format!("key = \"c.pub\"\nidentities = [{{ {ISSUER}, san = \"{WORKFLOW_URI}\" }}]");
        assert_eq!(name_of(&several, "acme"), b);
        let policy = parse_policy(&policy_with_identity(&several, "")).unwrap();
        assert_eq!(policy.builders()[1].credentials.len(), 2);
        assert_eq!(policy.builders()[1].domain_value(IndependenceDomain::Issuer), Some("https://ci.test"));
        assert_eq!(policy.builders()[0].domain_value(IndependenceDomain::Issuer), Some("a"));
    }

    #[test]
    fn a_trust_has_a_name_a_root_and_requirements() {
        let trust = |tables: &str| {
            let policy = parse_policy(&policy_with_identity(
                &format!("{ISSUER}\nsan = \"{WORKFLOW_URI}\"\ntrust = \"own\""),
                tables,
            ));
            policy.unwrap().trusts()["own"].clone()
        };
        let rekor = |logs| TransparencyRequirement::Rekor {
            logs: std::num::NonZeroUsize::new(logs).unwrap(),
            witnesses: WitnessQuorum::default(),
        };
        let given = trust("[trust.own]\n");
        assert_eq!(given, TrustRule { transparency: rekor(1), ..TrustRule::default() });
        let file = trust("[trust.own]\ntrusted_root = \"c.pub\"\ntransparency = \"timestamp\"\n");
        assert_eq!(file.source, TrustedRootSource::Json(sample_pem(3).into_bytes()));
        assert_eq!(file.transparency, TransparencyRequirement::Timestamp);
        let tuf = trust("[trust.own]\ntuf = \"https://tuf.test\"\ntuf_root = \"c.pub\"\nlogs = 2\n");
        let (url, root) = ("https://tuf.test".to_owned(), sample_pem(3).into_bytes());
        assert_eq!((tuf.source, tuf.transparency), (TrustedRootSource::Tuf { url, root }, rekor(2)));
        let watched = trust(&format!("[trust.own]\nwitnesses = 1\nwitness_keys = [\"{WITNESS}\"]\n"));
        let witnesses =
            WitnessQuorum::new(std::num::NonZeroUsize::MIN, vec![WITNESS.parse().unwrap()]).unwrap();
        let logs = std::num::NonZeroUsize::MIN;
        assert_eq!(watched.transparency, TransparencyRequirement::Rekor { logs, witnesses });
        assert_eq!(trust("[trust.own]\ntuf = \"staging\"\n").source, TrustedRootSource::Staging);
        // The default trust is only present if a builder uses it.
        assert_eq!(parse_policy(&sample_policy_text()).unwrap().trusts().len(), 1);
    }

    #[test]
    fn misleading_identities_and_trusts_are_refused() {
        let exact = format!("{ISSUER}\nsan = \"{WORKFLOW_URI}\"");
        assert!(parse_policy(&policy_with_identity(&exact, "")).is_ok());
        let third_builder = |lines: &str| format!("[[builder]]\nname = \"c\"\noperator = \"C\"\n{lines}\n");
        let required = |claim: &str, value: &str| format!("{exact}\nrequire = {{ {claim} = \"{value}\" }}");
        // Different claims can tell apart two builders with the same workflow.
        let apart = required("build_trigger", "push");
        assert!(
            parse_policy(&policy_with_identity(
                &apart,
                &third_builder(&required("build_trigger", "schedule"))
            ))
            .is_ok()
        );
        assert!(
            parse_policy(&policy_with_identity(&exact, &third_builder(&exact.replace("acme/", "other/"))))
                .is_ok()
        );
        let none = "[trust.own]\ntransparency = \"none\"\n";
        let with_untimed_trust =
            |lines: &str| policy_with_identity(&format!("key = \"c.pub\"\ntrust = \"own\"\n{lines}"), none);
        assert!(parse_policy(&with_untimed_trust("")).is_ok());
        assert!(
            parse_policy(
                &with_untimed_trust("revoked = \"compromised\"").replace("quorum = 2", "quorum = 1")
            )
            .is_ok()
        );
        let with_trust_table = |table: &str| {
            policy_with_identity(&format!("{exact}\ntrust = \"own\""), &format!("[trust.own]\n{table}\n"))
        };
        assert!(parse_policy(&with_trust_table("")).is_ok());
        let timed = |line: &str| with_untimed_trust("").replace("quorum = 2", &format!("quorum = 2\n{line}"));
        for (bad, expected_message) in [
            (policy_with_identity("", ""), "there must be `key`"),
            (policy_with_identity(ISSUER, ""), "either `issuer` and `san`"),
            (policy_with_identity(&format!("san = \"{WORKFLOW_URI}\""), ""), "either `issuer` and `san`"),
            (policy_with_identity(&format!("{exact}\nidentities = [{{ {ISSUER}, san = \"{WORKFLOW_URI}\" }}]"), ""), "or `identities`"),
            (policy_with_identity("key = \"c.pub\"\nclaims = \"workflow\"", ""), "or `identities`"),
            (policy_with_identity(&exact.replace("https://ci.test", ""), ""), "issuer"),
            (policy_with_identity(&exact.replace("ci.test", "*.test"), ""), "only `san` may contain patterns"),
            (policy_with_identity(&required("build_trigger", "*"), ""), "only `san` may contain patterns"),
            (policy_with_identity(&required("build_tigger", "push"), ""), "build_tigger"),
            (policy_with_identity(&exact.replace("git.test", "*.test"), ""), "whose host has no `*`"),
            (policy_with_identity(&exact.replace(WORKFLOW_URI, "*"), ""), "whose host has no `*`"),
            (policy_with_identity(&exact.replace(WORKFLOW_URI, "somebody"), ""), "whose host has no `*`"),
            (policy_with_identity(&exact.replace(WORKFLOW_URI, "joe@*"), ""), "whose host has no `*`"),
            (policy_with_identity(&exact.replace(WORKFLOW_URI, "joe@acme.test"), ""), "claims = \"workflow\""),
            (policy_with_identity(&format!("{exact}\nclaims = \"none\""), ""), "none"),
            (policy_with_identity(&exact, &third_builder(&exact)), "also belongs to \"b\""),
            (policy_with_identity(&exact, &third_builder(&exact.replace("build.yml", "*.yml"))), "also belongs to \"b\""),
            (policy_with_identity(&exact.replace("acme", "*"), &third_builder(&exact.replace("build", "*"))), "also belongs to \"b\""),
            (policy_with_identity(&exact, &third_builder(&apart)), "also belongs to \"b\""),
            (policy_with_identity(&apart, &third_builder(&required("runner_environment", "own"))), "also belongs to \"b\""),
            (policy_with_identity(&format!("{exact}\ntrust = \"own\""), ""), "there is no [trust.own]"),
            (with_trust_table("transparency = \"none\""), "a certificate is only valid for minutes"),
            (with_trust_table("logs = 0"), "logs"),
            (with_trust_table("logs = 9"), "at most 8"),
            (with_trust_table("logs = 1\ntransparency = \"timestamp\""), "only allowed with `transparency = \"rekor\"` or"),
            (with_trust_table("witnesses = 1"), "must be set together"),
            (with_trust_table("witness_keys = []"), "must be set together"),
            (with_trust_table("witnesses = 1\nwitness_keys = []"), "1 are required, but only 0 are listed"),
            (with_trust_table(&format!("witness_keys = [\"{WITNESS}\"]")), "must be set together"),
            (with_trust_table(&format!("witnesses = 0\nwitness_keys = [\"{WITNESS}\"]")), "witnesses"),
            (with_trust_table(&format!("witnesses = 2\nwitness_keys = [\"{WITNESS}\"]")), "2 are required, but only 1 are listed"),
            (with_trust_table(&format!("witnesses = 2\nwitness_keys = [\"{WITNESS}\", \"{WITNESS}\"]")), "listed twice"),
            (with_trust_table("witnesses = 1\nwitness_keys = [\"witness.test\"]"), "NAME+ID+KEY"),
            (with_trust_table(&format!("witnesses = 1\nwitness_keys = [\"{WITNESS}\"]\ntransparency = \"timestamp\"")), "only allowed with `transparency = \"rekor\"` or"),
            (with_trust_table(&format!("witness_keys = [\"{WITNESS}\"]\ntransparency = \"none\"")), "only allowed with `transparency = \"rekor\"` or"),
            (with_trust_table("transparency = \"ct\""), "ct"),
            (with_trust_table("trusted_root = \"x.json\""), "x.json"),
            (with_trust_table("trusted_root = \"c.pub\"\ntuf = \"staging\""), "set only one of"),
            (with_trust_table("tuf = \"https://tuf.test\""), "`tuf_root`"),
            (with_trust_table("tuf = \"moon\""), "`tuf_root`"),
            (with_trust_table("tuf_root = \"c.pub\""), "`tuf_root`"),
            (with_untimed_trust("revoked = { from = 2026-01-01T00:00:00Z }"), "no time is verified"),
            (with_untimed_trust("").replace("key = \"c.pub\"", "keys = [{ key = \"c.pub\", from = 2026-01-01T00:00:00Z }]"), "no time is verified"),
            (timed("max_age = \"7d\""), "no time is verified"),
            (timed("verify_max_age = \"7d\""), "no time is verified"),
            (timed("epoch = 2026-01-01T00:00:00Z"), "no time is verified"),
            (
                policy_with_identity(&format!("identities = [{{ {ISSUER}, san = \"{WORKFLOW_URI}\" }}, {{ issuer = \"https://other.test\", san = \"{WORKFLOW_URI}\" }}]"), "")
                    .replace("quorum = 2", "quorum = 2\ndistinct_by = \"issuer\""),
                "has several issuers",
            ),
            (
                policy_with_identity(&exact, &third_builder(&exact.replace("acme/", "other/")))
                    .replace("quorum = 2", "quorum = 3\ndistinct_by = \"issuer\""),
                "differ in operator and issuer",
            ),
        ] {
            let error = parse_policy(&bad).map(|_| ()).unwrap_err().to_string();
            assert!(error.contains(expected_message), "{expected_message:?} is not in {error:?}");
        }
    }
}
