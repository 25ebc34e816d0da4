//! The settings with which git reaches a remote of the checkout: its address, logins, proxies and certificates.
//!
//! Both the names and the values can contain a token, so no message repeats them.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use quorate_types::error::Error;
use quorate_types::printed_command::quote_for_shell;
use quorate_types::text::to_printable_line;
use tokio::process::Command;

use super::commit_files::CheckoutFolders;
use super::git;

/// The beginnings of the names that apply to each remote.
const CONNECTION_SETTINGS: [&str; 7] =
    ["core.gitproxy", "core.sshcommand", "credential.", "http.", "protocol.", "ssh.", "url."];
/// The ends of further names below `remote.NAME`.
const SETTINGS_OF_REMOTE: [&str; 2] = ["proxy", "proxyauthmethod"];

/// The names and values of git's settings in the checkout, in their order.
pub(super) struct GitSettings(Vec<(String, String)>);

/// The settings for one remote, which they call `origin`.
pub(super) struct RemoteSettings {
    url: String,
    others: Vec<(String, String)>,
}

impl GitSettings {
    /// Leaves out the files in the checkout. Some projects include a committed `.gitconfig`, with which a release could choose
    /// the address, or a program for the login.
    pub(super) async fn read(checkout: &CheckoutFolders) -> Result<Self, String> {
        let mut list = git::new_git_command(&["config", "--list", "--null", "--show-origin"]);
        let listing = git::read_offline(list.current_dir(checkout.root())).await?;

        let is_checked_out = |origin: &[u8]| {
            let file = origin.strip_prefix(b"file:").map(|file| Path::new(OsStr::from_bytes(file)));
            file.is_some_and(|file| checkout.can_commit_write(&checkout.root().join(file)))
        };
        let fields: Vec<&[u8]> = listing.split(|byte| *byte == 0).collect();
        let settings = fields.chunks_exact(2).filter_map(|pair| {
            let [origin, setting] = pair else { return None };
            let setting = std::str::from_utf8(setting).ok().filter(|_| !is_checked_out(origin))?;
            let (name, value) = setting.split_once('\n').unwrap_or((setting, "true"));
            Some((name.to_owned(), value.to_owned()))
        });
        Ok(Self(settings.collect()))
    }

    pub(super) fn list_remotes(&self) -> impl Iterator<Item = &str> {
        self.0.iter().filter_map(|(name, _)| name.strip_prefix("remote.")?.strip_suffix(".url"))
    }

    pub(super) fn select_remote(
        &self,
        remote: &str,
        checkout: &CheckoutFolders,
    ) -> Result<RemoteSettings, Error> {
        let prefix = format!("remote.{remote}.");
        let own = self.0.iter().filter_map(|(name, value)| Some((name.strip_prefix(&prefix)?, value)));
        let shown = to_printable_line(remote);

        // Without an address, git would take a folder with the name of the remote. With several, it fetches from the first.
        let (_, url) = own.clone().find(|(name, url)| *name == "url" && !url.is_empty()).ok_or_else(|| {
            Error::invalid_request(format!("`--fetch-policy` needs the remote `{shown}`, which this checkout lacks"))
                .hint(format!(
                    "add it with `git remote add {} URL`, or name a branch of another remote with `--policy-ref`",
                    quote_for_shell(&shown)
                ))
        })?;
        let url = resolve_local_path(url, checkout).ok_or_else(|| {
            Error::invalid_request(format!("the remote `{shown}` is a folder inside the checkout")).hint(
                "a release must not bring its own policy, so give the remote the address of the project",
            )
        })?;

        let shared =
            self.0.iter().filter(|(name, _)| CONNECTION_SETTINGS.iter().any(|start| name.starts_with(start)));
        let own = own
            .filter(|(name, _)| SETTINGS_OF_REMOTE.contains(name))
            .map(|(name, value)| (format!("remote.origin.{name}"), value.clone()));
        Ok(RemoteSettings { url, others: shared.cloned().chain(own).collect() })
    }
}

/// The address, with a relative path made absolute. `None` for a path inside the checkout.
fn resolve_local_path(url: &str, checkout: &CheckoutFolders) -> Option<String> {
    // Git's own rule: a colon before the first slash begins a host, as in `git@host:app`.
    let has_host = url.split('/').next().is_some_and(|start| start.contains(':'));
    if has_host || url.starts_with('~') {
        return Some(url.to_owned());
    }

    let path = checkout.root().join(url);
    (!checkout.can_commit_write(&path)).then(|| path.to_string_lossy().into_owned())
}

impl RemoteSettings {
    pub(super) fn url(&self) -> &str {
        &self.url
    }

    /// Passes the settings in variables, because other users of the machine can read arguments.
    pub(super) fn apply_to(&self, git: &mut Command) {
        let others = self.others.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let settings: Vec<_> = others.chain([("remote.origin.url", self.url())]).collect();

        git.env("GIT_CONFIG_COUNT", settings.len().to_string());
        for (index, (name, value)) in settings.into_iter().enumerate() {
            git.env(format!("GIT_CONFIG_KEY_{index}"), name).env(format!("GIT_CONFIG_VALUE_{index}"), value);
        }
    }
}
