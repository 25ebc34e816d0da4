//! Requests to another git repository. They outlast a stalled connection, and only a terminal is asked for a password.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::process::Command;
use tokio::sync::Mutex;

use super::failure::{GitFailure, GitFailureKind};
use super::run::GitRun;
use crate::clock;
use crate::foreground::UserTerminal;
use crate::process::ProgramError;

/// The pause before each further attempt.
const RETRY_PAUSES: [Duration; 3] = [Duration::from_secs(1), Duration::from_secs(2), Duration::from_secs(4)];
/// A connection that is silent for so long gets another attempt, like that to a registry.
const STALLED_AFTER: Duration = Duration::from_secs(30);
/// They override `http.lowSpeedLimit` and `http.lowSpeedTime`.
const STALL_VARIABLES: [&str; 2] = ["GIT_HTTP_LOW_SPEED_LIMIT", "GIT_HTTP_LOW_SPEED_TIME"];

/// Parallel requests must not ask at the same time.
static TERMINAL_TURN: Mutex<()> = Mutex::const_new(());

/// The way to another repository.
pub struct GitRemote {
    /// For each request, with its further attempts.
    time_limit: Duration,
    /// `None` if the user has told git when to give up.
    stall_limit: Option<Duration>,
    may_prompt: bool,
    /// Whether a request has failed without a prompt.
    needs_prompt: AtomicBool,
}

impl GitRemote {
    /// `settings` has the names of the user's settings for git, in lower case.
    pub(crate) fn new<'a>(time_limit: Duration, mut settings: impl Iterator<Item = &'a str>) -> Self {
        let has_own_limit = settings.any(|name| name.starts_with("http.") && name.contains(".lowspeed"))
            || STALL_VARIABLES.iter().any(|name| std::env::var_os(name).is_some());
        Self {
            time_limit,
            stall_limit: (!has_own_limit).then_some(STALLED_AFTER),
            may_prompt: true,
            needs_prompt: AtomicBool::new(false),
        }
    }

    /// For requests that begin like `git`, a command without a subcommand.
    pub async fn with_settings_of(mut git: Command, time_limit: Duration) -> Self {
        // Broken settings also fail the first request, which then has the better message.
        let names = GitRun::offline(git.args(["config", "--list", "--name-only"])).read_text().await;
        Self::new(time_limit, names.unwrap_or_default().lines())
    }

    /// For an address that may not exist. A forge answers that with the question for a login.
    #[must_use]
    pub(super) fn without_prompt(self) -> Self {
        Self { may_prompt: false, ..self }
    }

    /// Runs `git ls-remote`. Git only notices a stall during a transfer over HTTP, and not in ssh or in the handshake of
    /// TLS. So the first attempt has a short time limit.
    pub async fn list_refs(&self, git: &mut Command) -> Result<String, GitFailure> {
        self.send_request(git, self.stall_limit).await
    }

    /// Runs a download, which may take long.
    pub async fn fetch(&self, git: &mut Command) -> Result<(), GitFailure> {
        self.send_request(git, None).await.map(drop)
    }

    async fn send_request(
        &self,
        git: &mut Command,
        mut first_limit: Option<Duration>,
    ) -> Result<String, GitFailure> {
        if let Some(limit) = self.stall_limit {
            git.envs(STALL_VARIABLES.into_iter().zip(["1".to_owned(), limit.as_secs().to_string()]));
        }

        let attempts = async {
            let mut has_stalled = false;
            loop {
                let result = self.attempt(git, first_limit.take()).await;
                match result.as_ref().map_err(GitFailure::kind) {
                    Err(GitFailureKind::Stalled | GitFailureKind::Timeout) if !has_stalled => {
                        has_stalled = true;
                    }
                    Err(GitFailureKind::Login) if self.begin_prompting() => {}
                    _ => return result,
                }
            }
        };
        let result = tokio::time::timeout(self.time_limit, Box::pin(attempts)).await;
        result.map_err(|_| ProgramError::Timeout(self.time_limit))?
    }

    async fn attempt(&self, git: &mut Command, time_limit: Option<Duration>) -> Result<String, GitFailure> {
        if self.needs_prompt.load(Ordering::Relaxed) {
            let _turn = TERMINAL_TURN.lock().await;
            if let Some(terminal) = UserTerminal::open().filter(UserTerminal::is_in_foreground) {
                return GitRun::on_terminal(git, terminal).read_text().await;
            }
        }

        match time_limit {
            Some(limit) => GitRun::new(git).with_time_limit(limit).read_text().await,
            None => GitRun::new(git).read_text().await,
        }
    }

    /// Returns whether a further attempt can ask, unlike the last one. Only then does git get the terminal, because a pager
    /// in the same pipe may need it.
    fn begin_prompting(&self) -> bool {
        self.may_prompt && UserTerminal::open().is_some() && !self.needs_prompt.swap(true, Ordering::Relaxed)
    }

    /// Repeats requests whose failure can pass by itself, within the time limit.
    pub(crate) async fn retry_outages<T, Attempt: Future<Output = Result<T, GitFailure>>>(
        &self,
        attempt: impl Fn() -> Attempt,
    ) -> Result<T, GitFailure> {
        let start = clock::monotonic_now();
        let mut result = attempt().await;

        for pause in RETRY_PAUSES {
            let time_left = self.time_limit.saturating_sub(clock::age_of(start) + pause);
            if !result.as_ref().is_err_and(GitFailure::can_pass) || time_left.is_zero() {
                break;
            }

            tokio::time::sleep(pause).await;
            // If the time is over, the earlier failure tells more than a timeout.
            result = tokio::time::timeout(time_left, attempt()).await.unwrap_or(result);
        }
        result
    }
}
