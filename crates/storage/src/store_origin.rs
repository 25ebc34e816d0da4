//! Finds the parts of a Nix result that this machine has downloaded instead of built.

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use quorate_system::process::{ProgramRun, keep_only_variables, new_command};
use quorate_types::error::Error;
use quorate_types::text::to_printable_line;

use crate::tree::resolve_store_path;

const NIXOS_CACHE_URL: &str = "https://cache.nixos.org";
/// The name of the key of cache.nixos.org. All builders take the packages of nixpkgs from there.
const NIXOS_CACHE_KEY_NAME: &str = "cache.nixos.org-1";
/// Keeps the arguments of a program below the limit of the kernel.
const PATHS_PER_CALL: usize = 1_000;
const QUERY_TIMEOUT: Duration = Duration::from_secs(60);
const MAX_OUTPUT_BYTES: usize = 16 << 20;

/// A store path that this machine has not built.
#[derive(Debug, PartialEq, Eq)]
struct DownloadedPath {
    path: String,
    is_from_nixos_cache: bool,
}

/// Refuses a `result` in this machine's Nix store, if Nix has downloaded it or one of its inputs from a cache that the vote
/// does not state. `stated_caches` is the value of `--substituters`.
///
/// Nix does not record the address of a download. So each other cache than cache.nixos.org stands for all others.
///
/// # Errors
/// Also if Nix does not answer, unless the builder has stated its caches.
pub async fn refuse_unstated_downloads(result: &Path, stated_caches: Option<&str>) -> Result<(), Error> {
    const EXPLICIT_WAY: &str =
        "name the cache or remote builder with `--substituters URL`. The vote then states it";

    let Some(store_path) = find_path_in_own_store(result) else { return Ok(()) };
    let result = result.display();

    let mut downloaded = match list_downloaded_paths(&store_path).await {
        Ok(downloaded) => downloaded,
        Err(_) if stated_caches.is_some() => return Ok(()),
        Err(why) => {
            let problem =
                format!("nothing was signed: it is not known whether this machine built `{result}`");
            return Err(Error::undecided(to_printable_line(&problem))
                .caused_by(to_printable_line(&why))
                .hint("let this user run `nix-store --query`, or state the caches of the build with `--substituters`"));
        }
    };
    downloaded.retain(|download| !download.is_stated_in(stated_caches.unwrap_or_default()));

    let problem = match &downloaded[..] {
        [] => return Ok(()),
        all if all.iter().any(|download| download.path == store_path) => {
            format!(
                "this machine did not build `{result}`. Nix downloaded it from a cache or a remote builder"
            )
        }
        [first, others @ ..] => {
            let more = if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
            format!(
                "`{result}` has inputs that Nix downloaded from another source than cache.nixos.org: {}{more}",
                first.path
            )
        }
    };
    Err(Error::invalid_request(to_printable_line(&format!("nothing was signed: {problem}"))).hint(format!(
        "a vote for a download confirms nothing, so use `quorate rebuild`, which builds in a store of its own. If only you \
         can write to that source, {EXPLICIT_WAY}"
    )))
}

impl DownloadedPath {
    fn is_stated_in(&self, caches: &str) -> bool {
        caches.split_whitespace().any(|cache| {
            let address = cache.split_once('?').map_or(cache, |(address, _)| address);
            (address.trim_end_matches('/') == NIXOS_CACHE_URL) == self.is_from_nixos_cache
        })
    }
}

/// The store path that contains `result`. `None` for a copy of a store, such as the result that another job has handed over.
fn find_path_in_own_store(result: &Path) -> Option<String> {
    let store = std::env::var_os("NIX_STORE_DIR").map_or_else(|| "/nix/store".into(), PathBuf::from);
    let store = store.canonicalize().ok()?;

    let resolved = resolve_store_path(result).ok()?;
    Some(resolved.ancestors().find(|path| path.parent() == Some(&store))?.to_str()?.to_owned())
}

