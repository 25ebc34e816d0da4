//! The existing release setup of a project: CI jobs that push images, and the image that `latest` names.
//!
//! The jobs are read as if the git tag of [`variables::SAMPLE_VERSION`] had been pushed. Nothing is run, so the search misses the
//! commands in scripts and in other repositories.

mod actions;
mod build_values;
mod checkout;
mod commands;
mod description;
mod file_line;
mod folder;
mod job;
mod old_build;
mod step;
mod tool_arguments;
mod trigger;
mod variables;
mod workflows;
mod yaml;

use std::collections::BTreeMap;

pub(super) use build_values::guess_value;
pub(super) use description::{DESCRIPTION_KEY, find_description};
pub use file_line::FileLine;
pub(super) use job::{CiImageJob, ImagePush, PushedTagKind};
pub use old_build::{DockerfileBuild, ExistingBuild};
use quorate_types::oci::Digest;
pub use step::OldStep;

use self::variables::JobVariables;
use self::workflows::WorkflowReader;
use self::yaml::YamlNode;
use crate::{ForgeRepository, GitTagFormat, ReleaseBranch};

/// The image that `latest` names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum LatestTagState {
    /// There is no such tag.
    Absent,
    /// The tag names this digest.
    PointsTo(Digest),
    /// The registry was not asked, or did not answer.
    #[default]
    Unknown,
}

/// Whether an old job pushes `latest` or a version at a line. The more certain kind comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum PushingLineKind {
    /// The line has such a tag, or docker/metadata-action, which adds `latest` to the tags of a version.
    ReleaseTag,
    /// Only a run would show the tag, or the line runs a script or a tool that probably pushes images.
    UnknownTag,
}

/// The CI jobs of a project that push images.
#[derive(Debug, Clone, Default)]
pub struct ExistingCiJobs {
    pub(super) jobs: Vec<CiImageJob>,
    /// The text of each file, with `\n` as line end.
    texts: BTreeMap<String, String>,
    /// The files that could not be searched, each with the reason.
    pub unreadable_files: Vec<(String, String)>,
}

impl ExistingCiJobs {
    /// Searches CI files, each given by its path and its text.
    pub fn from_ci_files(
        mut texts: BTreeMap<String, String>,
        home: &ForgeRepository,
        tags: &GitTagFormat,
        default_branch: Option<&ReleaseBranch>,
    ) -> Self {
        for text in texts.values_mut() {
            *text = text.replace("\r\n", "\n").replace('\r', "\n");
        }

        let mut documents = BTreeMap::new();
        let mut unreadable_files = Vec::new();
        for (path, text) in &texts {
            match YamlNode::parse(text) {
                Ok(document) => {
                    documents.insert(path.as_str(), document);
                }
                Err(why) => unreadable_files.push((path.clone(), format!("it is not valid YAML: {why}"))),
            }
        }

        let reader = WorkflowReader {
            documents: &documents,
            home,
            tags,
            default_branch,
            root_variables: JobVariables::default(),
        };
        let mut jobs = Vec::new();
        for (path, document) in &documents {
            let found = reader.find_pushing_jobs(path, document).into_iter();
            jobs.extend(found.map(|job| CiImageJob { workflow: (*path).to_owned(), ..job }));
        }

        Self { jobs, texts, unreadable_files }
    }

    /// Whether no job pushes images.
    pub fn is_empty(&self) -> bool {
        self.jobs.is_empty()
    }

    /// Whether a job pushes images, or may do so in a way that `init` cannot read.
    pub fn may_push(&self) -> bool {
        let has_login = self.find_line(&["packages: write", "docker/login-action", "docker login"]).is_some();
        !self.is_empty() || !self.unreadable_files.is_empty() || has_login
    }

    /// The first line with an action that deletes images.
    pub fn find_clean_up(&self) -> Option<FileLine> {
        const ACTIONS: [&str; 6] = [
            "delete-package-versions",
            "container-retention-policy",
            "ghcr-clean",
            "ghcr-prune",
            "delete-untagged",
            "ghcr-delete",
        ];
        self.find_line(&ACTIONS)
    }

    /// The first line that runs a tool, as an action or as a command.
    pub fn find_tool(&self, name: &str) -> Option<FileLine> {
        // Other workflows often have the name of a bot in a filter for its branches or commits.
        const MENTIONS: [&str; 6] = ["grep ", "echo ", "if:", "- name:", "branches", "contains("];
        let is_action =
            |line: &str| line.split_once("uses:").is_some_and(|(_, action)| action.contains(name));
        let is_command = |line: &str| {
            line.split_once(name).is_some_and(|(before, after)| {
                !after.starts_with("--") && !MENTIONS.iter().any(|mention| before.contains(mention))
            })
        };
        self.find_matching_line(is_action).or_else(|| self.find_matching_line(is_command))
    }

    /// The first line that contains one of these texts, except for comments.
    pub fn find_line(&self, parts: &[&str]) -> Option<FileLine> {
        self.find_matching_line(|line| parts.iter().any(|part| line.contains(part)))
    }

    fn find_matching_line(&self, is_match: impl Fn(&str) -> bool) -> Option<FileLine> {
        self.texts.iter().find_map(|(path, text)| {
            let index =
                text.lines().position(|line| !line.trim_start().starts_with('#') && is_match(line))?;
            Some(FileLine { path: path.clone(), number: index + 1 })
        })
    }
}
