//! Lists the images of Pods, of workloads and of their previous revisions, and writes Events about refused images.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap, HashSet};

use jiff::Timestamp;
use quorate_clients::kubernetes::KubernetesClient;
use quorate_clients::kubernetes::pods::{NamespaceFilter, visit_unfinished_pods};
use quorate_clients::kubernetes::workloads::{fetch_checked_namespaces, visit_workloads};
use quorate_cluster::event::{EventReason, WarningEvent};
use quorate_cluster::listed_object::{ListedObject, NeededImages};
use quorate_cluster::namespaces::{CheckedNamespaces, NamespaceMode};
use quorate_cluster::object_fields::describe_too_many_images;
use quorate_cluster::{ImageUse, RunningImageId};
use quorate_system::clock;
use quorate_types::error::Error;
use quorate_types::oci::Digest;
use quorate_types::oci::image_name::ImageName;
use quorate_types::text::truncate_explanation;

use super::listed_names::ListedNames;
use crate::admit::AdmissionGuard;
use crate::cluster_rules::ClusterRules;
use crate::rules::digest_in;
use crate::used_images::{ListedUse, MAX_USED_NAMES, RefusedName, RunningPod};
use crate::{ClusterAccess, EVENT_SOURCE};

/// The revisions of a workload that stay fresh: the current one, and the last one with other images.
const FRESH_REVISIONS: usize = 2;
/// The most Events that one list writes.
const MAX_EVENTS: usize = 1_000;

/// The images of a cluster's objects.
pub(crate) struct ImageList<'a> {
    guard: &'a AdmissionGuard,
    rules: &'a ClusterRules,
    namespaces: CheckedNamespaces,
    listed_at: Timestamp,
    needed: NeededImages,
    pub(crate) names: ListedNames,
    pub(super) refused_names: HashMap<String, RefusedName>,
    /// By the namespace and the ID of their workload. The author of a revision can name any ID.
    revisions: HashMap<(String, String), Vec<Revision>>,
    /// The most urgent first. Containers of one object with the same image share an Event.
    events: BTreeMap<(NamespaceMode, EventReason, String), WarningEvent>,
    /// A workload gets no Event for a reason that its Pods have.
    workloads_with_event: HashSet<(Digest, Digest)>,
}

struct Revision {
    order: (u64, Timestamp),
    images: Vec<ImageName>,
}

/// Lists the cluster. A failed list of Pods is an error. With other failures, the result is incomplete.
pub(super) async fn list_images<'a>(
    cluster: &ClusterAccess,
    guard: &'a AdmissionGuard,
    rules: &'a ClusterRules,
) -> Result<(ImageList<'a>, Option<Error>), Error> {
    let ClusterAccess { client, namespace, namespace_selector } = cluster;
    let namespaces = fetch_checked_namespaces(client, namespace, namespace_selector.as_deref()).await;
    // A false alert is better than a missing one.
    let (namespaces, failure) = match namespaces {
        Ok(namespaces) => (namespaces, None),
        Err(error) => (CheckedNamespaces::new(namespace, None), Some(error)),
    };

    let mut list = ImageList::new(guard, rules, namespaces);
    visit_unfinished_pods(client, &NamespaceFilter::default(), |pod| list.add_pod(&pod)).await?;
    let listed = visit_workloads(client, |workload| list.add_workload(&workload)).await;

    for ((namespace, _), revisions) in std::mem::take(&mut list.revisions) {
        for name in revisions.into_iter().flat_map(|revision| revision.images) {
            list.add_name(&namespace, name);
        }
    }
    Ok((list, failure.or(listed.err())))
}

impl<'a> ImageList<'a> {
    pub(crate) fn new(
        guard: &'a AdmissionGuard,
        rules: &'a ClusterRules,
        namespaces: CheckedNamespaces,
    ) -> Self {
        Self {
            guard,
            rules,
            namespaces,
            listed_at: clock::now(),
            needed: NeededImages::default(),
            names: ListedNames::new(MAX_USED_NAMES),
            refused_names: HashMap::new(),
            revisions: HashMap::new(),
            events: BTreeMap::new(),
            workloads_with_event: HashSet::new(),
        }
    }

    fn add_name(&mut self, namespace: &str, name: ImageName) -> Option<&mut ListedUse> {
        if self.rules.needs_votes_on(&name.reference) { self.names.add(namespace, name) } else { None }
    }

    pub(crate) fn add_pod(&mut self, pod: &ListedObject) {
        for image_use in &pod.workload.uses {
            let Some(name) = parse_name(image_use) else { continue };
            let started = find_reported_name(image_use).unwrap_or_else(|| name.clone());
            self.add_name(pod.namespace(), name);
            self.add_name(pod.namespace(), started.clone());
            self.add_tag_of_pod(pod, image_use, &started);
        }
        self.add_needed_images(pod);
    }

    /// Adds the tag that the replacement of a Pod may use. If the webhook has added the digest, the template only has
    /// the text before it.
    fn add_tag_of_pod(&mut self, pod: &ListedObject, image_use: &ImageUse, started: &ImageName) {
        let Some(tag) = image_use.tag_without_digest() else { return };
        let folder = self.guard.vote_folder();
        let listed_at = self.listed_at;
        let Some(listed) = self.add_name(pod.namespace(), tag.clone().into()) else { return };

        // The author of a Pod can write any tag before a digest.
        let was_resolved = |digest| image_use.is_named_by_tag() || folder.has_tag_named(&tag, digest);
        if let Some(digest) = digest_in(&started.reference)
            && pod.has_started(image_use)
            && listed.newest_pod.as_ref().is_none_or(|newest| newest.created_at < pod.created_at)
            && was_resolved(digest)
        {
            listed.newest_pod = Some(Box::new(RunningPod { digest, created_at: pod.created_at, listed_at }));
        }
    }

