//! The files and logs of the project in one history: the policy, the trusted root and the release log.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::fs;
use std::path::PathBuf;
use std::process::Command;

use quorate_bed::{RekorV2, Witness, trusted_root};
use quorate_support::{ProgramOutput, run_git};
use tempfile::TempDir;

use super::addresses::Addresses;
use super::fixtures::Fixtures;
use super::model::{Policy, TagRules};
use super::process::LOGIN_VARIABLE;
use super::steps::{BUILDERS, RepositoryRole, SOURCE, Setup};

const CLUSTER: &str = "version = 1\nmode = \"enforce\"\nnode = \"enforce\"\n";

pub struct Project<'a> {
    pub fixtures: &'a Fixtures,
    pub host: String,
    pub addresses: Addresses,
    pub log: RekorV2,
    pub witness: Witness,
    folder: TempDir,
}

impl<'a> Project<'a> {
    pub fn new(fixtures: &'a Fixtures, host: String, policy: &Policy) -> Self {
        let (log, witness) = (RekorV2::start(), Witness::start("witness.test"));
        let project = Self {
            fixtures,
            host,
            addresses: Addresses::default(),
            log,
            witness,
            folder: tempfile::tempdir().unwrap(),
        };
        fixtures.tsa.clear_requests();
        project.write("trusted_root.json", &trusted_root(&[&project.log], &[&fixtures.tsa]).to_string());
        project.write("cluster.toml", CLUSTER);
        project.write_policy(policy);
        if policy.setup.has_release_log {
            project.create_release_log();
        }
        project
    }

    fn create_release_log(&self) {
        let arguments = ["anchor", "key", &self.repository(RepositoryRole::Origin), "releases.key"];
        let line = ProgramOutput::from_command(self.fixtures.command(self.folder.path()).args(arguments))
            .exits(0)
            .stdout;
        self.witness.add_log(line.strip_prefix("log ").unwrap().trim());
        // With cosignatures from an hour ago, tags must follow a new release at once.
        self.witness.set_time(Some(jiff::Timestamp::now().as_second().unsigned_abs() - 3_600));
        let (key, url) = (self.witness.key(), self.witness.url());
        self.write("releases.tlog", &format!("{line}witness one {key} {url}\nquorum one\n"));
    }

    pub fn repository(&self, place: RepositoryRole) -> String {
        format!("{}/{}", self.host, self.addresses.path(place))
    }

    pub fn reference(&self, place: RepositoryRole, tag: &str) -> String {
        format!("{}:{tag}", self.repository(place))
    }

    pub fn write(&self, name: &str, text: &str) {
        fs::write(self.folder.path().join(name), text).unwrap();
    }

    /// A command of the program under test, with the settings of this project.
    pub fn command(&self, arguments: &[String]) -> Command {
        let mut command = self.fixtures.command(self.folder.path());
        command.args(arguments).envs([
            ("QUORATE_POLICY", "quorate.toml"),
            ("QUORATE_TRUSTED_ROOT", "trusted_root.json"),
            ("QUORATE_REKOR_URL", &self.log.url()),
            ("QUORATE_TSA_URL", &self.fixtures.tsa.url()),
            ("QUORATE_CREDS_ENV", &format!("{}={LOGIN_VARIABLE}", self.host)),
        ]);
        command
    }

    /// The folder of an empty git repository whose `origin` is `source.bundle`.
    pub fn link_to_git_bundle(&self) -> PathBuf {
        let folder = self.folder.path();
        if !folder.join("scheduled").exists() {
            run_git(folder, &["init", "--quiet", "scheduled"]);
            run_git(&folder.join("scheduled"), &["remote", "add", "origin", "source.bundle"]);
        }
        folder.join("scheduled/.git")
    }

    /// Pushes the policy to a git remote, and returns the folder of a checkout. That checkout only has the key of the log.
    pub fn push_policy(&self) -> PathBuf {
        let folder = self.folder.path();
        let (forge, job) = (folder.join("forge"), folder.join("job"));
        if !forge.exists() {
            run_git(folder, &["init", "--quiet", "forge"]);
            run_git(folder, &["clone", "--quiet", "forge", "job"]);
        }

        let files = ["quorate.toml", "trusted_root.json", "releases.tlog"].map(|name| (name, &forge));
        for (name, destination) in files.into_iter().chain([("releases.key", &job)]) {
            if folder.join(name).exists() {
                fs::copy(folder.join(name), destination.join(name)).unwrap();
            }
        }
        run_git(&forge, &["add", "--all"]);
        run_git(&forge, &["commit", "--quiet", "--allow-empty", "--message=policy"]);
        job
    }

