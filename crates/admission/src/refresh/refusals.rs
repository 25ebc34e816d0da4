//! Judges the images that Pods and workloads need, as admission would, and logs each change.

use std::collections::HashMap;
use std::sync::Arc;

use quorate_cluster::AdmissionDecision;
use quorate_cluster::review::ImageDecision;
use quorate_system::clock;
use quorate_system::sync::lock;
use quorate_types::error::Error;
use quorate_types::oci::Digest;
use quorate_types::oci::image_name::ImageName;
use quorate_types::text::to_printable_line;

use super::ImageRefresher;
use crate::used_images::{Judgement, RefusedName};
use crate::vote_cache::{CachedImage, RulesGeneration};

/// A name that Pods or workloads need, and the last answer of the registry.
type NeededImage = (Arc<ImageName>, Option<Digest>);

impl ImageRefresher {
    /// The needed images, by their project.
    pub(crate) fn list_needed_images(&self) -> HashMap<Option<String>, Vec<NeededImage>> {
        let rules = self.guard.cluster_rules();
        let mut projects: HashMap<_, Vec<_>> = HashMap::new();
        for (name, digest) in
            self.guard.used_images.list_with(|image| image.is_needed().then_some(image.digest))
        {
            let project = rules.rules_for(&name.reference.repository).project_name();
            projects.entry(project.map(str::to_owned)).or_default().push((name, digest));
        }
        projects
    }

    /// Judges the images whose votes or rules have changed, or whose last decision is a period old.
    pub(crate) async fn judge_in_turn(&self, images: Vec<NeededImage>) {
        for (name, digest) in images {
            let generation = self.guard.generation_for(&name.reference.repository);
            if let Some(image) = self.find_unjudged_votes(&generation, &name, digest) {
                // The tag may have moved on since the last read, so the release logs need not have it for this image.
                let pinned = ImageName { reference: image.reference(), pinned_tag: name.tag().cloned() };
                self.judge_image(&generation, &name, &pinned, image).await;
            }
            self.request_read_if_newly_refused(&generation, &name);
            tokio::task::yield_now().await;
        }
    }

    /// The registry may have votes that arrived after the last read, or that earlier rules did not keep.
    fn request_read_if_newly_refused(&self, generation: &Arc<RulesGeneration>, name: &ImageName) {
        self.guard.used_images.update(name, |used| {
            if used.track_refusal(generation) {
                used.forget_reads();
                self.read_request.notify_one();
            }
        });
    }

    /// The kept votes on a used image, unless its last decision still applies. `digest` is the last answer of the registry.
    fn find_unjudged_votes(
        &self,
        generation: &Arc<RulesGeneration>,
        name: &ImageName,
        digest: Option<Digest>,
    ) -> Option<Arc<CachedImage>> {
        let votes = &self.guard.votes;
        let image = match digest {
            Some(digest) => name.reference.repository.at_digest(digest),
            None => votes.resolve_kept(&generation.rules, &name.reference)?,
        };
        let revision = votes.folder.file_summary(&image)?.revision;

        let is_current = self.guard.used_images.lock().get(name)?.judgement.as_ref().is_some_and(|judged| {
            judged.generation.as_ptr() == Arc::as_ptr(generation)
                && judged.revision == revision
                && clock::age_of(judged.time) < generation.rules.refresh_period()
        });
        if is_current { None } else { votes.peek_kept_votes(generation, &image) }
    }

    /// Records for the used `name` how admission decides a request for `requested_name`.
    pub(super) async fn judge_image(
        &self,
        generation: &Arc<RulesGeneration>,
        name: &ImageName,
        requested_name: &ImageName,
        image: Arc<CachedImage>,
    ) {
        let mut judgement = Judgement {
            generation: Arc::downgrade(generation),
            revision: image.source.revision,
            time: clock::monotonic_now(),
            refusal: None,
            is_single_platform: image.candidate.is_single(),
        };
        let digest = image.candidate.digest();
        let ImageDecision { answer: decision, reason, .. } =
            self.guard.decide_refreshed_image(generation, requested_name, image).await;

        self.guard.used_images.update(name, |used| {
            judgement.refusal = match decision {
                AdmissionDecision::Undecided(_) => used.judgement.take().and_then(|earlier| earlier.refusal),
                _ => (!decision.is_allowed()).then(|| reason.into()),
            };
            used.judgement = Some(judgement);
            used.digest.get_or_insert(digest);
        });
    }

    pub(crate) fn log_changed_refusals(&self) {
        let mut changes = Vec::new();
        for (name, image) in self.guard.used_images.lock().iter_mut() {
            let refusal = image.find_refusal().filter(|(_, modes)| modes.is_checked());
            let refusal = refusal.map(|(reason, _)| reason.to_owned());
            if image.is_reported != refusal.is_some() {
                image.is_reported = refusal.is_some();
                changes.push((name.to_string(), refusal));
            }
        }

        for (name, refusal) in changes {
            self.log_change(&name, refusal.as_deref());
            if refusal.is_some() {
                self.new_refusal.notify_one();
            }
        }
    }

    /// Replaces the names that are refused without votes, and logs the changes.
    pub(super) fn replace_refused_names(&self, names: HashMap<String, RefusedName>) {
        let mut known = lock(&self.guard.used_images.refused_names);
        let is_reported = |names: &HashMap<String, RefusedName>, written: &str| {
            names.get(written).is_some_and(|name| name.modes.is_checked())
        };

        for (written, name) in &names {
            if name.modes.is_checked() && !is_reported(&known, written) {
                self.log_change(written, Some(&name.reason));
            }
        }
        for written in known.keys() {
            if is_reported(&known, written) && !is_reported(&names, written) {
                self.log_change(written, None);
            }
        }
        *known = names;
    }

    fn log_change(&self, name: &str, refusal: Option<&str>) {
        let name = to_printable_line(name);
        match refusal {
            Some(refusal) => {
                let error =
                    Error::refusal(format!("the image `{name}` is in use, and is refused: {refusal}"));
                let hint =
                    "deploy an approved or exempt image; until then, the mode `enforce` refuses its new Pods";
                self.printer.print_error(&error.hint(hint));
            }
            None => self.printer.print_message(&format!("`{name}` is no longer a refused image in use")),
        }
    }
}
