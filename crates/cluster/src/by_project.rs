//! One value for each policy of a cluster, such as its settings or its caches.

use std::convert::Infallible;
use std::fmt::Write as _;
use std::sync::Arc;

use quorate_types::oci::{Digest, Repository};

use crate::file::ClusterSettings;
use crate::project::{Project, ProjectList};

/// A value for each project, and one for all other repositories. Without projects, that last value has the only policy.
#[derive(Debug, Clone)]
pub struct ByProject<T> {
    list: Arc<ProjectList>,
    /// In the order of `list`.
    projects: Vec<T>,
    others: T,
}

/// The digest that stands for the policies of a cluster, and the policies of its projects.
#[derive(Debug, Clone)]
pub struct PolicyDigests {
    /// The digest of the only policy, or the hash of `projects`.
    pub combined: Digest,
    /// The name of each project and the digest of its policy, sorted by name.
    pub projects: Vec<(String, Digest)>,
}

impl<T> From<T> for ByProject<T> {
    /// The value for a cluster with one policy.
    fn from(others: T) -> Self {
        Self { list: Arc::default(), projects: Vec::new(), others }
    }
}

impl<T> ByProject<T> {
    /// `create` makes the value of each project of `cluster`.
    pub fn try_new<E>(
        cluster: &ClusterSettings,
        others: T,
        create: impl FnMut(&Arc<Project>) -> Result<T, E>,
    ) -> Result<Self, E> {
        let list = cluster.projects().clone();
        let projects = list.as_slice().iter().map(create).collect::<Result<_, _>>()?;
        Ok(Self { list, projects, others })
    }

    /// The value for the images of `repository`.
    pub fn select(&self, repository: &Repository) -> &T {
        self.list.find_position(repository).and_then(|at| self.projects.get(at)).unwrap_or(&self.others)
    }

    /// The value of the project with this name. `None` as a name selects [`Self::others`].
    pub fn find(&self, project: Option<&str>) -> Option<&T> {
        project.map_or(Some(&self.others), |name| self.projects.get(self.list.find_position_by_name(name)?))
    }

    /// The value for the repositories outside all projects.
    pub fn others(&self) -> &T {
        &self.others
    }

    pub fn project_list(&self) -> &ProjectList {
        &self.list
    }

    /// The values of all projects, and then [`Self::others`].
    pub fn values(&self) -> impl Iterator<Item = &T> {
        self.projects.iter().chain([&self.others])
    }

    pub fn map<'a, U>(&'a self, mut convert: impl FnMut(&'a T) -> U) -> ByProject<U> {
        let Ok(converted) = self.try_map(|value| Ok::<_, Infallible>(convert(value)));
        converted
    }

    pub fn try_map<'a, U, E>(
        &'a self,
        mut convert: impl FnMut(&'a T) -> Result<U, E>,
    ) -> Result<ByProject<U>, E> {
        let projects = self.projects.iter().map(&mut convert).collect::<Result<_, _>>()?;
        Ok(ByProject { list: self.list.clone(), projects, others: convert(&self.others)? })
    }

    /// Like [`Self::map`]. It converts one value at a time.
    pub async fn map_async<'a, U>(&'a self, mut convert: impl AsyncFnMut(&'a T) -> U) -> ByProject<U> {
        let mut projects = Vec::new();
        for value in &self.projects {
            projects.push(convert(value).await);
        }
        ByProject { list: self.list.clone(), projects, others: convert(&self.others).await }
    }

    /// `digest_of` returns the digest of the policy in a value.
    pub fn hash_policies(&self, digest_of: impl Fn(&T) -> Digest) -> PolicyDigests {
        let names = self.list.as_slice().iter().map(|project| project.name().to_owned());
        let projects: Vec<_> = names.zip(self.projects.iter().map(&digest_of)).collect();
        if projects.is_empty() {
            return PolicyDigests { combined: digest_of(&self.others), projects };
        }

        let mut lines = String::new();
        for (name, digest) in &projects {
            let _ = writeln!(lines, "{name} {digest}");
        }
        PolicyDigests { combined: Digest::of(lines.as_bytes()), projects }
    }
}
