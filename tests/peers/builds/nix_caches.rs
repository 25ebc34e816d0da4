//! The build script of the CI jobs with binary caches and a real Nix.
//!
//! The clients of Attic and Cachix are stand-ins in `actions/stubs/bin/`, whose caches are folders.

use std::fs;
use std::path::{Path, PathBuf};

use libtest_mimic::Trial;
use quorate_support::clean_command;
use quorate_support::peers::project::{combined_output, run_successfully};
use quorate_support::peers::{Peer, Peers};

use super::nix::nix_variables;

/// The repository of this project.
const ROOT: &str = env!("CARGO_MANIFEST_DIR");
const SCRIPT: &str = ".github/actions/build/build.sh";

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![
        peers.trial("nix_caches::a_cached_build_is_reused", [Peer::Nix], |[nix]| {
            reuse_cached_build(nix);
        }),
        peers.trial("nix_caches::a_failing_cache_stops_no_build", [Peer::Nix], |[nix]| {
            survive_failing_cache(nix);
        }),
    ]
}

/// An image that contains the output of a tool. This output is random, so it shows whether the tool came from a cache.
const FLAKE: &str = r#"{
  outputs = _: {
    app-image = derivation {
      name = "app";
      system = "@SYSTEM@";
      builder = "/bin/sh";
      args = [ "-c" "read tool <${derivation {
        name = "tool";
        system = "@SYSTEM@";
        builder = "/bin/sh";
        args = [ "-c" "read id </proc/sys/kernel/random/uuid; echo $id >$out" ];
      }}; echo @APP@ $tool >$out" ];
    };
  };
}"#;

struct Machine {
    folder: tempfile::TempDir,
    nix: PathBuf,
}

