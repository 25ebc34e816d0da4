//! The steps from a command's options to its policy: select the source, find the file, read it, and check the doubts.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use quorate_clients::registry::Registry;
use quorate_system::files::{self, PolicyWithFiles};
use quorate_system::git::GitFailure;
use quorate_system::policy_source::{CheckoutFolders, FetchOptions, PolicySource, find_nearest_file};
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Repository};
use quorate_verify::policy::Policy;

use super::doubts;
use super::file::{print_policy_warnings, read_policy_file};
use super::missing;
use super::need::{DEFAULT_POLICY, DefaultPolicy, PolicyNeed, Reaction};
use super::source::SelectedSource;
use super::url::refuse_policy_url;
use crate::cli::option_files::format_path;
use crate::cli::session::CommandSession;
use crate::cli::timeouts;
use crate::ops::broken_policy::BrokenPolicy;

const WITHOUT_FETCH_HINT: &str = "the current policy is read from the remote. To work without the remote, name a commit with \
    only `--policy-ref`, or a file with only `--policy`";

/// The need of a command, and its options for the policy.
#[derive(Clone, Copy)]
pub(in crate::cli) struct PolicyRequest<'a> {
    pub(in crate::cli) need: PolicyNeed,
    /// The value of `--policy`.
    pub(in crate::cli) path: Option<&'a Path>,
    /// The value of `--policy-ref`.
    pub(in crate::cli) git_ref: Option<&'a str>,
    /// The value of `--fetch-policy`.
    pub(in crate::cli) fetch: bool,
    pub(in crate::cli) pinned_digest: Option<Digest>,
    /// The login to this repository begins during a fetch.
    pub(in crate::cli) early_login: Option<(&'a Registry, &'a Repository)>,
}

/// A policy with its source.
pub(in crate::cli) struct LoadedPolicy {
    pub(in crate::cli) files: PolicyWithFiles,
    /// From the current folder, on the disk or in the commit.
    pub(in crate::cli) path: PathBuf,
    pub(in crate::cli) source: Arc<SelectedSource>,
    /// Whether it is a file on the disk that no option has named.
    pub(in crate::cli) is_default_file: bool,
}

impl LoadedPolicy {
    pub(in crate::cli) fn policy(&self) -> &Policy {
        &self.files.policy
    }

    /// Tells the user which file applies, unless they have named it.
    pub(in crate::cli) fn note_default_file(&self, session: &CommandSession) {
        if self.is_default_file {
            session.print_note(&format!("using the policy `{}`", format_path(&self.path)));
        }
    }
}

impl<'a> PolicyRequest<'a> {
    /// The request of a command whose only option is `--policy`.
    pub(in crate::cli) fn new(need: PolicyNeed, path: Option<&'a Path>) -> Self {
        Self { need, path, git_ref: None, fetch: false, pinned_digest: None, early_login: None }
    }

    pub(in crate::cli) fn with_early_login(self, registry: &'a Registry, repository: &'a Repository) -> Self {
        Self { early_login: Some((registry, repository)), ..self }
    }

    pub(in crate::cli) fn is_named(&self) -> bool {
        self.path.is_some() || self.names_git()
    }

    /// Whether an option makes the policy come from a commit.
    pub(in crate::cli) fn names_git(&self) -> bool {
        self.git_ref.is_some() || self.fetch
    }

    /// The policy of a command that cannot run without one.
    pub(in crate::cli) async fn load(&self, session: &CommandSession) -> Result<LoadedPolicy, Error> {
        self.load_from(self.select_source(session).await?, session).await
    }

    /// Like [`Self::load`], for a source of [`Self::select_source`].
    pub(in crate::cli) async fn load_from(
        &self,
        source: Arc<SelectedSource>,
        session: &CommandSession,
    ) -> Result<LoadedPolicy, Error> {
        let Some(path) = self.find_path(&source).await? else {
            return Err(Box::pin(missing::to_missing_policy_error(self.need, &source.place, session)).await);
        };

        let loaded = Box::pin(self.read_and_check(source, path, session)).await?;
        loaded.note_default_file(session);
        Ok(loaded)
    }

    /// The policy that the branch of a fetched policy has by now.
    pub(in crate::cli) async fn reload(
        &self,
        earlier: &LoadedPolicy,
        session: &CommandSession,
    ) -> Result<LoadedPolicy, Error> {
        let source = match earlier.source.place.as_fetched() {
            Some(fetched) => {
                SelectedSource::new(PolicySource::Remote(Box::new(fetched.fetch_again().await?)))
            }
            None => earlier.source.clone(),
        };
        self.load_from(source, session).await
    }

    /// The policy of a command that can run without one. `tolerate` decides whether it also does so if the policy cannot be
    /// read. An option for git must work, because it is given for a waiver or a new key.
    pub(in crate::cli) async fn load_if_present(
        &self,
        tolerate: impl FnOnce(Error) -> Result<(), Error>,
        session: &CommandSession,
    ) -> Result<Option<LoadedPolicy>, Error> {
        let search = async {
            let source = self.select_source(session).await?;
            Ok(match self.find_path(&source).await? {
                Some(path) => Ok(Box::pin(self.read_and_check(source, path, session)).await?),
                None => Err(source),
            })
        };

        match search.await {
            Ok(Ok(loaded)) => Ok(Some(loaded)),
            Ok(Err(empty_source)) => {
                missing::refuse_unpushed_policy(&empty_source.place, session).map(|()| None)
            }
            Err(error) if self.names_git() => Err(error),
            Err(error) => tolerate(error).map(|()| None),
        }
    }

