//! Patterns for repositories, as in policies: `ghcr.io/acme/app` or `ghcr.io/acme/*`.

use std::fmt;

use super::Repository;
use super::reference::ReferenceError;

/// A pattern for one repository, or for all repositories below a path.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum RepositoryPattern {
    Exact(Repository),
    /// All repositories below this path, which ends with a slash.
    Below(String),
}

impl RepositoryPattern {
    /// Parses `host/path` or `host/path/*`.
    #[doc(hidden)]
    pub fn parse(text: &str) -> Result<Self, String> {
        let parse_repository =
            |text: &str| text.parse::<Repository>().map_err(|error| format!("repository: {error}"));
        match text.strip_suffix("/*") {
            Some(prefix) => {
                let repository = parse_repository(prefix)?;
                // The path is used as written: repositories below a path of Docker Hub are not below
                // `library`.
                let path = prefix.split_once('/').map_or("", |(_, path)| path);
                Ok(Self::Below(format!("{}/{path}/", repository.host())))
            }
            None => Ok(Self::Exact(parse_repository(text)?)),
        }
    }

    /// Like [`RepositoryPattern::parse`], but also accepts `host/*` for a whole registry.
    #[doc(hidden)]
    pub fn parse_allowing_host(text: &str) -> Result<Self, String> {
        let host = text.strip_suffix("/*").unwrap_or(text);
        if host.contains('/') {
            return Self::parse(text);
        }

        match format!("{host}/any").parse::<Repository>() {
            Ok(any) if host == text => {
                Err(format!("repository: for all images of this registry, write `{}/*`", any.host()))
            }
            Ok(any) => Ok(Self::Below(format!("{}/", any.host()))),
            Err(ReferenceError::NoHost(_)) => {
                Err("repository: it names no registry host: begin it with the host, such as `docker.io/`"
                    .to_owned())
            }
            Err(error) => Err(format!("repository: {error}")),
        }
    }

    #[doc(hidden)]
    pub fn covers(&self, repository: &Repository) -> bool {
        match self {
            Self::Exact(exact) => exact == repository,
            Self::Below(path) => repository.to_string().starts_with(path.as_str()),
        }
    }

    /// Whether the pattern covers more than `other`, and all of it.
    #[doc(hidden)]
    pub fn is_broader_than(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Exact(_), _) => false,
            (Self::Below(_), Self::Exact(repository)) => self.covers(repository),
            (Self::Below(path), Self::Below(longer)) => longer != path && longer.starts_with(path.as_str()),
        }
    }

    /// How specific the pattern is. If two patterns cover a repository, the higher value is more specific.
    #[doc(hidden)]
    pub fn specificity(&self) -> usize {
        match self {
            Self::Exact(_) => usize::MAX,
            Self::Below(path) => path.len(),
        }
    }

    /// Whether the pattern covers a whole registry.
    #[doc(hidden)]
    pub fn covers_whole_host(&self) -> bool {
        matches!(self, Self::Below(path) if path.matches('/').count() == 1)
    }
}

impl fmt::Display for RepositoryPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Exact(repository) => repository.fmt(f),
            Self::Below(path) => write!(f, "{path}*"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_covers_what_is_below_it() {
        let covers = |pattern: &str, repository: &str| {
            RepositoryPattern::parse_allowing_host(pattern).unwrap().covers(&repository.parse().unwrap())
        };
        for (pattern, repository, is_covered) in [
            ("ghcr.io/acme/app", "ghcr.io/acme/app", true),
            ("ghcr.io/acme/app", "ghcr.io/acme/app/web", false),
            ("ghcr.io/acme/*", "ghcr.io/acme/app/web", true),
            ("ghcr.io/acme/*", "ghcr.io/acme", false),
            ("ghcr.io/acme/*", "ghcr.io/acmes/app", false),
            ("GHCR.io/*", "ghcr.io/acme/app", true),
            ("ghcr.io/*", "ghcr.io:8443/acme/app", false),
            ("docker.io/*", "docker.io/nginx", true),
            ("docker.io/library/*", "docker.io/nginx", true),
        ] {
            assert_eq!(covers(pattern, repository), is_covered, "{pattern} {repository}");
        }
        for bad in ["", "*", "/*", "acme/*", "ghcr.io/**", "ghcr.io/a*", "ghcr.io/Acme/*"] {
            assert!(RepositoryPattern::parse_allowing_host(bad).is_err(), "{bad}");
        }
        assert!(RepositoryPattern::parse("ghcr.io/*").is_err(), "a policy has no rule for a whole registry");
        let [host, path, exact, other] = ["ghcr.io/*", "ghcr.io/acme/*", "ghcr.io/acme/app", "quay.io/*"]
            .map(|pattern| RepositoryPattern::parse_allowing_host(pattern).unwrap());
        assert!(host.is_broader_than(&path) && path.is_broader_than(&exact) && host.is_broader_than(&exact));
        assert!(
            !path.is_broader_than(&host) && !path.is_broader_than(&path) && !other.is_broader_than(&exact)
        );
        assert!(!exact.is_broader_than(&exact) && !exact.is_broader_than(&path));
    }
}
