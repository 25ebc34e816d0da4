//! Each cause of a difference, with real output of its tool. `causes/build` has the scenarios.
//!
//! A trial builds a scenario on two builders, and checks the causes. It builds both again with the printed fixes, and
//! expects equal images. A last build hides a change among the differences, which must be reported as unexplained.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::{env, fs};

use libtest_mimic::Trial;
use quorate_support::peers::project::{quorate_command, run_successfully};
use quorate_support::peers::{Peer, Peers};
use quorate_support::{ProgramOutput, clean_command};
use serde_json::Value;

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/peers/causes/build");
const BUILD_IMAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/crates/init/src/templates/build-image");

/// The function in the script, its tool, its causes, and the path of its hidden change.
type Scenario = (&'static str, Peer, &'static [&'static str], &'static str);

const SCENARIOS: &[Scenario] = &[
    ("ar_times", Peer::Dpkg, &["ar-times"], "libcore.a"),
    ("base_image", Peer::Buildah, &["base-image"], "app.py"),
    ("build_tool", Peer::Buildkit, &["build-tool", "tar-headers"], "index.html"),
    ("cache_files", Peer::Npm, &["cache-files"], "root/.npm/_logs/preload.js"),
    ("dpkg_versions", Peer::Dpkg, &["package-versions"], "usr/bin/helper"),
    ("file_order", Peer::Dpkg, &["file-order"], "a"),
    ("file_owners", Peer::Dpkg, &["file-owners"], "a"),
    ("file_times", Peer::Buildah, &["file-times", "image-times"], "www/index.html"),
    ("file_times_from_a_cache", Peer::Buildkit, &["file-times"], "index.html"),
    ("file_times_in_buildkit", Peer::Buildkit, &["file-times"], "index.html"),
    ("generated_keys", Peer::SshKeygen, &["generated-keys"], "etc/ssh/authorized_keys"),
    ("git_folder", Peer::Buildah, &["git-folder"], "www/.git/hooks/post-checkout.sample"),
    ("go_settings", Peer::Go, &["go-settings"], "helper"),
    ("go_version", Peer::OtherGo, &["go-version"], "helper"),
    ("gzip_times", Peer::Dpkg, &["gzip-times"], "page.1.gz"),
    ("install_records", Peer::Rpm, &["install-records"], "var/lib/rpm/helper"),
    ("jar_times", Peer::Jar, &["jar-times"], "core.jar"),
    ("lfs_pointer", Peer::GitLfs, &["lfs-pointer"], "www/model.bin"),
    ("log_files", Peer::Dpkg, &["log-files"], "var/log/apt/helper"),
    ("machine_id", Peer::DbusUuidgen, &["machine-id"], "etc/machine-id"),
    ("missing_submodule", Peer::Buildah, &["missing-submodule"], "www/helper"),
    ("npm_versions", Peer::Npm, &["package-versions"], "app/node_modules/hello/node_modules/other/index.js"),
    ("pip_versions", Peer::Python, &["package-versions"], "site-packages/hello.py"),
    ("pyc_times", Peer::Python, &["pyc-times"], "site-packages/__pycache__/hello."),
    ("shadow_day", Peer::Dpkg, &["shadow-day"], "etc/shadow"),
    ("storage_driver", Peer::Buildah, &["storage-driver"], "etc/settings"),
    ("storage_driver_in_buildkit", Peer::Buildkit, &["storage-driver"], "etc/settings"),
    ("tar_headers", Peer::Dpkg, &["tar-headers"], "a"),
    ("text_times", Peer::Dpkg, &["text-times"], "build-info"),
    ("umask_modes", Peer::Buildah, &["umask-modes"], "www/index.html"),
    ("umask_modes_in_layers", Peer::Buildah, &["umask-modes"], "app.py"),
    ("umask_modes_without_history", Peer::Buildah, &["umask-modes"], "app.py"),
    ("version_stamp", Peer::Buildah, &["version-stamp"], "config/config/Env"),
    ("zip_times", Peer::Dpkg, &["zip-times"], "data.zip"),
];

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let programs = [("GO", Peer::Go), ("OTHER_GO", Peer::OtherGo), ("BUILDKIT", Peer::Buildkit)];
    let programs: Vec<_> = programs
        .into_iter()
        .filter_map(|(name, peer)| Some((name, peers.path_of(peer)?.to_owned())))
        .collect();
    let trial = |scenario: &'static Scenario| {
        let builds = BuildPair { scenario: scenario.0, folder: PathBuf::new(), programs: programs.clone() };
        peers.trial(&format!("causes::{}", scenario.0), [scenario.1], move |_| {
            let folder = tempfile::tempdir().unwrap();
            check_scenario(&BuildPair { folder: folder.path().to_owned(), ..builds }, scenario);
        })
    };
    let mut trials: Vec<Trial> = SCENARIOS.iter().map(trial).collect();
    trials.push(peers.trial("causes::every_cause_has_a_scenario", [], |[]| check_all_causes_are_tested()));
    trials
}

