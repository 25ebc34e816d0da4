//! The jobs of a build: `push`, `assemble` and `attest`.

use super::{Player, split_arguments};
use crate::histories::promises::build::{Attestation, check_assemble, check_attest, check_push};
use crate::histories::steps::{Build, DISSENT_CONTENT, Platform, PushMethod, RepositoryRole, Step, TARGET};

impl Player<'_> {
    pub(super) fn push(&mut self, step: &Step, method: PushMethod) {
        let (fixtures, content) = (self.project.fixtures, step.build.content);
        for &platform in step.build.list_platforms(self.policy.setup) {
            let (tag, image) = (step.build.platform_tag(platform), fixtures.image(content, platform));
            let options = if method == PushMethod::Uncompressed { "--compress none" } else { "" };
            let operands =
                [fixtures.archive(content, platform), self.project.reference(RepositoryRole::Origin, &tag)];
            let arguments = split_arguments(&format!("push {options}"), &[&operands[0], &operands[1]]);
            self.run_to_completion(step, |player, fault| {
                let before = player.read_model();
                let outcome = player.run(&arguments, fault);
                let after = player.read_model();
                player.record_violation(check_push(
                    &before,
                    &after,
                    method,
                    &tag,
                    &image.config_digest,
                    &outcome,
                ));
                outcome
            });
        }
    }

    pub(super) fn assemble(&mut self, step: &Step) {
        let tag = step.build.commit.candidate_tag();
        let platforms = step.build.list_platforms(self.policy.setup).iter();
        let sources: Vec<String> = platforms.map(|platform| step.build.platform_tag(*platform)).collect();
        let image = self.project.reference(RepositoryRole::Origin, &tag);
        let mut arguments = split_arguments("assemble", &[&image]);

        let setup = self.policy.setup;
        if setup.has_commit_time {
            arguments.extend(["--commit-time".to_owned(), step.build.commit.sequence().to_string()]);
        }
        // The ready workflows name the architectures. Without them, `assemble` leaves optional platforms out.
        if setup.has_commit_time || sources.len() > setup.required_platforms {
            let architectures: Vec<&str> =
                step.build.list_platforms(setup).iter().map(|platform| platform.0).collect();
            arguments
                .extend(split_arguments("", &["--from-tags", &image, "--suffix", &architectures.join(",")]));
        }

        self.run_to_completion(step, |player, fault| {
            let outcome = player.run(&arguments, fault);
            let after = player.read_model();
            player.record_violation(check_assemble(&after, &tag, &sources, &outcome));
            outcome
        });
    }

    pub(super) fn vote(&mut self, step: &Step, builder: &str, stated: Build) {
        self.attest(step, builder, stated, step.build.list_platforms(self.policy.setup), "");
    }

    /// A dissent about one platform is enough to block a release.
    pub(super) fn dissent(&mut self, step: &Step, builder: &str, is_logged: bool) {
        let transparency =
            if is_logged || self.policy.setup.needs_transparency { "" } else { "--transparency none" };
        let stated = Build { content: DISSENT_CONTENT, ..step.build };
        let options = format!("--record-dissent {transparency}");
        self.attest(step, builder, stated, &self.policy.setup.platforms[..1], &options);
    }

    pub(super) fn list_attest_arguments(
        &self,
        tag: &str,
        builder: &str,
        stated: Build,
        platforms: &[Platform],
        options: &str,
    ) -> Vec<String> {
        let (fixtures, Build { commit, git_ref, content, .. }) = (self.project.fixtures, stated);
        let line = format!(
            "attest {} --builder {builder} --ref {} --commit {} --sequence {} --source-uri git+{} --target {TARGET} --no-infer {options}",
            self.project.reference(RepositoryRole::Origin, tag),
            git_ref.full_name(self.policy.setup.tag_rules.git_tag_prefix()),
            commit.hash(),
            commit.sequence(),
            self.policy.source,
        );
        let mut arguments = split_arguments(&line, &["--key", &fixtures.path(&format!("{builder}.key"))]);
        for &platform @ (_, system) in platforms {
            arguments
                .extend(["--result".to_owned(), format!("{system}={}", fixtures.archive(content, platform))]);
        }
        arguments
    }

    fn attest(&mut self, step: &Step, builder: &str, stated: Build, platforms: &[Platform], options: &str) {
        let (fixtures, content) = (self.project.fixtures, stated.content);
        let attestation = Attestation {
            tag: step.build.commit.candidate_tag(),
            builder,
            stated,
            configs: platforms
                .iter()
                .map(|platform| fixtures.image(content, *platform).config_digest.as_str())
                .collect(),
            is_dissent: content == DISSENT_CONTENT,
        };
        let arguments = self.list_attest_arguments(&attestation.tag, builder, stated, platforms, options);
        self.run_to_completion(step, |player, fault| {
            let before = player.read_model();
            let outcome = player.run(&arguments, fault);
            let after = player.read_model();
            player.record_violation(check_attest(&before, &after, &attestation, &outcome));
            outcome
        });
    }
}
