//! The events between the builds.
//!
//! Independent random steps rarely meet. So each event is about one build, and a command for its image or tags follows.

use quorate_bed::StoreKind;

use super::{Feature, Generator, order_builders};
use crate::histories::faults::{Failure, Fault, LASTING, Requests, Trigger};
use crate::histories::git::{Commit, GitRef, Version};
use crate::histories::model::TagRules;
use crate::histories::steps::{
    Action, BUILDERS, Build, Checker, ConcurrentEvent, PolicyEdit, PromoteOption, Promotion, PushMethod,
    RegistryEdit, RepositoryRole, Step,
};

/// A false vote can state this version, or this commit. Both are newer than all builds.
const FALSE_VERSION: &str = "9.9.9";
const FALSE_COMMIT: Commit = Commit(9);

type Event = fn(&mut Generator, Build);

const EVENTS: [(Feature, Event); 14] = [
    (Feature::Options, Generator::promote_and_check),
    (Feature::Reruns, Generator::rerun_jobs),
    (Feature::Races, Generator::race),
    (Feature::Mirrors, Generator::mirror),
    (Feature::Clusters, Generator::deploy),
    (Feature::Dissents, Generator::dissent),
    (Feature::FalseVotes, Generator::vote_falsely),
    (Feature::PolicyEdits, Generator::edit_policy),
    (Feature::TagEdits, Generator::edit_tag),
    (Feature::TagEdits, Generator::displace_latest),
    (Feature::Deletions, Generator::clean_up),
    (Feature::Moves, Generator::move_registry),
    (Feature::Moves, Generator::rename_source),
    (Feature::Transparency, Generator::change_transparency),
];

impl Generator {
    pub(super) fn add_event(&mut self) {
        let mut events: Vec<Event> = vec![Self::check, Self::check_pinned];
        if self.setup.has_second_name {
            events.extend([Self::close_mirror as Event; 3]);
        }
        for (feature, event) in EVENTS {
            events.extend(std::iter::repeat_n(event, self.weigh(feature)));
        }
        let build = self.pick_build();
        self.random.pick(&events)(self, build);
    }

    fn check_pinned(&mut self, build: Build) {
        let other = self.pick_other_build(build);
        let tagged = self.random.pick(&[build, other]);
        let action =
            Action::CheckPinned { checker: self.random.pick(&Checker::ALL), tag: self.pick_tag(tagged) };
        self.add(build, action);
    }

    /// Asks about an image in the origin, while the other repository in `names` cannot be read.
    fn close_mirror(&mut self, build: Build) {
        let trigger = Trigger { requests: Requests::Mirror, skip: 0 };
        let failure = match self.random.pick(&Failure::ALL) {
            // Both repositories share one `/v2/`, and Gitea's origin needs it to prove that it lacks the referrers API.
            Failure::ProxyNotFound if self.setup.registry == StoreKind::Gitea => Failure::BadGateway,
            failure => failure,
        };
        let fault = Fault::Failure { trigger, failure, attempts: LASTING };
        let check = Action::Check {
            checker: self.random.pick(&Checker::ALL),
            place: RepositoryRole::Origin,
            tag: build.commit.candidate_tag(),
        };
        self.add_with_fault(build, check, Some(fault));
    }

    /// Runs the jobs of another build again. Usually that is an earlier one.
    fn rerun_jobs(&mut self, other: Build) {
        let build = self.pick_other_build(other);
        self.add(build, Action::Push(PushMethod::Default));
        self.assemble_and_vote(build);
        self.promote(build);
    }

    /// Repeats a push after a new commit has pushed the same image, perhaps with other compression.
    pub(super) fn push_again_beside_twin(&mut self) {
        let build = self.pick_build();
        let twin = Build { commit: Commit(self.builds.len() as u64), ..build };
        self.add(twin, Action::Push(PushMethod::Default));
        self.add(build, Action::Push(PushMethod::Default));
    }

    /// Deletes `latest` first, so that both promotions have a tag to write.
    fn race(&mut self, build: Build) {
        let other = self.pick_other_build(build);
        self.edit_registry(build, RegistryEdit::DeleteTag("latest".to_owned()));
        let step = Box::new(Step::new(other, Action::Promote(Promotion::of_candidate(other))));
        let meanwhile = ConcurrentEvent::Rival { step, after: self.random.draw_below(30) };
        self.add_with_fault(
            build,
            Action::Promote(Promotion { meanwhile, ..Promotion::of_candidate(build) }),
            None,
        );
    }

    fn mirror(&mut self, build: Build) {
        let tag = self.pick_tag(build);
        if self.random.has_chance(60) {
            self.add(
                build,
                Action::Promote(Promotion {
                    target: RepositoryRole::Mirror,
                    ..Promotion::of_candidate(build)
                }),
            );
        } else {
            self.edit_registry(build, RegistryEdit::CopyToMirror(tag.clone()));
        }
        self.mirrored.push((build, tag.clone()));
        if self.uses(Feature::Dissents, 20) {
            self.add_dissent(build);
        }
        let trigger = Trigger { requests: Requests::Origin, skip: 0 };
        let failure = self.random.pick(&Failure::ALL);
        let fault =
            self.random.has_chance(35).then_some(Fault::Failure { trigger, failure, attempts: LASTING });
        let checker = self.random.pick(&[Checker::Verify, Checker::Verify, Checker::Node, Checker::Webhook]);
        self.add_with_fault(build, Action::Check { checker, place: RepositoryRole::Mirror, tag }, fault);
    }

