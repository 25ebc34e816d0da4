//! The `[[project]]` tables of a cluster file, which assign repositories to policies.
//!
//! A wider rule of a policy only counts within the assignment. A rule outside it is ignored with a warning
//! (invariant 53).

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_types::limits::MAX_EVIDENCE_REPOSITORIES;
use quorate_types::oci::Repository;
use quorate_types::oci::pattern::RepositoryPattern;
use quorate_verify::policy::parser::error::{line_at_offset, table_error};
use quorate_verify::policy::{Policy, PolicyError};
use serde::Deserialize;
use toml::Spanned;

use crate::project_root::{ProjectRoot, RawProjectRoot};

/// The most projects of one cluster.
pub const MAX_PROJECTS: usize = 100;
/// The most entries in the `repositories` of one project.
const MAX_PATTERNS_PER_PROJECT: usize = 256;
/// The name of a project is the name of a folder, and the value of a label.
const MAX_NAME_BYTES: usize = 63;

/// A project, whose policy only judges the repositories that the cluster assigns to it (invariant 53).
#[derive(Debug, PartialEq, Eq)]
pub struct Project {
    name: String,
    repositories: Vec<RepositoryPattern>,
    votes_from: Vec<Repository>,
    pub(crate) root: ProjectRoot,
}

/// The projects of a cluster, sorted by name. No repository belongs to two of them.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct ProjectList {
    projects: Vec<Arc<Project>>,
    /// The position of the project that has a pattern, by the result of [`to_pattern_key`].
    positions: BTreeMap<String, usize>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "a table with `name` and `repositories`")]
pub(crate) struct RawProject {
    name: String,
    repositories: Vec<String>,
    #[serde(default)]
    votes_from: Vec<String>,
    trusted_root: Option<String>,
    tuf: Option<String>,
    tuf_root: Option<String>,
}

impl Project {
    pub fn name(&self) -> &str {
        &self.name
    }

    pub fn repositories(&self) -> &[RepositoryPattern] {
        &self.repositories
    }

    /// Further repositories with votes on the images of this project.
    pub fn votes_from(&self) -> &[Repository] {
        &self.votes_from
    }

    /// The pattern that assigns `repository` to this project.
    pub(crate) fn find_pattern(&self, repository: &Repository) -> Option<&RepositoryPattern> {
        self.repositories.iter().find(|pattern| pattern.covers(repository))
    }

    /// Whether any repository of `pattern` belongs to this project.
    pub fn overlaps(&self, pattern: &RepositoryPattern) -> bool {
        let overlaps = |own: &RepositoryPattern| {
            own == pattern || own.is_broader_than(pattern) || pattern.is_broader_than(own)
        };
        self.repositories.iter().any(overlaps)
    }

    /// A warning for each rule of this project's `policy` that judges no image in this cluster.
    pub(crate) fn list_ignored_rules(&self, policy: &Policy) -> impl Iterator<Item = String> {
        let ignored = policy.image_rules().iter().filter(|rule| !self.overlaps(rule.pattern()));
        ignored.map(|rule| {
            format!(
                "the rule for `{}` is ignored, because the cluster file does not list it in the project's `repositories`",
                rule.pattern()
            )
        })
    }
}

impl RawProject {
    fn into_project(self) -> Result<Project, String> {
        let Self { name, repositories, votes_from, trusted_root, tuf, tuf_root } = self;

        let is_plain = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-';
        if name.is_empty()
            || name.len() > MAX_NAME_BYTES
            || name.starts_with('-')
            || !name.bytes().all(is_plain)
        {
            return Err(format!(
                "`name` is a folder in `projects/`: write up to {MAX_NAME_BYTES} lower-case letters, digits and `-`, and begin \
                 with a letter or digit"
            ));
        }
        if repositories.is_empty() || repositories.len() > MAX_PATTERNS_PER_PROJECT {
            return Err(format!(
                "`repositories` needs 1 to {MAX_PATTERNS_PER_PROJECT} entries, such as `ghcr.io/acme/app` or `ghcr.io/acme/*`"
            ));
        }
        if votes_from.len() > MAX_EVIDENCE_REPOSITORIES {
            return Err(format!("`votes_from` has more than {MAX_EVIDENCE_REPOSITORIES} repositories"));
        }

        let repositories = repositories.iter().map(|text| RepositoryPattern::parse_allowing_host(text));
        let votes_from = votes_from
            .iter()
            .map(|text| text.parse::<Repository>().map_err(|error| format!("votes_from: {error}")));
        Ok(Project {
            name,
            repositories: repositories.collect::<Result<_, _>>()?,
            votes_from: votes_from.collect::<Result<_, _>>()?,
            root: RawProjectRoot { trusted_root, tuf, tuf_root }.parse()?,
        })
    }
}

