//! Two releases against servers inside this process. The builders agree on the first release, and disagree on the second.
//!
//! Run it with `cargo quickstart`. Its options are:
//!
//! - `--verbose` shows all commands with their whole output.
//! - `--keep` leaves the servers running, and prepares the trial of `docs/first-release.md`.
//! - `--program PATH` uses an installed `quorate`.
//! - `--picture FILE` draws the refusal of the second release as an SVG image, for the README.

// An example prints to stdout, and ends at the first unexpected result.
#![allow(clippy::print_stdout, clippy::expect_used, clippy::panic)]

mod picture;
mod shell;

use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::LazyLock;
use std::time::{SystemTime, UNIX_EPOCH};
use std::{env, fs};

use quorate_bed::image::{self, Image};
use quorate_bed::{Bed, RegistryOptions, client};

use self::shell::Shell;

/// Each architecture with its Nix system.
const PLATFORMS: [(&str, &str); 2] = [("amd64", "x86_64-linux"), ("arm64", "aarch64-linux")];
const BOTH_RESULTS: &str = "--result result-x86_64-linux --result result-aarch64-linux";
const SOURCE: &str = "git+https://github.com/acme/app";

// The beginnings of the lines of output that several steps check and show.
const ATTESTED: &[&str] = &["✓ attested"];
const TABLE_HEADER: &str = "platform  ";
const TWO_VOTES: [&str; 3] = [TABLE_HEADER, "linux/amd64  2 (2 needed)", "linux/arm64  2 (2 needed)"];

/// The start of this run, in seconds since 1970.
static START_TIME: LazyLock<u64> =
    LazyLock::new(|| SystemTime::now().duration_since(UNIX_EPOCH).expect("the time").as_secs());

/// A git tag, and the content of its images.
struct Release {
    version: &'static str,
    commit: &'static str,
    /// The age of the commit at the start of this run.
    age_in_minutes: u64,
    content: &'static str,
}

const FIRST: Release = Release {
    version: "1.4.2",
    commit: "5f1c2d9e8b7a6f5e4d3c2b1a09f8e7d6c5b4a392",
    age_in_minutes: 50,
    content: "hello",
};
const SECOND: Release = Release {
    version: "1.5.0",
    commit: "a83e07b41c95d26f70e8b3a4c1d59f62087e4b3c",
    age_in_minutes: 10,
    content: "hello again",
};

impl Release {
    fn candidate_tag(&self) -> String {
        format!("git-v{}", self.version)
    }

    fn commit_time(&self) -> u64 {
        *START_TIME - self.age_in_minutes * 60
    }

    /// The options for the source, the commit, its time and the git tag. In a checkout or a CI job, `quorate` finds them itself.
    fn format_origin(&self) -> String {
        format!(
            "--ref v{} --sequence {} \\\n    --commit {} --source-uri {SOURCE}",
            self.version,
            self.commit_time(),
            self.commit
        )
    }
}

#[derive(Default)]
struct Options {
    verbose: bool,
    keep: bool,
    program: Option<PathBuf>,
    picture: Option<PathBuf>,
}

fn main() -> ExitCode {
    // Cargo builds no binary for an example, so this program is also `quorate`, if it is called by that name.
    if env::args_os().next().is_some_and(|name| Path::new(&name).file_stem() == Some("quorate".as_ref())) {
        return quorate::cli::main(env::args_os());
    }
    let options = parse_options();
    let program = options.program.unwrap_or_else(|| env::current_exe().expect("the path of this program"));
    let bed = Bed::start(RegistryOptions::default());
    let project = Project::create(&bed, &program, "acme/app", options.verbose);

    create_keys(&project);
    release_with_quorum(&project);
    let refusal = release_with_dissent(&project);
    move_latest_by_hand(&project);
    restore_latest(&project);
    println!("\nAll steps went as they should.");

    if let Some(file) = options.picture {
        // The port differs in each run.
        let transcript = refusal.replace(&bed.registry.host(), "registry.example");
        fs::write(file, picture::draw_terminal(&transcript)).expect("write the picture");
    }
    if options.keep {
        let trial = Project::create(&bed, &program, "acme/trial", options.verbose);
        prepare_trial(&trial);
        print_access_to_releases(&project);
        let _ = std::io::stdin().read(&mut [0]);
    }
    ExitCode::SUCCESS
}

fn parse_options() -> Options {
    let mut options = Options::default();
    let mut arguments = env::args_os().skip(1);
    while let Some(argument) = arguments.next() {
        match argument.to_str() {
            Some("--verbose") => options.verbose = true,
            Some("--keep") => options.keep = true,
            Some("--program") => options.program = Some(arguments.next().expect("a path").into()),
            Some("--picture") => options.picture = Some(arguments.next().expect("a path").into()),
            _ => {
                panic!(
                    "unknown option {}: use --verbose, --keep, --program PATH or --picture FILE",
                    argument.display()
                )
            }
        }
    }
    options
}