    /// Asks a cluster about one image several times, so that its kept votes matter.
    fn deploy(&mut self, build: Build) {
        let checker = self.random.pick(&[Checker::Node, Checker::Webhook]);
        let check =
            Action::Check { checker, place: RepositoryRole::Origin, tag: build.commit.candidate_tag() };
        let [voter, _, dissenter] = order_builders(build);
        let has_dissent = self.random.has_chance(40);
        if has_dissent {
            self.add_dissent(build);
        }
        self.add(build, check.clone());
        if has_dissent || self.random.has_chance(30) {
            self.edit_registry(build, RegistryEdit::DeleteVotes(if has_dissent { dissenter } else { voter }));
        }
        let failure = self.random.pick(&Failure::ALL);
        let fault = self.random.has_chance(60).then_some(Fault::lasting(failure));
        self.add_with_fault(build, check, fault);
    }

    fn dissent(&mut self, build: Build) {
        self.add_dissent(build);
        self.follow_up(build);
        if self.random.has_chance(40) {
            self.edit_registry(build, RegistryEdit::ListAllReferrers);
        }
        if self.random.has_chance(50) {
            self.add(build, Action::EditPolicy(PolicyEdit::WaiveDissents));
            self.follow_up(build);
        }
    }

    pub(super) fn add_dissent(&mut self, build: Build) {
        let [.., builder] = order_builders(build);
        let fault = self.random.has_chance(25).then_some(Fault::LateListing);
        let is_logged = self.random.has_chance(40);
        self.add_with_fault(build, Action::Dissent { builder, is_logged }, fault);
    }

    /// Only one builder is dishonest, so that false votes have no quorum.
    fn vote_falsely(&mut self, build: Build) {
        if self.setup.quorum > 1 && self.setup.tag_rules != TagRules::Environments {
            let git_ref = match self.setup.tag_rules {
                TagRules::InitOnlyBranch => GitRef::Main,
                _ => GitRef::Tag(Version::parse(FALSE_VERSION).unwrap()),
            };
            let commit = self.random.pick(&[build.commit, FALSE_COMMIT]);
            self.vote(build, BUILDERS[0], Build { commit, git_ref, ..build });
        }
        self.follow_up(build);
    }

    fn edit_policy(&mut self, build: Build) {
        let edits = [
            PolicyEdit::WithdrawImage,
            PolicyEdit::WithdrawCommit,
            PolicyEdit::Revoke(BUILDERS[0]),
            PolicyEdit::RaiseQuorum,
        ];
        let edit = self.random.pick(&edits);
        self.add(build, Action::EditPolicy(edit));
        self.follow_up(build);
        let other = self.pick_other_build(build);
        self.promote(other);
    }

    /// Gives most builds a second vote, and raises the quorum while `latest` may be on an older release.
    pub(super) fn add_second_builder(&mut self) {
        for build in self.builds.clone() {
            if self.random.has_chance(80) {
                self.vote(build, order_builders(build)[1], build);
            }
        }
        let build = self.random.pick(&self.builds);
        self.edit_registry(build, RegistryEdit::MoveTag("latest".to_owned()));
        self.add(build, Action::EditPolicy(PolicyEdit::RaiseQuorum));
    }

    fn edit_tag(&mut self, build: Build) {
        let tags = self.setup.tag_rules.list_tags(build.git_ref);
        let tag = if tags.is_empty() { self.pick_tag(build) } else { self.random.pick(&tags) };
        if self.random.has_chance(20) {
            self.edit_registry(build, RegistryEdit::DeleteTag(tag));
        } else {
            let other = self.pick_other_build(build);
            self.edit_registry(other, RegistryEdit::MoveTag(tag.clone()));
            self.check_tag(other, RepositoryRole::Origin, tag);
        }
        self.promote(build);
    }

    /// Takes `latest` from its release. The next promotion must find the newest release by the list of tags.
    fn displace_latest(&mut self, build: Build) {
        let tag = "latest".to_owned();
        let edit = self.random.pick(&[RegistryEdit::DeleteTag(tag.clone()), RegistryEdit::MoveTag(tag)]);
        self.edit_registry(build, edit);
        if self.random.has_chance(30) {
            self.edit_registry(build, RegistryEdit::DeleteVotes(order_builders(build)[0]));
        }
        let trigger = Trigger { requests: Requests::TagLists, skip: 0 };
        let failure = Fault::Failure { trigger, failure: self.random.pick(&Failure::ALL), attempts: LASTING };
        let fault = self.random.has_chance(40).then_some(failure);
        self.promote_other(build, fault);
    }

    fn clean_up(&mut self, build: Build) {
        let [voter, ..] = order_builders(build);
        let edits = [
            RegistryEdit::DeleteCandidateTags,
            RegistryEdit::DeleteImages,
            RegistryEdit::DeleteIndex,
            RegistryEdit::DeleteVotes(voter),
        ];
        let edit = self.random.pick(&edits);
        self.edit_registry(build, edit);
        self.follow_up(build);
        self.promote_other(build, None);
    }

    /// Promotes another build, whose tags may have to leave the image of `build`.
    fn promote_other(&mut self, build: Build, fault: Option<Fault>) {
        let other = self.pick_other_build(build);
        let mut promotion = Promotion::of_candidate(other);
        let adoption =
            if self.random.has_chance(60) { PromoteOption::Adopt } else { PromoteOption::AdoptPrevious };
        promotion.options.insert(adoption);
        self.add_with_fault(other, Action::Promote(promotion), fault);
    }

    pub(super) fn follow_up(&mut self, build: Build) {
        if self.random.has_chance(50) { self.promote(build) } else { self.check(build) }
    }
}
