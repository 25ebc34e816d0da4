//! The next release of a flake, with `rebuild` and with a plain `nix build`: `cargo bench --bench rebuild`.
//!
//! Both stores have the dependencies of the earlier release. Needs Nix, bubblewrap, gcc, and nix2container on `PATH` or in
//! the file that `QUORATE_BED` names.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a benchmark ends where it fails")]
#![allow(clippy::print_stdout, reason = "the table is its result")]

use std::fmt::Write as _;
use std::path::Path;
use std::time::Instant;

use quorate_support::flake_project::FlakeProject;
use quorate_support::peers::{Peer, Peers};

const RELEASES: usize = 3;
/// Ten dependencies of 10 MB each, which no release changes.
const DEPENDENCIES: &str = r#"dependencies = builtins.genList (number:
    step "dependency-${toString number}" "find /usr/lib /usr/bin -type f -size +100k | sort | xargs cat 2>/dev/null | head -c ${toString (number + 1)}0MB | tail -c 10MB >$out") 10;"#;
const PROGRAM: &str = r#"program = step "program" "mkdir -p $out/bin; gcc -O2 ${./main.c} -o $out/bin/app";"#;

fn main() {
    // `cargo test --all-targets` runs benchmarks too, without this.
    if !std::env::args().any(|argument| argument == "--bench") {
        return;
    }
    measure_large_input();
    if std::env::args().any(|argument| argument == "large") {
        return;
    }

    let peers = Peers::discover();
    let nix2container = peers.path_of(Peer::Nix2container).expect("nix2container is installed");

    println!("\n| the release compiles | `nix build` | `quorate rebuild` | ratio |\n|---|---|---|---|");
    for functions in [1, 2_000] {
        let [plain, ours] = measure_next_release(nix2container, functions);
        println!("| {functions} functions | {plain:.2} s | {ours:.2} s | {:.2} |", ours / plain);
    }
}

/// A locked input with 50,000 files and 190 MB stands for nixpkgs.
fn measure_large_input() {
    let project = FlakeProject::new();
    let env = &project.upstream.env;
    for folder in 0..500 {
        std::fs::create_dir_all(env.path(&format!("input/{folder}"))).unwrap();
        for file in 0..100 {
            env.write(&format!("input/{folder}/{file}.nix"), format!("{folder:04}{file:04}  ").repeat(380));
        }
    }
    project.run_shell("tar -czf machine/input.tar.gz input; rm -r input");
    let input = format!(
        r#"large = {{ url = "file://{}"; flake = false; }};"#,
        env.path("machine/input.tar.gz").display()
    );

    println!("| with a large input | time | processor time |\n|---|---|---|");
    for (release, tag) in [("first", "v1.0.0"), ("later", "v1.1.0")] {
        let packages =
            format!(r#"app = image "echo ${{builtins.readFile "${{inputs.large}}/0/0.nix"}} >{tag}";"#);
        project.write_flake_in(".", &input, &packages);
        project.run_shell("cd origin; git add .; nix flake lock");
        project.release(tag);

        let (begun, busy) = (Instant::now(), read_busy_seconds());
        project.rebuild(&[]).exits(0);
        println!(
            "| {release} release | {:.0} s | {:.0} s |",
            begun.elapsed().as_secs_f64(),
            read_busy_seconds() - busy
        );
    }
}

/// The processor time of the whole machine. The kernel does not add the time in a sandbox to that of its parent.
fn read_busy_seconds() -> f64 {
    let counters = std::fs::read_to_string("/proc/stat").unwrap();
    counters.split_whitespace().skip(1).take(3).map(|ticks| ticks.parse::<f64>().unwrap() / 100.0).sum()
}

/// The median seconds of `nix build`, and of a whole run of `rebuild` with its vote.
fn measure_next_release(nix2container: &Path, functions: usize) -> [f64; 2] {
    let mut project = FlakeProject::new();
    project.add_nix2container(nix2container);
    project
        .write_flake(&format!("{DEPENDENCIES}\n{PROGRAM}\napp = imageJson (dependencies ++ [ program ]);"));

    let mut times = [Vec::new(), Vec::new()];
    for release in 0..=RELEASES {
        let tag = format!("v1.{release}.0");
        project.upstream.env.write("origin/main.c", generate_program(functions, release));
        let commit = project.upstream.commit_and_tag(&tag);

        let begun = Instant::now();
        project.run_shell("nix build ./origin#app --out-link first");
        times[0].push(begun.elapsed().as_secs_f64());
        project.publish_first_build(&commit, &tag);

        let begun = Instant::now();
        project.rebuild(&[]).exits(0);
        times[1].push(begun.elapsed().as_secs_f64());
        assert!(project.upstream.is_approved(&commit));
    }

    times.map(|mut times| {
        // The first release has filled the store.
        times.remove(0);
        times.sort_by(f64::total_cmp);
        times[RELEASES / 2]
    })
}

fn generate_program(functions: usize, release: usize) -> String {
    let mut code = format!("int main(void) {{ return {release}; }}\n");
    for number in 0..functions {
        let body =
            format!("for (int i = 0; i < n; i++) s = s * {number} + (v[i] > s ? v[i] / 3 : v[n - i] % 7);");
        writeln!(code, "int f{number}(int *v, int n) {{ int s = 0; {body} return s; }}").unwrap();
    }
    code
}
