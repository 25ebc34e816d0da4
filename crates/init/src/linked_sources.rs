//! The parts of a project's source that a plain checkout lacks: submodules and LFS files.

use std::collections::BTreeSet;

use quorate_verify::attestation::to_source_uri;

use crate::ForgeRepository;

/// The submodules and LFS files of a project, according to the files at the top of its checkout.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SubmodulesAndLfsFiles {
    /// Whether the project has submodules.
    pub has_submodules: bool,
    /// Whether the project has LFS files.
    pub has_lfs_files: bool,
    /// Their hosts, except for the host of the project. No host has a character that a shell interprets.
    pub other_hosts: BTreeSet<String>,
}

impl SubmodulesAndLfsFiles {
    /// Reads the settings of git. `read_file` returns the text of a file in the checkout.
    pub fn find(home: &ForgeRepository, read_file: impl Fn(&str) -> Option<String>) -> Self {
        let [modules, lfs_settings, attributes] =
            [".gitmodules", ".lfsconfig", ".gitattributes"].map(|path| read_file(path).unwrap_or_default());
        let hosts = list_urls(&modules).chain(list_urls(&lfs_settings)).filter_map(extract_host);
        Self {
            has_submodules: list_urls(&modules).next().is_some(),
            has_lfs_files: attributes
                .lines()
                .any(|line| !line.starts_with('#') && line.contains("filter=lfs")),
            other_hosts: hosts.filter(|host| host != home.host()).collect(),
        }
    }
}

/// The values of `url` in a configuration file of git.
fn list_urls(settings: &str) -> impl Iterator<Item = &str> {
    let pairs = settings.lines().filter_map(|line| line.split_once('='));
    pairs
        .filter(|(key, _)| key.trim().eq_ignore_ascii_case("url"))
        .map(|(_, url)| url.trim().trim_matches('"'))
}

fn extract_host(url: &str) -> Option<String> {
    let source = to_source_uri(url)?;
    let host = source.split('/').nth(2)?;
    let is_plain =
        host.chars().all(|c| c.is_ascii_alphanumeric() || ".-:".contains(c)) && !host.starts_with('-');
    is_plain.then(|| host.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_plain_names_of_other_hosts_are_listed() {
        let urls = [
            "../theme",
            "git@github.com:acme/theme.git",
            "https://user:secret@Git.example:8443/theme",
            "\"git@code.example:a/b\"",
            "https://a$(id).example/b",
        ];
        let modules = urls.map(|url| format!("[submodule \"a\"]\n\turl = {url}\n")).concat();
        let home = "https://github.com/acme/app".parse().unwrap();
        let found =
            SubmodulesAndLfsFiles::find(&home, |path| (path == ".gitmodules").then(|| modules.clone()));
        assert!(found.has_submodules && !found.has_lfs_files);
        assert_eq!(Vec::from_iter(found.other_hosts), ["code.example", "git.example:8443"]);
        assert_eq!(SubmodulesAndLfsFiles::find(&home, |_| None), SubmodulesAndLfsFiles::default());
    }
}
