//! The order of the follow-up reads of one registry.
//!
//! The reads are sorted into rounds, and a namespace has at most one read in a round. A read keeps its place while its
//! repository is being read, so that no namespace can keep a repository to itself.
//!
//! Each project has four turns in a registry, and a repository gets at most one of them. A read is never dropped. It
//! starts at once if its repository can get a turn, even while three other repositories hang.
//!
//! Otherwise, it waits for these reads, each of which can take a minute (invariant 20):
//!
//! - the running reads
//! - the earlier reads of its own namespace
//! - from each other namespace, up to two reads more than its own namespace has before it

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use quorate_types::oci::{Reference, Repository};

/// The follow-up reads of one registry that run at the same time, each in another repository.
pub(super) const MAX_FOLLOW_UP_READS: usize = 4;

/// Lower places are read first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    round: u64,
    arrival: u64,
}

/// Only tags and digests with kept votes enter the queue, which limits its size.
#[derive(Default)]
pub(super) struct FollowUpQueue {
    /// An image has a place for each namespace that waits for it, and is read once, at the first of them.
    by_image: HashMap<Reference, Vec<(String, Place)>>,
    by_repository: HashMap<Repository, BTreeMap<Place, Reference>>,
    by_namespace: HashMap<String, BTreeSet<Place>>,
    running: HashSet<Repository>,
    arrivals: u64,
}

impl FollowUpQueue {
    pub(super) fn add(&mut self, namespace: &str, image: &Reference) {
        let places = self.by_image.entry(image.clone()).or_default();
        if places.iter().any(|(other, _)| other == namespace) {
            return;
        }

        // No read joins the first round, so that each round ends.
        let last_own = self.by_namespace.get(namespace).and_then(BTreeSet::last);
        let previous = last_own.or_else(|| self.by_namespace.values().filter_map(BTreeSet::first).min());
        let place = Place { round: previous.map_or(0, |place| place.round + 1), arrival: self.arrivals };
        self.arrivals += 1;

        places.reserve_exact(1);
        places.push((namespace.to_owned(), place));
        self.by_repository.entry(image.repository.clone()).or_default().insert(place, image.clone());
        self.by_namespace.entry(namespace.to_owned()).or_default().insert(place);
    }

    /// The next image that has a turn. It keeps that turn until [`Self::finish`].
    pub(super) fn start_next(&mut self) -> Option<Reference> {
        if self.running.len() >= MAX_FOLLOW_UP_READS {
            return None;
        }

        let idle = self.by_repository.iter().filter(|(repository, _)| !self.running.contains(repository));
        let (_, image) = idle.filter_map(|(_, images)| images.first_key_value()).min()?;
        let image = image.clone();

        self.remove(&image);
        self.running.insert(image.repository.clone());
        Some(image)
    }

    pub(super) fn finish(&mut self, image: &Reference) {
        self.running.remove(&image.repository);
    }

    fn remove(&mut self, image: &Reference) {
        for (namespace, place) in self.by_image.remove(image).unwrap_or_default() {
            if let Some(images) = self.by_repository.get_mut(&image.repository) {
                images.remove(&place);
            }
            if let Some(places) = self.by_namespace.get_mut(&namespace) {
                places.remove(&place);
            }
        }

        self.by_repository.retain(|_, images| !images.is_empty());
        self.by_namespace.retain(|_, places| !places.is_empty());
    }

    #[cfg(test)]
    pub(super) fn is_idle(&self) -> bool {
        self.running.is_empty() && self.by_image.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(name: &str) -> Reference {
        format!("r.test/{name}").parse().unwrap()
    }

    fn add_all(queue: &mut FollowUpQueue, namespace: &str, names: &str) {
        names.split(' ').for_each(|name| queue.add(namespace, &parse(name)));
    }

    /// The reads that start now.
    fn start_all(queue: &mut FollowUpQueue) -> String {
        let images: Vec<_> =
            std::iter::from_fn(|| queue.start_next()).map(|image| image.to_string()).collect();
        images.join(" ").replace("r.test/", "")
    }

    /// Ends the read of `name`, and each read that starts instead. Returns these reads in their order.
    fn hand_on_turn(queue: &mut FollowUpQueue, name: &str) -> String {
        queue.finish(&parse(name));
        let next = start_all(queue);
        if next.is_empty() {
            next
        } else {
            format!("{next} {}", hand_on_turn(queue, &next)).trim().to_owned()
        }
    }

    #[test]
    fn a_repository_has_one_turn_and_a_name_waits_once() {
        let mut queue = FollowUpQueue::default();
        add_all(&mut queue, "shop", "a:1 a:2 a:2 a:3 b:1");
        assert_eq!(start_all(&mut queue), "a:1 b:1");

        // The running read may have missed a vote that is older than this answer.
        add_all(&mut queue, "shop", "a:1 a:1");
        assert_eq!(hand_on_turn(&mut queue, "b:1"), "");
        assert_eq!(hand_on_turn(&mut queue, "a:1"), "a:2 a:3 a:1");
        assert!(queue.is_idle() && queue.by_repository.is_empty() && queue.by_namespace.is_empty());
    }

    #[test]
    fn a_namespace_waits_for_two_reads_of_another_and_never_in_its_queue() {
        let mut queue = FollowUpQueue::default();
        add_all(&mut queue, "hostile", "a:1 b:1 c:1 d:1 e:1 f:1 g:1 h:1 i:1 wanted:1");
        assert_eq!(start_all(&mut queue), "a:1 b:1 c:1 d:1");

        add_all(&mut queue, "shop", "wanted:1 web:1");
        assert_eq!(start_all(&mut queue), "");
        assert_eq!(hand_on_turn(&mut queue, "a:1"), "e:1 f:1 wanted:1 g:1 web:1 h:1 i:1");
    }

    #[test]
    fn namespaces_take_turns_in_a_repository_whatever_else_they_read() {
        let mut queue = FollowUpQueue::default();
        add_all(&mut queue, "hostile", "a:1 a:2 a:3 a:4 a:5");
        assert_eq!(start_all(&mut queue), "a:1");

        add_all(&mut queue, "shop", "a:wanted b:1 b:2 b:3");
        assert_eq!(start_all(&mut queue), "b:1");
        assert_eq!(hand_on_turn(&mut queue, "b:1"), "b:2 b:3");
        assert_eq!(hand_on_turn(&mut queue, "a:1"), "a:2 a:3 a:wanted a:4 a:5");
    }
}
