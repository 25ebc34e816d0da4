//! A project whose git remote has the policy and the git tags, and the jobs that run in its checkouts.

use std::fs;
use std::process::Command;

use quorate_bed::image::Image;
use quorate_support::{ProgramOutput, Release, TestEnv, run_git};

const RULES: &str = "agree = 'image'\ntag = [{ name = '{version}', rule = 'immutable' }, \
    { name = '{major}.{minor}', rule = 'newest' }, { name = 'latest', rule = 'newest' }]";

pub(crate) struct TaggedProject {
    pub(crate) env: TestEnv,
}

/// A git tag, and the images that its build jobs have pushed.
pub(crate) struct TaggedBuild {
    pub(crate) git_tag: String,
    pub(crate) commit: String,
    time: String,
    images: Vec<Image>,
}

impl TaggedProject {
    pub(crate) fn start() -> Self {
        Self::in_env(TestEnv::start())
    }

    pub(crate) fn in_env(env: TestEnv) -> Self {
        let project = Self { env: env.with_rules(RULES) };
        run_git(project.env.folder(), &["init", "--quiet", "--initial-branch=main", "forge"]);
        project.merge_policy();
        project
    }

    pub(crate) fn git(&self, arguments: &[&str]) -> String {
        run_git(&self.env.path("forge"), arguments).trim().to_owned()
    }

    /// Commits the policy of the [`TestEnv`] on the default branch, with a later time than all other commits.
    pub(crate) fn merge_policy(&self) -> String {
        for name in ["quorate.toml", "root.json", "github.key.pub", "garnix.key.pub", "basement.key.pub"] {
            fs::copy(self.env.path(name), self.env.path("forge").join(name)).unwrap();
        }
        let time = 1_763_700_000 + self.git(&["rev-list", "--all"]).lines().count();
        let commit = "git add .; git -c user.name=a -c user.email=a@r.example commit --quiet --allow-empty --message change";
        let mut shell = self.env.example_command(commit);
        shell.current_dir(self.env.path("forge")).env("GIT_COMMITTER_DATE", format!("{time} +0000"));
        ProgramOutput::from_command(&mut shell).exits(0);
        time.to_string()
    }

    /// Tags a new commit, and pushes its images as `PUSHED-amd64` and `PUSHED-arm64`. The folder `digests` lists them.
    pub(crate) fn build(&self, git_tag: &str, pushed: &str) -> TaggedBuild {
        let time = self.merge_policy();
        self.git(&["tag", git_tag]);
        fs::create_dir_all(self.env.path("digests")).unwrap();

        let images = ["amd64", "arm64"].map(|architecture| {
            let image = self.env.push(&format!("{pushed}-{architecture}"), architecture, git_tag);
            self.env.write(&format!("digests/{architecture}"), &image.manifest_digest);
            image
        });
        TaggedBuild {
            git_tag: git_tag.to_owned(),
            commit: self.git(&["rev-parse", "HEAD"]),
            time,
            images: images.into(),
        }
    }

    /// The vote of a builder on another machine.
    pub(crate) fn vote(&self, build: &TaggedBuild, builder: &str, candidate: &str) {
        let release = self.to_release(build, candidate);
        let git_ref = format!("refs/tags/{}", build.git_tag);
        let origin = ["--commit", &build.commit, "--sequence", &build.time, "--ref", &git_ref];
        let source = ["--source-uri", quorate_support::SOURCE];
        self.env.attest_platforms(&release, builder, &[&origin[..], &source].concat()).exits(0);
    }

    pub(crate) fn to_release(&self, build: &TaggedBuild, candidate: &str) -> Release {
        let digest = self.env.tag_digest(candidate).unwrap_or_default();
        Release { reference: self.env.reference(candidate), digest, images: build.images.clone() }
    }

    /// A command in a new, shallow checkout of a git tag or a branch. `APP` stands for the repository.
    pub(crate) fn command_at(&self, git_ref: &str, lines: &str) -> Command {
        let _ = fs::remove_dir_all(self.env.path("job"));
        let forge = format!("file://{}", self.env.path("forge").display());
        run_git(self.env.folder(), &["clone", "--quiet", "--depth=1", "--branch", git_ref, &forge, "job"]);

        let mut shell = self.env.example_command(&lines.replace("APP", &self.env.repository()));
        shell.current_dir(self.env.path("job"));
        shell
    }

    /// Like [`Self::command_at`], in the job of GitHub Actions for this full ref.
    pub(crate) fn job_command(&self, git_ref: &str, lines: &str) -> Command {
        let name = git_ref.splitn(3, '/').last().unwrap();
        self.env.write("outputs", "");

        let mut job = self.command_at(name, lines);
        job.env("CI", "true")
            .env("GITHUB_ACTIONS", "true")
            .env("GITHUB_REF", git_ref)
            .env("GITHUB_OUTPUT", self.env.path("outputs"));
        job.env("GITHUB_SERVER_URL", "https://github.com").env("GITHUB_REPOSITORY", "acme/app");
        job.env("GITHUB_SHA", self.git(&["rev-parse", &format!("{git_ref}^{{commit}}")]));
        job
    }

    pub(crate) fn run_job(&self, git_ref: &str, lines: &str) -> ProgramOutput {
        ProgramOutput::from_command(&mut self.job_command(git_ref, lines))
    }

    /// A step output of the last job.
    pub(crate) fn read_output(&self, name: &str) -> Option<String> {
        let outputs = fs::read_to_string(self.env.path("outputs")).unwrap();
        let mut lines = outputs.lines().skip_while(|line| !line.starts_with(&format!("{name}<<")));
        let (_, end) = lines.next()?.split_once("<<")?;
        Some(lines.take_while(|line| *line != end).collect::<Vec<_>>().join("\n"))
    }
}

/// A version with the votes of these builders. Its candidate is named after its git tag, or with `by_commit` after its commit.
pub(super) fn add_candidate(
    project: &TaggedProject,
    version: &str,
    builders: &[&str],
    by_commit: bool,
) -> Release {
    let build = project.build(&format!("v{version}"), "build");
    let candidate = format!("git-{}", if by_commit { &build.commit } else { &build.git_tag });
    project.env.quorate(&["assemble", &project.env.reference(&candidate), "--digests", "digests"]).exits(0);
    for builder in builders {
        project.vote(&build, builder, &candidate);
    }
    project.to_release(&build, &candidate)
}

pub(super) fn add_late_version(project: &TaggedProject, version: &str) -> Release {
    add_candidate(project, version, &["github", "garnix"], false)
}

pub(super) fn add_release(project: &TaggedProject, version: &str) -> Release {
    let release = add_late_version(project, version);
    project.env.promote(&release, &[]).exits(0);
    release
}
