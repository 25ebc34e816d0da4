//! What ten times as much costs: `cargo bench --bench growth`.
//!
//! Each command runs in a process of its own against a registry on loopback: the median of three runs, and the
//! most memory. Needs GNU time. `-- NAME…` makes only the rows whose names begin so.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a benchmark ends where it fails")]
#![allow(clippy::print_stdout, reason = "the table is its result")]

mod idle_rebuild;
mod status;
#[path = "../voters/mod.rs"]
mod voters;

use std::cell::LazyCell;
use std::fmt::Write as _;
use std::time::Duration;

use quorate_bed::image::{build_archive, layered_archive, numbers_layer};
use quorate_bed::{RegistryOptions, client};
use quorate_clients::registry::{Registry, RegistryClientOptions};
use quorate_support::{COMMIT, NAR_HASH, TestEnv, timed};
use quorate_types::oci::NixSystem;
use status::Images;
use tokio::runtime::Runtime;
use voters::Voters;

const RUNS: usize = 3;
const SYSTEMS: [&str; 9] = [
    "x86_64-linux",
    "aarch64-linux",
    "armv7l-linux",
    "armv6l-linux",
    "i686-linux",
    "riscv64-linux",
    "powerpc64le-linux",
    "s390x-linux",
    "loongarch64-linux",
];

/// Seconds, and MiB.
type Cost = (f64, u64);

fn main() {
    // `cargo test --all-targets` runs benchmarks too, without this.
    if !std::env::args().any(|argument| argument == "--bench") {
        return;
    }
    quorate::init().unwrap();
    println!("| | | time | memory |\n|---|---|---|---|");
    print_row("verify: votes on an image", [20, 200], |votes| measure_verify(votes / 2, 1, 1, 2));
    print_row("verify: platforms, 2 votes each", [1, 9], |platforms| measure_verify(2, platforms, 1, 1));
    print_row("verify: images in one command", [10, 100], |images| measure_verify(2, 1, images, 1));
    print_row("promote: tags that the repository has", [2_000, 20_000], measure_promote);
    for (what, sizes, images) in [
        ("status --all: releases of 2 platforms", [100, 1_000], Images::Different),
        ("status --all: versions of one image, with an index each", [10, 100], Images::Same),
        ("status --all: versions of one image, with one index", [10, 100], Images::SameIndex),
    ] {
        print_row(what, sizes, |releases| status::measure_all_releases(releases, images));
    }
    print_row("idle promote --ready: releases", [20, 200], status::measure_idle_ready);
    print_row("push: MB in one layer", [50, 500], measure_push);
    print_row("verify: images in the policy", [10, 100], measure_large_policy);
    let costs = LazyCell::new(|| [80, 800].map(measure_next_release));
    for (at, command) in ["push", "attest", "copy"].into_iter().enumerate() {
        let what = format!("{command}: MB in 20 layers, one of them changed");
        print_row(&what, [80, 800], |size| costs[usize::from(size == 800)][at]);
    }
    print_row("compare: MB in each of two images", [50, 500], |size| measure_compare(size as u64));
    print_row("idle round of rebuild: images with 1000 tags each", [5, 50], idle_rebuild::measure_idle_round);

    if is_selected("status requests") {
        status::print_requests();
    }
}

/// Whether the arguments select the row or table with this name.
fn is_selected(what: &str) -> bool {
    let names: Vec<_> = std::env::args().skip(1).filter(|argument| argument != "--bench").collect();
    names.is_empty() || names.iter().any(|name| what.starts_with(name))
}

/// What it costs by one size and by another.
fn print_row(what: &str, [small, large]: [usize; 2], cost: impl Fn(usize) -> Cost) {
    if !is_selected(what) {
        return;
    }
    let (before, after) = (cost(small), cost(large));
    println!(
        "| {what} | {small} → {large} | {:.2} s → {:.2} s (×{:.1}) | {} MiB → {} MiB |",
        before.0,
        after.0,
        after.0 / before.0,
        before.1,
        after.1
    );
}

/// Runs a command several times. It must succeed.
fn measure_runs(env: &TestEnv, arguments: &dyn Fn(usize) -> Vec<String>) -> Cost {
    measure_runs_with_exit_code(env, 0, arguments)
}

fn measure_runs_with_exit_code(env: &TestEnv, code: i32, arguments: &dyn Fn(usize) -> Vec<String>) -> Cost {
    let mut runs: Vec<(Duration, u64)> = (0..RUNS)
        .map(|run| {
            let words = arguments(run);
            let run =
                timed::measure_command(&env.command(&words.iter().map(String::as_str).collect::<Vec<_>>()));
            assert_eq!(
                run.output.status.code(),
                Some(code),
                "{words:?}: {}",
                String::from_utf8_lossy(&run.output.stderr)
            );
            (run.elapsed, run.peak_memory_mib)
        })
        .collect();
    let most = runs.iter().map(|(_, memory)| *memory).max().unwrap();
    runs.sort();
    (runs[RUNS / 2].0.as_secs_f64(), most)
}

fn registry_client() -> Registry {
    Registry::new(RegistryClientOptions {
        deadline: Duration::from_secs(3_600),
        ..RegistryClientOptions::default()
    })
    .unwrap()
}

