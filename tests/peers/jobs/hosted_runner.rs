//! The hosted runners of GitHub and GitLab: their variables, logins and temporary paths.
//!
//! Each job of these tests starts here, so that a job fails in a test if it fails on such a runner. The home folder has no
//! key and no policy of the test. [`super::gitea`] starts a real runner instead.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_support::clean_command;
use quorate_support::peers::project::run_successfully;
use serde_json::json;

/// The name of Docker Hub in docker's `config.json`.
pub(crate) const DOCKER_HUB: &str = "https://index.docker.io/v1/";
/// `github.token`, and `CI_JOB_TOKEN` of GitLab.
pub(crate) const JOB_TOKEN: &str = "token-of-the-job";

/// A machine on which no job has run yet.
pub(crate) struct HostedRunner {
    home: PathBuf,
    /// The variables of each job, except for `PATH`.
    pub(crate) variables: Vec<(&'static str, String)>,
}

impl HostedRunner {
    /// Replaces the folder `home` by an empty folder.
    fn with_home(home: &Path) -> Self {
        if home.exists() {
            // Store paths and Go modules are read-only.
            run_successfully(clean_command("chmod").args(["-R", "u+w"]).arg(home));
            fs::remove_dir_all(home).unwrap();
        }
        fs::create_dir_all(home).unwrap();

        let variables = vec![("HOME", home.display().to_string()), ("CI", "true".to_owned())];
        Self { home: home.to_owned(), variables }
    }

    /// `ubuntu-24.04` of GitHub. It is logged in to Docker Hub, with an account that cannot push.
    ///
    /// `docker_hub` is [`DOCKER_HUB`], or the host of the registry that stands in for it.
    pub(crate) fn github(home: &Path, docker_hub: &str) -> Self {
        let mut runner = Self::with_home(home);
        runner.set(&[("GITHUB_ACTIONS", "true"), ("ImageOS", "ubuntu24"), ("LANG", "C.UTF-8")]);
        runner.create_folder("XDG_CONFIG_HOME", ".config");

        let logins =
            json!({ "auths": { docker_hub: { "auth": STANDARD.encode("githubactions:read-only") } } });
        fs::create_dir(home.join(".docker")).unwrap();
        fs::write(home.join(".docker/config.json"), logins.to_string()).unwrap();
        runner
    }

    /// Adds the variables of a job of `acme/app` for a pushed git tag. act sets them itself.
    pub(crate) fn with_github_job(mut self, server: &str, git_tag: &str, commit: &str) -> Self {
        self.set(&[
            ("GITHUB_EVENT_NAME", "push"),
            ("GITHUB_SHA", commit),
            ("GITHUB_REF", &format!("refs/tags/{git_tag}")),
            ("GITHUB_REF_NAME", git_tag),
            ("GITHUB_REF_TYPE", "tag"),
            ("GITHUB_REPOSITORY", "acme/app"),
            ("GITHUB_SERVER_URL", server),
            ("RUNNER_ENVIRONMENT", "github-hosted"),
            ("RUNNER_OS", "Linux"),
        ]);
        self.create_folder("RUNNER_TEMP", "work/_temp");

        for name in ["GITHUB_OUTPUT", "GITHUB_STEP_SUMMARY"] {
            let file = self.home.join("work/_temp").join(name.to_lowercase());
            fs::write(&file, "").unwrap();
            self.set(&[(name, file.to_str().unwrap())]);
        }
        self
    }

    /// A container on a runner of gitlab.com. `api` is the host of GitLab's API. gitlab-ci-local adds the variables of the
    /// commit and the job.
    pub(crate) fn gitlab(home: &Path, api: &str) -> Self {
        let mut runner = Self::with_home(home);
        runner.set(&[
            ("GITLAB_CI", "true"),
            ("CI_API_V4_URL", &format!("http://{api}/api/v4")),
            ("CI_JOB_TOKEN", JOB_TOKEN),
            ("CI_DEPENDENCY_PROXY_USER", "gitlab-ci-token"),
            ("CI_DEPENDENCY_PROXY_PASSWORD", JOB_TOKEN),
            ("CI_DISPOSABLE_ENVIRONMENT", "true"),
        ]);
        runner
    }

    /// Gives a command the variables of the runner, and no others.
    pub(crate) fn prepare<'a>(&self, command: &'a mut Command) -> &'a mut Command {
        command.env_clear().envs(self.variables.iter().cloned())
    }

    fn set(&mut self, variables: &[(&'static str, &str)]) {
        self.variables.extend(variables.iter().map(|(name, value)| (*name, (*value).to_owned())));
    }

    fn create_folder(&mut self, variable: &'static str, below_home: &str) {
        let folder = self.home.join(below_home);
        fs::create_dir_all(&folder).unwrap();
        self.set(&[(variable, folder.to_str().unwrap())]);
    }
}
