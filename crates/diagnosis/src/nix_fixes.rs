//! The causes and fixes for an image that Nix builds. A flake has no Dockerfile, and reads no variables of the shell.

use std::collections::{BTreeMap, BTreeSet};

use crate::fix::FixAction::{
    AddToDerivation, AddToGradle, AddToGradleKotlin, AddToPom, AppendToBuildScript, AppendToStep,
    BeginCommandWith, BuildWith, CheckOutWith, FindImport, SetInNixImage,
};
use crate::fix::SuggestedFix;
use crate::groups::CauseGroup;
use crate::table::{DifferenceCause, FixLine};

const FIXED_CREATED: FixLine = (SetInNixImage, r#"created = "1970-01-01T00:00:01Z"; # not "now""#);
const FIXED_MTIME: FixLine = (SetInNixImage, r#"mtime = "1970-01-01T00:00:01Z"; # if it is "now""#);

/// Replaces the fixes for a Dockerfile by those for a flake.
pub(super) fn adapt_fixes_to_nix(mut groups: Vec<CauseGroup>) -> Vec<CauseGroup> {
    explain_store_paths(&mut groups);
    for group in &mut groups {
        let own = list_nix_fixes(group.cause).iter().map(|(action, line)| SuggestedFix::new(*action, *line));
        group.fixes = own.chain(group.fixes.iter().filter_map(adapt_fix)).collect();
    }
    groups
}

/// Gives a cause to each unexplained group whose files all belong to packages with two store paths.
fn explain_store_paths(groups: &mut [CauseGroup]) {
    let mut hashes: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    let entries = groups.iter().flat_map(|group| &group.entries);
    for (hash, name) in entries.filter_map(|entry| split_store_path(&entry.path)) {
        hashes.entry(name.to_owned()).or_default().insert(hash.to_owned());
    }

    let has_two_paths = |path: &str| {
        split_store_path(path).and_then(|(_, name)| hashes.get(name)).is_some_and(|found| found.len() > 1)
    };
    for group in groups.iter_mut().filter(|group| group.cause == DifferenceCause::Unexplained) {
        let is_listed_whole = group.entries.len() == group.count;
        if is_listed_whole && group.entries.iter().all(|entry| has_two_paths(&entry.path)) {
            group.cause = DifferenceCause::StorePaths;
        }
    }
    groups.sort_by_key(|group| group.cause);
}

/// The hash and the name of the package that has a file.
pub(super) fn split_store_path(path: &str) -> Option<(&str, &str)> {
    path.strip_prefix("nix/store/")?.split('/').next()?.split_once('-')
}

fn list_nix_fixes(cause: DifferenceCause) -> &'static [FixLine] {
    match cause {
        DifferenceCause::StorePaths => {
            &[(FindImport, "nix build --no-eval-cache --option allow-import-from-derivation false .#NAME")]
        }
        DifferenceCause::ImageTimes => &[FIXED_CREATED],
        // Older versions of dockerTools also give `created` to the files.
        DifferenceCause::FileTimes => &[FIXED_CREATED, FIXED_MTIME],
        DifferenceCause::JarTimes => &[(AddToDerivation, "nativeBuildInputs = [ stripJavaArchivesHook ];")],
        DifferenceCause::PycTimes => {
            &[(BeginCommandWith, "python -m compileall -f --invalidation-mode unchecked-hash")]
        }
        DifferenceCause::MissingSubmodule => &[(BuildWith, "nix build '.?submodules=1#NAME'")],
        _ => &[],
    }
}

/// `None` if the fix needs a Dockerfile or its tools.
fn adapt_fix(fix: &SuggestedFix) -> Option<SuggestedFix> {
    match fix.action {
        // The standard environment of nixpkgs sets `SOURCE_DATE_EPOCH`.
        BeginCommandWith | AddToPom | AddToGradle | AddToGradleKotlin | CheckOutWith => Some(fix.clone()),
        AppendToStep => {
            let words: Vec<String> = fix.line.trim_start_matches("&& ").split(' ').map(adapt_path).collect();
            Some(SuggestedFix::new(AppendToBuildScript, words.join(" ")))
        }
        _ => None,
    }
}

/// A path of the image as its script sees it: below `$out` in a package, and relative in `extraCommands`.
fn adapt_path(word: &str) -> String {
    let (redirection, path) = word.strip_prefix('>').map_or(("", word), |path| (">", path));
    match path.strip_prefix("/nix/store/").and_then(|rest| rest.split_once('/')) {
        Some((_package, file)) => format!("{redirection}$out/{file}"),
        None if path.starts_with('/') => format!("{redirection}.{path}"),
        None => word.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fix::FixAction;

    fn adapt(cause: DifferenceCause, lines: &[FixLine]) -> Vec<String> {
        let fixes = lines.iter().map(|(action, line)| SuggestedFix::new(*action, *line)).collect();
        let group = CauseGroup {
            cause,
            layer: None,
            step: None,
            count: 1,
            programs: 0,
            entries: Vec::new(),
            fixes,
            applied_fixes: Vec::new(),
        };
        adapt_fixes_to_nix(vec![group]).remove(0).fixes.into_iter().map(|fix| fix.line).collect()
    }

    #[test]
    fn no_fix_for_a_flake_needs_a_dockerfile_or_a_variable_of_the_shell() {
        for &cause in DifferenceCause::ALL {
            for line in adapt(cause, cause.fix_lines()) {
                let foreign = ["ARG ", "ENV ", "export ", "build-image", "timestamp=", "--timestamp"];
                assert!(!foreign.iter().any(|word| line.contains(word)), "{cause:?}: {line}");
            }
        }
    }

    #[test]
    fn paths_are_named_as_the_script_of_a_derivation_sees_them() {
        let adapt_line = |line| adapt(DifferenceCause::CacheFiles, &[(FixAction::AppendToStep, line)]);
        assert_eq!(
            adapt_line("&& rm -rf /nix/store/x-app/lib/.npm /tmp/*"),
            ["rm -rf $out/lib/.npm ./tmp/*"]
        );
        assert_eq!(adapt_line("&& : >/etc/machine-id"), [": >./etc/machine-id"]);
    }
}
