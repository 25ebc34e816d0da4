//! Gitea as a forge: its API, its web forms and its runner.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_bed::client;
use quorate_support::peers::process::{ServerProcess, path_with_programs};
use quorate_support::peers::project::run_successfully;
use quorate_support::peers::registries::{PASSWORD, RealRegistry, USER};
use quorate_support::waiting::poll_until;
use quorate_support::{clean_command, quorate_program, run_git};
use serde_json::{Value, json};
use tempfile::TempDir;

/// The third-party actions of the generated workflow. The folder `forge` has a stand-in for each.
const ACTIONS: [&str; 3] = ["checkout", "upload-artifact", "download-artifact"];
/// The branch that has the stand-in. It cannot have the pinned commit of the real action.
const STAND_IN_BRANCH: &str = "stand-in";

/// A running Gitea, as its administrator [`USER`] uses it.
pub(crate) struct Gitea {
    server: RealRegistry,
    token: String,
    folder: TempDir,
}

impl Gitea {
    /// Starts Gitea, and pushes the stand-ins for third-party actions. `modules` has the npm packages of `forge`.
    pub(crate) fn start(program: &Path, modules: &Path) -> Self {
        let server = RealRegistry::start_gitea(program);
        let mut gitea = Self { server, token: String::new(), folder: tempfile::tempdir().unwrap() };
        gitea.token = gitea.create_token(USER, "all");
        gitea.call("POST", "orgs", &json!({ "username": "actions" }));
        for action in ACTIONS {
            let folder = gitea.folder.path().join(action);
            let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/peers/forge").join(action);
            fs::create_dir(&folder).unwrap();
            fs::copy(source.join("action.yml"), folder.join("action.yml")).unwrap();
            fs::write(folder.join("library"), modules.join("@actions/artifact").to_str().unwrap()).unwrap();
            run_git(&folder, &["init", "--quiet", "--initial-branch", STAND_IN_BRANCH]);
            run_git(&folder, &["add", "."]);
            run_git(&folder, &["commit", "--quiet", "--message", action]);
            let origin = gitea.create_repository("actions", action);
            run_git(&folder, &["remote", "add", "origin", &origin]);
            gitea.push(&folder, STAND_IN_BRANCH);
        }
        gitea
    }

    pub(crate) fn host(&self) -> &str {
        self.server.host()
    }

    /// Sends a request to the API, and returns the body of the answer. `Value::Null` is a request without a body.
    #[track_caller]
    fn send(&self, authorization: &str, method: &str, path: &str, body: &Value) -> Vec<u8> {
        let headers = [("Authorization", authorization), ("Content-Type", "application/json")];
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let answer =
            client::send(self.host(), method, &format!("/api/v1/{path}"), &headers, body.as_bytes()).unwrap();
        let text = String::from_utf8_lossy(&answer.body);
        assert!(answer.status < 300, "{method} {path}: {} {text}", answer.status);
        answer.body
    }

    /// Calls the API as the administrator. An answer without a body is `Value::Null`.
    #[track_caller]
    pub(crate) fn call(&self, method: &str, path: &str, body: &Value) -> Value {
        let answer = self.send(&format!("token {}", self.token), method, path, body);
        if answer.is_empty() { Value::Null } else { serde_json::from_slice(&answer).unwrap() }
    }

    /// Creates a user whose password is [`PASSWORD`].
    pub(crate) fn create_account(&self, user: &str) {
        let email = format!("{user}@r.example");
        let account =
            json!({ "username": user, "password": PASSWORD, "email": email, "must_change_password": false });
        self.call("POST", "admin/users", &account);
    }

    /// Creates an access token with scopes that are separated by commas, for a user whose password is [`PASSWORD`].
    pub(crate) fn create_token(&self, user: &str, scope: &str) -> String {
        let request = json!({ "name": scope, "scopes": scope.split(',').collect::<Vec<_>>() });
        let token = self.send(&format_login(user), "POST", &format!("users/{user}/tokens"), &request);
        serde_json::from_slice::<Value>(&token).unwrap()["sha1"].as_str().unwrap().to_owned()
    }

    /// Deletes the token of a user whose name begins with `prefix`.
    pub(crate) fn delete_token(&self, user: &str, prefix: &str) {
        let (login, path) = (format_login(user), format!("users/{user}/tokens"));
        let tokens: Vec<Value> =
            serde_json::from_slice(&self.send(&login, "GET", &path, &Value::Null)).unwrap();
        let token = tokens.iter().find(|token| token["name"].as_str().unwrap().starts_with(prefix)).unwrap();
        self.send(&login, "DELETE", &format!("{path}/{}", token["id"]), &Value::Null);
    }

    /// Creates a public repository, and returns its URL.
    pub(crate) fn create_repository(&self, organisation: &str, name: &str) -> String {
        let created = self.call("POST", &format!("orgs/{organisation}/repos"), &json!({ "name": name }));
        created["clone_url"].as_str().unwrap().to_owned()
    }