    /// Like [`Self::load_if_present`]. If a file that no option names does not load, the result has its text.
    pub(in crate::cli) async fn load_or_read_text(
        &self,
        session: &CommandSession,
    ) -> Result<Result<Option<LoadedPolicy>, BrokenPolicy>, Error> {
        let error = match self.load_if_present(Err, session).await {
            Err(error) if !self.is_named() => error,
            loaded => return loaded.map(Ok),
        };

        let path = self.find_path(SelectedSource::on_disk()).await?;
        let Some(Ok(bytes)) = path.as_deref().map(files::read_file) else { return Err(error) };
        Ok(Err(BrokenPolicy { text: String::from_utf8_lossy(&bytes).into_owned(), error }))
    }

    /// The policy of a service, which only reads the disk.
    pub(in crate::cli) fn load_file(&self, session: &CommandSession) -> Result<Policy, Error> {
        let path = self.path.ok_or_else(|| missing::to_unnamed_service_policy_error(session))?;
        let policy = read_policy_file(path, session)?.policy;
        self.check_pinned_digest(&policy, path).map(|()| policy)
    }

    /// The disk, a commit of the checkout, or a branch as its remote has it now. A run selects it once, because a branch can move.
    pub(in crate::cli) async fn select_source(
        &self,
        session: &CommandSession,
    ) -> Result<Arc<SelectedSource>, Error> {
        if let Some(path) = self.path {
            refuse_policy_url(path, &session.typed)?;
        }

        let place = match self.git_ref {
            Some(name) if name.trim().is_empty() => {
                return Err(Error::invalid_request("`--policy-ref` is empty").hint(
                    "name a branch such as `origin/main`, or remove the option and QUORATE_POLICY_REF",
                ));
            }
            _ if self.fetch => Box::pin(self.fetch_named_branch(session)).await?,
            Some(name) => Box::pin(PolicySource::resolve(name)).await?,
            None if self.uses_default_branch() => Box::pin(self.fetch_default_branch(session)).await?,
            None => PolicySource::Disk,
        };
        Ok(SelectedSource::new(place))
    }

    fn uses_default_branch(&self) -> bool {
        !self.is_named() && self.need.rules().default == DefaultPolicy::DefaultBranch
    }

    /// Whether a doubt about the source stops this run. The user ends such doubts by naming the branch, or a file on the disk.
    fn doubts_source(&self) -> bool {
        let is_chosen = self.git_ref.is_some() || self.path.is_some() && !self.fetch;
        !is_chosen && self.need.rules().doubtful_source == Reaction::Stop
    }

    async fn fetch_named_branch(&self, session: &CommandSession) -> Result<PolicySource, Error> {
        let checkout = CheckoutFolders::require("--fetch-policy").await?;
        self.check_folder(&checkout, session).await?;

        let start_login = || self.start_login();
        let fetched =
            PolicySource::fetch(checkout, self.git_ref, to_fetch_options(&start_login, session)).await;
        fetched.map_err(advise_past_failed_fetch)
    }

    async fn fetch_default_branch(&self, session: &CommandSession) -> Result<PolicySource, Error> {
        let advise = |error: Error| error.add_hint(WITHOUT_FETCH_HINT);
        let Some(checkout) = CheckoutFolders::find_readable().await.map_err(advise)? else {
            return Ok(PolicySource::Disk);
        };
        self.check_folder(&checkout, session).await?;

        let start_login = || self.start_login();
        PolicySource::fetch_if_cloned(checkout, to_fetch_options(&start_login, session)).await.map_err(advise)
    }

    /// This precedes the fetch, because the release has also chosen the remote of a submodule.
    async fn check_folder(&self, checkout: &CheckoutFolders, session: &CommandSession) -> Result<(), Error> {
        if !self.doubts_source() {
            return Ok(());
        }
        doubts::refuse_folder_detour(checkout, self.path.unwrap_or(Path::new(DEFAULT_POLICY)), session).await
    }

    fn start_login(&self) {
        // A login without a host must wait for the policy, which can add registries (invariant 26).
        if let Some((registry, repository)) =
            self.early_login.filter(|(registry, _)| !registry.has_login_without_host())
        {
            registry.start_login(repository);
        }
    }

    /// `None` if no option names a policy, and the default has none.
    async fn find_path(&self, source: &SelectedSource) -> Result<Option<PathBuf>, Error> {
        let default = Path::new(DEFAULT_POLICY);
        if self.is_named() {
            return Ok(Some(self.path.unwrap_or(default).to_owned()));
        }

        Ok(match self.need.rules().default {
            DefaultPolicy::DefaultBranch | DefaultPolicy::FolderFile => {
                source.place.has_file(default).await?.then(|| default.to_owned())
            }
            DefaultPolicy::NearestFile => find_nearest_file(DEFAULT_POLICY),
            DefaultPolicy::Nothing
            | DefaultPolicy::NeedsOption
            | DefaultPolicy::NeedsFile
            | DefaultPolicy::FromOption(_) => None,
        })
    }