    fn add_workload(&mut self, workload: &ListedObject) {
        let names = workload.workload.uses.iter().filter_map(parse_name);
        let images: Vec<_> = names.filter(|name| self.rules.needs_votes_on(&name.reference)).collect();

        match workload.find_revised_workload() {
            Some(_) if images.is_empty() => {}
            Some(owner) => {
                // `kubectl rollout restart` makes a revision with the same images.
                let revisions =
                    self.revisions.entry((workload.namespace().to_owned(), owner.to_owned())).or_default();
                revisions.push(Revision { order: workload.revision_order(), images });
                revisions.sort_by_key(|revision| Reverse(revision.order));
                revisions.dedup_by(|older, newer| older.images == newer.images);
                revisions.truncate(FRESH_REVISIONS);
            }
            None => {
                for name in images {
                    self.add_name(workload.namespace(), name);
                }
            }
        }
        self.add_needed_images(workload);
    }

    /// Gives the images that an object needs the mode of its namespace, and plans the Events of the refused ones.
    fn add_needed_images(&mut self, object: &ListedObject) {
        let rules = self.rules;
        let mode = self.namespaces.find_mode(rules.common().cluster.as_ref(), object.namespace());

        let needed = self.needed.select(object, |repository| rules.needs_votes(repository));
        if object.has_too_many_images && !needed.is_empty() {
            let name = format!("{} {}/{}", object.workload.kind, object.namespace(), object.workload.name);
            self.add_refused_name(&name, &describe_too_many_images(), mode);
        }

        for image_use in needed {
            let refusal = match rules.decide_name_without_votes(image_use) {
                Some((decision, _)) if decision.is_allowed() => None,
                Some((decision, reason)) => {
                    self.add_refused_name(&image_use.written, &reason, mode);
                    Some((EventReason::for_decision(decision).unwrap_or(EventReason::ImageRefused), reason))
                }
                None => self
                    .add_judged_image(object.namespace(), image_use, mode)
                    .map(|reason| (EventReason::ImageRefused, reason)),
            };

            if let Some((event_reason, explanation)) = refusal
                && mode != NamespaceMode::Unchecked
            {
                self.add_event(object, image_use, mode, event_reason, &explanation);
            }
        }
    }

    fn add_refused_name(&mut self, written: &str, reason: &str, mode: NamespaceMode) {
        // Names in other modes must not fill the table.
        let limit = if mode == NamespaceMode::Enforce { MAX_USED_NAMES } else { MAX_USED_NAMES / 2 };
        // An invalid name can have the size of its whole object.
        let shorten = |text: &str| truncate_explanation(text.to_owned()).as_str().to_owned();
        let written = shorten(written);

        if let Some(known) = self.refused_names.get_mut(&written) {
            known.modes = known.modes.union(mode.into());
        } else if self.refused_names.len() < limit {
            let name = RefusedName { reason: shorten(reason), modes: mode.into() };
            self.refused_names.insert(written, name);
        }
    }

    /// Adds a needed image that votes decide. Returns why it is refused, if the refresh has found that.
    fn add_judged_image(
        &mut self,
        namespace: &str,
        image_use: &ImageUse,
        mode: NamespaceMode,
    ) -> Option<String> {
        let name = parse_name(image_use)?;
        let reported = find_reported_name(image_use);
        if let Some(listed) = self.add_name(namespace, name.clone()) {
            listed.modes = listed.modes.union(mode.into());
        }
        if let Some(listed) = reported.clone().and_then(|reported| self.add_name(namespace, reported)) {
            listed.reported_modes = listed.reported_modes.union(mode.into());
        }

        let used = self.guard.used_images.lock();
        reported.iter().chain([&name]).find_map(|name| Some(used.get(name)?.find_refusal()?.0.to_owned()))
    }

    fn add_event(
        &mut self,
        object: &ListedObject,
        image_use: &ImageUse,
        mode: NamespaceMode,
        reason: EventReason,
        explanation: &str,
    ) {
        let is_first =
            self.workloads_with_event.insert((object.workload_key(), Digest::of(explanation.as_bytes())));
        if !is_first && !object.is_pod() {
            return;
        }

        let event = object.event_target().to_event(reason, &image_use.written, explanation, self.listed_at);
        self.events.insert((mode, reason, event.name.clone()), event);
        if self.events.len() > MAX_EVENTS {
            self.events.pop_last();
        }
    }

    /// Writes all Events, and returns the first failure.
    pub(super) async fn write_events(&self, client: &KubernetesClient) -> Result<(), Error> {
        let mut result = Ok(());
        for event in self.events.values() {
            match client.write_event(event, EVENT_SOURCE).await {
                // A namespace that is being deleted refuses Events, but other namespaces accept them.
                Err(error) if error.status().is_some() => result = result.and(Err(error)),
                Err(error) => {
                    result = Err(error);
                    break;
                }
                Ok(()) => {}
            }
        }
        result.map_err(|error| Error::undecided("cannot write Events about refused images").caused_by(error))
    }
}

fn parse_name(image_use: &ImageUse) -> Option<ImageName> {
    Some(ImageName::new(image_use.image.clone().ok()?, &image_use.written))
}

/// The image that a node reports for a container with a tag.
fn find_reported_name(image_use: &ImageUse) -> Option<ImageName> {
    let Some(RunningImageId::Image(digest)) = image_use.running else { return None };
    let name = parse_name(image_use)?;
    let pinned_tag = Some(name.resolved_tag()?.clone());
    Some(ImageName { reference: name.reference.repository.at_digest(digest), pinned_tag })
}
