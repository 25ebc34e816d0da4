//! Finds the parts of a Nix result that this machine has downloaded instead of built.

use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use quorate_system::process::{ProgramRun, keep_only_variables, new_command};
use quorate_types::text::to_printable_line;

use crate::tree::{is_store_path, resolve_store_path};

/// The name of the key of cache.nixos.org. All builders take the packages of nixpkgs from there.
const NIXOS_CACHE_KEY_NAME: &str = "cache.nixos.org-1";
/// Keeps the arguments of a program below the limit of the kernel.
const PATHS_PER_CALL: usize = 1_000;
const QUERY_TIMEOUT: Duration = Duration::from_secs(60);
const MAX_OUTPUT_BYTES: usize = 16 << 20;

/// A warning if `result` is in the Nix store, and Nix did not build it or one of its inputs on this machine.
pub async fn describe_downloaded_paths(result: &Path) -> Option<String> {
    const REMEDY: &str = "A vote for a download confirms nothing, so use `quorate rebuild`, which builds in a store of its own";

    let resolved = resolve_store_path(result).ok()?;
    let store_path = resolved.ancestors().find(|path| is_store_path(path))?.to_str()?;
    let result = result.display();

    let problem = match list_downloaded_paths(store_path).await.as_deref() {
        Ok([]) => return None,
        Ok(paths) if paths.iter().any(|path| path == store_path) => {
            format!(
                "this machine did not build `{result}`: Nix downloaded it from a cache or a remote builder"
            )
        }
        Ok([first, others @ ..]) => {
            let more = if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
            format!(
                "`{result}` has inputs that Nix downloaded from another source than cache.nixos.org: {first}{more}"
            )
        }
        Err(why) => format!("it is not known whether this machine built `{result}`: {why}"),
    };
    Some(to_printable_line(&format!("{problem}. {REMEDY}")))
}

async fn list_downloaded_paths(result: &str) -> Result<Vec<String>, String> {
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
        downloaded
            .extend(lines.lines().filter_map(|line| parse_downloaded_path(line, result)).map(str::to_owned));
    }
    Ok(downloaded)
}

/// Reads a line of `nix path-info --sigs`: the path, `ultimate` if it was built here, its content address, and its
/// signatures. An input may also be a source, or come from cache.nixos.org.
fn parse_downloaded_path<'a>(line: &'a str, result: &str) -> Option<&'a str> {
    let mut words = line.split_whitespace();
    let path = words.next()?;

    let accepted: &[&str] =
        if path == result { &["ultimate"] } else { &["ultimate", "ca", NIXOS_CACHE_KEY_NAME] };
    let is_accepted = words.filter_map(|word| word.split(':').next()).any(|mark| accepted.contains(&mark));
    (!is_accepted).then_some(path)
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
}
