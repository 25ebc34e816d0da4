//! The files of the machine that Nix needs, in addition to those that each build can read.

use std::fs;
use std::path::{Component, Path, PathBuf};

use super::command::store_directory;
use crate::programs::find_program;
use crate::sandbox::Sandbox;

/// Their places on `PATH` can be links into a profile of Nix.
const PROGRAMS: [&str; 5] = ["nix", "nix-store", "git", "git-lfs", "ssh"];
const CERTIFICATE_VARIABLES: [&str; 3] = ["NIX_SSL_CERT_FILE", "SSL_CERT_FILE", "SSL_CERT_DIR"];
/// Ends a circle of links, or of files that include each other.
const MAX_FILES: usize = 100;

/// The paths with which Nix can start.
pub(super) fn list_files_of_nix(sandbox: &Sandbox) -> Vec<PathBuf> {
    let programs = PROGRAMS.into_iter().filter_map(find_program).flat_map(list_link_targets);
    let certificates = CERTIFICATE_VARIABLES.into_iter().filter_map(std::env::var_os).map(PathBuf::from);

    let mut paths = sandbox.readable_paths();
    paths.extend(programs.chain(certificates).chain(list_settings_files()).chain([store_directory()]));
    paths
}

/// A path, and each step of its links. A link in `/usr/local/bin` can lead through a profile.
fn list_link_targets(path: PathBuf) -> impl Iterator<Item = PathBuf> {
    let follow = |link: &PathBuf| Some(link.parent()?.join(link.read_link().ok()?));
    let steps = std::iter::successors(Some(path), follow).take(MAX_FILES);
    steps.filter(|step| step.components().all(|part| part != Component::ParentDir))
}

/// The settings and logins of git and ssh, with which an evaluation fetches private inputs.
pub(super) fn list_git_logins() -> Vec<PathBuf> {
    let in_home = [".netrc", ".gitconfig", ".git-credentials", ".ssh"].into_iter();
    let of_user = in_home.filter_map(|name| Some(std::env::home_dir()?.join(name)));
    let of_machine =
        ["/etc/gitconfig", "/etc/ssh", "/etc/static/gitconfig", "/etc/static/ssh"].map(PathBuf::from);
    of_user.chain(find_user_settings("git")).chain(of_machine).collect()
}

fn find_user_settings(program: &str) -> Option<PathBuf> {
    let named = std::env::var_os("XDG_CONFIG_HOME").filter(|folder| !folder.is_empty()).map(PathBuf::from);
    Some(named.or_else(|| Some(std::env::home_dir()?.join(".config")))?.join(program))
}

/// Each `nix.conf`, and the files that it includes. The other files of its folder can be keys of the machine.
fn list_settings_files() -> Vec<PathBuf> {
    let list_variable = |name| Vec::from_iter(std::env::var_os(name).iter().flat_map(std::env::split_paths));

    let mut folders = vec![PathBuf::from("/etc/nix"), PathBuf::from("/etc/xdg/nix")];
    folders.extend(list_variable("NIX_CONF_DIR").into_iter().chain(list_variable("NIX_CONFIG_HOME")));
    folders.extend(list_variable("XDG_CONFIG_DIRS").iter().map(|folder| folder.join("nix")));
    folders.extend(find_user_settings("nix"));

    let mut files: Vec<PathBuf> = folders.iter().map(|folder| folder.join("nix.conf")).collect();
    files.extend(list_variable("NIX_USER_CONF_FILES"));
    files.extend(list_included_files(&std::env::var("NIX_CONFIG").unwrap_or_default(), Path::new("")));

    for position in 0..MAX_FILES {
        let Some(file) = files.get(position).cloned() else { break };
        let text = fs::read_to_string(&file).unwrap_or_default();
        files.extend(list_included_files(&text, file.parent().unwrap_or(&file)));
    }
    files
}

fn list_included_files<'a>(settings: &'a str, folder: &'a Path) -> impl Iterator<Item = PathBuf> + 'a {
    settings.lines().filter_map(|line| {
        let mut words = line.split('#').next()?.split_whitespace();
        matches!(words.next()?, "include" | "!include").then_some(folder.join(words.next()?))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_forms_of_an_include_are_found() {
        let settings =
            "a = include b\n!include nix.custom.conf # mine\n  include\t/run/tokens\n# include c\ninclude";
        let files = Vec::from_iter(list_included_files(settings, Path::new("/etc/nix")));
        assert_eq!(files, ["/etc/nix/nix.custom.conf", "/run/tokens"].map(PathBuf::from));
    }
}