    async fn read_and_check(
        &self,
        source: Arc<SelectedSource>,
        path: PathBuf,
        session: &CommandSession,
    ) -> Result<LoadedPolicy, Error> {
        let files = if source.is_commit() {
            Box::pin(self.read_from_commit(&source, &path, session)).await?
        } else {
            Box::pin(self.read_from_disk(&path, session)).await?
        };
        self.check_pinned_digest(&files.policy, &path)?;

        let is_default_file = !self.is_named() && !source.is_commit();
        Ok(LoadedPolicy { files, path, source, is_default_file })
    }

    async fn read_from_disk(&self, path: &Path, session: &CommandSession) -> Result<PolicyWithFiles, Error> {
        if self.doubts_source() {
            doubts::refuse_folder_in_job(session)?;
        }

        let read = read_policy_file(path, session)?;
        if self.need.rules().policy_of_git_tag == Reaction::Stop && self.pinned_digest.is_none() {
            doubts::refuse_policy_of_git_tag(path, session).await?;
        }
        Ok(read)
    }

    async fn read_from_commit(
        &self,
        source: &SelectedSource,
        path: &Path,
        session: &CommandSession,
    ) -> Result<PolicyWithFiles, Error> {
        if self.uses_default_branch() {
            session.typed.use_default_branch();
        }

        let is_fetched = source.place.as_fetched().is_some();
        let read = source.place.read_policy(path).await;
        let read = read.map_err(|error| if is_fetched { advise_past_failed_fetch(error) } else { error })?;

        self.check_commit(source, &[&read.policy], &list_paths(path, &read), session).await?;

        source.announce(&format!("the policy `{}`", path.display()), session).await?;
        print_policy_warnings(&read.policy, session);
        Ok(read)
    }

    /// Checks the doubts about a commit from which `policies` were read. `paths` are their files.
    pub(in crate::cli) async fn check_commit(
        &self,
        source: &SelectedSource,
        policies: &[&Policy],
        paths: &[PathBuf],
        session: &CommandSession,
    ) -> Result<(), Error> {
        if let Some(fetched) = source.place.as_fetched().filter(|_| self.doubts_source()) {
            Box::pin(doubts::refuse_copy_of_project(fetched, policies, session)).await?;
        }
        doubts::warn_of_later_upstream(&source.place, session).await;

        match self.need.rules().local_changes {
            Reaction::Stop if self.git_ref.is_none() => {
                Box::pin(doubts::refuse_local_changes(&source.place, paths)).await?;
            }
            Reaction::Compare if self.git_ref.is_none() => {}
            Reaction::Stop | Reaction::Compare | Reaction::Warn => {
                Box::pin(doubts::warn_of_local_changes(&source.place, paths, session)).await;
            }
            Reaction::Ignore => {}
        }
        Ok(())
    }

    /// The changed policies of the checkout that must approve a release too, each after a description of its change.
    pub(in crate::cli) async fn read_unmerged_policies(
        &self,
        loaded: &LoadedPolicy,
    ) -> Result<Vec<(String, Policy)>, Error> {
        if self.need.rules().local_changes != Reaction::Compare || self.git_ref.is_some() {
            return Ok(Vec::new());
        }
        doubts::read_changed_policies(
            &loaded.source.place,
            &loaded.path,
            &list_paths(&loaded.path, &loaded.files),
        )
        .await
    }

    pub(in crate::cli) fn check_pinned_digest(&self, policy: &Policy, path: &Path) -> Result<(), Error> {
        let Some(pinned) = self.pinned_digest.filter(|pinned| *pinned != policy.digest()) else {
            return Ok(());
        };
        Err(Error::invalid_request(format!(
            "the policy `{}` has the digest {}, not the pinned {pinned}",
            path.display(),
            policy.digest()
        ))
        .hint(
            "the policy or one of its key files has changed; check the change before you use the new digest",
        ))
    }
}

/// The file of a policy, and the files that it names.
fn list_paths(path: &Path, read: &PolicyWithFiles) -> Vec<PathBuf> {
    let named_files = read.named_files.keys().map(|name| path.with_file_name(name));
    [path.to_owned()].into_iter().chain(named_files).collect()
}

fn to_fetch_options<'a>(
    before_request: &'a (dyn Fn() + Sync),
    session: &'a CommandSession,
) -> FetchOptions<'a> {
    FetchOptions {
        time_limit: session.timeout_or(timeouts::CHECK_SECONDS),
        ca_file: session.options.ca_file.as_deref(),
        before_request,
    }
}

fn advise_past_failed_fetch(error: Error) -> Error {
    if error.find_cause::<GitFailure>().is_some() { error.add_hint(WITHOUT_FETCH_HINT) } else { error }
}
