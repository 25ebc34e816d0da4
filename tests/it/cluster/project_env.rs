//! A cluster with the projects `shop` and `search`. The builders of both have the same names, but other keys.

#![cfg(unix)]

use std::fs;
use std::process::Command;

use quorate_bed::Witness;
use quorate_support::webhook_client::pod_with_image;
use quorate_support::webhook_replica::WebhookReplica;
use quorate_support::{AMD64, COMMIT, NAR_HASH, ProgramOutput, Release, TestEnv, build_image};

use super::list_server::{ListServer, replica_command, start_env};

const BUILDERS: [&str; 3] = ["github", "garnix", "basement"];
pub(super) const ENFORCE: &str = "version = 1\nmode = \"enforce\"\nnode = \"enforce\"\n";
/// The trusted root of the test's Sigstore, in a `[[project]]`.
pub(super) const ROOT_FILE: &str = "trusted_root = \"root.json\"";

pub(super) struct ProjectEnv {
    pub(super) env: TestEnv,
    pub(super) server: ListServer,
}

impl ProjectEnv {
    /// `shop` has the repository `acme/app`, and `search` has `acme/search`. Each policy has a rule for all of `acme/*`.
    pub(super) fn start() -> Self {
        let (env, server) = start_env("");
        let env = env.with_one_platform();
        env.edit_policy("acme/app", "acme/*");

        for owner in ["shop", "search"] {
            fs::create_dir_all(env.path(&format!("keys/{owner}"))).unwrap();
        }
        for builder in BUILDERS {
            env.quorate(&["key", "generate", &format!("keys/search/{builder}.key")]).exits(0);
            for file in [format!("{builder}.key"), format!("{builder}.key.pub")] {
                fs::copy(env.path(&file), env.path(&format!("keys/shop/{file}"))).unwrap();
            }
        }

        let projects = Self { env, server };
        let policy = projects.env.read_policy();
        for owner in ["shop", "search"] {
            projects.env.write(&format!("keys/{owner}/quorate.toml"), &policy);
            projects.write_project(owner, owner, &policy);
        }
        projects.write_cluster(ROOT_FILE, "");
        projects
    }

    /// Writes `projects/NAME`, with the public keys of the builders of `owner`.
    pub(super) fn write_project(&self, name: &str, owner: &str, policy: &str) {
        fs::create_dir_all(self.env.path(&format!("projects/{name}"))).unwrap();
        for file in BUILDERS.map(|builder| format!("{builder}.key.pub")) {
            let key = fs::read(self.env.path(&format!("keys/{owner}/{file}"))).unwrap();
            self.env.write(&format!("projects/{name}/{file}"), key);
        }
        self.replace_file(&format!("projects/{name}/quorate.toml"), policy);
    }

    /// Writes the cluster file. `search_fields` are in the table of `search`, and `more` follows it.
    pub(super) fn write_cluster(&self, search_fields: &str, more: &str) {
        let shop = self.project_table("shop", &["app"]);
        let search = self.project_table("search", &["search"]);
        self.replace_file(
            "cluster.toml",
            &format!("{ENFORCE}{shop}{ROOT_FILE}\n{search}{search_fields}\n{more}"),
        );
    }

    /// A running webhook never sees half of the file.
    fn replace_file(&self, name: &str, content: &str) {
        self.env.write("next", content);
        fs::rename(self.env.path("next"), self.env.path(name)).unwrap();
    }

    pub(super) fn project_table(&self, name: &str, repositories: &[&str]) -> String {
        let repositories: Vec<_> = repositories.iter().map(|name| self.repository(name)).collect();
        format!("[[project]]\nname = \"{name}\"\nrepositories = {repositories:?}\n")
    }

    pub(super) fn repository(&self, name: &str) -> String {
        format!("{}/acme/{name}", self.env.host())
    }

    /// The candidate `git-TAG` in `acme/NAME`, with the votes of two builders of `owner`.
    pub(super) fn release(&self, name: &str, tag: &str, owner: &str) -> Release {
        let (env, repository) = (&self.env, self.repository(name));
        let image = build_image(AMD64.0, &format!("{name}:{tag}"));
        image.push(&env.host(), &format!("acme/{name}"), "amd64").unwrap();

        let reference = format!("{repository}:git-{tag}");
        let report = env.quorate(&["assemble", &reference, &format!("{repository}:amd64"), "-o", "json"]);
        let digest = report.exits(0).json()["image"]["digest"].as_str().unwrap().to_owned();
        let release = Release { reference, digest, images: vec![image] };
        for builder in ["github", "garnix"] {
            self.vote(&release, owner, builder, NAR_HASH);
        }
        release
    }

