//! A failed write of a tag, with the write of another job before its retry.

use quorate_bed::{Exchange, Resource};

use super::{Player, split_arguments};
use crate::histories::faults::{Failure, Fault, Injector, Requests, Trigger};
use crate::histories::process::Process;
use crate::histories::promises::failed_write::check_retry;
use crate::histories::steps::{
    Action, BUILDERS, Build, ContestedTag, PLATFORMS, Promotion, RepositoryRole, Step, Tool,
};

impl Player<'_> {
    pub(super) fn fail_write(&mut self, build: Build, contested: ContestedTag, failure: Failure) {
        let start = self.save_state();
        let Some(mut process) = self.start_writer(build, contested) else { return };

        let mut held_tag = None;
        process.serve_until(&mut self.store, |_, request| {
            held_tag = find_written_tag(request, contested);
            held_tag.is_some()
        });
        if let Some(tag) = held_tag {
            let trigger = Trigger { requests: Requests::Writes, skip: 0 };
            process.injector = Injector::new(Some(Fault::Failure { trigger, failure, attempts: 1 }));
            self.overtake_writer(process, build, contested, &tag);
        } else {
            self.finish(process);
        }

        self.log("the history goes on from the state before the failed write");
        self.restore_state(start);
    }

    fn start_writer(&mut self, build: Build, contested: ContestedTag) -> Option<Process> {
        let arguments = match contested {
            ContestedTag::ReleaseLog => split_arguments("anchor renew --key releases.key", &[]),
            ContestedTag::Version => {
                let archive = self.project.fixtures.archive(build.content, PLATFORMS[0]);
                let version = build.git_ref.version()?.to_string();
                split_arguments(
                    "push",
                    &[&archive, &self.project.reference(RepositoryRole::Origin, &version)],
                )
            }
            ContestedTag::Vote | ContestedTag::Referrers => self.list_attest_arguments(
                &build.commit.candidate_tag(),
                BUILDERS[0],
                build,
                &PLATFORMS[..1],
                "",
            ),
        };

        let mut command = self.prepare_command(&arguments);
        if contested == ContestedTag::Version {
            // Only a `push` without any policy writes a version.
            command.env_remove("QUORATE_POLICY").current_dir(self.project.fixtures.path(""));
        }
        Some(self.switchboard.spawn(command, self.project.addresses, None))
    }

    fn overtake_writer(&mut self, writer: Process, build: Build, contested: ContestedTag, tag: &str) {
        let other_job = match contested {
            ContestedTag::ReleaseLog | ContestedTag::Version => {
                Action::Promote(Promotion::of_candidate(build))
            }
            ContestedTag::Vote => Action::Dissent { builder: BUILDERS[0], is_logged: false },
            ContestedTag::Referrers => {
                Action::Vote { builder: BUILDERS[1], stated: build, tool: Tool::Quorate }
            }
        };
        let read_tag =
            |player: &Self| player.store.repository(RepositoryRole::Origin.path()).tags.get(tag).cloned();

        let seen = read_tag(self);
        self.log(&format!("the write of {tag} fails; before its retry:"));
        self.perform(&Step::new(build, other_job));
        let is_overtaken = read_tag(self) != seen;

        let before = self.read_model();
        self.log("the first job goes on:");
        let outcome = self.finish(writer);
        let after = self.read_model();
        self.record_violation(check_retry(&before, &after, contested, tag, &outcome));
        self.playback.overtaken_commands.extend(is_overtaken.then_some(outcome.code));
    }
}

fn find_written_tag(request: &Exchange, contested: ContestedTag) -> Option<String> {
    let (_, Resource::Tag(tag)) = Resource::parse(&request.path)? else { return None };
    let kind = match tag.split_once(".q-") {
        Some((_, "log")) => ContestedTag::ReleaseLog,
        Some(_) => ContestedTag::Vote,
        None if tag.starts_with("sha256-") => ContestedTag::Referrers,
        None => ContestedTag::Version,
    };
    (request.method == "PUT" && kind == contested).then(|| tag.to_owned())
}
