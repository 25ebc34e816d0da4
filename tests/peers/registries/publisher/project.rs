//! A project with a publisher. CI, the publisher and a user each have their own home folder and logins.

use std::collections::BTreeMap;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, fs};

use quorate_bed::{Gate, Registry as Front, TokenService};
use quorate_support::peers::Peer;
use quorate_support::peers::clients::{ImageLocation, RegistryTool};
use quorate_support::peers::project::{ARCHITECTURES, PeerProject, run_successfully};
use quorate_support::peers::registries::{RealRegistry, RegistryAccess, start_token_service};
use quorate_support::waiting::wait_until;
use quorate_support::{NAR_HASH, ProgramOutput, build_image, clean_command, quorate_program, run_git};
use serde_json::Value;

pub(super) const EXAMPLE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/publisher");
const BUILD_PATH: &str = "acme/app-build";

pub(super) const VERSION_RULES: &str = r#"tag = [
  { name = "{version}", rule = "immutable" },
  { name = "{major}.{minor}", rule = "newest" },
  { name = "latest", rule = "newest" },
]"#;

/// A real registry, behind a proxy that records requests and adds faults.
pub(super) struct ObservedRegistry {
    pub(super) front: Front,
    server: RealRegistry,
}

impl ObservedRegistry {
    fn start(program: &Path, access: &RegistryAccess) -> Self {
        let server = RealRegistry::start_distribution(program, access);
        Self { front: Front::proxy_to(server.host()), server }
    }
}

/// The index of one commit.
#[derive(Clone)]
pub(super) struct Candidate {
    pub(super) digest: String,
    pub(super) commit: String,
    git_ref: String,
    /// The options of `attest` that state the commit's position and images.
    build_options: Vec<String>,
}

impl Candidate {
    /// The same build, as the job of another git ref sees it.
    pub(super) fn with_ref(&self, git_ref: &str) -> Self {
        Self { git_ref: git_ref.to_owned(), ..self.clone() }
    }
}

pub(super) struct PublishedProject {
    /// The builders' keys and CI's policy.
    pub(super) ci: PeerProject,
    pub(super) build_registry: ObservedRegistry,
    pub(super) public_registry: ObservedRegistry,
    pub(super) tokens: TokenService,
    /// The repository to which CI pushes.
    pub(super) build: String,
    pub(super) public: String,
    /// The variables of the publisher.
    pub(super) settings: BTreeMap<String, String>,
    /// The program and the arguments of a run. `${NAME}` stands for a variable.
    pub(super) command: String,
    rules: String,
    skopeo: PathBuf,
}

impl PublishedProject {
    /// `rules` are lines of the `[[image]]` in both policies.
    pub(super) fn start([registry, skopeo]: [&Path; 2], rules: &str) -> Self {
        let tokens = start_token_service();
        let build_registry = ObservedRegistry::start(registry, &RegistryAccess::Open);
        let public_registry = ObservedRegistry::start(registry, &RegistryAccess::Token(&tokens));
        let mut project = Self {
            ci: PeerProject::new(&build_registry.front.host()),
            build: format!("{}/{BUILD_PATH}", build_registry.front.host()),
            public: format!("{}/acme/app", public_registry.front.host()),
            build_registry,
            public_registry,
            tokens,
            settings: BTreeMap::new(),
            command: "quorate publish ${BUILD} --to ${PUBLIC} --source ${SOURCE}".to_owned(),
            rules: rules.to_owned(),
            skopeo: skopeo.to_owned(),
        };

        for folder in ["source", "publisher", "user"] {
            fs::create_dir(project.ci.path(folder)).unwrap();
        }
        project.git(&["init", "--quiet", "--initial-branch", "main"]);
        project.write_ci_policy(&project.build);
        project.write_publisher_policy();
        // The token service has one account, which the user also needs to pull.
        for file in ["publisher/auth.json", "user/config.json"] {
            fs::write(project.ci.path(file), project.public_login()).unwrap();
        }

        let path = |name: &str| project.ci.path(name).display().to_string();
        let settings = [
            ("SOURCE", path("source")),
            ("BUILD", project.build.clone()),
            ("PUBLIC", project.public.clone()),
            ("QUORATE_POLICY", path("publisher/quorate.toml")),
            ("REGISTRY_AUTH_FILE", path("publisher/auth.json")),
            ("QUORATE_TRUSTED_ROOT", path("trusted_root.json")),
        ];
        project.settings = settings.map(|(name, value)| (name.to_owned(), value)).into();
        project
    }

    pub(super) fn public_login(&self) -> String {
        let ObservedRegistry { front, server } = &self.public_registry;
        server.auth_json().replace(server.host(), &front.host())
    }

    fn format_policy(&self, repository: &str, names: &str) -> String {
        let current = fs::read_to_string(self.ci.path("quorate.toml")).unwrap();
        let builders = &current[current.find("[[builder]]").unwrap()..];
        format!(
            "version = 1\n[[image]]\nrepository = \"{repository}\"\n{names}\n\
             platforms = [\"linux/amd64\", \"linux/arm64\"]\nquorum = 2\n{}\n{builders}",
            self.rules
        )
    }

