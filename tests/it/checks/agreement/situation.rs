//! Plays the steps of a row. `table.toml` explains them.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use quorate_bed::{Fault, Witness};
use quorate_support::waiting::wait_for_expiry;
use quorate_support::{Release, TestEnv, commit_at};
use serde_json::Value;

use crate::checks::witnessed_log::require_release_log;

const VERSION_RULES: &str = "tag = [{ name = '{version}', rule = 'immutable' }, \
                             { name = '{major}.{minor}', rule = 'newest' }, { name = 'latest', rule = 'newest' }]";

pub(super) struct Situation {
    pub(super) env: TestEnv,
    /// The repository below `acme/` that the commands judge.
    pub(super) repository: String,
    /// The commit of each git ref. Git confirms whatever a vote states, so that only the votes stop `publish`.
    pub(super) git_refs: BTreeMap<String, String>,
    pub(super) witness: Option<Witness>,
    candidates: BTreeMap<String, Release>,
}

impl Situation {
    pub(super) fn start() -> Self {
        Self {
            env: TestEnv::start().with_one_platform(),
            repository: "app".to_owned(),
            git_refs: BTreeMap::from([(expand_ref("main"), commit_at("0"))]),
            witness: None,
            candidates: BTreeMap::new(),
        }
    }

    pub(super) fn play(&mut self, step: &str) {
        let env = &self.env;
        let step = step.replace("APP", &env.repository()).replace("COMMIT", &commit_at("1"));
        let words: Vec<&str> = step.split(' ').collect();
        match words[..] {
            ["vote", number, builder, git_ref] => self.vote(number, number, &[builder], git_ref),
            ["variant", number, target] => {
                let variant = env.assemble_commit(number);
                env.attest_platforms(&variant, "github", &["--target", target]).exits(0);
                self.candidates.insert(number.to_owned(), variant);
            }
            ["approve", number, git_ref] => self.vote(number, number, &["github", "garnix"], git_ref),
            ["approve", number, git_ref, "as", commit] => {
                self.vote(number, commit, &["github", "garnix"], git_ref);
            }
            ["dissent", number, builder, git_ref] => {
                env.dissent(&self.candidates[number], builder, &expand_ref(git_ref), number);
            }
            ["tag", number, ref tags @ ..] => {
                for tag in tags {
                    env.move_tag_by_hand(tag, &self.candidates[number].digest);
                }
            }
            ["subject", tag, number] => self.add_subject(tag, number),
            ["version-rules"] => env.add_rules(VERSION_RULES),
            ["rule", ref line @ ..] => env.add_rules(&line.join(" ")),
            ["builder", name, ref line @ ..] => env.add_builder_fields(name, &line.join(" ")),
            ["edit", ref change @ ..] => {
                let change = change.join(" ");
                let (from, to) = change.split_once(" => ").unwrap();
                env.edit_policy(from, to);
            }
            ["withdraw", number] => env.withdraw(&self.candidates[number]),
            ["waive", number, builder] => self.waive(number, builder),
            ["wait"] => wait_for_expiry("the votes", SystemTime::now() + Duration::from_secs(2)),
            ["log"] => self.witness = Some(require_release_log(env)),
            ["deny", path] => env.bed.registry.add_fault(Fault::status(403).path(path)),
            ["judge", repository] => {
                env.write_policy(self.move_policy(&env.read_policy(), repository));
                repository.clone_into(&mut self.repository);
            }
            ["run", ref arguments @ ..] => drop(env.quorate(arguments).exits(0)),
            ["try", ref arguments @ ..] => assert!(matches!(env.quorate(arguments).code, 0 | 1), "{step}"),
            _ => panic!("unknown step: {step}"),
        }
    }

    pub(super) fn full_name(&self, repository: &str) -> String {
        format!("{}/acme/{repository}", self.env.host())
    }

    /// The same rules for a copy in another repository.
    pub(super) fn move_policy(&self, policy: &str, repository: &str) -> String {
        let mut names = vec![self.full_name("app"), self.full_name(&self.repository)];
        names.dedup();
        let moved = format!("repository = '{}'\nnames = {names:?}\n", self.full_name(repository));

        let lines = policy.split_inclusive('\n').filter(|line| !line.starts_with("names ="));
        lines.map(|line| if line.starts_with("repository =") { moved.as_str() } else { line }).collect()
    }

    fn vote(&mut self, number: &str, commit: &str, builders: &[&str], git_ref: &str) {
        let env = &self.env;
        let candidate =
            self.candidates.entry(number.to_owned()).or_insert_with(|| env.assemble_commit(number));
        for builder in builders {
            env.vote(candidate, builder, &expand_ref(git_ref), commit);
        }
        self.git_refs.insert(expand_ref(git_ref), commit_at(commit));
    }

    fn waive(&self, number: &str, builder: &str) {
        let report = self.env.quorate(&["verify", &self.candidates[number].reference, "-o", "json"]).json();
        let mut cells = report["platforms"][0]["cells"].as_array().unwrap().iter();
        let statement = &cells.find(|cell| cell["builder"] == builder).unwrap()["statements"][0];
        self.env.append_to_policy(&format!(
            "[[waive]]\nstatement = {statement}\nreason = 'a disk'\nuntil = 2100-01-01T00:00:00Z\n"
        ));
    }

    fn add_subject(&self, tag: &str, number: &str) {
        let read = |name: &str| serde_json::from_slice::<Value>(&self.env.read_manifest(name)).unwrap();
        let mut index = read(tag);
        index["subject"] = read(&self.candidates[number].digest)["manifests"][0].take();
        self.env.put_index(tag, index.to_string().as_bytes());
    }
}

fn expand_ref(name: &str) -> String {
    format!("refs/{}/{name}", if name.starts_with('v') { "tags" } else { "heads" })
}