/// The builds of one scenario.
struct BuildPair {
    scenario: &'static str,
    folder: PathBuf,
    /// Environment variables with the paths of peers.
    programs: Vec<(&'static str, PathBuf)>,
}

impl BuildPair {
    fn build(&self, name: &str, builder: &str, fixes: &str, hidden: &str) -> PathBuf {
        let folder = self.folder.join(name);
        fs::create_dir(&folder).unwrap();
        fs::write(folder.join("fixes"), fixes).unwrap();
        let buildkit =
            self.programs.iter().filter(|(name, _)| *name == "BUILDKIT").map(|(_, place)| place.clone());
        let path = env::var_os("PATH").unwrap();
        let mut script = clean_command("bash");
        script.args([SCRIPT, self.scenario]).current_dir(&folder).envs(self.programs.iter().cloned());
        script.env("PATH", env::join_paths(buildkit.chain(env::split_paths(&path))).unwrap());
        script.envs([("BUILDER", builder), ("HIDDEN", hidden), ("BUILD_IMAGE", BUILD_IMAGE)]);
        script
            .env("HOME", &self.folder)
            .env("SHARED", &self.folder)
            .env("FIXES", folder.join("fixes"))
            .env("RESULT", folder.join("result"));
        run_successfully(&mut script);
        folder.join("result")
    }
}

fn find_causes(one: &Path, other: &Path, exit_code: i32) -> Vec<Value> {
    let document =
        ProgramOutput::from_command(quorate_command().args(["compare", "-o", "json"]).args([one, other]))
            .exits(exit_code)
            .json();
    document["platforms"][0]["causes"].as_array().unwrap().clone()
}

fn list_items<'a>(groups: &'a [Value], key: &'a str) -> impl Iterator<Item = &'a Value> {
    groups.iter().flat_map(move |group| group[key].as_array().unwrap())
}

fn check_scenario(builds: &BuildPair, (_, _, causes, hidden_path): &Scenario) {
    let first = builds.build("first", "1", "", "");
    let groups = find_causes(&first, &builds.build("second", "2", "", ""), 1);
    let found: BTreeSet<&str> = groups.iter().map(|group| group["cause"].as_str().unwrap()).collect();
    assert_eq!(found, causes.iter().copied().collect(), "{groups:#?}");

    let mut fixes = String::new();
    for fix in list_items(&groups, "fixes") {
        writeln!(fixes, "{}\t{}", fix["action"].as_str().unwrap(), fix["line"].as_str().unwrap()).unwrap();
    }
    let fixed = [builds.build("first-fixed", "1", &fixes, ""), builds.build("second-fixed", "2", &fixes, "")];
    assert_eq!(find_causes(&fixed[0], &fixed[1], 0), [] as [Value; 0]);

    let groups = find_causes(&first, &builds.build("twin", "2", "", "changed"), 1);
    let unexplained = groups.iter().take_while(|group| group["cause"] == "unexplained").count();
    let has_hidden_path = |groups: &[Value]| {
        list_items(groups, "entries").any(|entry| entry["path"].as_str().unwrap().starts_with(hidden_path))
    };
    assert!(
        has_hidden_path(&groups[..unexplained]) && !has_hidden_path(&groups[unexplained..]),
        "{groups:#?}"
    );
}

fn check_all_causes_are_tested() {
    let all = ProgramOutput::from_command(quorate_command().args(["explain", "-o", "json"])).exits(0).json();
    let causes =
        all["codes"].as_array().unwrap().iter().filter(|code| code["topic"] == "Causes of differences");
    let causes: BTreeSet<&str> = causes.map(|code| code["code"].as_str().unwrap()).collect();
    let tested = SCENARIOS.iter().flat_map(|scenario| scenario.2.iter().copied());
    // Only flakes have the cause `store-paths`: see `rebuild/flake.rs`.
    assert_eq!(causes, tested.chain(["unexplained", "store-paths"]).collect());
}
