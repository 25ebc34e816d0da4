//! A project with a release log and its witnesses.

use std::fmt::Write as _;
use std::time::{SystemTime, UNIX_EPOCH};

use quorate_bed::{RegistryOptions, Witness, image};
use quorate_support::{ProgramOutput, Release, TestEnv};
use serde_json::Value;

/// A test environment whose releases must be in a log that two of three witnesses have signed.
pub(super) struct ReleaseLogEnv {
    pub(super) env: TestEnv,
    pub(super) witnesses: [Witness; 3],
    pub(super) name: String,
}

impl ReleaseLogEnv {
    pub(super) fn start() -> Self {
        let env = TestEnv::new(RegistryOptions { tag_deletion: true, ..RegistryOptions::default() });
        let name = env.repository();
        let witnesses = ["one", "two", "three"].map(|name| Witness::start(&format!("{name}.test")));
        let log_env = Self { env, witnesses, name };
        // Witnesses sign with an earlier time, so that tags are checked against new releases at once.
        log_env.set_witness_clocks(Some(3_600));
        log_env.create_log("releases.key", &log_env.name);
        log_env.require_log("max_age = \"7d\"\n");
        log_env
    }

    /// Creates a log, and registers it with the witnesses.
    pub(super) fn create_log(&self, key: &str, name: &str) {
        let line = self.env.quorate(&["anchor", "key", name, key]).exits(0).stdout;
        let log = line.strip_prefix("log ").unwrap().trim();
        let mut file = line.clone();
        for (number, witness) in (1..).zip(&self.witnesses) {
            witness.add_log(log);
            writeln!(file, "witness w{number} {} {}", witness.key(), witness.url()).unwrap();
        }
        self.env.write("releases.tlog", file + "group two 2 w1 w2 w3\nquorum two\n");
    }

    /// Writes a policy that requires the log.
    pub(super) fn require_log(&self, more: &str) {
        let anchor = format!("\n[[anchor]]\nlog = \"releases.tlog\"\n{more}");
        self.env.write_policy(self.env.policy_text(2) + &anchor);
    }

    pub(super) fn promote(&self, release: &Release, more: &[&str]) -> ProgramOutput {
        let promote = ["promote", &release.reference, "--release-log-key", "releases.key"];
        self.env.quorate(&[&promote, more].concat())
    }

    pub(super) fn verify(&self, tag: &str) -> Value {
        self.env.quorate(&["verify", &self.env.reference(tag), "-o", "json"]).json()
    }

    /// Asserts that a tag is refused, and returns the reason code.
    pub(super) fn refusal_reason(&self, tag: &str) -> String {
        let found = self.verify(tag);
        assert_eq!(found["verdict"], "refused", "{found:#}");
        found["refusals"][0]["reason"].as_str().unwrap().to_owned()
    }

    /// Sets the clocks of the witnesses to so many seconds ago, or to the right time.
    pub(super) fn set_witness_clocks(&self, ago: Option<u64>) {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs();
        self.witnesses.iter().for_each(|witness| witness.set_time(ago.map(|ago| now - ago)));
    }

    /// The tag of the log, or of the content that is to be signed next.
    pub(super) fn log_tag(&self, what: &str) -> String {
        format!("{}.q-{what}", image::digest(self.name.as_bytes()).replace(':', "-"))
    }
}
