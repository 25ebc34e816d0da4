//! A stand-in for the two addresses of GitLab's API that jobs use. It serves the jobs that gitlab-ci-local has run.
//!
//! In GitLab's source, they are in `lib/api/ci/pipelines.rb` and `lib/api/ci/runner.rb`. The fields of a job are in
//! `lib/api/entities/ci/job_basic.rb`.

use std::fs;
use std::path::PathBuf;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use quorate_bed::{CannedResponse, Exchange, ManualServer};
use quorate_support::clean_command;
use quorate_support::peers::project::run_successfully;
use serde_json::json;

use super::hosted_runner::JOB_TOKEN;

/// The files of gitlab-ci-local for one pipeline.
#[derive(Clone)]
pub(super) struct PipelineFiles {
    /// The log of all runs of the pipeline.
    pub(super) log: PathBuf,
    /// The folder with the artifacts of each job.
    pub(super) artifacts: PathBuf,
}

impl PipelineFiles {
    /// Starts the API. Its list begins with `other_jobs` jobs of the project.
    pub(super) fn serve(self, other_jobs: usize) -> ManualServer {
        ManualServer::start(move |request| {
            let files = self.clone();
            std::thread::spawn(move || {
                let response = files.answer(&request, other_jobs);
                request.respond(response);
            });
        })
    }

    fn answer(&self, request: &Exchange, other_jobs: usize) -> CannedResponse {
        if request.header("JOB-TOKEN") != Some(JOB_TOKEN) {
            return CannedResponse::status(401);
        }

        let names = [vec!["test".to_owned(); other_jobs], self.list_jobs()].concat();
        let parts: Vec<&str> = request.path.split('/').collect();
        match parts[..] {
            ["", "api", "v4", "projects", _, "pipelines", _, "jobs"] => list_page(&names, request),
            ["", "api", "v4", "jobs", id, "artifacts"] => {
                self.zip_artifacts(&names[id.parse::<usize>().unwrap()])
            }
            _ => CannedResponse::status(404),
        }
    }

    /// The names of the jobs that have started.
    fn list_jobs(&self) -> Vec<String> {
        let log = fs::read_to_string(&self.log).unwrap();
        let started = log.lines().filter_map(|line| line.split_once(" starting shell ("));
        let mut names: Vec<String> = started.map(|(name, _)| name.trim_end().to_owned()).collect();

        let mut seen = std::collections::BTreeSet::new();
        names.retain(|name| seen.insert(name.clone()));
        names
    }

    fn zip_artifacts(&self, job: &str) -> CannedResponse {
        let folder = self.artifacts.join(to_folder_name(job));
        if !folder.exists() {
            return CannedResponse::status(404);
        }

        let mut zip = clean_command("zip");
        zip.args(["--quiet", "--recurse-paths", "--symlinks", "-", ".", "--exclude", ".gitlab-ci-reports/*"]);
        CannedResponse::status(200).body("application/zip", run_successfully(zip.current_dir(folder)))
    }
}

/// A page of the list of jobs. The ID of a job is its position.
fn list_page(names: &[String], request: &Exchange) -> CannedResponse {
    let parameter =
        |name, default: usize| request.parameter(name).map_or(default, |value| value.parse().unwrap());
    let size = parameter("per_page", 20).min(100);

    let page = names.iter().enumerate().skip((parameter("page", 1) - 1) * size).take(size);
    let jobs: Vec<String> = page
        .map(|(id, name)| {
            // GitLab has a space between the values of a matrix.
            let name = json!(name.replace(',', ", "));
            let user = format!(r#"{{"id":7,"username":"ada","name":{name}}}"#);
            format!(
                r#"{{"id":{id},"status":"success","stage":"build","name":{name},"ref":"main","user":{user}}}"#
            )
        })
        .collect();
    CannedResponse::status(200).body("application/json", format!("[{}]", jobs.join(",")))
}

/// The name that gitlab-ci-local gives to the folder of a job.
fn to_folder_name(job: &str) -> String {
    let is_plain = |byte: &u8| byte.is_ascii_alphanumeric() || b"_-".contains(byte);
    let parts = job.as_bytes().chunk_by(|one, other| is_plain(one) == is_plain(other));
    parts
        .map(|part| {
            if is_plain(&part[0]) {
                String::from_utf8_lossy(part).into()
            } else {
                URL_SAFE_NO_PAD.encode(part)
            }
        })
        .collect()
}
