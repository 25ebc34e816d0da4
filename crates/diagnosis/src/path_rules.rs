//! Matches paths with the patterns of the table, and chooses what a fix may remove.

use std::collections::HashSet;

use crate::fix::is_safe_word;
use crate::table::{PATH_RULES, PathRule, RemovalScope};

/// Stands for a path with characters that a shell would interpret.
const UNSAFE_PATH: &str = "PATH";

/// The rule for a path.
#[derive(Debug)]
struct PathMatch {
    rule: &'static PathRule,
    /// The absolute path that the pattern matches, for a shell.
    target: String,
}

/// The first rule whose pattern matches a path without a leading slash.
pub(super) fn find_path_rule(path: &str) -> Option<&'static PathRule> {
    list_matches(path, PATH_RULES.iter()).next().map(|found| found.rule)
}

/// The shared folders, such as `/tmp/*`, in which a build has installed a program.
#[derive(Debug)]
pub(super) struct ProgramFolders(HashSet<String>);

impl ProgramFolders {
    pub(super) fn of_programs<'a>(paths: impl Iterator<Item = &'a str>) -> Self {
        let shared = PATH_RULES.iter().filter(|rule| rule.scope == RemovalScope::SharedFolder);
        Self(paths.flat_map(|path| list_matches(path, shared.clone())).map(|found| found.target).collect())
    }

    /// What a build can remove so that this path no longer differs. `None` if that could break its program.
    pub(super) fn choose_removal(&self, path: &str, is_in_both_builds: bool) -> Option<String> {
        for PathMatch { rule, target } in list_matches(path, PATH_RULES.iter()) {
            match rule.scope {
                RemovalScope::Nothing => return None,
                RemovalScope::SharedFolder if self.0.contains(&target) => {}
                RemovalScope::Match | RemovalScope::SharedFolder => return Some(target),
                RemovalScope::DifferingFile => break,
            }
        }

        // A file of only one build probably has a random name, which the next build does not use.
        let file = if is_safe_word(path) { format!("/{path}") } else { UNSAFE_PATH.to_owned() };
        is_in_both_builds.then_some(file)
    }
}

fn list_matches(
    path: &str,
    rules: impl Iterator<Item = &'static PathRule>,
) -> impl Iterator<Item = PathMatch> {
    let names: Vec<&str> = path.split('/').collect();
    rules.filter_map(move |rule| match_path_rule(rule, &names))
}

fn match_path_rule(rule: &'static PathRule, names: &[&str]) -> Option<PathMatch> {
    let (pattern, starts) = match rule.pattern.strip_prefix("**/") {
        Some(pattern) => (pattern, names.len()),
        None => (rule.pattern, 1),
    };
    let start = (0..starts).find(|start| matches_names(pattern, &names[*start..]))?;

    let (above, below) = names.split_at(start);
    // In a shell, a star does not match the dot at the beginning of a name.
    let keeps_name = |part: &str, name: &str| part == "?" || part.starts_with('*') && name.starts_with('.');
    let parts = || pattern.split('/').zip(below.iter().copied());
    let matched = parts().map(|(part, name)| if keeps_name(part, name) { name } else { part });
    let target = above.iter().copied().chain(matched).collect::<Vec<_>>().join("/");
    let stars = parts().filter(|(part, name)| part.contains('*') && !keeps_name(part, name)).count();

    // Only the stars of the pattern may reach a shell.
    let is_safe = is_safe_word(&target.replace('*', "x"))
        && target.matches('*').count() == stars
        && !target.contains("//")
        && !target.ends_with('/');
    Some(PathMatch { rule, target: if is_safe { format!("/{target}") } else { UNSAFE_PATH.to_owned() } })
}

fn matches_names(pattern: &str, names: &[&str]) -> bool {
    let mut names = names.iter();
    pattern.split('/').all(|part| {
        names.next().is_some_and(|name| match part.split_once('*') {
            Some((first, last)) => name.strip_prefix(first).is_some_and(|rest| rest.ends_with(last)),
            None => part == "?" || part == *name,
        })
    })
}