    pub(super) fn write_ci_policy(&self, repository: &str) {
        fs::write(self.ci.path("quorate.toml"), self.format_policy(repository, "")).unwrap();
    }

    pub(super) fn write_publisher_policy(&self) {
        let names = format!("names = [\"{}\", \"{}\"]", self.public, self.build);
        let policy = self.format_policy(&self.public, &names).replace("key = \"", "key = \"../");
        fs::write(self.ci.path("publisher/quorate.toml"), policy).unwrap();
    }

    pub(super) fn set(&mut self, name: &str, value: &str) {
        self.settings.insert(name.to_owned(), value.to_owned());
    }

    pub(super) fn git(&self, arguments: &[&str]) -> String {
        run_git(&self.ci.path("source"), arguments)
    }

    /// The number of requests in the last run, and of the manifests that it has downloaded from the public registry.
    pub(super) fn count_requests(&self) -> (usize, usize) {
        let (build, public) = (self.build_registry.front.requests(), self.public_registry.front.requests());
        let pulls = public
            .iter()
            .filter(|it| it.method == "GET" && it.status == Some(200) && it.path.contains("/manifests/"));
        (build.len() + public.len() + self.tokens.request_count(), pulls.count())
    }

    /// The digest of each manifest that the last run has downloaded, from either registry.
    pub(super) fn list_downloads(&self) -> Vec<String> {
        let requests =
            [&self.build_registry, &self.public_registry].into_iter().flat_map(|it| it.front.requests());
        let downloads = requests.filter(|it| it.method == "GET" && it.status == Some(200));
        downloads.filter_map(|it| Some(it.path.split_once("/manifests/")?.1.to_owned())).collect()
    }

    /// Commits, and pushes the images and their index. `git_ref` is created if it is a git tag.
    pub(super) fn build_commit(&self, git_ref: &str) -> Candidate {
        self.git(&["commit", "--quiet", "--allow-empty", "--message", git_ref]);
        let commit = self.git(&["rev-parse", "HEAD"]);
        if let Some(name) = git_ref.strip_prefix("refs/tags/") {
            self.git(&["tag", "--force", name]);
        }

        let candidate = format!("{}:git-{commit}", self.build);
        let mut build_options = vec![format!("--sequence={}", self.git(&["rev-list", "--count", "HEAD"]))];
        for (architecture, system) in ARCHITECTURES {
            let image = build_image(architecture, &commit);
            let archive = format!("{architecture}.tar");
            fs::write(self.ci.path(&archive), image.docker_archive()).unwrap();
            self.ci.run(0, &["push", &archive, &format!("{candidate}-{architecture}")]);
            build_options.push(format!("--config-digest={system}={}", image.config_digest));
            build_options.push(format!("--nar-hash={system}={NAR_HASH}"));
        }

        let index = self.ci.run_json(0, &["assemble", &candidate]);
        let digest = index["image"]["digest"].as_str().unwrap().to_owned();
        Candidate { digest, commit, git_ref: git_ref.to_owned(), build_options }
    }

    pub(super) fn vote(&self, candidate: &Candidate, builder: &str, options: &[&str]) {
        let build_options: Vec<&str> = candidate.build_options.iter().map(String::as_str).collect();
        self.attest(candidate, builder, &[&build_options, options].concat());
    }

    /// The third builder signs another result.
    pub(super) fn dissent(&self, candidate: &Candidate) {
        let options: Vec<_> = candidate.build_options.iter().map(|it| it.replace("pQpa", "aaaa")).collect();
        let options: Vec<_> = options.iter().map(String::as_str).chain(["--record-dissent"]).collect();
        self.attest(candidate, "basement", &options);
    }

    fn attest(&self, candidate: &Candidate, builder: &str, options: &[&str]) {
        let (image, key) = (format!("{}@{}", self.build, candidate.digest), format!("{builder}.key"));
        let attest = ["attest", &image, "--builder", builder, "--key", &key];
        let source = ["--commit", &candidate.commit, "--ref", &candidate.git_ref];
        self.ci.run(0, &[&attest[..], &source, options].concat());
    }

    /// The last step of CI's release job.
    pub(super) fn promote_in_ci(&self, candidate: &Candidate) {
        let image = format!("{}:git-{}", self.build, candidate.commit);
        self.ci.run(0, &["promote", &image, "--ref", &candidate.git_ref]);
    }

    /// Two builders vote, and CI promotes.
    pub(super) fn approve(&self, candidate: &Candidate) {
        for builder in ["github", "garnix"] {
            self.vote(candidate, builder, &[]);
        }
        self.promote_in_ci(candidate);
    }

    pub(super) fn release_ref(&self, git_ref: &str) -> Candidate {
        let candidate = self.build_commit(git_ref);
        self.approve(&candidate);
        candidate
    }

    pub(super) fn release(&self, version: &str) -> Candidate {
        self.release_ref(&format!("refs/tags/v{version}"))
    }