    pub(super) fn vote(&self, release: &Release, owner: &str, builder: &str, nar_hash: &str) {
        let dissent = if nar_hash == NAR_HASH { "" } else { "--record-dissent" };
        let options = format!(
            "--policy keys/{owner}/quorate.toml --builder {builder} --key keys/{owner}/{builder}.key --commit {COMMIT} \
             --sequence 1 --platform {} --config-digest {} --nar-hash {nar_hash} {dissent}",
            AMD64.1, release.images[0].config_digest
        );
        let options: Vec<_> = options.split_whitespace().collect();
        self.env.quorate(&[&["attest", &release.reference], &options[..]].concat()).exits(0);
    }

    /// The policy of `shop` and `search`, with the withdrawal of a release.
    pub(super) fn policy_without(&self, release: &Release) -> String {
        let config = &release.images[0].config_digest;
        format!(
            "{}\n[[image.withdrawn]]\nconfigs = [\"{config}\"]\nreason = \"CVE-1\"\n",
            self.env.read_policy()
        )
    }

    /// Puts a release of `shop` into a new log in its repository. Returns the file of that log, and a file with the same
    /// key and a witness that has signed nothing.
    pub(super) fn create_log(&self, release: &Release) -> [String; 2] {
        let line =
            self.env.quorate(&["anchor", "key", &self.repository("app"), "releases.key"]).exits(0).stdout;
        let witnesses = ["one.test", "two.test"].map(Witness::start);
        witnesses[0].add_log(line.strip_prefix("log ").unwrap().trim());
        let files = witnesses
            .each_ref()
            .map(|witness| format!("{line}witness w {} {}\nquorum w\n", witness.key(), witness.url()));

        self.env.write("releases.tlog", &files[0]);
        self.env.write("logged.toml", self.env.read_policy() + LOG_TABLE);
        let options = ["--policy=logged.toml", "--tag=latest", "--release-log-key=releases.key"];
        self.env.quorate(&[&["promote", &release.reference], &options[..]].concat()).exits(0);
        files
    }

    /// A command of `quorate` in the cluster's folder. Only the cluster file names trusted roots.
    pub(super) fn command(&self, words: &str) -> Command {
        let mut command = self.env.command(&words.split_whitespace().collect::<Vec<_>>());
        command.env_remove("QUORATE_TRUSTED_ROOT").env("KUBECONFIG", "kubeconfig");
        command
    }

    pub(super) fn run(&self, words: &str) -> ProgramOutput {
        ProgramOutput::from_command(&mut self.command(words))
    }

    /// Writes `pods.json`, with a Pod for each image.
    pub(super) fn write_pods(&self, images: &[&str]) {
        let pods: Vec<_> = images.iter().map(|image| pod_with_image(image).to_string()).collect();
        self.env.write("pods.json", pods.concat());
    }

    /// The answers of `audit`, in the order of `images`.
    pub(super) fn audit_answers(&self, images: &[&str], options: &str) -> Vec<String> {
        self.write_pods(images);
        let report = self.run(&format!("audit pods.json --output json {options}")).json();
        let find_answer = |image: &&str| {
            let mut audited = report["images"].as_array().unwrap_or_else(|| panic!("{report}")).iter();
            audited.find(|one| one["image"] == *image).unwrap()["answer"].as_str().unwrap().to_owned()
        };
        images.iter().map(find_answer).collect()
    }

    /// Asks a node whose settings are in the cluster's folder.
    pub(super) fn pull(&self, release: &Release) -> ProgramOutput {
        self.run(&format!(
            "node verify {} --settings . --keep node --log log --output json",
            by_digest(release)
        ))
    }

    pub(super) fn start_replica(&self) -> WebhookReplica {
        WebhookReplica::start(&self.env, "hook", &mut replica_command(&self.env))
    }
}

/// Makes a policy require the log in `releases.tlog`.
pub(super) const LOG_TABLE: &str = "\n[[anchor]]\nlog = \"releases.tlog\"\nmax_age = \"7d\"\n";

pub(super) fn by_digest(release: &Release) -> String {
    format!("{}@{}", release.reference.rsplit_once(':').unwrap().0, release.digest)
}

/// Gives the policy of a cluster all of `acme/*` as a project, beside a neighbour with the same policy.
pub(super) fn move_policy_into_project(env: &TestEnv) {
    let mut cluster = fs::read_to_string(env.path("cluster.toml")).unwrap();
    for (name, path) in [("neighbour", "other"), ("shop", "acme")] {
        fs::create_dir_all(env.path(&format!("projects/{name}"))).unwrap();
        for file in ["quorate.toml", "github.key.pub", "garnix.key.pub", "basement.key.pub"] {
            fs::copy(env.path(file), env.path(&format!("projects/{name}/{file}"))).unwrap();
        }
        let table = format!(
            "[[project]]\nname = \"{name}\"\nrepositories = [\"{}/{path}/*\"]\n{ROOT_FILE}\n",
            env.host()
        );
        cluster.push_str(&table);
    }
    env.write("cluster.toml", cluster);
}
