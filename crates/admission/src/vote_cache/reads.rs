//! Starts the reads of requests, and waits for them.
//!
//! A request waits for a turn itself, and requests only share a read once it has started. So no request waits in the queue
//! of another namespace, and a request that ends leaves nothing in that queue.
//!
//! Each answer from kept votes is followed by a read, because the registry may have a newer dissent. These follow-up reads have
//! their own turns, and wait until they get one.

use std::sync::Arc;

use futures_util::FutureExt as _;
use quorate_system::clock;
use quorate_system::sync::lock;
use quorate_types::error::Error;
use quorate_types::oci::Reference;
use quorate_types::oci::image_name::ImageName;
use tokio::time::timeout_at;

use super::memory::{CacheFreshness, ImageRead, ReadOutcome, RulesGeneration};
use super::read_turns::ReadTurn;
use super::registry_state::{RegistryState, UnansweredWait, is_access_failure, too_many_reads_error};
use super::{READ_TIMEOUT, VoteCache};
use crate::requester::Requester;
use crate::shared_read::SharedRead;

impl VoteCache {
    pub(super) async fn wait_for_read(
        self: &Arc<Self>,
        generation: &Arc<RulesGeneration>,
        name: &ImageName,
        requester: Requester<'_>,
    ) -> Result<ReadOutcome, Arc<Error>> {
        if !requester.may_queue {
            return Err(too_many_reads_error());
        }

        let since = clock::monotonic_now();
        loop {
            let read = self.join_or_start_read(generation, name, requester.namespace);
            let Ok(read) = timeout_at(requester.deadline, read).await else { break };
            match read.wait_until(requester.deadline).await {
                // Votes of another replica arrived during the read.
                Some(Ok(ReadOutcome::Votes(image))) if !self.has_all_kept_votes(&image) => {}
                Some(result) => return result,
                None => break,
            }
        }

        let repository = &name.reference.repository;
        let mirror = self.client(generation, READ_TIMEOUT).find_mirror(repository);
        let kind = self.classify_name(name);
        let down_after = requester.caller.down_after(mirror.is_some());
        let state = self.state_of(&generation.rules, repository);
        let read_start = state.turns.find_read_start(name);
        let wait = UnansweredWait { name, kind, mirror, since, read_start, down_after };

        let last_answer = self.find_last_answer(&generation.rules, repository);
        Err(state.record_timeout(&wait, last_answer))
    }

    /// The read of an image that is under way, or that any request starts first.
    async fn join_or_start_read(
        self: &Arc<Self>,
        generation: &Arc<RulesGeneration>,
        name: &ImageName,
        namespace: &str,
    ) -> ImageRead {
        let mut next_read = {
            let mut memory = generation.lock_memory();
            if let Some(read) = memory.find_pending_read(name) {
                return read;
            }
            memory.watch_next_read(name)
        };

        let state = self.state_of(&generation.rules, &name.reference.repository);
        let started_by_other = async { next_read.wait_for(Option::is_some).await.ok()?.clone() };
        tokio::select! {
            biased;
            Some(read) = started_by_other => read,
            turn = state.turns.wait_for_turn(namespace, self.classify_name(name)) => {
                self.start_read(generation, name, turn)
            }
        }
    }

    /// Queues the read that follows an answer from kept votes. All pinned tags of a digest share it.
    pub(super) fn queue_follow_up(
        self: &Arc<Self>,
        generation: &Arc<RulesGeneration>,
        name: &ImageName,
        namespace: &str,
    ) {
        let state = self.state_of(&generation.rules, &name.reference.repository);
        lock(&state.follow_ups).add(namespace, &name.reference);
        self.start_follow_ups(generation, &state);
    }

    fn start_follow_ups(self: &Arc<Self>, generation: &Arc<RulesGeneration>, state: &Arc<RegistryState>) {
        for image in std::iter::from_fn(|| lock(&state.follow_ups).start_next()) {
            let cache = self.clone();
            let generation = generation.find_newest();
            let state = state.clone();
            tokio::spawn(async move {
                cache.run_follow_up(&generation, &state, &image).await;
                lock(&state.follow_ups).finish(&image);
                cache.start_follow_ups(&generation, &state);
            });
        }
    }

    async fn run_follow_up(
        self: &Arc<Self>,
        generation: &Arc<RulesGeneration>,
        state: &RegistryState,
        image: &Reference,
    ) {
        // The repository may have left the policy while the read waited (invariant 22).
        if generation.rules.needs_votes(&image.repository) {
            let read = self.start_read(generation, &image.clone().into(), state.turns.begin_follow_up());
            let _ = read.wait().await;
        }
    }

    /// Starts a read for which no request waits, if the registry has a turn for it. Returns the read of the image, which can
    /// be an earlier one under another pinned tag.
    pub(super) fn read_in_background(
        self: &Arc<Self>,
        generation: &Arc<RulesGeneration>,
        name: &ImageName,
    ) -> Option<ImageRead> {
        let pending = generation.lock_memory().find_pending_read_of(&name.reference);
        pending.or_else(|| {
            let state = self.state_of(&generation.rules, &name.reference.repository);
            let turn = state.turns.try_background_turn(self.classify_name(name))?;
            Some(self.start_read(generation, name, turn))
        })
    }

    /// Starts a read, unless one is under way. It goes on if no request waits for it any more.
    fn start_read(
        self: &Arc<Self>,
        generation: &Arc<RulesGeneration>,
        name: &ImageName,
        turn: ReadTurn,
    ) -> ImageRead {
        let mut memory = generation.lock_memory();
        if let Some(read) = memory.find_pending_read(name) {
            return read;
        }

        turn.set_name(name);
        let task = self.clone().read_into_memory(generation.clone(), name.clone(), turn);
        let read = SharedRead::start(task, || Error::undecided("reading the registry was interrupted"));
        memory.insert_pending_read(name, &read);
        read
    }

    async fn read_into_memory(
        self: Arc<Self>,
        generation: Arc<RulesGeneration>,
        name: ImageName,
        turn: ReadTurn,
    ) -> Result<ReadOutcome, Arc<Error>> {
        // Another read may have ended since the request looked into the memory.
        if let Some(image) = self.resolve_in_memory(&generation, &name)
            && image.freshness(&generation.rules, &name) == CacheFreshness::Fresh
        {
            generation.lock_memory().pending_reads.remove(&name);
            return Ok(ReadOutcome::Votes(image));
        }

        let fetch = self.fetch_for_request(&generation, &name, Some(&turn)).boxed();
        let result = self.record_read(&generation.rules, &name, fetch).await;

        match &result {
            Ok(ReadOutcome::Votes(image)) => {
                generation.lock_memory().insert_image(image);
                generation.remember_approval(&name, image);
            }
            Err(error) if is_access_failure(error) => turn.record_access_failure(),
            Ok(ReadOutcome::Exempt(_)) | Err(_) => {}
        }

        let mut memory = generation.lock_memory();
        if let (Ok(outcome), Some(_)) = (&result, name.resolved_tag()) {
            memory.insert_tag(&name.reference, outcome.digest());
        }
        memory.pending_reads.remove(&name);
        result
    }
}
