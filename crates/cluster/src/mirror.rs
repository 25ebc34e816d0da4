//! The mirrors through which the nodes of a cluster reach registries.

use std::collections::BTreeMap;

use quorate_types::oci::Repository;
use quorate_verify::policy::PolicyError;
use quorate_verify::policy::parser::error::{line_at_offset, table_error};
use serde::Deserialize;
use toml::Spanned;

/// For the host of each mirrored registry, the host and the path of its mirror. No mirror has a mirror itself.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RegistryMirrors(BTreeMap<String, MirrorLocation>);

#[derive(Debug, Clone, PartialEq, Eq)]
struct MirrorLocation {
    host: String,
    /// Empty, or with a slash at its end.
    path_prefix: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "a table with `registry` and `location`")]
pub(crate) struct RawMirror {
    registry: String,
    location: String,
}

impl RegistryMirrors {
    /// Validates the `[[mirror]]` tables. `file` is the text of the cluster file, for line numbers.
    pub(crate) fn parse(file: &str, entries: Vec<Spanned<RawMirror>>) -> Result<Self, PolicyError> {
        let mut mirrors = Self::default();
        for entry in entries {
            let line = line_at_offset(file, entry.span().start);
            let entry = entry.into_inner();
            mirrors.add(&entry).map_err(|why| {
                table_error(&format!("[[mirror]] {:?}", entry.registry), why).with_line(line)
            })?;
        }
        Ok(mirrors)
    }

    fn add(&mut self, entry: &RawMirror) -> Result<(), String> {
        let registry = MirrorLocation::parse("registry", &entry.registry)?;
        let mirror = MirrorLocation::parse("location", &entry.location)?;
        if !registry.path_prefix.is_empty() {
            return Err(format!("`registry` is only a host: write `{}`", registry.host));
        }

        if self.0.insert(registry.host, mirror).is_some() {
            return Err("the registry is listed twice".to_owned());
        }
        match self.0.values().find(|mirror| self.0.contains_key(&mirror.host)) {
            Some(mirror) => Err(format!("`{}` is a mirror, so it cannot have a mirror", mirror.host)),
            None => Ok(()),
        }
    }

    /// The repository in which a mirror has the images of `repository`. `None` if its registry has no mirror.
    pub fn find_mirror(&self, repository: &Repository) -> Option<Repository> {
        let MirrorLocation { host, path_prefix } = self.0.get(repository.host())?;
        format!("{host}/{path_prefix}{}", repository.path()).parse().ok()
    }
}

impl MirrorLocation {
    /// Parses `host` or `host/path`, also as a URL, as containerd's `hosts.toml` has it.
    fn parse(field: &str, text: &str) -> Result<Self, String> {
        if text.starts_with("http://") {
            return Err(format!(
                "`{field}` has no `http://`: delete it, and name the host in `--plain-http`"
            ));
        }

        let text = text.strip_prefix("https://").unwrap_or(text).trim_end_matches('/');
        // With one component, a path on Docker Hub would get the prefix `library`.
        let example: Repository = format!("{text}/any/image")
            .parse()
            .map_err(|_| format!("`{field}` is not a host, or a host with a path"))?;
        let path_prefix = example.path().strip_suffix("any/image").unwrap_or_default().to_owned();
        Ok(Self { host: example.host().to_owned(), path_prefix })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(entries: &[(&str, &str)]) -> Result<RegistryMirrors, String> {
        let mut mirrors = RegistryMirrors::default();
        for &(registry, location) in entries {
            mirrors.add(&RawMirror { registry: registry.to_owned(), location: location.to_owned() })?;
        }
        Ok(mirrors)
    }

    #[test]
    fn a_mirror_has_the_paths_of_its_registry() {
        let mirrors =
            parse(&[("GHCR.io", "https://cache.example/ghcr/"), ("docker.io", "hub.example:5000")]).unwrap();
        let find = |name: &str| mirrors.find_mirror(&name.parse().unwrap()).map(|found| found.to_string());
        assert_eq!(find("ghcr.io/acme/app").as_deref(), Some("cache.example/ghcr/acme/app"));
        assert_eq!(find("docker.io/nginx").as_deref(), Some("hub.example:5000/library/nginx"));
        assert_eq!((find("ghcr.io:8443/acme/app"), find("cache.example/ghcr/acme/app")), (None, None));
    }

    #[test]
    fn ambiguous_mirrors_are_refused() {
        for (entries, message) in [
            (&[("ghcr.io/acme", "a.example")][..], "write `ghcr.io`"),
            (&[("ghcr.io", "http://a.example")], "--plain-http"),
            (&[("ghcr.io", "cache")], "`location` is not a host"),
            (&[("", "a.example")], "`registry` is not a host"),
            (&[("ghcr.io", "a.example"), ("ghcr.io:443", "b.example")], "twice"),
            (&[("ghcr.io", "ghcr.io/copy")], "cannot have a mirror"),
            (&[("a.example", "b.example"), ("ghcr.io", "a.example")], "cannot have a mirror"),
        ] {
            assert!(parse(entries).unwrap_err().contains(message), "{entries:?}");
        }
    }
}