impl ProjectList {
    /// Validates the `[[project]]` tables. `file` is the text of the cluster file, for line numbers.
    pub(crate) fn parse(file: &str, mut tables: Vec<Spanned<RawProject>>) -> Result<Self, PolicyError> {
        if tables.len() > MAX_PROJECTS {
            let why = format!(
                "the file has {} projects, but a cluster can have at most {MAX_PROJECTS}",
                tables.len()
            );
            return Err(table_error("[[project]]", why));
        }

        tables.sort_by(|a, b| a.get_ref().name.cmp(&b.get_ref().name));
        let mut list = Self::default();
        for table in tables {
            let line = line_at_offset(file, table.span().start);
            let location = format!("[[project]] {:?}", table.get_ref().name);
            let added = table.into_inner().into_project().and_then(|project| list.add(project));
            added.map_err(|why| table_error(&location, why).with_line(line))?;
        }
        Ok(list)
    }

    fn add(&mut self, project: Project) -> Result<(), String> {
        if self.find_position_by_name(&project.name).is_some() {
            return Err("the project is listed twice".to_owned());
        }

        let position = self.projects.len();
        let project = Arc::new(project);
        self.projects.push(project.clone());
        for pattern in &project.repositories {
            let key = to_pattern_key(pattern);
            if let Some((other_key, other)) = self.find_overlap(&key) {
                let wildcard = if other_key.ends_with('/') { "*" } else { "" };
                return Err(format!(
                    "`{pattern}` overlaps `{other_key}{wildcard}` of the project `{}`; assign each repository only once",
                    other.name
                ));
            }
            self.positions.insert(key, position);
        }
        Ok(())
    }

    /// The key and the project of a pattern that shares a repository with the pattern that has `key`.
    fn find_overlap(&self, key: &str) -> Option<(&String, &Project)> {
        let find_narrower = || {
            let next = self.positions.range(key.to_owned()..).next();
            next.filter(|(other, _)| key.ends_with('/') && other.starts_with(key))
        };
        let (other_key, position) = self.find_covering_entry(key).or_else(find_narrower)?;
        Some((other_key, self.projects.get(*position)?))
    }

    /// The entry for `key`, or for a path above it. The time does not grow with the number of projects.
    fn find_covering_entry(&self, key: &str) -> Option<(&String, &usize)> {
        let paths = key.match_indices('/').filter_map(|(at, _)| key.get(..=at));
        paths.chain([key]).find_map(|key| self.positions.get_key_value(key))
    }

    pub(crate) fn find_position(&self, repository: &Repository) -> Option<usize> {
        if self.is_empty() {
            return None;
        }
        self.find_covering_entry(&repository.to_string()).map(|(_, position)| *position)
    }

    pub(crate) fn find_position_by_name(&self, name: &str) -> Option<usize> {
        self.projects.binary_search_by(|project| project.name.as_str().cmp(name)).ok()
    }

    /// The project that has `repository`. Only the name in the Pod selects it, and neither `names` nor a mirror.
    pub fn find_owner(&self, repository: &Repository) -> Option<&Arc<Project>> {
        self.projects.get(self.find_position(repository)?)
    }

    pub fn as_slice(&self) -> &[Arc<Project>] {
        &self.projects
    }

    pub fn is_empty(&self) -> bool {
        self.projects.is_empty()
    }
}

/// The name of a repository, or a path with a slash at its end.
fn to_pattern_key(pattern: &RepositoryPattern) -> String {
    match pattern {
        RepositoryPattern::Exact(repository) => repository.to_string(),
        RepositoryPattern::Below(path) => path.clone(),
    }
}

#[cfg(test)]
mod tests;
