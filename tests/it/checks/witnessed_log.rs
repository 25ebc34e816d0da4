//! A release log with one witness.

use std::time::{SystemTime, UNIX_EPOCH};

use quorate_bed::Witness;
use quorate_support::TestEnv;

pub(super) const LOG_RULE: &str = "\n[[anchor]]\nlog = 'releases.tlog'\nmax_age = '7d'\n";

/// Creates a log with the key `log.key`, and adds it to the policy. The clock of the witness is an hour behind, so tags
/// get no time to follow a new entry.
pub(super) fn require_release_log(env: &TestEnv) -> Witness {
    let line = env.quorate(&["anchor", "key", &env.repository(), "log.key"]).exits(0).stdout;
    let witness = Witness::start("one.test");
    witness.add_log(line.strip_prefix("log ").unwrap().trim());
    witness.set_time(Some(SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs() - 3_600));

    env.write(
        "releases.tlog",
        format!("{line}witness one {} {}\nquorum one\n", witness.key(), witness.url()),
    );
    env.append_to_policy(LOG_RULE);
    witness
}
