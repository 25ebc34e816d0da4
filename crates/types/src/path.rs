//! Paths with `/`, as archives and CI files have them. Links are not followed.

/// A path without `.`, `FOLDER/..` and empty parts, so also without a `/` at either end. A leading `..` stays.
pub fn normalize_path(path: &str) -> String {
    let mut parts = Vec::new();
    for part in path.split('/') {
        match part {
            "" | "." => {}
            ".." if parts.last().is_some_and(|last| *last != "..") => drop(parts.pop()),
            _ => parts.push(part),
        }
    }
    parts.join("/")
}

/// The path at which a runtime unpacks an entry of an archive. `..` cannot leave the root, so `../bin/sh` is `bin/sh`.
pub fn normalize_archive_path(path: &str) -> String {
    normalize_path(path).split('/').skip_while(|part| *part == "..").collect::<Vec<_>>().join("/")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_path_of_an_archive_stops_at_the_root() {
        for (path, normalized, in_archive) in [
            ("./a//b/", "a/b", "a/b"),
            ("/var/log/../../bin/sh", "bin/sh", "bin/sh"),
            ("../a/../../b", "../../b", "b"),
            ("..a/...", "..a/...", "..a/..."),
            ("a/..", "", ""),
            ("..", "..", ""),
        ] {
            assert_eq!(normalize_path(path), normalized, "{path}");
            assert_eq!(normalize_archive_path(path), in_archive, "{path}");
        }
    }
}
