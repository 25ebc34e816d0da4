//! Follows the runbooks through the life of one project, so that each runbook meets what the earlier ones have left behind.
//!
//! The maintainer, the CI (`github`) and the builder `garnix` each have a machine with a clone. They share only the forge and the
//! registry. During a runbook, this test takes no step that the page or a report does not name: if one is missing, correct the page.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

use quorate_support::ProgramOutput;

use super::pages::{CHANGE_POLICY, DISSENT, ROLLBACK, blocks, chapter, read, split_before};
use super::reader::Reader;

const MAINTAINER: &str = "maintainer";
const CI: &str = "github";
const BUILDER: &str = "garnix";

#[test]
fn each_runbook_works_twice_for_two_people() {
    let mut project = Project::start();
    project.release("1.0.0");

    project.waive_dissent("1.1.0", |project| project.vote_again("1.1.0", "git-v1.1.0"));
    project.assert_clean("1.1.0");

    project.roll_back("1.2.0", "1.1.0");
    project.assert_clean("1.1.0");

    project.revoke_key(BUILDER, "garnix-2");
    project.vote_again("1.1.0", "1.1.0");
    project.vote_again("1.0.0", "1.0.0");
    project.vote_as_stated("1.2.0");
    project.assert_clean("1.1.0");

    project.release("1.3.0");
    project.waive_dissent("1.6.0", |project| {
        project.vote_again("1.6.0", "git-v1.6.0");
    });
    project.assert_clean("1.6.0");

    project.roll_back("1.7.0", "1.6.0");
    project.assert_clean("1.6.0");

    project.revoke_key(BUILDER, "garnix-3");
    for version in ["1.6.0", "1.3.0", "1.1.0", "1.0.0"] {
        project.vote_again(version, version);
    }
    project.vote_as_stated("1.7.0");
    project.vote_as_stated("1.2.0");
    project.assert_clean("1.6.0");

    // The CI votes again by repeating its jobs. Only the default branch has its new key.
    project.revoke_key(CI, "github-2");
    for version in project.releases.clone().into_keys() {
        assert!(!project.run_ci_job(version).stderr.contains("signer-unknown"), "{version}");
        project.record_new_vote(version);
    }
    project.assert_clean("1.6.0");
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ReleaseState {
    Approved,
    Withdrawn,
    LacksRevokedVote,
}

struct Project {
    reader: Reader,
    /// Contains the home folder of each machine.
    machines: PathBuf,
    /// The current key of each builder, as its file name without `.key`.
    keys: BTreeMap<&'static str, &'static str>,
    /// The result that `verify` must give for each version.
    releases: BTreeMap<&'static str, ReleaseState>,
}

/// The machines, and the days on which nothing goes wrong.
impl Project {
    /// A project from `init` that requires the votes of both builders.
    fn start() -> Self {
        let mut reader = Reader::start();
        reader.create_forge();
        reader.prepare(
            "for machine in maintainer github garnix; do
                git clone https://github.com/acme/app ../$machine/app
                cp ../.gitconfig ../$machine
            done",
        );
        let root = reader.folder.join("trusted_root.json").display().to_string();
        reader.export(&[("QUORATE_TRUSTED_ROOT", &root)]);

        let machines = reader.folder.parent().unwrap().to_owned();
        let keys = [(CI, CI), (BUILDER, BUILDER)].into();
        let mut project = Self { reader, machines, keys, releases: BTreeMap::new() };
        for builder in [CI, BUILDER] {
            project.enter(builder).prepare(&format!("quorate key generate ../{builder}.key"));
            project.send_public_key(builder);
        }

        let maintainer = project.enter(MAINTAINER);
        maintainer.write("Dockerfile", "FROM scratch");
        maintainer.write(".gitignore", "result-*\nrebuild-*");
        maintainer.prepare(
            "quorate init --offline --image ghcr.io/acme/app --pieces copies --public-key ../github.key.pub
            quorate policy add-builder garnix --operator Garnix --public-key ../garnix.key.pub
            git add --all",
        );
        project.edit_policy("quorum = 1", "quorum = 2");
        project
    }

    /// Continues in the clone on this machine.
    fn enter(&mut self, machine: &str) -> &mut Reader {
        let home = self.machines.join(machine);
        self.reader.export(&[("HOME", home.to_str().unwrap())]);
        self.reader.folder = home.join("app");
        &mut self.reader
    }

    fn send_public_key(&self, builder: &str) {
        let file = format!("{}.key.pub", self.keys[builder]);
        let destination = self.machines.join(MAINTAINER).join(&file);
        fs::copy(self.machines.join(builder).join(&file), destination).unwrap();
    }

    fn edit_policy(&mut self, old: &str, new: &str) {
        let maintainer = self.enter(MAINTAINER);
        let policy = maintainer.read("quorate.toml");
        assert!(policy.contains(old), "`{old}` is not in:\n{policy}");
        maintainer.write("quorate.toml", policy.replace(old, new).trim_end());
    }

    fn release(&mut self, version: &'static str) {
        self.add_candidate(version);
        self.enter(BUILDER).prepare(&format!("git fetch\ngit checkout v{version}"));
        self.reader.build("result", version);
        self.vote(BUILDER, version);
        self.enter(MAINTAINER).prepare(&format!("quorate promote ghcr.io/acme/app:git-v{version}"));
        self.releases.insert(version, ReleaseState::Approved);
    }

    fn add_candidate(&mut self, version: &str) {
        self.enter(MAINTAINER).tag_commit(version);
        self.run_ci_job(version);
    }

    /// Returns the output of the job's `attest`.
    fn run_ci_job(&mut self, version: &str) -> ProgramOutput {
        let job = self.enter(CI);
        job.prepare(&format!("git fetch\ngit checkout v{version}"));
        job.push_results(&format!("git-v{version}"), version);
        job.prepare(&format!("quorate assemble ghcr.io/acme/app:git-v{version}"));
        self.vote(CI, version)
    }

    fn vote(&mut self, builder: &str, version: &str) -> ProgramOutput {
        let attest = format!(
            "quorate attest ghcr.io/acme/app:git-v{version} --builder {builder} --key ../{}.key --target app \\
                --result result-x86_64-linux --result result-aarch64-linux",
            self.keys[builder]
        );
        self.enter(builder).run_in_shell(&attest).exits(0)
    }
}

/// The runbooks.
impl Project {
    /// Follows a text on the machine of the person that it has last named in bold.
    fn follow(&mut self, text: &str, builder: &str) {
        let mut commands = 0;
        for paragraph in text.split("\n\n") {
            if paragraph.contains("**The maintainer**") {
                self.enter(MAINTAINER);
            } else if paragraph.contains("**The builder's owner**") {
                self.enter(builder);
            }
            commands += self.reader.follow(paragraph);
        }
        assert_eq!(commands, text.matches("\n$ ").count(), "{text}");
    }

    /// Follows a text that changes the policy by hand. Returns the output of the preview, which the manual requires after each edit.
    fn follow_with_preview(&mut self, text: &str, builder: &str) -> ProgramOutput {
        let (edit, push) = split_before(text, "Push the policy");
        self.follow(edit, builder);
        let preview = self.reader.run_in_shell(&blocks(&read(CHANGE_POLICY), "sh")[0]);
        self.follow(push, builder);
        preview
    }

    /// Follows a text whose command edits the policy, and merges the change. Returns the output of the same preview.
    fn follow_and_merge(&mut self, text: &str, builder: &str) -> ProgramOutput {
        self.follow(text, builder);
        let preview = self.enter(MAINTAINER).run_in_shell(&blocks(&read(CHANGE_POLICY), "sh")[0]);
        self.reader.merge_policy();
        preview
    }

    fn waive_dissent(&mut self, version: &'static str, vote: impl FnOnce(&mut Self)) {
        self.add_candidate(version);
        self.enter(BUILDER).build("rebuild", "hullo");

        let key = format!("{}.key", self.keys[BUILDER]);
        let names = [("1.4.2", version), ("basement.key", &key), ("basement", BUILDER), ("8ec5a17af827", "")];
        let read_chapter = |heading| replace_names(&chapter(DISSENT, heading), &names);
        self.follow(&read_chapter("Sign a dissent"), BUILDER);
        self.follow(&read_chapter("Show the difference"), BUILDER);

        let steps = self.reader.copy_printed_waiver(&read_chapter("Waive a mistaken dissent"));
        let (waiver, release) = split_before(&steps, "[votes again]");
        self.follow_with_preview(waiver, BUILDER).exits(0);
        vote(self);
        self.follow(release, BUILDER);
        self.releases.insert(version, ReleaseState::Approved);
    }

    fn roll_back(&mut self, broken: &'static str, good: &str) {
        self.release(broken);

        let (good_line, _) = good.rsplit_once('.').unwrap();
        let names = [("1.5.0", broken), ("1.4.3", good), ("1.4", good_line)];
        self.follow_and_merge(&replace_names(&read(ROLLBACK), &names), BUILDER).exits(1);
        self.releases.insert(broken, ReleaseState::Withdrawn);
    }

    fn revoke_key(&mut self, builder: &'static str, new_key: &'static str) {
        self.keys.insert(builder, new_key).unwrap();
        let names = [("garnix-2", new_key), ("garnix --", &format!("{builder} --"))];
        let steps = replace_names(&chapter(CHANGE_POLICY, "Revoke a stolen key"), &names);
        let (steps, _) = split_before(&steps, "### Vote again");
        let (revocation, steps) = split_before(steps, "### Add the new key");
        let (generation, steps) = split_before(steps, "**The maintainer**");

        // The stolen key stops counting before a new key exists.
        self.follow_and_merge(revocation, builder).exits(1);
        for state in self.releases.values_mut().filter(|state| **state == ReleaseState::Approved) {
            *state = ReleaseState::LacksRevokedVote;
        }
        self.assert_verdicts();

        self.follow(generation, builder);
        self.send_public_key(builder);
        self.follow_and_merge(steps, builder).exits(0);
        self.assert_verdicts();
    }

    fn vote_again(&mut self, version: &str, image_tag: &str) {
        let (checkout, vote) = self.read_steps_of_vote(version, image_tag);
        self.follow(&checkout, BUILDER);

        // The page's last check must not count a stolen key, although the policy of the git tag does.
        let check = vote.lines().rev().find_map(|line| line.strip_prefix("$ ")).unwrap();
        self.reader.run_in_shell(check).exits(1);

        self.reader.build("result", version);
        self.follow(&vote, BUILDER);
        self.record_new_vote(version);
    }

    /// The maintainer asks `status` which release needs a vote, and passes its git tag to the builder's owner.
    fn vote_as_stated(&mut self, version: &str) {
        let report = self.enter(MAINTAINER).run_in_shell("quorate status").stdout;
        let words = report.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(words.contains(&format!("needed for git ref refs/tags/v{version},")), "{report}");
        assert!(!words.contains("quorate attest"), "{report}");

        let (checkout, vote) = self.read_steps_of_vote(version, version);
        self.follow(&checkout, BUILDER);
        self.reader.build("result", version);
        // The release is withdrawn, so the page's last check would refuse it.
        self.follow(&format!("{}```\n", split_before(&vote, "$ quorate verify").0), BUILDER);
        self.record_new_vote(version);
    }

    /// The section "Vote again", before and after the build.
    fn read_steps_of_vote(&self, version: &str, image_tag: &str) -> (String, String) {
        let names =
            [("garnix-2", self.keys[BUILDER]), (":1.4.2", &format!(":{image_tag}")), ("1.4.2", version)];
        let steps = replace_names(&chapter(CHANGE_POLICY, "Revoke a stolen key"), &names);
        let (checkout, vote) = split_before(split_before(&steps, "### Vote again").1, "Build it");
        (checkout.to_owned(), vote.to_owned())
    }
}

/// The expected results.
impl Project {
    fn record_new_vote(&mut self, version: &str) {
        if let Some(state @ ReleaseState::LacksRevokedVote) = self.releases.get_mut(version) {
            *state = ReleaseState::Approved;
        }
    }

    #[track_caller]
    fn assert_clean(&mut self, latest: &str) {
        let status = self.enter(MAINTAINER).run_in_shell("quorate status").exits(0);
        let report = status.stdout + &status.stderr;
        assert!(["✗", "Next:", "warning"].iter().all(|mark| !report.contains(mark)), "{report}");

        let verified = self.reader.prepare("quorate verify ghcr.io/acme/app:latest --policy-ref origin/main");
        assert!(verified.contains(&format!("version {latest}")), "{verified}");
        self.assert_verdicts();
    }

    #[track_caller]
    fn assert_verdicts(&mut self) {
        // Users and Helm get only this file.
        self.enter(MAINTAINER).prepare("git show origin/main:quorate.toml > ../copy.toml");
        for (version, state) in &self.releases {
            let (code, text) = match state {
                ReleaseState::Approved => (0, "✓ approved"),
                ReleaseState::Withdrawn => (1, "withdrawn"),
                ReleaseState::LacksRevokedVote => (1, "key-compromised"),
            };
            for policy in ["--policy-ref origin/main", "--policy ../copy.toml"] {
                let verify = format!("quorate verify ghcr.io/acme/app:{version} {policy}");
                let report = self.reader.run_in_shell(&verify).exits(code).stdout;
                assert!(report.contains(text), "{version} is not {state:?} with {policy}:\n{report}");
            }
        }
    }
}

/// Replaces each name of a page with the project's own, in this order. An empty name leaves only the `…` of a shortened digest.
fn replace_names(text: &str, names: &[(&str, &str)]) -> String {
    names.iter().fold(text.to_owned(), |text, (shown, own)| text.replace(shown, own))
}
