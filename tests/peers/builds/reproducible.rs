//! Two independent builders follow the recipes of examples/rebuilder/README.md.

use std::fs;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, SystemTime};

use libtest_mimic::Trial;
use quorate_bed::image::minimal_elf;
use quorate_support::peers::project::run_successfully;
use quorate_support::peers::{Peer, Peers};
use quorate_support::{TestEnv, clean_command};

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/rebuilder/README.md");

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![
        peers.trial(
            "reproducible::a_dockerfile_is_released_by_two_builders",
            [Peer::Buildah],
            release_with_two_builders,
        ),
        peers.trial("reproducible::two_users_build_one_image", [Peer::Buildah], build_as_two_users),
        peers.trial("reproducible::a_go_program_is_reproducible", [Peer::Buildah, Peer::Go], |_| {
            build_go_recipe();
        }),
    ]
}

/// A file that the page prints. Its code block begins with the comment `# NAME`.
pub(crate) fn file_from_page(name: &str) -> String {
    let page = fs::read_to_string(PAGE).unwrap();
    let begin = format!("\n# {name}\n");
    let (_, rest) = page.split_once(&begin).unwrap_or_else(|| panic!("the page has no file `{name}`"));
    rest.split_once("\n```").unwrap().0.to_owned() + "\n"
}

pub(crate) fn architecture() -> (&'static str, &'static str) {
    if cfg!(target_arch = "aarch64") { ("arm64", "aarch64-linux") } else { ("amd64", "x86_64-linux") }
}

/// The checkout of one builder. The builders' files have different modification times.
pub(crate) struct Checkout {
    env_folder: PathBuf,
    name: &'static str,
}

impl Checkout {
    pub(crate) fn new(env: &TestEnv, name: &'static str, files: &[(&str, &[u8])]) -> Self {
        let checkout = Self { env_folder: env.folder().to_owned(), name };
        fs::create_dir_all(checkout.path("")).unwrap();
        let late = if name == "one" { 0 } else { 86_400 };
        for (file, content) in files {
            fs::write(checkout.path(file), content).unwrap();
            fs::set_permissions(checkout.path(file), fs::Permissions::from_mode(0o755)).unwrap();
            let time = SystemTime::UNIX_EPOCH + Duration::from_secs(1_700_000_000 + late);
            fs::File::options().write(true).open(checkout.path(file)).unwrap().set_modified(time).unwrap();
        }
        for script in ["build", "build-go"] {
            fs::write(checkout.path(script), self::file_from_page(script)).unwrap();
        }
        fs::write(checkout.path("Dockerfile"), self::file_from_page("Dockerfile")).unwrap();
        // Without root, buildah ignores `graphroot`.
        let storage = ["graphroot", "rootless_storage_path", "runroot"]
            .map(|root| format!("{root} = \"{}\"\n", checkout.path(&format!("../{name}.{root}")).display()));
        let storage = format!("[storage]\ndriver = \"vfs\"\n{}", storage.concat());
        fs::write(checkout.path("../storage.conf").with_file_name(format!("{name}.conf")), storage).unwrap();
        checkout
    }

    fn path(&self, file: &str) -> PathBuf {
        self.env_folder.join(self.name).join(file)
    }

    /// Runs a script of the page, and returns the path of its result.
    pub(crate) fn run_script(&self, script: &str) -> String {
        let mut run = clean_command("sh");
        run.arg(script).current_dir(self.path("")).env("SOURCE_DATE_EPOCH", "1763700000");
        run.env("RESULT", self.path("result")).env("HOME", &self.env_folder);
        run_successfully(self.with_own_storage(&mut run));
        format!("{}/result", self.name)
    }

    /// Gives a command the container storage of this builder.
    fn with_own_storage<'a>(&self, command: &'a mut Command) -> &'a mut Command {
        command.env("CONTAINERS_STORAGE_CONF", self.env_folder.join(format!("{}.conf", self.name)))
    }
}

