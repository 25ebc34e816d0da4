//! The search for the newest release: the cases in `tests/vectors/newest-releases.toml`, and its limits.

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::oci::{Digest, Tag};
use serde::Deserialize;

use super::samples::{SampleImage, sample_policy};
use super::vectors::sample_commit;
use crate::policy::plan::newest_release::{
    MAX_RIVAL_TAGS, NewestReleaseSearch, RivalImage, SearchRequest, SearchStep,
};
use crate::policy::{Approval, Policy, ReleaseExpectations, TagSearchScope, VerdictPurpose};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SearchVectors {
    case: Vec<SearchCase>,
}

/// The file of the vectors explains the fields.
#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields, default)]
pub(super) struct SearchCase {
    pub why: String,
    pub withdrawn: Vec<char>,
    pub min_sequence: u64,
    pub images: BTreeMap<String, Vec<String>>,
    pub now: BTreeMap<String, String>,
    pub all_tags: bool,
    pub ignored: Vec<String>,
    pub reads: Vec<String>,
    pub result: String,
}

impl SearchCase {
    fn build_policy(&self) -> Policy {
        let config = Digest::of(b"another build");
        let withdrawals = self.withdrawn.iter().map(|digit| {
            let commit = sample_commit(*digit);
            format!(
                "[[image.withdrawn]]\nconfigs = [\"{config}\"]\ncommit = \"{commit}\"\nreason = \"bad\"\n"
            )
        });
        sample_policy(
            &format!(
                "quorum = 2\nmin_sequence = {}\n{}",
                self.min_sequence,
                withdrawals.collect::<Vec<_>>().concat()
            ),
            "",
        )
    }

    fn build_image(&self, name: &str) -> SampleImage {
        SampleImage::new(name, &self.images[name])
    }

    /// Searches for `latest`. Returns the tags that were read, and the result.
    pub(super) fn search(&self) -> (Vec<String>, String) {
        let policy = self.build_policy();
        let latest: Tag = "latest".parse().unwrap();
        let promotion = ReleaseExpectations {
            purpose: VerdictPurpose::Promote(Vec::new()),
            commit: self.images["new"][0].chars().next().map(sample_commit),
            ..ReleaseExpectations::default()
        };
        let promoted: Approval =
            self.build_image("new").verdict(&policy, &promotion).approval().unwrap().clone();
        let request = SearchRequest {
            tag: latest.clone(),
            scope: if self.all_tags { TagSearchScope::AllTags } else { TagSearchScope::HigherVersions },
            current_digest: self.now.get("latest").map(|name| self.build_image(name).candidate.digest()),
            ignored_tags: self.ignored.iter().map(|tag| tag.parse().unwrap()).collect(),
        };
        let listed: BTreeSet<Tag> = self.now.keys().map(|tag| tag.parse().unwrap()).collect();

        let mut search = NewestReleaseSearch::new(&promoted, &request, &listed);
        let mut reads = Vec::new();
        loop {
            match search.next_step() {
                SearchStep::Read(rival) => {
                    let image = self.read_rival(&policy, &search, &self.now[rival.as_str()]);
                    let is_known = matches!(image, RivalImage::Known(_));
                    reads.push(format!("{rival}{}", if is_known { " (known)" } else { "" }));
                    search.record(rival, image);
                }
                SearchStep::Done(None) => return (reads, "none".to_owned()),
                SearchStep::Done(Some(newest)) => return (reads, newest.found_by.to_string()),
                SearchStep::TooManyRivals(rivals) => return (reads, format!("{} rivals", rivals.len())),
            }
        }
    }

    fn read_rival(
        &self,
        policy: &Policy,
        search: &NewestReleaseSearch<'_, ()>,
        name: &str,
    ) -> RivalImage<()> {
        let image = match name {
            "deleted" => return RivalImage::Absent,
            "too large" => return RivalImage::TooLarge,
            name => self.build_image(name),
        };
        let digest = image.candidate.digest();
        if search.knows_image(digest) {
            return RivalImage::Known(digest);
        }

        let verdict =
            image.verdict(policy, &ReleaseExpectations::for_tagged_release(&"latest".parse().unwrap()));
        match verdict.approval() {
            Some(approval) => RivalImage::Release(Box::new(approval.clone()), ()),
            None if verdict.is_withdrawn() => RivalImage::Withdrawn(digest),
            None => RivalImage::Unapproved(digest),
        }
    }
}

#[test]
fn every_search_has_the_expected_reads_and_result() {
    let vectors: SearchVectors =
        toml::from_str(include_str!("../../../../../tests/vectors/newest-releases.toml")).unwrap();
    assert!(!vectors.case.is_empty());
    for case in &vectors.case {
        assert_eq!(case.search(), (case.reads.clone(), case.result.clone()), "{}", case.why);
    }
}

/// The result if `count` tags from `2.0.0` on point to `rival`. `own` and `rival` are commits, or the words of the vectors.
fn search_among(count: usize, own: &str, rival: &str, has_one_image: bool) -> String {
    let mut case = SearchCase { withdrawn: vec!['e'], ..SearchCase::default() };
    case.images.insert("new".to_owned(), vec![own.to_owned()]);
    for patch in 0..count {
        let is_word = ["deleted", "too large"].contains(&rival);
        let name = if has_one_image || is_word { rival.to_owned() } else { format!("image {patch}") };
        case.images.insert(name.clone(), vec![rival.to_owned()]);
        case.now.insert(format!("2.0.{patch}"), name);
    }
    case.search().1
}

#[test]
fn a_search_gives_up_if_too_many_tags_point_to_no_newer_release() {
    let version = "5 v1.4.2 v1.4.2";
    let too_many = format!("{} rivals", MAX_RIVAL_TAGS + 1);
    for (own, rival, has_one_image, expected) in [
        (version, "6 v2.0.0", false, too_many.as_str()),
        (version, "6 v2.0.0", true, &too_many),
        (version, "too large", false, &too_many),
        // Only the unread tag is reported, because the other tags point to releases.
        (version, "4 v1.0.0 v1.0.0", false, "1 rivals"),
        (version, "4 v1.0.0 v1.0.0", true, "none"),
        (version, "e v2.0.0 v2.0.0", false, "none"),
        (version, "e v2.0.0 v2.0.0", true, "none"),
        (version, "deleted", false, "none"),
        // Builds without versions rule out no tag, so the highest names decide.
        ("5 main main", "4 main main", false, "none"),
        ("5 main main", "6 main", false, &too_many),
    ] {
        assert_eq!(search_among(MAX_RIVAL_TAGS, own, rival, has_one_image), "none", "{rival}");
        assert_eq!(search_among(MAX_RIVAL_TAGS + 1, own, rival, has_one_image), expected, "{rival}");
    }
}