    pub fn write_policy(&self, policy: &Policy) {
        let mut text = "version = 1\n".to_owned();
        for place in RepositoryRole::ALL {
            self.write_image_rule(&mut text, place, policy).unwrap();
        }
        self.write_signers(&mut text, policy).unwrap();
        self.write("quorate.toml", &text);
    }

    fn write_image_rule(
        &self,
        text: &mut String,
        place: RepositoryRole,
        policy: &Policy,
    ) -> std::fmt::Result {
        let Setup { tag_rules, quorum, platforms, required_platforms, has_second_name, .. } = policy.setup;
        let platforms: Vec<String> =
            platforms.iter().map(|(architecture, _)| format!("linux/{architecture}")).collect();
        writeln!(text, "[[image]]\nrepository = {:?}", self.repository(place))?;
        let (required, optional) = platforms.split_at(required_platforms.min(platforms.len()));
        writeln!(text, "platforms = {required:?}\noptional = {optional:?}")?;
        if tag_rules == TagRules::Environments {
            writeln!(text, "environments = {{ staging = 1, production = {quorum} }}")?;
        } else {
            writeln!(text, "quorum = {quorum}")?;
        }
        if policy.first_commit.0 > 0 {
            writeln!(text, "min_sequence = {}", policy.first_commit.sequence())?;
        }
        if has_second_name {
            writeln!(text, "names = {:?}", RepositoryRole::ALL.map(|place| self.repository(place)))?;
        } else if place == RepositoryRole::Mirror {
            writeln!(text, "names = [{:?}]", self.repository(RepositoryRole::Origin))?;
        }
        if policy.source != SOURCE || tag_rules.is_written_by_init() {
            let sources = BTreeSet::from([SOURCE, policy.source].map(|source| format!("git+{source}")));
            writeln!(text, "sources = {:?}", Vec::from_iter(sources))?;
        }
        for line in self.fixtures.list_generated_lines(tag_rules).filter(|line| !line.starts_with("sources"))
        {
            writeln!(text, "{line}")?;
        }
        for (name, rule, refs) in list_tag_rules(tag_rules) {
            writeln!(text, "[[image.tag]]\nname = {name:?}\nrule = {rule:?}")?;
            refs.iter().try_for_each(|refs| writeln!(text, "refs = [{refs:?}]"))?;
            if name == "staging" {
                writeln!(text, "environment = {name:?}")?;
            }
        }
        for withdrawal in &policy.withdrawals {
            writeln!(text, "[[image.withdrawn]]\nconfigs = {:?}\nreason = \"a test\"", withdrawal.configs)?;
            withdrawal.commit.iter().try_for_each(|commit| writeln!(text, "commit = {:?}", commit.hash()))?;
        }
        Ok(())
    }

    fn write_signers(&self, text: &mut String, policy: &Policy) -> std::fmt::Result {
        for builder in BUILDERS.into_iter().filter(|builder| policy.unlisted != Some(builder)) {
            let key = fs::read_to_string(self.fixtures.path(&format!("{builder}.key.pub"))).unwrap();
            writeln!(text, "[[builder]]\nname = {builder:?}\noperator = {builder:?}\nkey = {key:?}")?;
            if policy.revoked.contains(builder) {
                writeln!(text, "revoked = \"compromised\"")?;
            }
        }
        for statement in &policy.waived {
            writeln!(
                text,
                "[[waive]]\nstatement = {statement:?}\nreason = \"a test\"\nuntil = 2200-01-01T00:00:00Z"
            )?;
        }
        if !policy.setup.needs_transparency {
            writeln!(text, "[trust.default]\ntransparency = \"none\"")?;
        }
        if policy.setup.has_release_log {
            writeln!(text, "[[anchor]]\nlog = \"releases.tlog\"\nmax_age = \"7d\"")?;
        }
        Ok(())
    }
}

/// The fields `name`, `rule` and `refs` of each `[[image.tag]]`.
fn list_tag_rules(rules: TagRules) -> Vec<(&'static str, &'static str, Option<&'static str>)> {
    let versions =
        [("{version}", "immutable", None), ("{major}.{minor}", "newest", None), ("{major}", "newest", None)];
    let others: &[_] = match rules {
        TagRules::Environments => &[("latest", "newest", None), ("staging", "forward", None)],
        TagRules::OnlyGitTags => &[("latest", "newest", Some("refs/tags/v*")), ("stable-*", "forward", None)],
        TagRules::WithEdge => &[("latest", "newest", None), ("edge", "forward", Some("refs/heads/main"))],
        _ => return Vec::new(),
    };
    [&versions, others].concat()
}