fn release_with_two_builders([buildah]: [&Path; 1]) {
    let env = TestEnv::start();
    let (architecture, _) = architecture();
    let platforms = format!("platforms = [\"linux/{architecture}\"]\nagree = \"image\"");
    let policy = env.policy_text(2).replace("platforms = [\"linux/amd64\", \"linux/arm64\"]", &platforms);
    env.write("quorate.toml", policy);
    let program = minimal_elf(architecture);
    let [one, two] = ["one", "two"].map(|name| Checkout::new(&env, name, &[("app", &program)]));
    let (first, second) = (one.run_script("build"), two.run_script("build"));
    env.quorate(&["compare", &first, &second]).exits(0);

    // One builder converts its result to a docker archive, so that the two results have different formats.
    let pack = |checkout: &Checkout| {
        let archive = format!("docker-archive:{}", checkout.path("result.tar").display());
        run_successfully(checkout.with_own_storage(clean_command(buildah).args(["push", "app", &archive])));
    };
    pack(&two);
    let (candidate, single) = (env.reference("git-1"), env.reference(&format!("git-1-{architecture}")));
    env.quorate(&["push", &first, &candidate, "--suffix", "arch"]).exits(0);
    env.quorate(&["assemble", &candidate, &single]).exits(0);
    let attest = |builder: &str, result: &str, more: &[&str]| {
        let key = format!("{builder}.key");
        let built = ["--commit", quorate_support::COMMIT, "--sequence", "1763700000", "--result", result];
        env.quorate(
            &[&["attest", &candidate, "--builder", builder, "--key", &key], &built[..], more].concat(),
        )
    };
    attest("github", &first, &[]).exits(0);
    attest("garnix", "two/result.tar", &[]).exits(0);
    env.quorate(&["promote", &candidate, "--tag", "latest"]).exits(0);

    // A third builder gets another program, and signs a dissent.
    let other = [&program[..], b"more"].concat();
    let three = Checkout::new(&env, "three", &[("app", &other)]);
    let third = three.run_script("build");
    let compared = env.quorate(&["compare", &first, &third]).exits(1).stdout;
    assert!(compared.contains("split-files") && compared.contains("layer 1 of 1: app"), "{compared}");
    assert!(attest("basement", &third, &[]).exits(1).stderr.contains("(config-differs)"));
    attest("basement", &third, &["--record-dissent"]).exits(0);
    // `--explain-dissent` finds the dissenter's layers by their digests, if they were pushed without compression.
    pack(&three);
    env.quorate(&["push", "three/result.tar", &env.reference("other"), "--compress", "none"]).exits(0);
    let split = env.quorate(&["verify", &env.reference("latest"), "--explain-dissent"]).exits(1).stdout;
    assert!(split.contains("basement: split-files") && split.contains("layer 1 of 1: app"), "{split}");
}

/// The files of a checkout belong to the user who cloned it, and have the permissions of that user's umask.
fn build_as_two_users([buildah]: [&Path; 1]) {
    let env = TestEnv::start();
    let program = minimal_elf(architecture().0);
    let [one, two] = ["one", "two"].map(|name| Checkout::new(&env, name, &[("app", &program)]));
    let app = two.path("app");
    fs::set_permissions(&app, fs::Permissions::from_mode(0o775)).unwrap();
    // Only root can change the owner of a file. Other users can do it in buildah's user namespace.
    let mut chown = clean_command("chown");
    if !run_successfully(clean_command("id").arg("-u")).starts_with(b"0\n") {
        chown = clean_command(buildah);
        chown.args(["unshare", "chown"]);
    }
    run_successfully(two.with_own_storage(chown.arg("1001:1001").arg(&app)));
    assert_ne!(fs::metadata(&app).unwrap().uid(), fs::metadata(one.path("app")).unwrap().uid());
    let (first, second) = (one.run_script("build"), two.run_script("build"));
    env.quorate(&["compare", &first, &second]).exits(0);
    let index = |checkout: &Checkout| fs::read(checkout.path("result/index.json")).unwrap();
    assert_eq!(index(&one), index(&two), "the manifests differ");
}

fn build_go_recipe() {
    let env = TestEnv::start();
    let source = "package main\n\nfunc main() { println(\"hello\") }\n";
    let files: [(&str, &[u8]); 2] =
        [("main.go", source.as_bytes()), ("go.mod", b"module app.example\n\ngo 1.19\n")];
    let [one, two] = ["one", "two"].map(|name| Checkout::new(&env, name, &files).run_script("build-go"));
    let compared = env.quorate(&["compare", &one, &two]).exits(0).stdout;
    assert!(compared.starts_with("= linux/"), "{compared}");
}
