//! What `status` costs for many releases, for one image with many versions, and among the tags of other jobs.

use quorate_bed::client;
use quorate_bed::image::Image;
use quorate_support::{TestEnv, run_git, timed};
use quorate_types::oci::media_type;
use serde_json::{Map, Value, json};
use tokio::runtime::Runtime;

use super::voters::Voters;
use super::{Cost, SYSTEMS, measure_runs, registry_client};

/// Whether the releases of a repository have the same images.
#[derive(Clone, Copy)]
pub(super) enum Images {
    Different,
    /// Each index has the time of its commit.
    Same,
    /// The releases also share their index.
    SameIndex,
}

/// `status` with the lists for a clean-up, without a cache.
pub(super) fn measure_all_releases(releases: usize, images: Images) -> Cost {
    let env = start_with_releases(releases, images);
    measure_runs(&env, &|_| {
        remove_cache(&env);
        ["status", "--all", "-o", "json"].map(str::to_owned).into()
    })
}

/// `promote --ready` without a cache, in a repository in which nothing is due.
pub(super) fn measure_idle_ready(releases: usize) -> Cost {
    let forge = tempfile::tempdir().unwrap();
    let git = |arguments: &[&str]| run_git(forge.path(), arguments).trim().to_owned();
    git(&["init", "--quiet"]);
    let tag_commit = |number| {
        git(&["commit", "--quiet", "--allow-empty", "--message=Release"]);
        git(&["tag", &format!("v1.0.{number}")]);
        git(&["rev-parse", "HEAD"])
    };

    let env = start_with_commits((1..=releases).map(tag_commit).collect(), Images::Different);
    run_git(env.folder(), &["init", "--quiet"]);
    run_git(env.folder(), &["remote", "add", "origin", forge.path().to_str().unwrap()]);
    measure_runs(&env, &|_| {
        remove_cache(&env);
        ["promote", "--ready"].map(str::to_owned).into()
    })
}

/// Prints the requests of a first run, and of a second run that has the cache of the first.
pub(super) fn print_requests() {
    println!("\n| repository | command | run | requests | downloaded manifests | time | memory |");
    println!("|---|---|---|---|---|---|---|");

    let env = start_with_releases(82, Images::Same);
    print_runs(&env, "one image with 82 versions", "status --all");
    print_runs(&env, "one image with 82 versions", "status --all -o json");

    let env = start_with_releases(30, Images::Different);
    print_runs(&env, "30 releases", "status");
    push_images_of_other_jobs(&env, 3_000);
    print_runs(&env, "30 releases, 3,000 other images", "status");
}

fn print_runs(env: &TestEnv, repository: &str, command: &str) {
    remove_cache(env);
    for run in ["first", "second"] {
        env.bed.registry.clear_requests();
        let measured = timed::measure_command(&env.command(&command.split(' ').collect::<Vec<_>>()));
        assert!(measured.output.status.success(), "{}", String::from_utf8_lossy(&measured.output.stderr));
        assert!(String::from_utf8_lossy(&measured.output.stdout).matches("released").count() >= 20);

        let requests = env.bed.registry.requests();
        let downloads =
            requests.iter().filter(|request| request.method == "GET" && request.path.contains("/manifests/"));
        println!(
            "| {repository} | `{command}` | {run} | {} | {} | {:.2} s | {} MiB |",
            requests.len(),
            downloads.count(),
            measured.elapsed.as_secs_f64(),
            measured.peak_memory_mib
        );
    }
}

fn remove_cache(env: &TestEnv) {
    let _ = std::fs::remove_dir_all(env.path(".cache"));
}

fn start_with_releases(count: usize, images: Images) -> TestEnv {
    start_with_commits((1..=count).map(|number| format!("c{number:06}{:033}", 0)).collect(), images)
}

/// Each release has two platforms, four votes, a version tag and a candidate tag. The last one has `latest`.
fn start_with_commits(commits: Vec<String>, images: Images) -> TestEnv {
    let env = TestEnv::start();
    let systems = [SYSTEMS[0], SYSTEMS[1]].map(|name| name.parse().unwrap());
    let mut voters = Voters::new(&env.repository(), 2);
    env.write("quorate.toml", voters.policy(&systems));

    let runtime = Runtime::new().unwrap();
    let registry = registry_client();
    for (number, commit) in (1..).zip(commits) {
        voters.git_ref = Some(format!("refs/tags/v1.0.{number}"));
        voters.commit = commit;
        let shared_content = (!matches!(images, Images::Different)).then_some(0);
        let registry = registry.with_memory_share(1);
        let digest = runtime.block_on(voters.release_image(&registry, &systems, number, 1, shared_content));

        let index = client::get_manifest(&env.host(), "acme/app", &digest.to_string()).unwrap().body;
        let index = if matches!(images, Images::SameIndex) { remove_annotations(&index) } else { index };
        for tag in [format!("1.0.{number}"), format!("git-{:.7}", voters.commit), "latest".to_owned()] {
            put_index(&env, &tag, &index);
        }
    }
    env
}

fn remove_annotations(index: &[u8]) -> Vec<u8> {
    let mut index: Map<String, Value> = serde_json::from_slice(index).unwrap();
    index.remove("annotations");
    serde_json::to_vec(&index).unwrap()
}

fn push_images_of_other_jobs(env: &TestEnv, count: u32) {
    for number in 0..count {
        let image = Image::build("linux", "amd64", None, &[("preview", &number.to_be_bytes(), 0o644)]);
        image.push(&env.host(), "acme/app", &image.manifest_digest).unwrap();

        let platform = json!({"os": "linux", "architecture": "amd64"});
        let size = image.manifest.len();
        let child = json!({"mediaType": media_type::MANIFEST, "digest": image.manifest_digest, "size": size, "platform": platform});
        let index = json!({"schemaVersion": 2, "mediaType": media_type::INDEX, "manifests": [child]});
        put_index(env, &format!("pr-{number}"), index.to_string().as_bytes());
    }
}

fn put_index(env: &TestEnv, tag: &str, bytes: &[u8]) {
    assert_eq!(client::put_manifest(&env.host(), "acme/app", tag, media_type::INDEX, bytes).unwrap(), 201);
}