impl Machine {
    fn new(nix: &Path) -> Self {
        let machine = Self { folder: tempfile::tempdir().unwrap(), nix: nix.to_owned() };
        fs::create_dir(machine.path("source")).unwrap();
        machine
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Builds with an empty Nix store. Returns the content of the image, and the log.
    fn build(&self, app: &str, caches: &[(&str, &str)]) -> (String, String) {
        for folder in ["nix", "source/result"] {
            let _ = clean_command("chmod").args(["-R", "u+w"]).arg(self.path(folder)).output().unwrap();
            run_successfully(clean_command("rm").arg("-rf").arg(self.path(folder)));
        }
        let flake = FLAKE.replace("@SYSTEM@", &format!("{}-linux", std::env::consts::ARCH));
        fs::write(self.path("source/flake.nix"), flake.replace("@APP@", app)).unwrap();
        let mut script = clean_command("bash");
        let [places @ .., (name, config)] = nix_variables(&self.path("nix"));
        let config =
            config.replace("substitute = false", "substitute = true\nsubstituters =\nsandbox = false");
        let stubs = Path::new(ROOT).join("tests/peers/actions/stubs");
        // The folder of the stand-ins also has one for Nix, so the real Nix comes first.
        let programs = [self.nix.parent().unwrap().to_owned(), stubs.join("bin")];
        let path = std::env::var_os("PATH").unwrap();
        let programs =
            std::env::join_paths(programs.into_iter().chain(std::env::split_paths(&path))).unwrap();
        script.arg(Path::new(ROOT).join(SCRIPT)).current_dir(self.path("source"));
        script.env("PATH", programs).env("HOME", self.folder.path()).envs(places).env(name, config);
        script.envs([
            ("OUTPUT", "path:.#app-image"),
            ("RESULT", "result"),
            ("BUILD", ""),
            ("KEEP", ""),
            ("TAKE", "yes"),
        ]);
        script.envs([("CACHIX_NAME", ""), ("CACHE_NAME", "ci"), ("ATTIC_ENDPOINT", ""), ("FOLDER", "")]);
        script.env("CACHIX", self.path("cachix")).env("TMPDIR", self.folder.path());
        let output = script.envs(caches.iter().copied()).output().unwrap();
        assert!(output.status.success(), "{}", combined_output(&output));
        (fs::read_to_string(self.path("source/result")).unwrap(), combined_output(&output))
    }

    /// Whether an Attic cache has the image.
    fn is_kept(&self, attic: &str) -> bool {
        let mut nix = clean_command(&self.nix);
        nix.args(["--extra-experimental-features", "nix-command", "path-info", "--store"]);
        nix.arg(format!("file://{attic}/ci")).arg(fs::canonicalize(self.path("source/result")).unwrap());
        nix.envs(nix_variables(&self.path("nix"))).output().unwrap().status.success()
    }
}

fn reuse_cached_build(nix: &Path) {
    let machine = Machine::new(nix);
    let folder = |name: &str| machine.path(name).display().to_string();
    let (kept, attic) = (folder("kept"), folder("attic"));
    let caches: [&[(&str, &str)]; 4] = [
        &[("FOLDER", &kept)],
        &[("CACHIX_NAME", "acme"), ("CACHIX_AUTH_TOKEN", "to.ken"), ("CACHIX_SIGNING_KEY", "")],
        &[("ATTIC_ENDPOINT", &attic), ("ATTIC_TOKEN", "to.ken")],
        &[
            ("FOLDER", &kept),
            ("CACHIX_NAME", "acme"),
            ("CACHIX_AUTH_TOKEN", "to.ken"),
            ("ATTIC_ENDPOINT", &attic),
            ("ATTIC_TOKEN", "to.ken"),
        ],
    ];
    for caches in caches {
        let (first, output) = machine.build("one", caches);
        assert!(!output.contains("continues without it"), "{output}");
        let tool = first.strip_prefix("one ").unwrap();
        if caches.iter().any(|(name, _)| *name == "ATTIC_TOKEN") {
            assert!(machine.is_kept(&attic));
        }
        let (again, output) = machine.build("one", caches);
        assert_eq!(again, first, "{output}");
        let (other, output) = machine.build("two", caches);
        assert_eq!(other, format!("two {tool}"), "{output}");
        // No login stays behind.
        let left = fs::read_dir(machine.folder.path()).unwrap().map(|entry| entry.unwrap().file_name());
        let left: Vec<_> = left.filter(|name| name.to_string_lossy().starts_with("tmp.")).collect();
        assert!(left.is_empty(), "{left:?}");
    }
    // A job without a token uploads nothing, so it builds the image each time.
    let public = [("CACHIX_NAME", "acme")];
    for _ in 0..2 {
        let (_, output) = machine.build("three", &public);
        assert!(output.contains("-tool' from 'file:") && output.contains("-app.drv'..."), "{output}");
    }

    // A job that only uploads takes nothing from the cache.
    let gives = [("TAKE", ""), ("ATTIC_ENDPOINT", &attic), ("ATTIC_TOKEN", "to.ken")];
    let (first, output) = machine.build("four", &gives);
    assert!(output.contains("-app' to 'file:"), "{output}");
    assert_ne!(machine.build("four", &gives).0, first);

    let (one, _) = machine.build("one", &[]);
    assert_ne!(machine.build("one", &[]).0, one, "without a cache, it is built each time");
}

fn survive_failing_cache(nix: &Path) {
    let machine = Machine::new(nix);
    fs::write(machine.path("file"), "").unwrap();
    let no_folder = machine.path("file/below").display().to_string();
    let caches = [
        ("ATTIC_ENDPOINT", "/"),
        ("ATTIC_TOKEN", "of somebody else"),
        ("CACHIX_NAME", "down"),
        ("FOLDER", &no_folder),
    ];
    let (image, output) = machine.build("one", &caches);
    assert!(image.starts_with("one "), "{output}");
    for failed in ["attic use failed", "attic push failed", "cachix use failed", "nix copy failed"] {
        assert!(
            output.contains(&format!("{failed}, and the build continues without it")),
            "{failed}: {output}"
        );
    }
}