fn create_keys(project: &Project) {
    println!("A registry, a transparency log and a timestamp authority now run on this machine.");
    println!("The builders github, garnix and basement have keys. The policy requires two of them.");

    if project.shell.is_verbose {
        println!();
        print_service_variables(project.bed);
        print!("\n$ cat quorate.toml\n{}", project.format_policy());
    } else {
        println!(
            "This is a short form. For all commands and their output, run `cargo quickstart --verbose`."
        );
    }
    for builder in ["github", "garnix", "basement"] {
        project.shell.run(0, &format!("key generate {builder}.key"), &[]);
    }
}

fn release_with_quorum(project: &Project) {
    print_title(
        "CI has built version 1.4.2. Its last job joins the platforms and votes, but one vote moves no tag",
    );
    project.push_images(&FIRST);
    let one_vote = ["✗ not promoted", TABLE_HEADER, "linux/amd64  1 (2 needed)", "linux/arm64  1 (2 needed)"];
    project.release(&FIRST, 1, &[&["tagged git-v1.4.2"], ATTESTED, &one_vote].concat());
    assert_eq!(project.resolve_tag("latest"), None);

    print_title("The second builder got the same images, and votes");
    project.attest(&FIRST, "garnix", BOTH_RESULTS, ATTESTED);

    print_title("Two builders agree, so the same job moves the tags. With `--wait`, its first run does that");
    project.release(&FIRST, 0, &[&TWO_VOTES[..], &["✓ promoted", "✓ 1.4.2", "✓ latest"]].concat());
    for tag in ["latest", FIRST.version] {
        assert_eq!(project.resolve_tag(tag), project.resolve_tag(&FIRST.candidate_tag()));
    }

    print_title("A deploy job verifies the image before it runs");
    project.verify_latest(0, &["✓ approved", "version 1.4.2"]);
}

/// Returns the last command with its output, without notes, the time of the commit and the hashes of the dissent.
fn release_with_dissent(project: &Project) -> String {
    print_title("Two builders agree on version 1.5.0. The third got another image, and signs a dissent");
    project.push_images(&SECOND);
    project.release(&SECOND, 1, &[]);
    project.attest(&SECOND, "garnix", BOTH_RESULTS, &[]);
    project.build_image("amd64", "other content");
    project.attest(
        &SECOND,
        "basement",
        "--result result-x86_64-linux --record-dissent",
        &["✓ dissent recorded"],
    );

    print_title("The release stops");
    let key_lines = [&TWO_VOTES[..], &["✗ not promoted", "`latest` stays on 1.4.2"]].concat();
    let refusal = project.shell.run(1, "promote 1.5.0", &key_lines);
    assert_eq!(project.resolve_tag(SECOND.version), None);
    assert_eq!(project.resolve_tag("latest"), project.resolve_tag(FIRST.version));

    let (votes, _) =
        refusal.split_once("\nlinux/amd64 basement: signed-dissent").expect("the dissent is named");
    let latest =
        refusal.lines().find(|line| line.starts_with("`latest` stays on")).expect("`latest` is named");
    let votes: String = votes.split_inclusive('\n').filter(|line| !line.starts_with("note: ")).collect();
    format!("{}…\n\n{latest}\n", remove_commit_time(&votes))
}

/// The time of the commit differs in each run.
fn remove_commit_time(report: &str) -> String {
    let (line_end, _) = report.split_once(" UTC").expect("the commit has a time");
    let (before, _) = line_end.rsplit_once(" of ").expect("the time follows the commit");
    format!("{before}{}", &report[line_end.len() + " UTC".len()..])
}

fn move_latest_by_hand(project: &Project) {
    let Project { shell, image, .. } = project;

    print_title("An attacker with push access moves `latest` to another image. The deploy job refuses it");
    for (architecture, _) in PLATFORMS {
        project.push_image(&project.build_image(architecture, "malware"), &format!("other-{architecture}"));
    }
    shell.run(0, &format!("assemble {image}:other"), &[]);
    let host = project.bed.registry.host();
    let index = client::get_manifest(&host, project.path, "other").expect("read the index").body;
    let status = client::put_manifest(
        &host,
        project.path,
        "latest",
        "application/vnd.oci.image.index.v1+json",
        &index,
    );
    assert_eq!(status.expect("move the tag"), 201);

    let no_votes = ["✗ refused", TABLE_HEADER, "linux/amd64  0 (2 needed)", "linux/arm64  0 (2 needed)"];
    project.verify_latest(1, &no_votes);
}

fn restore_latest(project: &Project) {
    let shell = &project.shell;

    print_title("A release engineer looks at all releases");
    let rows = ["version  ", "-  ", "✗ `latest` names an unapproved image", "1.5.0", "1.4.2"];
    let status = shell.run(0, "status", &rows);

    print_title("The report ends with this command, which restores `latest`");
    let (_, command) = status.split_once("Next:\nquorate ").expect("the report ends with a command");
    shell.run(0, command.trim_end(), &["✓ promoted", "✓ latest"]);
    assert_eq!(project.resolve_tag("latest"), project.resolve_tag(FIRST.version));
    project.verify_latest(0, &["✓ approved", "version 1.4.2"]);
}