    /// Pushes a branch or tag of a checkout to its `origin`.
    pub(crate) fn push(&self, checkout: &Path, name: &str) {
        let login = format!(
            "http.extraHeader=Authorization: Basic {}",
            STANDARD.encode(format!("{USER}:{}", self.token))
        );
        run_git(checkout, &["-c", &login, "push", "--quiet", "origin", name]);
    }

    /// Logs in, and submits a web form. Gitea 1.25 has no API to run jobs again, or for clean-up rules.
    #[track_caller]
    pub(crate) fn submit_form(&self, path: &str, fields: &str) {
        let mut cookies = BTreeMap::<String, String>::new();
        let login = format!("user_name={USER}&password={PASSWORD}");
        // The page after the login sets the token against forged requests.
        for (method, path, body) in [("POST", "user/login", &*login), ("GET", "", ""), ("POST", path, fields)]
        {
            let cookie: Vec<String> = cookies.iter().map(|(name, value)| format!("{name}={value}")).collect();
            let headers = [
                ("Cookie", &*cookie.join("; ")),
                ("X-Csrf-Token", cookies.get("_csrf").map_or("", String::as_str)),
                ("Content-Type", "application/x-www-form-urlencoded"),
            ];
            let answer = client::send(self.host(), method, &format!("/{path}"), &headers, body.as_bytes());
            let answer = answer.unwrap();
            assert!(
                answer.status < 400,
                "{path}: {} {}",
                answer.status,
                String::from_utf8_lossy(&answer.body)
            );
            for (_, cookie) in answer.headers.iter().filter(|(name, _)| name == "set-cookie") {
                let (name, value) = cookie.split(';').next().unwrap().split_once('=').unwrap();
                cookies.insert(name.to_owned(), value.to_owned());
            }
        }
    }

    /// Starts a runner whose jobs run on this machine. They get `quorate`, `node`, BuildKit and the programs on `PATH`, but no other
    /// variables of the test.
    pub(crate) fn start_runner(
        &self,
        [program, node, bwrap, buildkit]: [&Path; 4],
        labels: &[&str],
    ) -> ServerProcess {
        let home = self.folder.path().join("runner");
        let (daemon, client) = (buildkit.join("buildkitd"), buildkit.join("buildctl"));
        let path = path_with_programs(&home.join("bin"), &[quorate_program(), node, &daemon, &client]);
        let is_root = run_successfully(clean_command("id").arg("-u")) == b"0\n";
        let labels: Vec<String> = labels.iter().map(|label| format!("{label}:host")).collect();
        let config = json!({
            "runner": {
                "capacity": labels.len(), "labels": labels,
                "fetch_interval": "250ms", "fetch_interval_max": "250ms", "fetch_timeout": "5m",
            },
            // The cache server would listen on all interfaces.
            "cache": { "enabled": false },
            "host": { "workdir_parent": home.join("work") },
        });
        fs::write(home.join("config.yaml"), config.to_string()).unwrap();
        let runner = |action: &str| {
            // In a process namespace, all jobs end with the runner.
            let mut command = clean_command("unshare");
            // Jobs in bubblewrap cannot map the subordinate IDs themselves.
            command.args(if is_root { &[][..] } else { &["--map-auto", "--map-root-user"] }).arg(bwrap);
            command.args(["--dev-bind", "/", "/", "--proc", "/proc", "--unshare-pid", "--die-with-parent"]);
            command.arg(program).args(["--config", "config.yaml", action]).current_dir(&home);
            command.env_clear().env("PATH", &path).env("HOME", &home);
            command
        };
        let token = self.call("POST", "admin/actions/runners/registration-token", &Value::Null);
        let (url, token) = (format!("http://{}", self.host()), token["token"].as_str().unwrap());
        run_successfully(runner("register").args(["--no-interactive", "--instance", &url, "--token", token]));
        ServerProcess::start(&mut runner("daemon"), &home.join("log"), |_| Some(())).0
    }

    /// Presses "Run workflow" on the default branch.
    pub(crate) fn start_workflow<'a>(
        &'a self,
        repository: &'a str,
        file: &str,
        inputs: &Value,
    ) -> WorkflowRun<'a> {
        let path = format!("repos/{repository}/actions/workflows/{file}/dispatches");
        self.find_new_run(repository, "workflow_dispatch", || {
            self.call("POST", &path, &json!({ "ref": "refs/heads/main", "inputs": inputs }));
        })
    }

    fn list_runs(&self, repository: &str) -> Vec<Value> {
        let runs = self.call("GET", &format!("repos/{repository}/actions/runs"), &Value::Null);
        runs["workflow_runs"].as_array().cloned().unwrap_or_default()
    }

    /// Calls `start`, and waits for a run of this event that did not exist before.
    pub(crate) fn find_new_run<'a>(
        &'a self,
        repository: &'a str,
        event: &str,
        start: impl FnOnce(),
    ) -> WorkflowRun<'a> {
        let last = self.list_runs(repository).iter().filter_map(|run| run["id"].as_u64()).max();
        start();
        // The API reports a scheduled run with the event that created its schedule.
        let has_event = |run: &Value| run["event"] == event || event == "schedule";
        self.wait_for_run(repository, |run| run["id"].as_u64() > last && has_event(run))
    }

    /// Waits until the release workflow has started for a git tag or a branch.
    pub(crate) fn find_run<'a>(&'a self, repository: &'a str, git_ref: &str) -> WorkflowRun<'a> {
        self.find_run_of(repository, "release-images.yml", git_ref)
    }

    pub(crate) fn find_run_of<'a>(
        &'a self,
        repository: &'a str,
        file: &str,
        git_ref: &str,
    ) -> WorkflowRun<'a> {
        let paths = ["tags", "heads"].map(|kind| format!("{file}@refs/{kind}/{git_ref}"));
        self.wait_for_run(repository, |run| paths.iter().any(|path| run["path"] == *path))
    }

    fn wait_for_run<'a>(
        &'a self,
        repository: &'a str,
        is_wanted: impl Fn(&Value) -> bool,
    ) -> WorkflowRun<'a> {
        let mut found = None;
        poll_until("a run of the workflow", || {
            found = self.list_runs(repository).into_iter().find(&is_wanted);
            found.is_some()
        });
        let [id, number] = ["id", "run_number"].map(|field| found.as_ref().unwrap()[field].as_u64().unwrap());
        WorkflowRun { gitea: self, repository, id, number }
    }
}

