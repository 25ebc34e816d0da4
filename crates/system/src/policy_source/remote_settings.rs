//! The settings with which git reaches a remote of the checkout: its address, logins, proxies and certificates.
//!
//! Both the names and the values can contain a token, so no message repeats them.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use quorate_types::error::Error;
use quorate_types::printed_command::quote_for_shell;
use quorate_types::text::to_printable_line;
use tokio::process::Command;

use super::checkout::CheckoutFolders;
use super::git_error::to_git_error;
use crate::git;

/// The beginnings of the names that apply to each remote.
const CONNECTION_SETTINGS: [&str; 8] =
    ["core.askpass", "core.gitproxy", "core.sshcommand", "credential.", "http.", "protocol.", "ssh.", "url."];
/// The ends of further names below `remote.NAME`.
const SETTINGS_OF_REMOTE: [&str; 3] = ["proxy", "proxyauthmethod", "uploadpack"];

/// Older versions cannot take their settings only from variables, so they would read the files of the checkout.
const OLDEST_GIT: (u32, u32) = (2, 32);

/// The settings of git in the checkout.
pub(super) struct GitSettings {
    /// Names and values, in their order.
    used: Vec<(String, String)>,
    /// The files in the checkout that have settings for the connection.
    ignored_files: BTreeSet<PathBuf>,
}

/// The settings for one remote, which they call `origin`.
pub(super) struct RemoteSettings {
    pub(super) url: String,
    others: Vec<(String, String)>,
    /// Files with further certificate authorities.
    pub(super) authority_files: Vec<PathBuf>,
    /// The files that were left out, because the checked-out commit can have written them.
    pub(super) ignored_files: BTreeSet<PathBuf>,
}

impl GitSettings {
    /// Leaves out the files in the checkout. Some projects include a committed `.gitconfig`, with which a release could choose
    /// the address, or a program for the login.
    pub(super) async fn read(checkout: &CheckoutFolders) -> Result<Self, Error> {
        let mut list = git::new_git_command(&["config", "--list", "--null", "--show-origin"]);
        let listing = git::read_offline(list.current_dir(&checkout.root)).await.map_err(to_git_error)?;

        let mut settings = Self { used: Vec::new(), ignored_files: BTreeSet::new() };
        let fields: Vec<&[u8]> = listing.split(|byte| *byte == 0).collect();
        for [origin, setting] in fields.as_chunks().0 {
            let Ok(setting) = std::str::from_utf8(setting) else { continue };
            let (name, value) = setting.split_once('\n').unwrap_or((setting, "true"));

            let file = origin.strip_prefix(b"file:").map(|file| checkout.root.join(OsStr::from_bytes(file)));
            match file.filter(|file| checkout.can_commit_write(file)) {
                None => settings.used.push((name.to_owned(), value.to_owned())),
                Some(file) => settings.ignored_files.extend(is_for_connection(name).then_some(file)),
            }
        }
        Ok(settings)
    }

    pub(super) fn list_remotes(&self) -> impl Iterator<Item = &str> {
        self.used.iter().filter_map(|(name, _)| name.strip_prefix("remote.")?.strip_suffix(".url"))
    }

    /// With several addresses, git fetches from the first.
    pub(super) fn find_address(&self, remote: &str) -> Option<&str> {
        let wanted = format!("remote.{remote}.url");
        self.used.iter().find(|(name, url)| *name == wanted && !url.is_empty()).map(|(_, url)| url.as_str())
    }

    /// The address after `url.BASE.insteadOf`. As in git, the first of the longest beginnings applies.
    pub(super) fn rewrite_address(&self, address: &str) -> String {
        let rewrites = self.used.iter().filter_map(|(name, start)| {
            Some((name.strip_prefix("url.")?.strip_suffix(".insteadof")?, address.strip_prefix(start)?))
        });
        let longest = rewrites.min_by_key(|(_, rest)| rest.len());
        longest.map_or_else(|| address.to_owned(), |(base, rest)| format!("{base}{rest}"))
    }

