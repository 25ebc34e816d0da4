//! A round of `rebuild --every` in which nothing is new.
//!
//! The images come from one git repository, which got a tag on each of the last 1000 days. Each image has a registry of
//! its own, with a candidate for each git tag. The candidates of the last 30 days have the votes of two builders.

use std::fmt::Write as _;
use std::fs::{self, File};
use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use quorate_bed::{Registry, RegistryOptions, client};
use quorate_support::upstream::UpstreamProject;
use quorate_support::{AMD64, ProgramOutput, SOURCE, clean_command};
use quorate_types::oci::NixSystem;
use serde_json::Value;
use tokio::runtime::Runtime;

use crate::voters::Voters;
use crate::{Cost, RUNS, registry_client};

const TAGS: u32 = 1000;
/// The default of `--since`.
const RECENT_DAYS: usize = 30;
const PAUSE: Duration = Duration::from_secs(1);

struct GitTag {
    name: String,
    commit: String,
    time: u32,
}

pub(crate) fn measure_idle_round(images: usize) -> Cost {
    let project = UpstreamProject::new();
    let git_tags = create_git_tags(&project);
    let systems: [NixSystem; 1] = [AMD64.1.parse().unwrap()];
    let mut voters = Voters::new(&project.env.repository(), 2);
    let whole_policy = voters.policy(&systems);
    let (head, rest) = whole_policy.split_once("[[image]]").unwrap();
    let mut policy = format!("{head}{}", &rest[rest.find("[[builder]]").unwrap()..]);
    let registries: Vec<_> = (0..images).map(|_| Registry::start(RegistryOptions::default())).collect();
    for registry in &registries {
        voters.repository = format!("{}/acme/app", registry.host()).parse().unwrap();
        publish_candidates(&mut voters, &systems, &git_tags);
        let rule = format!(
            "platforms = [\"linux/amd64\"]\nquorum = 2\nsources = [\"{SOURCE}\"]\ntargets = [\"app\"]"
        );
        writeln!(policy, "[[image]]\nrepository = \"{}\"\n{rule}", voters.repository).unwrap();
    }
    project.env.write("quorate.toml", policy);
    project.env.write("b1.key", &voters.keys[1].1);
    // The signing half searches like the whole command, and needs no sandbox.
    let every = format!("{}s", PAUSE.as_secs());
    let mut service = project.rebuild_command_without_key(&[
        "--sign-only",
        "builds",
        "--key",
        "b1.key",
        "--builder",
        "b1",
        "--every",
        &every,
    ]);
    measure_rounds(service.env_remove("QUORATE_SINCE"), images * RECENT_DAYS)
}

/// The newest tag is the first.
fn create_git_tags(project: &UpstreamProject) -> Vec<GitTag> {
    let now = u32::try_from(jiff::Timestamp::now().as_second()).unwrap();
    let mut history = String::new();
    for day in 1..=TAGS {
        let time = now - 3600 - (TAGS - day) * 24 * 3600;
        writeln!(
            history,
            "commit refs/heads/main\nmark :{day}\ncommitter a <a@r.example> {time} +0000\ndata 0"
        )
        .unwrap();
        writeln!(history, "reset refs/tags/v1.0.{day}\nfrom :{day}\n").unwrap();
    }
    project.env.write("history", history);
    let mut import = clean_command("git");
    import.args(["fast-import", "--quiet"]).current_dir(project.env.path("origin"));
    ProgramOutput::from(import.stdin(File::open(project.env.path("history")).unwrap()).output().unwrap())
        .exits(0);
    let format = "--format=%(refname) %(objectname) %(committerdate:unix)";
    let tags = project.git(&["for-each-ref", "--sort=-committerdate", format, "refs/tags"]);
    let parse_tag = |line: &str| {
        let [name, commit, time] = line.split(' ').collect::<Vec<_>>().try_into().unwrap();
        GitTag { name: name.to_owned(), commit: commit.to_owned(), time: time.parse().unwrap() }
    };
    tags.lines().map(parse_tag).collect()
}

/// Old candidates name the oldest of the recent releases.
fn publish_candidates(voters: &mut Voters, systems: &[NixSystem], git_tags: &[GitTag]) {
    let (runtime, registry) = (Runtime::new().unwrap(), registry_client());
    let (host, path) = (voters.repository.host().to_owned(), voters.repository.path().to_owned());
    let mut index = Vec::new();
    for (age, GitTag { name, commit, time }) in git_tags.iter().enumerate() {
        if age < RECENT_DAYS {
            (voters.commit, voters.git_ref) = (commit.clone(), Some(name.clone()));
            let digest = runtime.block_on(voters.release(&registry, systems, *time, 1));
            index = client::get_manifest(&host, &path, &digest.to_string()).unwrap().body;
        }
        let status = client::put_manifest(
            &host,
            &path,
            &format!("git-{commit}"),
            quorate_types::oci::media_type::INDEX,
            &index,
        );
        assert_eq!(status.unwrap(), 201);
    }
}

/// The median of the rounds after the first, which clones the repository. Each must find all its votes.
fn measure_rounds(service: &mut Command, votes: usize) -> Cost {
    let mut service = service.stdin(Stdio::null()).stdout(Stdio::piped()).spawn().unwrap();
    let mut output = BufReader::new(service.stdout.take().unwrap()).lines();
    let reports: Vec<_> =
        output.by_ref().take(RUNS + 1).map(|report| (Instant::now(), report.unwrap())).collect();
    let status = fs::read_to_string(format!("/proc/{}/status", service.id())).unwrap();
    service.kill().and_then(|()| service.wait()).unwrap();
    for (_, report) in &reports {
        let report: Value = serde_json::from_str(report).unwrap();
        let builds = report["builds"].as_array().unwrap();
        assert_eq!(
            builds.iter().filter(|build| build["status"] == "already").count(),
            votes,
            "{}",
            builds[0]
        );
    }
    let mut rounds: Vec<_> =
        reports.windows(2).map(|pair| (pair[1].0 - pair[0].0).saturating_sub(PAUSE)).collect();
    rounds.sort();
    let peak_kib =
        status.lines().find_map(|line| line.strip_prefix("VmHWM:")?.trim().strip_suffix(" kB")).unwrap();
    (rounds[RUNS / 2].as_secs_f64(), peak_kib.parse::<u64>().unwrap() >> 10)
}
