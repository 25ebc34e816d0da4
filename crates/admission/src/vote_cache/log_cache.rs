//! The release logs that a cluster reads. The last log that was read serves while its registry cannot be read.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use quorate_clients::registry::Registry;
use quorate_judge::log_check::{ReleaseLogProblem, fetch_release_log};
use quorate_system::clock;
use quorate_system::sync::lock;
use quorate_types::error::Error;
use quorate_verify::policy::ReleaseLogRule;
use quorate_verify::release_log::ReleaseLog;

use super::registry_state::is_access_failure;
use crate::shared_read::SharedRead;

/// After an outage of its registry, the last log is used for this long without a read.
const LOG_RETRY_AFTER: Duration = Duration::from_secs(30);

#[derive(Default)]
struct CachedLog {
    log: Option<(Arc<ReleaseLog>, Instant)>,
    pending_read: Option<SharedRead<Arc<ReleaseLog>, ReleaseLogProblem>>,
    /// When its registry was last down, if it has not answered since.
    last_outage: Option<Instant>,
}

/// How old a log may be, and how long a request waits for it.
pub(crate) struct LogCacheLimits {
    pub(crate) max_age: Duration,
    pub(crate) max_age_in_outage: Duration,
    pub(crate) timeout: Duration,
    /// A request waits beyond `timeout`, until the read has taken this long.
    pub(crate) down_after: Duration,
}

/// The logs that one project has read, by their verifier keys. Another project may list the same key with other witnesses.
#[derive(Default)]
pub(crate) struct ReleaseLogCache(Mutex<HashMap<String, Arc<Mutex<CachedLog>>>>);

impl ReleaseLogCache {
    /// The log of a rule. An old copy is used only after an access failure: bad content may hide a release.
    pub(crate) async fn get_or_fetch(
        &self,
        registry: Registry,
        log_rule: &ReleaseLogRule,
        limits: LogCacheLimits,
    ) -> Result<Arc<ReleaseLog>, ReleaseLogProblem> {
        let cached = lock(&self.0).entry(log_rule.key().to_verifier_key()).or_default().clone();
        let (old_copy, read) = {
            let mut entry = lock(&cached);
            let old_copy = entry.log.clone().filter(|(_, at)| at.elapsed() < limits.max_age_in_outage);
            let is_down = entry.last_outage.is_some_and(|at| at.elapsed() < LOG_RETRY_AFTER);
            if let Some((log, at)) = &old_copy
                && (is_down || at.elapsed() < limits.max_age)
            {
                return Ok(log.clone());
            }

            let pending = entry.pending_read.clone().filter(SharedRead::is_pending);
            let read = pending.unwrap_or_else(|| start_log_read(registry, log_rule, cached.clone()));
            entry.pending_read = Some(read.clone());
            (old_copy.map(|(log, _)| log), read)
        };

        let timeout = limits.timeout.max(limits.down_after.saturating_sub(clock::age_of(read.start_time)));
        let problem = match read.wait_until(tokio::time::Instant::now() + timeout).await {
            Some(Ok(log)) => return Ok(log),
            Some(Err(unread)) => unread,
            None => {
                let why = format!("the log `{}` could not be read in time", log_rule.key());
                Arc::new(ReleaseLogProblem::Unavailable(
                    Error::outage(why).hint("the next request may find it read"),
                ))
            }
        };

        match (&*problem, old_copy) {
            (ReleaseLogProblem::Unavailable(error), Some(log)) if is_access_failure(error) => Ok(log),
            (ReleaseLogProblem::Unavailable(error), _) => Err(ReleaseLogProblem::Unavailable(error.clone())),
            (ReleaseLogProblem::Refused(refusal), _) => Err(ReleaseLogProblem::Refused(refusal.clone())),
        }
    }
}

/// Begins to read a log into the cache.
fn start_log_read(
    registry: Registry,
    log_rule: &ReleaseLogRule,
    cached: Arc<Mutex<CachedLog>>,
) -> SharedRead<Arc<ReleaseLog>, ReleaseLogProblem> {
    let log_rule = log_rule.clone();
    let task = async move {
        let found = fetch_release_log(&registry, &log_rule).await.map(Arc::new);

        let mut cached = lock(&cached);
        let is_outage = matches!(&found, Err(ReleaseLogProblem::Unavailable(error)) if error.is_outage());
        cached.last_outage = is_outage.then(Instant::now);

        let found = found.map(|log| match &cached.log {
            // A log never becomes shorter: the registry returned an old one.
            Some((before, _)) if !log.begins_with(before) => before.clone(),
            _ => {
                cached.log = Some((log.clone(), Instant::now()));
                log
            }
        });
        found.map_err(Arc::new)
    };

    SharedRead::start(task, || {
        ReleaseLogProblem::Unavailable(Error::undecided("reading the log was interrupted"))
    })
}

