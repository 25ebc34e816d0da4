//! `status`, its next command, and a clean-up by its lists.

use serde_json::Value;

use super::{Player, split_arguments};
use crate::histories::model::Model;
use crate::histories::promises::status::{self, RepositoryReport};
use crate::histories::steps::{AfterStatus, RepositoryRole, Step};

impl Player<'_> {
    pub(super) fn status(&mut self, step: &Step, after: AfterStatus) {
        let before = self.read_model();
        let outcome = self.run(&split_arguments("status --all --output json", &[]), step.fault);
        let unchanged = self.read_model();
        self.record_violation(status::check_only_reads(&before, &unchanged, &outcome));
        let Ok(report) = serde_json::from_str::<Value>(&outcome.stdout) else { return };

        let mut repositories = Vec::new();
        for place in RepositoryRole::ALL {
            let mut entries = report["repositories"].as_array().into_iter().flatten();
            let entry = entries.find(|entry| entry["repository"] == self.project.repository(place));
            repositories.extend(entry.map(|entry| RepositoryReport { place, entry }));
        }

        // A list that is called complete must also be so after a fault.
        if after == AfterStatus::CleanUp {
            return self.clean_up(&before, &repositories);
        }
        if outcome.fault.is_some() {
            return;
        }

        for repository in &repositories {
            self.record_violation(status::check_tags(&before, repository));
            self.compare_plans(repository);
        }
        if let Some(command) = report["next"].as_str() {
            self.follow_advice(command);
        }
    }

    fn compare_plans(&mut self, repository: &RepositoryReport<'_>) {
        for row in repository.list_rows().filter(|row| row["commit"].is_string()) {
            // A row without a plan claims that `promote` has nothing to do for its candidate tag.
            let candidate = row["tags"]
                .as_array()
                .unwrap()
                .iter()
                .filter_map(Value::as_str)
                .find(|tag| tag.starts_with("git-"));
            let image = match (row["promotion"]["image"].as_str(), candidate) {
                (Some(image), _) => image.to_owned(),
                (None, Some(tag)) if row["state"] == "waiting" => {
                    self.project.reference(repository.place, tag)
                }
                _ => continue,
            };

            let mut line = format!("promote {image} --dry-run --output json");
            if !image.contains(":git-") {
                line = format!("{line} --expect-commit {}", row["commit"].as_str().unwrap());
            }
            if self.policy.setup.has_release_log {
                line.push_str(" --release-log-key releases.key");
            }
            let dry_run = self.run(&split_arguments(&line, &[]), None);
            self.record_violation(status::check_plan(row, &dry_run));
        }
    }

    /// Deletes all that a complete repository does not list in `keep`. The tags that only make a list long have no
    /// manifests, so `status` reports them, but they hide nothing.
    fn clean_up(&mut self, before: &Model, repositories: &[RepositoryReport<'_>]) {
        let is_complete = |report: &&RepositoryReport<'_>| {
            let gaps = report.entry["incompleteBecause"].as_array().map_or_default(Vec::as_slice);
            let is_about_old_tags = |gap: &Value| gap.as_str().unwrap().contains(":0-old-000`");
            report.entry["complete"] == true || !gaps.is_empty() && gaps.iter().all(is_about_old_tags)
        };
        for report in repositories.iter().filter(is_complete) {
            let stored = before.repository(report.place);
            let (digests, tags) = (report.list_kept("digests"), report.list_kept("tags"));
            self.log(&format!("by hand: delete all in {:?} that `keep` does not list", report.place));

            let repository = self.store.repository_mut(report.place.path());
            for digest in stored.manifests.keys().filter(|digest| !digests.contains(digest.as_str())) {
                repository.delete_manifest(digest);
            }
            for tag in stored.tags.keys().filter(|tag| !tags.contains(tag.as_str())) {
                repository.delete_tag(tag);
            }
        }

        let after = self.read_model();
        self.record_violation(status::check_clean_up(before, &after));
        self.forget_incomplete_releases(&after);
    }
}