/// Creates the state in which the trial of `docs/first-release.md` begins.
fn prepare_trial(trial: &Project) {
    trial.push_images(&FIRST);
    print_title("For the trial in docs/first-release.md, paste this into a second terminal");
    println!("cd '{}'", trial.shell.folder().display());
    println!("export PATH=\"$PWD/bin:$PATH\"");
    println!("export IMAGE={}", trial.image);
    print_service_variables(trial.bed);
    println!("export QUORATE_COMMIT={} QUORATE_SEQUENCE={}", FIRST.commit, FIRST.commit_time());
    println!("export QUORATE_SOURCE_URI={SOURCE} QUORATE_REF=refs/tags/v{}", FIRST.version);
}

/// Scripts read these lines, so their form stays. They work in any folder.
fn print_access_to_releases(project: &Project) {
    let folder = project.shell.folder().display();
    print_title(
        "The servers stay up until you press Enter. To look at the releases above, paste this instead",
    );
    println!("cd {folder}");
    println!("export PATH={folder}/bin:$PATH");
    println!("export QUORATE_POLICY={folder}/quorate.toml");
    println!("export QUORATE_TRUSTED_ROOT={folder}/trusted_root.json");
    println!("export QUORATE_REKOR_URL={}", project.bed.log.url());
    println!("export QUORATE_TSA_URL={}", project.bed.tsa.url());
    println!("quorate verify {}:{}", project.image, SECOND.candidate_tag());
}

/// The variables that select the local signing services instead of the public Sigstore.
fn list_service_variables(bed: &Bed) -> Vec<(&'static str, String)> {
    vec![
        ("QUORATE_TRUSTED_ROOT", "trusted_root.json".to_owned()),
        ("QUORATE_REKOR_URL", bed.log.url()),
        ("QUORATE_TSA_URL", bed.tsa.url()),
    ]
}

fn print_service_variables(bed: &Bed) {
    for (name, value) in list_service_variables(bed) {
        println!("export {name}={value}");
    }
}

fn print_title(text: &str) {
    println!("\n── {text}");
}

/// A repository in the registry, and a folder with its policy, keys and build results.
struct Project<'a> {
    bed: &'a Bed,
    /// The repository without its host.
    path: &'static str,
    /// The repository with its host.
    image: String,
    shell: Shell,
}

impl<'a> Project<'a> {
    fn create(bed: &'a Bed, program: &Path, path: &'static str, is_verbose: bool) -> Self {
        let image = format!("{}/{path}", bed.registry.host());
        let project =
            Self { bed, path, image, shell: Shell::create(program, list_service_variables(bed), is_verbose) };
        project.shell.write_file("trusted_root.json", bed.trusted_root().to_string());
        project.shell.write_file("quorate.toml", project.format_policy());
        project
    }

    fn format_policy(&self) -> String {
        include_str!("policy.toml").replace("ghcr.io/acme/app", &self.image)
    }

    /// Does the work of a build tool: writes an image archive to `result-SYSTEM`.
    fn build_image(&self, architecture: &str, content: &str) -> Image {
        let program = image::minimal_elf(architecture);
        let files: [(&str, &[u8], u32); 2] =
            [("bin/app", &program, 0o755), ("message", content.as_bytes(), 0o644)];
        let image = Image::build("linux", architecture, None, &files);
        let (_, system) =
            PLATFORMS.iter().find(|(known, _)| *known == architecture).expect("a known architecture");
        self.shell.write_file(&format!("result-{system}"), image.docker_archive());
        image
    }

    fn push_image(&self, image: &Image, reference: &str) {
        image.push(&self.bed.registry.host(), self.path, reference).expect("push an image");
    }

    /// Does the work of the CI jobs: builds the image of each platform, pushes it, and saves its digest.
    fn push_images(&self, release: &Release) {
        fs::create_dir_all(self.shell.folder().join("digests")).expect("a folder for the digests");
        for (architecture, _) in PLATFORMS {
            let image = self.build_image(architecture, release.content);
            self.push_image(&image, &image.manifest_digest);
            self.shell.write_file(&format!("digests/{architecture}"), &image.manifest_digest);
        }
    }

    /// The last job of the builder `github`, after [`Self::push_images`].
    fn release(&self, release: &Release, exit_code: i32, key_lines: &[&str]) {
        let command = format!("release --digests digests --key github.key {}", release.format_origin());
        self.shell.run(exit_code, &command, key_lines);
    }

    /// Votes with the current build results.
    fn attest(&self, release: &Release, builder: &str, options: &str, key_lines: &[&str]) {
        let command = format!(
            "attest {}:{} --key {builder}.key \\\n    {options} {}",
            self.image,
            release.candidate_tag(),
            release.format_origin()
        );
        self.shell.run(0, &command, key_lines);
    }

    fn verify_latest(&self, exit_code: i32, key_lines: &[&str]) {
        self.shell.run(exit_code, &format!("verify {}:latest --policy quorate.toml", self.image), key_lines);
    }

    /// The digest that a tag names, read without `quorate`.
    fn resolve_tag(&self, tag: &str) -> Option<String> {
        let answer = client::get_manifest(&self.bed.registry.host(), self.path, tag).expect("read a tag");
        (answer.status == 200).then(|| image::digest(&answer.body))
    }
}
