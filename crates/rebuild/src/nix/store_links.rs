//! Follows the links of a store path. Their targets name the usual place of the store, and the code that was built has
//! chosen them.

use std::io;
use std::path::{Component, Path, PathBuf};

/// The limit of Linux for links in one path.
const MAX_LINKS: usize = 40;

/// The path without links to which `path` leads. Fails if that is outside of `store`. `locate` returns where a path of the
/// store is on this machine, and no other path is read.
pub(super) fn resolve_in_store(
    path: &Path,
    store: &Path,
    locate: impl Fn(&Path) -> PathBuf,
) -> io::Result<PathBuf> {
    let is_in_store = |path: &Path| path.parent().is_some_and(|parent| parent.starts_with(store));
    let mut resolved = PathBuf::new();
    let mut rest = path.to_owned();
    let mut links = 0;

    loop {
        let mut components = rest.components();
        match components.next() {
            None if is_in_store(&resolved) => return Ok(resolved),
            None => return Err(io::Error::other("it is a link that leaves the Nix store")),
            Some(Component::CurDir) => {}
            Some(Component::ParentDir) => drop(resolved.pop()),
            Some(component) => resolved.push(component),
        }
        rest = components.as_path().to_path_buf();

        if is_in_store(&resolved) && locate(&resolved).symlink_metadata()?.is_symlink() {
            links += 1;
            if links > MAX_LINKS {
                return Err(io::Error::other("it has too many levels of links"));
            }
            rest = locate(&resolved).read_link()?.join(rest);
            resolved.pop();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn only_links_that_stay_in_the_store_are_followed() {
        let root = tempfile::tempdir().unwrap();
        let locate = |path: &Path| root.path().join(path.strip_prefix("/").unwrap());
        let store = Path::new("/nix/store");
        fs::create_dir_all(locate(&store.join("images"))).unwrap();
        for file in ["/nix/store/images/app.tar", "/nix/key"] {
            fs::write(locate(Path::new(file)), "").unwrap();
        }
        for (link, target) in [
            ("absolute", "/nix/store/images/app.tar"),
            ("relative", "./folder/../absolute"),
            ("folder", "images"),
            ("outside", "/nix/key"),
            ("parent", ".."),
            ("whole", "/nix/store"),
            ("loop", "loop"),
        ] {
            symlink(target, locate(&store.join(link))).unwrap();
        }

        let resolve = |name: &str| resolve_in_store(&store.join(name), store, locate).ok();
        for name in ["images/app.tar", "absolute", "relative", "folder/app.tar"] {
            assert_eq!(resolve(name), Some(store.join("images/app.tar")), "{name}");
        }
        for name in ["outside", "parent/key", "../key", "whole", "loop", "absent"] {
            assert_eq!(resolve(name), None, "{name}");
        }
    }
}