async fn list_downloaded_paths(result: &str) -> Result<Vec<DownloadedPath>, String> {
    // A compressed archive refers to no store path, so only its derivation names the inputs. The store may lack the
    // derivation.
    let deriver = run_nix("nix-store", &["--query", "--deriver", result]).await?;
    let mut query = vec!["--query", "--requisites", "--include-outputs", result];
    query.extend(deriver.lines().filter(|path| Path::new(path).exists()));
    let closure = run_nix("nix-store", &query).await?;
    let is_derivation = |path: &str| Path::new(path).extension().is_some_and(|extension| extension == "drv");
    let closure: Vec<&str> = closure.lines().filter(|path| !is_derivation(path)).collect();

    let mut downloaded = Vec::new();
    for paths in closure.chunks(PATHS_PER_CALL) {
        let query = ["--extra-experimental-features", "nix-command", "path-info", "--offline", "--sigs"];
        let lines = run_nix("nix", &[&query, paths].concat()).await?;
        downloaded.extend(lines.lines().filter_map(|line| parse_downloaded_path(line, result)));
    }
    Ok(downloaded)
}

/// Reads a line of `nix path-info --sigs`: the path, `ultimate` if it was built here, its content address, and its
/// signatures. An input may also be a source, or come from cache.nixos.org.
fn parse_downloaded_path(line: &str, result: &str) -> Option<DownloadedPath> {
    let mut words = line.split_whitespace();
    let path = words.next()?;
    let marks: Vec<&str> = words.filter_map(|word| word.split(':').next()).collect();

    let accepted: &[&str] =
        if path == result { &["ultimate"] } else { &["ultimate", "ca", NIXOS_CACHE_KEY_NAME] };
    let is_accepted = marks.iter().any(|mark| accepted.contains(mark));
    (!is_accepted).then(|| DownloadedPath {
        path: path.to_owned(),
        is_from_nixos_cache: marks.contains(&NIXOS_CACHE_KEY_NAME),
    })
}

async fn run_nix(program: &str, arguments: &[&str]) -> Result<String, String> {
    let mut nix = new_command(program);
    keep_only_variables(&mut nix, |name| {
        name.starts_with("NIX_") || name.starts_with("XDG_") || name == "HOME"
    });
    nix.args(arguments).stderr(Stdio::piped());

    let output = ProgramRun::new(&mut nix, QUERY_TIMEOUT).capture_output(MAX_OUTPUT_BYTES).await;
    let output = output.map_err(|error| format!("`{program}` {error}"))?;
    if !output.status.success() {
        let message = String::from_utf8_lossy(&output.stderr);
        return Err(format!(
            "`{program}` failed ({})",
            message.lines().next_back().unwrap_or_default().trim()
        ));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_input_may_be_a_source_or_come_from_the_cache_of_nixpkgs() {
        for (marks, is_downloaded_result, is_downloaded_input) in [
            ("ultimate", false, false),
            ("ultimate project-1:c2ln", false, false),
            ("ca:fixed:r:sha256:1b8m", true, false),
            ("project-1:c2ln cache.nixos.org-1:c2ln", true, false),
            ("project-1:c2ln", true, true),
            ("", true, true),
        ] {
            let line = format!("/nix/store/x-app  \t{marks}");
            assert_eq!(
                parse_downloaded_path(&line, "/nix/store/x-app").is_some(),
                is_downloaded_result,
                "{marks}"
            );
            assert_eq!(
                parse_downloaded_path(&line, "/nix/store/x-image").is_some(),
                is_downloaded_input,
                "{marks}"
            );
        }
    }

    #[test]
    fn the_usual_cache_does_not_stand_for_another_one() {
        for (caches, expected) in [
            ("", [false, false]),
            ("https://cache.nixos.org/", [true, false]),
            ("https://cache.nixos.org?priority=10", [true, false]),
            ("ssh-ng://builder.example", [false, true]),
            ("https://cache.nixos.org https://acme.cachix.org", [true, true]),
        ] {
            let is_stated = |marks: &str| {
                parse_downloaded_path(&format!("/nix/store/x {marks}"), "/nix/store/x")
                    .unwrap()
                    .is_stated_in(caches)
            };
            assert_eq!(["cache.nixos.org-1:c2ln", "acme-1:c2ln"].map(is_stated), expected, "{caches}");
        }
    }
}