    /// `ca_file` is the file of `--ca-file`.
    pub(super) fn select_remote(
        &self,
        remote: &str,
        checkout: &CheckoutFolders,
        ca_file: Option<&Path>,
    ) -> Result<RemoteSettings, Error> {
        let prefix = format!("remote.{remote}.");
        let own = self.used.iter().filter_map(|(name, value)| Some((name.strip_prefix(&prefix)?, value)));
        let shown = to_printable_line(remote);

        // Without an address, git would take a folder with the name of the remote.
        let url = self.find_address(remote).ok_or_else(|| {
            Error::invalid_request(format!("the policy comes from the remote `{shown}`, which this checkout lacks"))
                .hint(format!(
                    "add it with `git remote add {} URL`, or name a branch of another remote with `--fetch-policy --policy-ref REMOTE/BRANCH`",
                    quote_for_shell(&shown)
                ))
        })?;
        let url = resolve_local_path(url, checkout).ok_or_else(|| {
            Error::invalid_request(format!("the remote `{shown}` is a folder inside the checkout")).hint(
                "a release must not bring its own policy, so give the remote the address of the project",
            )
        })?;

        // GitLab's runner only gives its authority to the git of its own container.
        let gitlab_authority = std::env::var_os("CI_SERVER_TLS_CA_FILE").filter(|file| !file.is_empty());
        let authorities = ca_file.into_iter().chain(gitlab_authority.as_deref().map(Path::new));
        let (checked_out, authority_files): (Vec<_>, Vec<_>) = authorities
            .map(|file| checkout.current.join(file))
            .partition(|file| checkout.can_commit_write(file));

        let shared = self.used.iter().filter(|(name, _)| is_for_connection(name));
        let own = own
            .filter(|(name, _)| SETTINGS_OF_REMOTE.contains(name))
            .map(|(name, value)| (format!("remote.origin.{name}"), value.clone()));
        Ok(RemoteSettings {
            url,
            others: shared.cloned().chain(own).collect(),
            authority_files,
            ignored_files: self.ignored_files.iter().cloned().chain(checked_out).collect(),
        })
    }
}

fn is_for_connection(name: &str) -> bool {
    CONNECTION_SETTINGS.iter().any(|start| name.starts_with(start))
}

/// Fails if git is too old for [`RemoteSettings::apply_to`].
pub(super) async fn check_git_version() -> Result<(), Error> {
    let line = git::read_offline_text(&["version"]).await.map_err(to_git_error)?;
    let mut numbers =
        line.trim_start_matches("git version ").split('.').map_while(|part| part.parse::<u32>().ok());
    match numbers.next().zip(numbers.next()) {
        Some((major, minor)) if (major, minor) < OLDEST_GIT => Err(Error::invalid_request(format!(
            "fetching the policy needs git {}.{} or later, and this is git {major}.{minor}",
            OLDEST_GIT.0, OLDEST_GIT.1
        ))
        .hint("install a newer git")),
        _ => Ok(()),
    }
}

/// Git's own rule: a colon before the first slash begins a host, as in `git@host:app`.
pub(super) fn has_host(address: &str) -> bool {
    address.split('/').next().is_some_and(|start| start.contains(':'))
}

/// The address, with a relative path made absolute. `None` for a path inside the checkout.
fn resolve_local_path(url: &str, checkout: &CheckoutFolders) -> Option<String> {
    if has_host(url) || url.starts_with('~') {
        return Some(url.to_owned());
    }

    let path = checkout.root.join(url);
    (!checkout.can_commit_write(&path)).then(|| path.to_string_lossy().into_owned())
}

impl RemoteSettings {
    pub(super) fn list_names(&self) -> impl Iterator<Item = &str> {
        self.others.iter().map(|(name, _)| name.as_str())
    }

    /// Whether a setting can name a file, such as a login or a program.
    pub(super) fn may_name_files(&self) -> bool {
        const ENDS: [&str; 5] = [".askpass", ".helper", ".sshcommand", ".sslcainfo", ".sslcert"];
        self.others.iter().any(|(name, _)| ENDS.iter().any(|end| name.ends_with(end)))
    }

    /// Passes the settings in variables, because other users of the machine can read arguments.
    pub(super) fn apply_to(&self, git: &mut Command) {
        let others = self.others.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        // Without a value for `core.askPass`, git would run `SSH_ASKPASS`.
        let settings: Vec<_> = [("core.askpass", "")]
            .into_iter()
            .chain(others)
            .chain([("remote.origin.url", self.url.as_str())])
            .collect();

        git.env("SSH_ASKPASS", "false").env("GIT_CONFIG_COUNT", settings.len().to_string());
        for (index, (name, value)) in settings.into_iter().enumerate() {
            git.env(format!("GIT_CONFIG_KEY_{index}"), name).env(format!("GIT_CONFIG_VALUE_{index}"), value);
        }
    }
}
