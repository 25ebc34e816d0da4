//! The parser of the policy file (TOML).

mod anchor;
mod builder;
mod contract;
pub(crate) mod error;
mod git_refs;
mod image;
mod shared;
mod tag;
mod trust;

use std::collections::BTreeMap;

use serde::Deserialize;
use toml::Spanned;

use super::builder::{Builder, Credential};
use super::model::{Agreement, Anchor, Contract, ImageRule, Policy, TrustRule, Waiver};
use super::moment::Moment;
use crate::attestation::{Transparency, Trusts, pem};
use crate::oci::Digest;
use anchor::FileAnchor;
use builder::FileBuilder;
use error::{PolicyError, line_of, name, rule};
use image::FileImage;
use trust::FileTrust;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WirePolicy {
    version: u32,
    #[serde(default)]
    image: Vec<Spanned<FileImage>>,
    #[serde(default)]
    builder: Vec<Spanned<FileBuilder>>,
    #[serde(default)]
    trust: BTreeMap<String, Spanned<FileTrust>>,
    #[serde(default)]
    waive: Vec<Spanned<FileWaiver>>,
    #[serde(default)]
    anchor: Vec<Spanned<FileAnchor>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct FileWaiver {
    statement: Digest,
    reason: String,
    until: Moment,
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
    pub fn parse(text: &str, read: impl FnMut(&str) -> Result<Vec<u8>, String>) -> Result<Self, PolicyError> {
        Self::parse_tables(text, read).map_err(|error| error.point_at_field(text))
    }

    fn parse_tables(
        text: &str,
        mut read: impl FnMut(&str) -> Result<Vec<u8>, String>,
    ) -> Result<Self, PolicyError> {
        let file: WirePolicy = toml::from_str(text)?;
        if file.version != 1 {
            return Err(rule("version", format!("{} is not supported; write `version = 1`", file.version)));
        }
        let line = |at| line_of(text, at);
        let mut pinned = text.as_bytes().to_vec();
        let mut read = |path: &str| {
            let bytes = read(path).map_err(|why| format!("cannot read `{path}`: {why}"))?;
            pinned.extend_from_slice(format!("{path}\0{}\0", bytes.len()).as_bytes());
            pinned.extend_from_slice(&bytes);
            Ok(bytes)
        };
        let mut builders = Vec::new();
        for builder in file.builder {
            let line = line(builder.span().start);
            let builder = builder.into_inner();
            let place = format!("[[builder]] {:?}", builder.name);
            let builder = builder
                .read(&place, |path| pem::text(read(path)?).ok_or_else(|| format!("`{path}` is not PEM")))
                .and_then(|builder| {
                    builders.push(builder);
                    builder::check_builders(&builders)
                });
            builder.map_err(|error| error.on(line))?;
        }
        let mut trusts = BTreeMap::new();
        for (name, trust) in file.trust {
            let line = line(trust.span().start);
            let place = format!("[trust.{name}]");
            let trust = trust.into_inner().read(&place, &mut read).map_err(|error| error.on(line))?;
            trusts.insert(name, trust);
        }
        let trusts = used_trusts(trusts, &builders)?;
        let mut images: Vec<ImageRule> = Vec::new();
        for image in file.image {
            let line = line(image.span().start);
            let image = image.into_inner();
            let place = format!("[[image]] {:?}", image.repository);
            let image = image.read(&place, &builders, &images).map_err(|error| error.on(line))?;
            shared::check_no_overlap(&place, &images, &image).map_err(|error| error.on(line))?;
            if image.is_timed()
                && let Some(timeless) = builders.iter().find(|builder| is_timeless(&trusts, builder))
            {
                let why = format!(
                    "the rule needs a verified time, but the trust of [[builder]] {:?} has \
                     `transparency = \"none\"`, where no time is verified",
                    timeless.name
                );
                return Err(rule(&place, why).on(line));
            }
            images.push(image);
        }
        shared::assign_tags(&mut images);
        let mut waivers: Vec<Waiver> = Vec::new();
        for waiver in file.waive {
            let line = line(waiver.span().start);
            let FileWaiver { statement, reason, until } = waiver.into_inner();
            let place = format!("[[waive]] {statement}");
            name(&place, "reason", &reason).map_err(|error| error.on(line))?;
            if waivers.iter().any(|other| other.statement == statement) {
                return Err(rule(&place, "the statement is waived twice").on(line));
            }
            waivers.push(Waiver { statement, reason, until: until.0 });
        }
        let (anchors, contracts) = read_anchors(file.anchor, &images, line, read)?;
        Ok(Self { digest: Digest::of(&pinned), images, builders, trusts, waivers, anchors, contracts })
    }
}

/// Reads the `[[anchor]]` tables: release logs and contracts.
fn read_anchors(
    file: Vec<Spanned<FileAnchor>>,
    images: &[ImageRule],
    line: impl Fn(usize) -> Option<usize>,
    mut read: impl FnMut(&str) -> Result<Vec<u8>, String>,
) -> Result<(Vec<Anchor>, Vec<Contract>), PolicyError> {
    let (mut anchors, mut contracts): (Vec<Anchor>, Vec<Contract>) = Default::default();
    for anchor in file {
        let line = line(anchor.span().start);
        let anchor = anchor.into_inner();
        let place = format!("[[anchor]] {:?}", anchor.name());
        let anchor = anchor.read(&place, &mut read).map_err(|error| error.on(line))?;
        let scope = match &anchor {
            anchor::ReadAnchor::Log(anchor) => &anchor.images,
            anchor::ReadAnchor::Contract(contract) => &contract.images,
        };
        let refused = |why: String| Err(rule(&place, why).on(line));
        if let Some(unused) = scope.unused(images) {
            return refused(format!("images: the policy has no `[[image]]` for `{unused}`"));
        }
        match anchor {
            anchor::ReadAnchor::Log(anchor) => {
                if anchors.iter().any(|other| other.place() == anchor.place()) {
                    return refused(format!("the log `{}` is listed twice", anchor.key()));
                }
                anchors.push(anchor);
            }
            anchor::ReadAnchor::Contract(contract) => {
                let is_loose = |image: &&ImageRule| {
                    image.agree == Agreement::Image && contract.images.meets(image.pattern())
                };
                if let Some(loose) = images.iter().find(is_loose) {
                    let image = loose.repository();
                    return refused(format!(
                        "a contract counts votes for one narHash, but `{image}` has `agree = \"image\"`"
                    ));
                }
                contracts.push(contract);
            }
        }
    }
    Ok((anchors, contracts))
}

/// Keeps the trusts that builders use. The default trust exists even if the policy does not define it.
fn used_trusts(
    mut written: BTreeMap<String, TrustRule>,
    builders: &[Builder],
) -> Result<BTreeMap<String, TrustRule>, PolicyError> {
    written.entry(Trusts::DEFAULT.to_owned()).or_default();
    for builder in builders {
        let place = format!("[[builder]] {:?}", builder.name);
        let Some(trust) = written.get(&builder.trust) else {
            return Err(rule(&place, format!("trust: there is no [trust.{}]", builder.trust)));
        };
        if trust.transparency != Transparency::None {
            continue;
        }
        let none = "its trust has `transparency = \"none\"`, where no time is verified";
        if builder.credentials.iter().any(Credential::is_timed) {
            return Err(rule(&place, format!("{none}, so it cannot have `from`, `until` or `revoked`")));
        }
        if builder.credentials.iter().any(|credential| credential.issuer().is_some()) {
            return Err(rule(&place, format!("{none}, but a certificate is only valid for minutes")));
        }
    }
    written.retain(|name, _| builders.iter().any(|builder| builder.trust == *name));
    Ok(written)
}

fn is_timeless(trusts: &BTreeMap<String, TrustRule>, builder: &Builder) -> bool {
    trusts.get(&builder.trust).is_none_or(|trust| trust.transparency == Transparency::None)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::attestation::{CertificateClaim, Identity, PublicKey, San, Signer, Witnesses};
    use crate::policy::builder::Revocation;
    use crate::policy::{Domain, TrustSource};

    const WITNESS: &str = "witness.example/one+0a9da1ee+BHG1hRqns0eH8/jMrzqg86CCCkh5aMnDv6rl2Nw22mM9";

    fn pem(n: u8) -> String {
        PublicKey::from_ed25519(&[n; 32]).unwrap().to_pem()
    }

    fn text() -> String {
        format!(
            "version = 1\n\
             [[image]]\nrepository = \"ghcr.io/acme/app\"\nplatforms = [\"linux/amd64\"]\nquorum = 2\n\
             [[builder]]\nname = \"a\"\noperator = \"A\"\nkey = '''{}'''\n\
             [[builder]]\nname = \"b\"\noperator = \"B\"\nkey = '''{}'''\n",
            pem(1),
            pem(2)
        )
    }

    fn parse(text: &str) -> Result<Policy, PolicyError> {
        Policy::parse(text, |path| match path {
            "c.pub" => Ok(pem(3).into_bytes()),
            _ => Err("no such file".to_owned()),
        })
    }

    #[test]
    fn a_minimal_policy_is_valid() {
        let policy = parse(&text()).unwrap();
        assert_eq!(policy.builders().len(), 2);
        assert_eq!(policy.digest(), Digest::of(text().as_bytes()));
        let rule = policy.image(&"ghcr.io/acme/app".parse().unwrap()).unwrap();
        assert_eq!(rule.run.quorum.get(), 2);
        assert!(policy.image(&"ghcr.io/acme/app2".parse().unwrap()).is_none());
        assert!(policy.image(&"ghcr.io/acme/app/x".parse().unwrap()).is_none());
    }

    #[test]
    fn a_pinned_digest_pins_the_key_files() {
        let file = format!("{}[[builder]]\nname = \"c\"\noperator = \"C\"\nkey = \"c.pub\"\n", text());
        let one = Policy::parse(&file, |_| Ok(pem(3).into_bytes())).unwrap();
        let two = Policy::parse(&file, |_| Ok(pem(4).into_bytes())).unwrap();
        assert_ne!(one.digest(), two.digest());
    }

    #[test]
    fn the_most_specific_rule_applies() {
        let more = format!(
            "{}[[image]]\nrepository = \"ghcr.io/acme/*\"\nplatforms = [\"linux/arm64\"]\nquorum = 1\n\
             [[image]]\nrepository = \"ghcr.io/acme/inner/*\"\nplatforms = [\"linux/arm64\"]\nquorum = 2\n",
            text()
        );
        let policy = parse(&more).unwrap();
        let quorum = |r: &str| policy.image(&r.parse().unwrap()).map(|rule| rule.run.quorum.get());
        assert_eq!(quorum("ghcr.io/acme/app"), Some(2));
        assert_eq!(quorum("ghcr.io/acme/other"), Some(1));
        assert_eq!(quorum("ghcr.io/acme/deep/er"), Some(1));
        assert_eq!(quorum("ghcr.io/acme/inner/app"), Some(2), "the longest path");
        assert_eq!(quorum("ghcr.io/acme-evil/app"), None);
    }

    #[test]
    fn a_docker_hub_path_is_used_as_written() {
        let below = |path: &str| {
            let policy = parse(&text().replace("ghcr.io/acme/app", path)).unwrap();
            let fits = |r: &&str| policy.image(&r.parse().unwrap()).is_some();
            ["docker.io/acme/app", "docker.io/nginx", "docker.io/library/acme/app"].map(|r| fits(&r))
        };
        assert_eq!(below("docker.io/acme/*"), [true, false, false]);
        assert_eq!(below("index.docker.io/library/*"), [false, true, true]);
        assert!(parse(&text().replace("ghcr.io/acme/app", "docker.io/*")).is_err());
    }

    #[test]
    fn errors_name_the_line_of_the_field() {
        let line = |text: &str, of: &str| text.lines().position(|line| line == of).unwrap() + 1;
        let image = text().replace("quorum = 2", "quorum = 3");
        let says = parse(&image).unwrap_err().to_string();
        assert!(says.starts_with(&format!("line {}: ", line(&image, "quorum = 3"))), "{says}");
        let builder = text().replace("name = \"a\"", "name = \"\"");
        let says = parse(&builder).unwrap_err().to_string();
        assert!(says.starts_with(&format!("line {}: ", line(&builder, "name = \"\""))), "{says}");
        let unknown = text().replace("quorum = 2", "quorum = 2\nquorom = 3");
        let says = parse(&unknown).unwrap_err().to_string();
        assert!(says.contains(&format!("line {}", line(&unknown, "quorom = 3"))), "{says}");
    }

    #[test]
    fn the_stricter_revocation_of_key_and_builder_applies() {
        let keys = "[{ key = \"c.pub\", revoked = { from = 2026-01-01T00:00:00Z } }]";
        let one = text().replace(&format!("key = '''{}'''", pem(2)), &format!("keys = {keys}"));
        let from = |text: &str| parse(text).unwrap().builders()[1].credentials[0].revoked;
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
        let good = text();
        assert!(parse(&good).is_ok());
        let image = &good[good.find("[[image]]").unwrap()..good.find("[[builder]]").unwrap()];
        let again = format!("{good}{image}");
        let staged =
            |all: &str, line: &str| good.replace("quorum = 2", &format!("environments = {all}\n{line}"));
        let tag = "[[image.tag]]\nname = \"v*\"\nrule = \"immutable\"\nenvironment = \"production\"";
        assert!(parse(&staged("{ staging = 1, production = 2 }", tag)).is_ok());
        let digest = Digest::of(b"statement");
        let waived =
            format!("[[waive]]\nstatement = \"{digest}\"\nreason = \"r\"\nuntil = 2026-01-01T00:00:00Z\n");
        assert_eq!(parse(&format!("{good}{waived}")).unwrap().waivers().len(), 1);
        let with_image = |line: &str| good.replace("quorum = 2", &format!("quorum = 2\n{line}"));
        let with_builder = |line: &str| good.replace("name = \"b\"", &format!("name = \"b\"\n{line}"));
        let with_keys =
            |keys: &str| good.replace(&format!("key = '''{}'''", pem(2)), &format!("keys = {keys}"));
        let mirrored = "ghcr.io/acme/*\"\nnames = [\"r.example/app\"]\nx = \"";
        for (bad, says) in [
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
            (good.replace(&pem(2), &pem(1)), "also belongs to"),
            (good.replace(&pem(2), "x.pub"), "x.pub"),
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
            (with_builder("revoked = \"compromised\""), "linux/amd64 has builders of 1 operator"),
            (with_builder("revoked = \"yes\""), "yes"),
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
            let error = parse(&bad).unwrap_err().to_string();
            assert!(error.contains(says), "{says:?} is not in {error:?}");
        }
    }

    /// A policy in which `lines` identify builder `b`, with `tables` at its end.
    fn with_identity(lines: &str, tables: &str) -> String {
        text().replace(&format!("key = '''{}'''\n", pem(2)), &format!("{lines}\n")) + tables
    }

    const ISSUER: &str = "issuer = \"https://ci.test\"";
    const JOB: &str = "https://git.test/acme/app/.ci/build.yml@refs/heads/main";

    fn identity(org: &str) -> Signer {
        let san = format!("https://git.test/{org}/app/.ci/build.yml@refs/heads/main");
        Signer::Certificate(Box::new(Identity {
            issuer: "https://ci.test".to_owned(),
            san: San::Uri(san),
            claims: [(CertificateClaim::RunnerEnvironment, "hosted".to_owned())].into(),
        }))
    }

    #[test]
    fn a_builder_is_identified_by_keys_and_certificates() {
        let name_of = |lines: &str, org: &str| {
            let policy = parse(&with_identity(lines, "")).unwrap();
            policy.builder(&identity(org)).map(|builder| builder.name.clone())
        };
        let b = Some("b".to_owned());
        let exact = format!("{ISSUER}\nsan = \"{JOB}\"");
        assert_eq!(name_of(&exact, "acme"), b);
        assert_eq!(name_of(&exact, "acme2"), None);
        assert_eq!(name_of(&exact.replace("ci.test", "ci.test/"), "acme"), None);
        let glob = exact.replace("acme/", "acme*/");
        assert_eq!(name_of(&glob, "acme2"), b);
        assert_eq!(name_of(&format!("{exact}\nrequire = {{ runner_environment = \"hosted\" }}"), "acme"), b);
        assert_eq!(name_of(&format!("{exact}\nrequire = {{ runner_environment = \"own\" }}"), "acme"), None);
        assert_eq!(name_of(&format!("{exact}\nrequire = {{ build_trigger = \"push\" }}"), "acme"), None);
        let several = format!("key = \"c.pub\"\nidentities = [{{ {ISSUER}, san = \"{JOB}\" }}]");
        assert_eq!(name_of(&several, "acme"), b);
        let policy = parse(&with_identity(&several, "")).unwrap();
        assert_eq!(policy.builders()[1].credentials.len(), 2);
        assert_eq!(policy.builders()[1].domain(Domain::Issuer), Some("https://ci.test"));
        assert_eq!(policy.builders()[0].domain(Domain::Issuer), Some("a"));
    }

    #[test]
    fn a_trust_has_a_name_a_root_and_requirements() {
        let trust = |tables: &str| {
            let policy =
                parse(&with_identity(&format!("{ISSUER}\nsan = \"{JOB}\"\ntrust = \"own\""), tables));
            policy.unwrap().trusts()["own"].clone()
        };
        let rekor = |logs| Transparency::Rekor {
            logs: std::num::NonZeroUsize::new(logs).unwrap(),
            witnesses: Witnesses::default(),
        };
        let given = trust("[trust.own]\n");
        assert_eq!(given, TrustRule { transparency: rekor(1), ..TrustRule::default() });
        let file = trust("[trust.own]\ntrusted_root = \"c.pub\"\ntransparency = \"timestamp\"\n");
        assert_eq!(file.source, TrustSource::Json(pem(3).into_bytes()));
        assert_eq!(file.transparency, Transparency::Timestamp);
        let tuf = trust("[trust.own]\ntuf = \"https://tuf.test\"\ntuf_root = \"c.pub\"\nlogs = 2\n");
        let (url, root) = ("https://tuf.test".to_owned(), pem(3).into_bytes());
        assert_eq!((tuf.source, tuf.transparency), (TrustSource::Tuf { url, root }, rekor(2)));
        let watched = trust(&format!("[trust.own]\nwitnesses = 1\nwitness_keys = [\"{WITNESS}\"]\n"));
        let witnesses = Witnesses::new(std::num::NonZeroUsize::MIN, vec![WITNESS.parse().unwrap()]).unwrap();
        let logs = std::num::NonZeroUsize::MIN;
        assert_eq!(watched.transparency, Transparency::Rekor { logs, witnesses });
        assert_eq!(trust("[trust.own]\ntuf = \"staging\"\n").source, TrustSource::Staging);
        // The default trust is only present if a builder uses it.
        assert_eq!(parse(&text()).unwrap().trusts().len(), 1);
    }

    #[test]
    fn misleading_identities_and_trusts_are_refused() {
        let exact = format!("{ISSUER}\nsan = \"{JOB}\"");
        assert!(parse(&with_identity(&exact, "")).is_ok());
        let third = |lines: &str| format!("[[builder]]\nname = \"c\"\noperator = \"C\"\n{lines}\n");
        let required = |claim: &str, value: &str| format!("{exact}\nrequire = {{ {claim} = \"{value}\" }}");
        // Different claims can tell apart two builders with the same workflow.
        let apart = required("build_trigger", "push");
        assert!(parse(&with_identity(&apart, &third(&required("build_trigger", "schedule")))).is_ok());
        assert!(parse(&with_identity(&exact, &third(&exact.replace("acme/", "other/")))).is_ok());
        let none = "[trust.own]\ntransparency = \"none\"\n";
        let under = |lines: &str| with_identity(&format!("key = \"c.pub\"\ntrust = \"own\"\n{lines}"), none);
        assert!(parse(&under("")).is_ok());
        assert!(parse(&under("revoked = \"compromised\"").replace("quorum = 2", "quorum = 1")).is_ok());
        let own = |table: &str| {
            with_identity(&format!("{exact}\ntrust = \"own\""), &format!("[trust.own]\n{table}\n"))
        };
        assert!(parse(&own("")).is_ok());
        let timed = |line: &str| under("").replace("quorum = 2", &format!("quorum = 2\n{line}"));
        for (bad, says) in [
            (with_identity("", ""), "there must be `key`"),
            (with_identity(ISSUER, ""), "either `issuer` and `san`"),
            (with_identity(&format!("san = \"{JOB}\""), ""), "either `issuer` and `san`"),
            (with_identity(&format!("{exact}\nidentities = [{{ {ISSUER}, san = \"{JOB}\" }}]"), ""), "or `identities`"),
            (with_identity("key = \"c.pub\"\nclaims = \"workflow\"", ""), "or `identities`"),
            (with_identity(&exact.replace("https://ci.test", ""), ""), "issuer"),
            (with_identity(&exact.replace("ci.test", "*.test"), ""), "only `san` may contain patterns"),
            (with_identity(&required("build_trigger", "*"), ""), "only `san` may contain patterns"),
            (with_identity(&required("build_tigger", "push"), ""), "build_tigger"),
            (with_identity(&exact.replace("git.test", "*.test"), ""), "whose host has no `*`"),
            (with_identity(&exact.replace(JOB, "*"), ""), "whose host has no `*`"),
            (with_identity(&exact.replace(JOB, "somebody"), ""), "whose host has no `*`"),
            (with_identity(&exact.replace(JOB, "joe@*"), ""), "whose host has no `*`"),
            (with_identity(&exact.replace(JOB, "joe@acme.test"), ""), "claims = \"workflow\""),
            (with_identity(&format!("{exact}\nclaims = \"none\""), ""), "none"),
            (with_identity(&exact, &third(&exact)), "also belongs to \"b\""),
            (with_identity(&exact, &third(&exact.replace("build.yml", "*.yml"))), "also belongs to \"b\""),
            (with_identity(&exact.replace("acme", "*"), &third(&exact.replace("build", "*"))), "also belongs to \"b\""),
            (with_identity(&exact, &third(&apart)), "also belongs to \"b\""),
            (with_identity(&apart, &third(&required("runner_environment", "own"))), "also belongs to \"b\""),
            (with_identity(&format!("{exact}\ntrust = \"own\""), ""), "there is no [trust.own]"),
            (own("transparency = \"none\""), "a certificate is only valid for minutes"),
            (own("logs = 0"), "logs"),
            (own("logs = 9"), "at most 8"),
            (own("logs = 1\ntransparency = \"timestamp\""), "only allowed with `transparency = \"rekor\"` or"),
            (own("witnesses = 1"), "must be set together"),
            (own("witness_keys = []"), "must be set together"),
            (own("witnesses = 1\nwitness_keys = []"), "1 are required, but only 0 are listed"),
            (own(&format!("witness_keys = [\"{WITNESS}\"]")), "must be set together"),
            (own(&format!("witnesses = 0\nwitness_keys = [\"{WITNESS}\"]")), "witnesses"),
            (own(&format!("witnesses = 2\nwitness_keys = [\"{WITNESS}\"]")), "2 are required, but only 1 are listed"),
            (own(&format!("witnesses = 2\nwitness_keys = [\"{WITNESS}\", \"{WITNESS}\"]")), "listed twice"),
            (own("witnesses = 1\nwitness_keys = [\"witness.test\"]"), "NAME+ID+KEY"),
            (own(&format!("witnesses = 1\nwitness_keys = [\"{WITNESS}\"]\ntransparency = \"timestamp\"")), "only allowed with `transparency = \"rekor\"` or"),
            (own(&format!("witness_keys = [\"{WITNESS}\"]\ntransparency = \"none\"")), "only allowed with `transparency = \"rekor\"` or"),
            (own("transparency = \"ct\""), "ct"),
            (own("trusted_root = \"x.json\""), "x.json"),
            (own("trusted_root = \"c.pub\"\ntuf = \"staging\""), "set only one of"),
            (own("tuf = \"https://tuf.test\""), "`tuf_root`"),
            (own("tuf = \"moon\""), "`tuf_root`"),
            (own("tuf_root = \"c.pub\""), "`tuf_root`"),
            (under("revoked = { from = 2026-01-01T00:00:00Z }"), "no time is verified"),
            (under("").replace("key = \"c.pub\"", "keys = [{ key = \"c.pub\", from = 2026-01-01T00:00:00Z }]"), "no time is verified"),
            (timed("max_age = \"7d\""), "no time is verified"),
            (timed("verify_max_age = \"7d\""), "no time is verified"),
            (timed("epoch = 2026-01-01T00:00:00Z"), "no time is verified"),
            (
                with_identity(&format!("identities = [{{ {ISSUER}, san = \"{JOB}\" }}, {{ issuer = \"https://other.test\", san = \"{JOB}\" }}]"), "")
                    .replace("quorum = 2", "quorum = 2\ndistinct_by = \"issuer\""),
                "has several issuers",
            ),
            (
                with_identity(&exact, &third(&exact.replace("acme/", "other/")))
                    .replace("quorum = 2", "quorum = 3\ndistinct_by = \"issuer\""),
                "differ in operator and issuer",
            ),
        ] {
            let error = parse(&bad).map(|_| ()).unwrap_err().to_string();
            assert!(error.contains(says), "{says:?} is not in {error:?}");
        }
    }
}