/// Releases that so many builders voted on so often, judged in one command.
fn measure_verify(builders: usize, platforms: usize, images: usize, votes: usize) -> Cost {
    let env = TestEnv::start();
    let systems: Vec<NixSystem> = SYSTEMS[..platforms].iter().map(|name| name.parse().unwrap()).collect();
    let voters = Voters::new(&env.repository(), builders);
    env.write("quorate.toml", voters.policy(&systems));
    let registry = registry_client();
    let mut words = vec!["verify".to_owned()];
    Runtime::new().unwrap().block_on(async {
        for number in 0..u32::try_from(images).unwrap() {
            let digest = voters.release(&registry, &systems, number, votes).await;
            words.push(format!("{}@{digest}", env.repository()));
        }
    });
    measure_runs(&env, &|_| words.clone())
}

/// A release that gets `latest` beside so many versions.
fn measure_promote(tags: usize) -> Cost {
    let env = TestEnv::start();
    let systems = ["x86_64-linux".parse().unwrap()];
    let voters = Voters::new(&env.repository(), 2);
    env.write("quorate.toml", voters.policy(&systems));
    // The votes state no version, and each run writes another one.
    env.add_rules("tag = [{ name = '1.*', rule = 'immutable' }, { name = 'latest', rule = 'newest' }]");
    let digest = Runtime::new().unwrap().block_on(voters.release(&registry_client(), &systems, 1, 1));
    let (host, path) = (env.host(), "acme/app");
    let index = client::get_manifest(&host, path, &digest.to_string()).unwrap();
    let kind = index.header("content-type").unwrap().to_owned();
    for tag in 0..tags {
        let status = client::put_manifest(&host, path, &format!("git-{tag}"), &kind, &index.body).unwrap();
        assert_eq!(status, 201);
    }
    let image = format!("{}@{digest}", env.repository());
    measure_runs(&env, &|run| {
        ["promote", &image, "--tag", &format!("latest,1.0.{run}")].map(str::to_owned).into()
    })
}

/// An image with a layer of so many MB.
fn measure_push(size: usize) -> Cost {
    let env = TestEnv::start();
    env.write("image.tar", layered_archive(&[numbers_layer(0, size as u64)]).0);
    // Neither the layer cache nor the registry may have the layer.
    let registries = [(); RUNS].map(|()| quorate_bed::Registry::start(RegistryOptions::default()));
    measure_runs(&env, &|run| {
        let target = format!("{}/app:a-amd64", registries[run].host());
        ["push", "image.tar", &target, "--no-reuse"].map(str::to_owned).into()
    })
}

/// Two images of so many MB in a registry. Each of their ten layers has files of 50 kB, and one of these differs.
fn measure_compare(size: u64) -> Cost {
    let env = TestEnv::start();
    let tags = ["one", "other"];
    for tag in tags {
        let build_layer = |seed: u64| {
            let (content, own_path) = (numbers_layer(seed, size / 10), format!("{seed}/name"));
            let pieces: Vec<_> = content
                .chunks(50_000)
                .enumerate()
                .map(|(at, bytes)| (format!("{seed}/{at}"), bytes))
                .collect();
            let mut files: Vec<_> =
                pieces.iter().map(|(path, bytes)| (path.as_str(), *bytes, 0o644)).collect();
            files.push((&own_path, tag.as_bytes(), 0o644));
            build_archive(&files)
        };
        env.write("image.tar", layered_archive(&(0..10).map(build_layer).collect::<Vec<_>>()).0);
        env.quorate(&["push", "image.tar", &env.reference(tag)]).exits(0);
    }
    measure_runs_with_exit_code(&env, 1, &|_| {
        vec!["compare".to_owned(), env.reference(tags[0]), env.reference(tags[1])]
    })
}

/// One release under a policy with rules for so many images.
fn measure_large_policy(images: usize) -> Cost {
    let env = TestEnv::start();
    let release = env.approved_candidate("git-1", "1");
    let mut policy = env.policy_text(2);
    for number in 1..images {
        let repository = format!("repository = \"{}-{number}\"", env.repository());
        writeln!(policy, "[[image]]\n{repository}\nplatforms = [\"linux/amd64\"]\nquorum = 2").unwrap();
    }
    env.write("quorate.toml", policy);
    measure_runs(&env, &|_| vec!["verify".to_owned(), release.reference.clone()])
}

/// `push`, `attest` and a copy to another registry, of releases of so many MB that differ in one of 20 layers.
fn measure_next_release(size: u64) -> [Cost; 3] {
    let (env, other) = (TestEnv::start(), TestEnv::start());
    let mut layers: Vec<_> = (0..20).map(|seed| numbers_layer(seed, size / 20)).collect();
    let mut configs = Vec::new();
    for release in 0..=RUNS {
        layers[19] = numbers_layer(20 + release as u64, size / 20);
        let (archive, config) = layered_archive(&layers);
        env.write(&format!("{release}.tar"), archive);
        configs.push(config);
    }
    env.write("quorate.toml", other.policy_text(2).replace(", \"linux/arm64\"", ""));
    let image = |release: usize| env.reference(&format!("git-{release}"));
    let build =
        format!("--platform amd64 --commit {COMMIT} --sequence 1 --nar-hash {NAR_HASH} --config-digest");
    let commands: [&dyn Fn(usize) -> String; 3] = [
        &|release| format!("push {release}.tar {}", image(release)),
        &|release| {
            format!(
                "attest {} --builder github --key github.key {build} {}",
                image(release),
                configs[release]
            )
        },
        &|release| format!("assemble {} {}", other.repository(), image(release)),
    ];
    commands.map(|command| {
        // Each command runs as if on a machine of its own, which has only seen one earlier release.
        let _ = std::fs::remove_dir_all(env.path(".cache"));
        env.quorate(&command(RUNS).split(' ').collect::<Vec<_>>()).exits(0);
        measure_runs(&env, &|run| command(run).split(' ').map(str::to_owned).collect())
    })
}
