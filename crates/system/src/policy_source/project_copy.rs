//! Whether `origin` is only a copy of the project. Its policy may then lack a withdrawal (invariant 9).

use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt as _;
use std::path::{Path, PathBuf};

use quorate_verify::attestation::remove_url_logins;
use quorate_verify::attestation::source::is_same_source;

use super::checkout::{CheckoutFolders, read_git_path};
use super::remote_settings::{GitSettings, has_host};
use crate::git::{self, GitFailure};

/// The most folders that are followed from a mirror to its project. Their remotes can form a circle.
const MAX_MIRRORS: usize = 8;

/// A sign that `origin` is a copy.
pub enum ProjectCopy {
    /// The policy's `sources` lists this other remote.
    ListedRemote(String),
    /// The clone has the remote `upstream`.
    Upstream,
    /// `origin` is this folder, which has a remote of its own.
    Mirror { folder: PathBuf, project: ProjectRemote },
}

/// How the clone can reach the project behind a mirror.
pub enum ProjectRemote {
    /// With this remote.
    Existing(String),
    /// With a new remote. The address has no login.
    Missing { unused_name: String, address: String },
    /// Not at all, because `insteadOf` leads the project's address to a folder.
    Redirected,
}

/// `origin` is the address that git gets, and `sources` are those of the policy.
pub(super) async fn find_project_copy(
    checkout: &CheckoutFolders,
    settings: &GitSettings,
    origin: &str,
    sources: &[&str],
) -> Result<Option<ProjectCopy>, GitFailure> {
    // The policy of a mirror may list it, and still be outdated.
    Ok(find_mirror(checkout, settings, origin).await?.or_else(|| find_fork(settings, sources)))
}

fn find_fork(settings: &GitSettings, sources: &[&str]) -> Option<ProjectCopy> {
    let is_listed = |remote: &&str| sources.iter().any(|source| has_address(settings, remote, source));
    if is_listed(&"origin") {
        return None;
    }

    let listed =
        settings.list_remotes().find(is_listed).map(|remote| ProjectCopy::ListedRemote(remote.to_owned()));
    listed.or_else(|| {
        settings.list_remotes().any(|remote| remote == "upstream").then_some(ProjectCopy::Upstream)
    })
}

/// `insteadOf` can expand an abbreviation, or lead to a proxy, so both forms of the remote's address count.
fn has_address(settings: &GitSettings, remote: &str, address: &str) -> bool {
    settings.find_address(remote).is_some_and(|own| {
        is_same_source(own, address) || is_same_source(&settings.rewrite_address(own), address)
    })
}

async fn find_mirror(
    checkout: &CheckoutFolders,
    settings: &GitSettings,
    origin: &str,
) -> Result<Option<ProjectCopy>, GitFailure> {
    let Some(folder) = to_folder(&settings.rewrite_address(origin)).await? else { return Ok(None) };
    let Some(mut address) = read_remote_of(&folder).await? else { return Ok(None) };

    // `git clone --bare . FOLDER` is the usual way to give a project its remote, and records where it came from.
    let own_source = to_folder(&address).await?.and_then(|source| source.canonicalize().ok());
    if own_source.is_some_and(|source| source == checkout.root || source == checkout.repository) {
        return Ok(None);
    }

    for _ in 0..MAX_MIRRORS {
        let Some(next) = to_folder(&address).await? else { break };
        // The project's own folder may be gone, or belong to another machine.
        let Ok(Some(further)) = read_remote_of(&next).await else { break };
        address = further;
    }
    Ok(Some(ProjectCopy::Mirror { folder, project: find_project_remote(settings, &address).await? }))
}

async fn find_project_remote(settings: &GitSettings, address: &str) -> Result<ProjectRemote, GitFailure> {
    let address = remove_url_logins(address);
    let is_redirected = async |address: &str| {
        let rewritten = settings.rewrite_address(address);
        Ok::<_, GitFailure>(rewritten != address && to_folder(&rewritten).await?.is_some())
    };

    for remote in settings
        .list_remotes()
        .filter(|remote| *remote != "origin" && has_address(settings, remote, &address))
    {
        if !is_redirected(settings.find_address(remote).unwrap_or_default()).await? {
            return Ok(ProjectRemote::Existing(remote.to_owned()));
        }
    }
    if is_redirected(&address).await? {
        return Ok(ProjectRemote::Redirected);
    }

    let mut unused_name = "project".to_owned();
    while settings.find_address(&unused_name).is_some() {
        unused_name.push_str("-new");
    }
    Ok(ProjectRemote::Missing { unused_name, address })
}

/// The folder that git reads for an address. `None` for a server.
async fn to_folder(address: &str) -> Result<Option<PathBuf>, GitFailure> {
    if let Some(rest) = address.strip_prefix("file://") {
        // Git ignores a host.
        let path = percent_encoding::percent_decode_str(rest).skip_while(|byte| *byte != b'/');
        return Ok(Some(OsString::from_vec(path.collect()).into()));
    }
    if address.starts_with('~') {
        let setting = format!("quorate.folder={address}");
        return read_git_path(&["-c", &setting, "config", "--type=path", "quorate.folder"]).await.map(Some);
    }
    Ok((!has_host(address)).then(|| address.into()))
}

/// The address of `origin`, or else of the first remote, of the repository in `folder`.
async fn read_remote_of(folder: &Path) -> Result<Option<String>, GitFailure> {
    let folder: PathBuf = folder.components().collect();
    let mut failure = GitFailure::other(format!("`{}` is no git repository", folder.display()));

    // Git tries these endings, in this order.
    for ending in ["/.git", "", ".git/.git", ".git"] {
        let mut repository = folder.clone().into_os_string();
        repository.push(ending);

        // With `--git-dir`, git also reads the repository of another user.
        let read = async |arguments: &[&str]| {
            git::read_offline(git::new_git_command(&["--git-dir"]).arg(&repository).args(arguments)).await
        };
        match read(&["rev-parse", "--git-dir"]).await {
            Ok(_) => {
                let listing = read(&["config", "--list", "--null", "--show-scope"]).await?;
                return Ok(select_remote_address(&String::from_utf8_lossy(&listing), &folder));
            }
            Err(answer) if answer.is_answer() => failure = answer,
            Err(unfinished) => return Err(unfinished),
        }
    }
    Err(failure)
}

fn select_remote_address(listing: &str, folder: &Path) -> Option<String> {
    let fields: Vec<&str> = listing.split('\0').collect();
    let own = fields.as_chunks().0.iter().filter(|[scope, _]| *scope == "local");
    let settings = own.filter_map(|[_, setting]| setting.split_once('\n'));
    let remotes = settings.filter(|(name, _)| name.strip_circumfix("remote.", ".url").is_some());
    let (_, address) = remotes.min_by_key(|(name, _)| *name != "remote.origin.url")?;

    let is_complete = has_host(address) || address.starts_with('~');
    Some(if is_complete { address.to_owned() } else { folder.join(address).to_string_lossy().into_owned() })
}