    /// Copies an index of the build repository with skopeo. `home` is the folder with the login.
    pub(super) fn copy_with_skopeo(&self, home: &str, candidate: &Candidate, target: &str) -> ProgramOutput {
        let source = format!("{}@{}", self.build, candidate.digest);
        let skopeo = RegistryTool::new(Peer::Skopeo, &self.skopeo, &self.ci.path(home));
        let mut copy =
            skopeo.copy_commands(ImageLocation::Registry(&source), ImageLocation::Registry(target));
        ProgramOutput::from_command(&mut copy[0])
    }

    /// A compromised CI job writes tags without `promote`.
    pub(super) fn force_build_tags(&self, candidate: &Candidate, tags: &[&str]) {
        for tag in tags {
            self.copy_with_skopeo("", candidate, &format!("{}:{tag}", self.build)).exits(0);
        }
    }

    /// Pulls a public tag with all its layers, and returns its digest. `None` if the tag does not exist.
    pub(super) fn pull(&self, tag: &str) -> Option<String> {
        let folder = tempfile::tempdir().unwrap();
        let image = format!("{}:{tag}", self.public);
        let skopeo = RegistryTool::new(Peer::Skopeo, &self.skopeo, &self.ci.path("user"));
        let mut copy =
            skopeo.copy_commands(ImageLocation::Registry(&image), ImageLocation::Layout(folder.path()));

        let pulled = ProgramOutput::from_command(&mut copy[0]);
        if pulled.stderr.contains("manifest unknown") {
            return None;
        }
        pulled.exits(0);
        let index: Value =
            serde_json::from_slice(&fs::read(folder.path().join("index.json")).unwrap()).unwrap();
        Some(index["manifests"][0]["digest"].as_str().unwrap().to_owned())
    }

    /// A program on the publisher's machine. Its home folder is empty, so no run can leave a state.
    fn publisher_command(&self, program: &Path) -> Command {
        let home = self.ci.path("publisher/home");
        let _ = fs::remove_dir_all(&home);
        fs::create_dir(&home).unwrap();

        let path = env::var_os("PATH").unwrap();
        let folders =
            [quorate_program().parent().unwrap().to_owned()].into_iter().chain(env::split_paths(&path));
        let mut command = clean_command(program);
        command.current_dir(&home).env("HOME", &home).env("PATH", env::join_paths(folders).unwrap());
        command.envs(&self.settings);
        command
    }

    /// The command of a run, with its variables replaced as systemd does.
    fn run_command(&self) -> Command {
        let mut words = self.command.split(' ').map(|word| {
            let variable = word.strip_prefix("${").and_then(|name| name.strip_suffix('}'));
            variable.map_or(word, |name| &self.settings[name])
        });
        let mut command = self.publisher_command(Path::new(words.next().unwrap()));
        command.args(words);
        command
    }

    /// The publisher's operator runs a command that must succeed.
    pub(super) fn run_as_operator(&self, arguments: &[&str]) -> String {
        String::from_utf8(run_successfully(self.publisher_command(quorate_program()).args(arguments)))
            .unwrap()
    }

    pub(super) fn withdraw(&self, image: &str) {
        self.run_as_operator(&["policy", "withdraw", image, "--reason", "broken"]);
    }

    pub(super) fn roll_back(&self, version: &str) {
        let image = format!("{}:{version}", self.public);
        self.run_as_operator(&["promote", &image, "--tag", "latest", "--allow-rollback"]);
    }

    /// Runs the publisher. Afterwards, the registries and the token service have only its requests.
    pub(super) fn run_publisher(&self) -> ProgramOutput {
        self.build_registry.front.clear_requests();
        self.public_registry.front.clear_requests();
        self.tokens.clear_requests();
        let output = ProgramOutput::from_command(&mut self.run_command());
        assert!(
            self.build_registry.front.writes().is_empty(),
            "the publisher only reads the build repository"
        );
        output
    }

    /// Runs the publisher, and checks its exit code and the image that a user then gets as `latest`.
    #[track_caller]
    pub(super) fn publish(&self, code: i32, latest: &Candidate) -> ProgramOutput {
        let output = self.run_publisher().exits(code);
        assert_eq!(self.pull("latest").as_ref(), Some(&latest.digest), "{}{}", output.stdout, output.stderr);
        output
    }

    #[track_caller]
    pub(super) fn publish_nothing(&self, code: i32, latest: &Candidate) -> ProgramOutput {
        let output = self.publish(code, latest);
        let writes = self.public_registry.front.writes();
        assert!(writes.is_empty(), "{writes:?}\n{}{}", output.stdout, output.stderr);
        output
    }

    /// Kills the publisher when it is about to write a tag. The first `skip` tags that begin with `tag` are written.
    pub(super) fn kill_run_before(&self, tag: &str, skip: usize) {
        let gate = Gate::default();
        let front = &self.public_registry.front;
        front.add_fault(gate.fault().method("PUT").path(&format!("/manifests/{tag}")).skip(skip));

        let mut command = self.run_command();
        let mut run = command.process_group(0).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
        wait_until("the write of the tag", || gate.is_reached());
        run_successfully(clean_command("bash").args(["-c", &format!("kill -KILL -- -{}", run.id())]));
        run.wait().unwrap();
        front.clear_faults();
    }
}