#[cfg(test)]
mod tests {
    use base64::Engine as _;
    use base64::engine::general_purpose::STANDARD;
    use quorate_bed::{Fault, FaultAction, RegistryOptions};
    use quorate_clients::registry::RegistryClientOptions;
    use quorate_types::oci::Digest;
    use quorate_verify::policy::Policy;

    use super::*;
    use crate::vote_cache::READ_TIMEOUT;

    /// A verifier key (C2SP signed-note) of this name.
    fn verifier_key(name: &str, kind: u8) -> String {
        // The base point of Ed25519 is a valid public key.
        let key = [&[kind, 0x58][..], &[0x66; 31]].concat();
        let hash = Digest::of(&[name.as_bytes(), b"\n", &key].concat()).to_hex();
        format!("{name}+{}+{}", &hash[..8], STANDARD.encode(key))
    }

    /// A policy with a log in this registry.
    fn policy_with_log(bed: &quorate_bed::Registry) -> Policy {
        let name = format!("{}/app", bed.host());
        let log = format!(
            "log {}\nwitness one {} http://{name}/\nquorum one\n",
            verifier_key(&name, 1),
            verifier_key("one.test", 4)
        );
        let builder = "[[builder]]\nname = \"a\"\noperator = \"a\"\nkey = \"a.pub\"\n";
        let public = quorate_clients::sigstore::signer::KeyPair::generate().unwrap().0.public().to_pem();
        let policy = format!(
            "version = 1\n[[image]]\nrepository = \"{name}\"\nplatforms = [\"linux/amd64\"]\nquorum = 1\n{builder}\
             [[anchor]]\nlog = \"log\"\nmax_age = \"7d\"\n"
        );
        let read = |file: &str| Ok(if file == "log" { log.clone() } else { public.clone() }.into_bytes());
        Policy::parse(&policy, read).unwrap()
    }

    fn cache_with_old_log(log_rule: &ReleaseLogRule) -> ReleaseLogCache {
        let logs = ReleaseLogCache::default();
        let known = CachedLog { log: Some((Arc::default(), Instant::now())), ..CachedLog::default() };
        lock(&logs.0).insert(log_rule.key().to_verifier_key(), Arc::new(Mutex::new(known)));
        logs
    }

    #[tokio::test]
    async fn a_short_request_gets_no_old_log_until_the_read_has_taken_long() {
        quorate_clients::install_crypto_providers().unwrap();
        let bed = quorate_bed::Registry::start(RegistryOptions::default());
        bed.add_fault(Fault::new(FaultAction::Hang));
        let policy = policy_with_log(&bed);
        let log_rule = &policy.release_logs()[0];
        let logs = cache_with_old_log(log_rule);
        let registry = Registry::new(RegistryClientOptions::default()).unwrap();

        let down_after = Duration::from_secs(600);
        let request = || {
            let max_age_in_outage = Duration::from_secs(3_600);
            let limits = LogCacheLimits {
                max_age: Duration::ZERO,
                max_age_in_outage,
                timeout: Duration::ZERO,
                down_after,
            };
            logs.get_or_fetch(registry.clone(), log_rule, limits)
        };
        assert!(tokio::time::timeout(Duration::from_millis(100), request()).await.is_err());

        clock::simulation::skip_time(down_after);
        assert!(request().await.is_ok());
    }

    #[tokio::test]
    async fn an_old_log_serves_only_while_its_registry_gives_no_access() {
        quorate_clients::install_crypto_providers().unwrap();
        let bed = quorate_bed::Registry::start(RegistryOptions::default());
        let policy = policy_with_log(&bed);
        let log_rule = &policy.release_logs()[0];
        let limits = || LogCacheLimits {
            max_age: Duration::ZERO,
            max_age_in_outage: Duration::from_secs(3_600),
            timeout: READ_TIMEOUT,
            down_after: Duration::ZERO,
        };
        let registry = Registry::new(RegistryClientOptions::default()).unwrap();
        for (fault, is_served) in [
            (Fault::status(503), true),
            (Fault::new(FaultAction::Reset), true),
            (Fault::proxy_not_found(), true),
            (Fault::new(FaultAction::Html), false),
            (Fault::status(403), true),
            (Fault::manifest_unknown(), false),
        ] {
            let logs = cache_with_old_log(log_rule);
            bed.add_fault(fault.clone());
            // The first answer has no influence on the second.
            for _ in 0..2 {
                let found = logs.get_or_fetch(registry.clone(), log_rule, limits()).await;
                assert_eq!(found.is_ok(), is_served, "{fault:?}");
            }
            bed.clear_faults();
        }
    }
}
