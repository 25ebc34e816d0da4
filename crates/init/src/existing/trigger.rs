//! The events that start an old job. Those of pull requests are never read, because they must not start a release.

use super::yaml::YamlNode;
use crate::ReleaseBranch;
use crate::tag_trigger::TagTrigger;

/// What starts a job.
#[derive(Debug, Clone, Default)]
pub(crate) struct JobTrigger {
    /// The line in the file whose events start the job.
    pub(crate) line: usize,
    /// `None` if no git tag starts the job.
    pub(crate) git_tags: Option<TagTrigger>,
    pub(crate) runs_for_branches: bool,
    /// The branch that starts the job, if its file names exactly one.
    pub(crate) branch: Option<ReleaseBranch>,
    /// Whether a branch only starts the job if certain files have changed.
    pub(crate) has_path_filter: bool,
}

impl JobTrigger {
    /// Reads `on` of a workflow, which has these events.
    pub(super) fn of_workflow(on: &YamlNode, events: &[&str]) -> Self {
        let push = on.get("push");
        let has_filter = |name: &str| push.get(name).exists() || push.get(&format!("{name}-ignore")).exists();
        // A filter for one kind of refs turns the other kind off.
        let has_push =
            |kind: &str, other: &str| events.contains(&"push") && (has_filter(kind) || !has_filter(other));

        let included = list_texts(&push.get("tags"));
        let excluded: Vec<String> =
            list_texts(&push.get("tags-ignore")).iter().map(|text| format!("!{text}")).collect();
        let ignores_all = excluded.iter().any(|pattern| matches!(pattern.as_str(), "!*" | "!**"));
        let git_tags = if has_filter("tags") && !ignores_all {
            Some(TagTrigger::from_patterns([included, excluded].concat()))
        } else if has_push("tags", "branches") && !ignores_all || events.contains(&"create") {
            Some(TagTrigger::AnyTag)
        } else if events.contains(&"release") {
            let types = on.get("release").get("types");
            Some(TagTrigger::from_release_types(
                &types.items().iter().map(YamlNode::text).collect::<Vec<_>>(),
            ))
        } else {
            None
        };

        let filter =
            [push.get("tags"), on.get("release"), push.get("branches")].into_iter().find(YamlNode::exists);
        Self {
            line: filter.map_or(on.line, |filter| filter.line),
            git_tags,
            runs_for_branches: has_push("branches", "tags"),
            branch: find_only_branch(&list_texts(&push.get("branches"))),
            has_path_filter: has_filter("paths"),
        }
    }

    /// The trigger of a job whose `if` may limit it to one branch.
    pub(super) fn with_condition(&self, condition: &str) -> Self {
        let condition = condition.replace(' ', "");
        let named =
            condition.split_once("github.ref=='refs/heads/").and_then(|(_, rest)| rest.split_once('\''));
        match named
            .filter(|_| self.runs_for_branches && !condition.contains("||") && !condition.contains("!("))
        {
            Some((name, _)) => Self { git_tags: None, branch: name.parse().ok(), ..self.clone() },
            None => self.clone(),
        }
    }

    /// Reads `only` and `rules` of a job on GitLab.
    pub(super) fn of_gitlab_job(name: &YamlNode, only: &YamlNode, rules: &YamlNode) -> Self {
        let is_unlimited = !only.exists() && !rules.exists();
        let conditions: Vec<String> = (rules.items().iter())
            .filter(|rule| rule.get("when").text() != "never")
            .map(|rule| rule.get("if").text().to_owned())
            .collect();
        let list_operands = |comparison: &str| -> Vec<String> {
            let rests = conditions.iter().flat_map(|condition| condition.split(comparison).skip(1));
            let operands = rests.filter_map(|rest| rest.split_whitespace().next());
            operands
                .map(|operand| operand.trim_end_matches(')').trim_matches(['"', '\'']).to_owned())
                .collect()
        };

        let runs_for_git_tags =
            only.mentions_any(&["tags"]) || rules.mentions_any(&["ci_commit_tag"]) || is_unlimited;
        let git_tags = runs_for_git_tags.then(|| match &list_operands("$CI_COMMIT_TAG =~")[..] {
            [] => TagTrigger::AnyTag,
            [only] => TagTrigger::from_expression(only),
            _ => TagTrigger::Unreadable,
        });

        let mut branches = list_texts(only);
        branches.retain(|name| !GITLAB_SOURCES.contains(&name.as_str()));
        branches.extend(list_operands("$CI_COMMIT_BRANCH =="));
        Self {
            line: [rules, only].into_iter().find(|node| node.exists()).unwrap_or(name).line,
            git_tags,
            runs_for_branches: is_unlimited || !branches.is_empty() || only.mentions_any(&["branches"]),
            branch: find_only_branch(&branches),
            has_path_filter: rules.items().iter().any(|rule| rule.get("changes").exists()),
        }
    }
}

/// The words in `only` that are not branches.
const GITLAB_SOURCES: [&str; 12] = [
    "api",
    "branches",
    "chat",
    "external",
    "external_pull_requests",
    "merge_requests",
    "pipelines",
    "pushes",
    "schedules",
    "tags",
    "triggers",
    "web",
];

fn list_texts(list: &YamlNode) -> Vec<String> {
    list.items().iter().map(|item| item.text().to_owned()).filter(|text| !text.is_empty()).collect()
}

fn find_only_branch(names: &[String]) -> Option<ReleaseBranch> {
    if let [only] = names { only.parse().ok() } else { None }
}