/// Gitea only manages tokens after a login with the password.
fn format_login(user: &str) -> String {
    format!("Basic {}", STANDARD.encode(format!("{user}:{PASSWORD}")))
}

/// Points the third-party actions in a workflow or action at their stand-ins.
pub(crate) fn use_stand_ins(file: &Path) {
    let rewrite = |line: &str| match line.split_once('@') {
        Some((action, _)) if action.contains("uses: actions/") => format!("{action}@{STAND_IN_BRANCH}\n"),
        _ => format!("{line}\n"),
    };
    let text: String = fs::read_to_string(file).unwrap().lines().map(rewrite).collect();
    fs::write(file, text).unwrap();
}

/// One run of a workflow.
pub(crate) struct WorkflowRun<'a> {
    gitea: &'a Gitea,
    repository: &'a str,
    /// The number in the API, which counts the runs of all repositories.
    id: u64,
    /// The number in web addresses.
    number: u64,
}

impl WorkflowRun<'_> {
    /// The jobs, in the order of the web page.
    fn list_jobs(&self) -> Vec<Value> {
        let path = format!("repos/{}/actions/runs/{}/jobs", self.repository, self.id);
        let mut jobs = self.gitea.call("GET", &path, &Value::Null)["jobs"].as_array().unwrap().clone();
        jobs.sort_by_key(|job| job["id"].as_u64());
        jobs
    }

    fn read_log(&self, job: &Value) -> String {
        let path = format!("repos/{}/actions/jobs/{}/logs", self.repository, job["id"]);
        let log = self.gitea.send(&format!("token {}", self.gitea.token), "GET", &path, &Value::Null);
        String::from_utf8_lossy(&log).into_owned()
    }

    /// The logs of the jobs that have run.
    fn read_logs(&self, jobs: &[Value]) -> String {
        let has_run = |job: &&Value| job["conclusion"] == "failure" || job["conclusion"] == "success";
        jobs.iter().filter(has_run).map(|job| self.read_log(job)).collect()
    }

    /// Waits until a job has ended, asserts its conclusion, and returns its log.
    #[track_caller]
    pub(crate) fn wait_for_job(&self, name: &str, conclusion: &str) -> String {
        let find = |jobs: &[Value]| jobs.iter().find(|job| job["name"] == name).unwrap().clone();
        poll_until(&format!("the end of the job {name}"), || {
            find(&self.list_jobs())["status"] == "completed"
        });
        let jobs = self.list_jobs();
        let job = find(&jobs);
        let logs = || self.read_logs(&jobs);
        assert_eq!(job["conclusion"], conclusion, "the job {name} of run {}\n{}", self.number, logs());
        self.read_log(&job)
    }

    /// Waits until all jobs whose names begin with `prefix` have succeeded.
    #[track_caller]
    pub(crate) fn wait_for_jobs(&self, prefix: &str) {
        let jobs = self.list_jobs();
        let names = jobs.iter().filter_map(|job| job["name"].as_str());
        let names: Vec<_> = names.filter(|name| name.starts_with(prefix)).collect();
        assert!(!names.is_empty(), "no job begins with `{prefix}`: {jobs:?}");
        for name in names {
            self.wait_for_job(name, "success");
        }
    }

    /// Waits until all jobs have ended. Returns the name and conclusion of each job, and the logs.
    pub(crate) fn wait_for_end(&self) -> (Vec<[String; 2]>, String) {
        poll_until("the end of the run", || self.list_jobs().iter().all(|job| job["status"] == "completed"));
        let jobs = self.list_jobs();
        let describe =
            |job: &Value| ["name", "conclusion"].map(|field| job[field].as_str().unwrap().to_owned());
        (jobs.iter().map(describe).collect(), self.read_logs(&jobs))
    }

    /// Presses "Re-run all jobs".
    pub(crate) fn rerun_all_jobs(&self) {
        self.gitea.submit_form(&format!("{}/actions/runs/{}/rerun", self.repository, self.number), "");
    }
}
