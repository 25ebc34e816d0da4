mod drained_node;
mod histories;
mod mirrors;
mod outages;
mod projects;
mod refused_images;

use std::collections::BTreeMap;
use std::fmt::Write as _;

use jiff::{SignedDuration, Timestamp};
use quorate_bed::image::Image;
use quorate_bed::{Fault, FaultAction, RegistryOptions, client};
use quorate_clients::registry::RegistryClientOptions;
use quorate_clients::registry::annotate_bundle;
use quorate_clients::sigstore::signer::KeyPair;
use quorate_cluster::kept::MAX_ENTRY_BYTES;
use quorate_judge::context::{JudgingContext, VotePurpose};
use quorate_judge::image_parts::{fetch_required_manifest, verify_image_parts};
use quorate_system::clock;
use quorate_system::clock::simulation::skip_time;
use quorate_types::nix::NarHash;
use quorate_types::oci::pack::ImageParts;
use quorate_types::oci::{Descriptor, ImageIndex, Manifest, Tag, media_type};
use quorate_verify::attestation::predicate::BUILD_V1;
use quorate_verify::attestation::{
    BuildContent, BuildPredicate, BuildRemarks, Bundle, NamedTrusts, SigstoreTrust, Statement,
    StatementClaim, TransparencyRequirement, envelope,
};
use quorate_verify::policy::Policy;
use tempfile::TempDir;
use tokio::time::Instant;

use self::CacheOutcome::{Approved, ApprovedInOutage, Refused, RefusedInOutage};
use super::memory::{APPROVAL_MAX_AGE, REFUSAL_MAX_AGE, VoteSource};
use super::*;
use crate::requester::Caller;
use crate::shared_read::SharedRead;
use crate::vote_import::{SharedVotes, import_foreign_dissent, import_replica_votes, reduce_votes_to_size};
use crate::votes_to_keep::{VoteSelection, select_votes_to_keep};

const BUILDERS: [&str; 3] = ["a", "b", "c"];
const EMPTY_JSON: &[u8] = b"{}";

/// The verdict for a request, and whether it relies on kept votes because the registry is down.
#[derive(Debug, PartialEq, Eq)]
enum CacheOutcome {
    Approved,
    Refused,
    ApprovedInOutage,
    RefusedInOutage,
}

/// A request of the API server that waits as long as a read may take.
fn patient_request(namespace: &str) -> Requester<'_> {
    Requester::new(Caller::ApiServer, namespace, READ_TIMEOUT)
}

/// Waits for the reads that follow the answers from kept votes.
async fn finish_follow_ups(cache: &VoteCache) {
    while !lock(&cache.registry_states).values().all(|state| lock(&state.follow_ups).is_idle()) {
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}

fn build_image(content: &str) -> Image {
    Image::build("linux", "amd64", None, &[("file", content.as_bytes(), 0o644)])
}

/// A registry with one image, which two of three builders voted for.
struct VotedImageFixture {
    registry: Arc<quorate_bed::Registry>,
    keys: Arc<[KeyPair; 3]>,
    child: Descriptor,
    config_digest: Digest,
    index: ImageIndex,
    image: Reference,
    folder: TempDir,
}

impl VotedImageFixture {
    async fn start() -> Self {
        quorate_clients::install_crypto_providers().unwrap();
        let registry = Arc::new(quorate_bed::Registry::start(RegistryOptions::default()));
        let keys = Arc::new([(); 3].map(|()| KeyPair::generate().unwrap().0));
        Self::release(registry, keys, "acme/app", "first").await
    }

    /// Another image of the same builders, in the repository `path` of the same registry.
    async fn add_release(&self, path: &str, content: &str) -> Self {
        Self::release(self.registry.clone(), self.keys.clone(), path, content).await
    }

    /// Pushes an image as `latest`.
    async fn release(
        registry: Arc<quorate_bed::Registry>,
        keys: Arc<[KeyPair; 3]>,
        path: &str,
        content: &str,
    ) -> Self {
        let image = build_image(content);
        image.push(&registry.host(), path, content).unwrap();
        let platform = Some("linux/amd64".parse().unwrap());
        let child =
            Descriptor { platform, ..Descriptor::from_content(media_type::MANIFEST, &image.manifest) };
        let index = ImageIndex::assemble(vec![child.clone()], BTreeMap::new()).unwrap();
        let repository: Repository = format!("{}/{path}", registry.host()).parse().unwrap();
        let fixture = Self {
            registry,
            keys,
            child: Descriptor { platform: None, ..child },
            config_digest: Digest::of(&image.config),
            image: repository.at_digest(Digest::of(index.bytes())),
            index,
            folder: tempfile::tempdir().unwrap(),
        };
        fixture.move_tag_here("latest");
        fixture.attach_vote(0, 1).await;
        fixture.attach_vote(1, 1).await;
        fixture
    }

    fn move_tag_here(&self, tag: &str) {
        let path = self.image.repository.path();
        let status =
            client::put_manifest(&self.registry.host(), path, tag, media_type::INDEX, self.index.bytes());
        assert_eq!(status.unwrap(), 201);
    }

    fn digest(&self) -> Digest {
        Digest::of(self.index.bytes())
    }

    /// Has a builder vote that the build had this result.
    async fn attach_vote(&self, builder: usize, result: u8) {
        self.attach_vote_at(&self.registry.host(), builder, result).await;
    }

    async fn attach_vote_at(&self, host: &str, builder: usize, result: u8) {
        let repository: &Repository = &format!("{host}/{}", self.image.repository.path()).parse().unwrap();
        let slot = BUILDERS[builder].parse().unwrap();
        let bundle = self.sign_vote(builder, result, 1);
        let attached = Registry::new(RegistryClientOptions::default()).unwrap();
        let annotations = annotate_bundle(BUILD_V1, None);
        attached.attach_bundle(true, repository, &self.child, &slot, &bundle, annotations).await.unwrap();
    }

    fn build_statement(&self, builder: usize, result: u8, sequence: u64) -> Vec<u8> {
        let statement = Statement {
            name: self.image.repository.clone(),
            subject: self.child.digest,
            claim: StatementClaim::Build,
            build: BuildPredicate {
                commit: "5".repeat(40).parse().unwrap(),
                system: "x86_64-linux".parse().unwrap(),
                content: BuildContent {
                    nar_hash: NarHash::from_bytes([result; 32]),
                    config_digest: self.config_digest,
                },
                builder: BUILDERS[builder].to_owned(),
                sequence,
                source_uri: None,
                git_ref: None,
                target: None,
                remarks: BuildRemarks::default(),
            },
        };
        statement.to_payload().unwrap()
    }

    fn sign_vote(&self, builder: usize, result: u8, sequence: u64) -> Vec<u8> {
        let (payload, key) = (self.build_statement(builder, result, sequence), &self.keys[builder]);
        let signature = key.sign(&envelope::pre_auth_encoding(&payload)).unwrap();
        let bundle = Bundle::from_key_signature(
            envelope::build_envelope(payload, signature),
            key.public(),
            vec![],
            vec![],
        );
        bundle.to_json().unwrap().into_bytes()
    }

    /// The rules of a policy with these builders.
    fn generation_with(&self, builders: &[usize]) -> Arc<RulesGeneration> {
        RulesGeneration::new(self.rules_with(builders, ""))
    }

    /// The rules for all repositories of the registry. `more` is the end of the policy.
    fn rules_with(&self, builders: &[usize], more: &str) -> AdmissionRules {
        let mut policy = format!(
            "version = 1\n[trust.default]\ntransparency = \"none\"\n[[image]]\nrepository = \"{}/acme/*\"\n\
             platforms = [\"linux/amd64\"]\nquorum = 2\n",
            self.registry.host()
        );
        for builder in builders {
            let (name, key) = (BUILDERS[*builder], self.keys[*builder].public().to_pem());
            let _ =
                write!(policy, "[[builder]]\nname = \"{name}\"\noperator = \"{name}\"\nkey = '''{key}'''\n");
        }
        let policy = Policy::parse(&(policy + more), |_| Err("inline".to_owned())).unwrap();
        let root = quorate_bed::trusted_root(&[], &[]).to_string();
        let trusts = NamedTrusts::from_default_trust(
            SigstoreTrust::new(root.as_bytes(), TransparencyRequirement::None).unwrap(),
        );
        AdmissionRules { policy, cluster: None, trusts, votes_from: Vec::new() }
    }

    /// A cache that starts with the votes on disk.
    fn open_cache(&self) -> Arc<VoteCache> {
        VoteCache::new(
            Registry::new(RegistryClientOptions::default()).unwrap(),
            VoteFolder::open(self.folder.path()).unwrap(),
        )
    }

    /// Judges the image, as a request to the webhook does.
    async fn decide(
        &self,
        cache: &Arc<VoteCache>,
        rules: &Arc<RulesGeneration>,
    ) -> Result<CacheOutcome, Arc<Error>> {
        let found = cache.get_or_fetch_votes(rules, &self.image.clone().into(), patient_request("")).await?;
        let verdict = found.image.judge_as(&rules.rules, &self.image.clone().into()).unwrap();
        Ok(match verdict.approval() {
            Some(_) if found.access_failure.is_some() => ApprovedInOutage,
            Some(_) => Approved,
            None if found.access_failure.is_some() => RefusedInOutage,
            None => Refused,
        })
    }
}

#[test]
fn approvals_are_refreshed_before_they_expire() {
    let freshness = |is_approved, seconds| {
        let source = VoteSource {
            read_at: Some(clock::monotonic_now()),
            completeness: ReadCompleteness::Complete,
            last_complete_read: clock::now(),
            revision: 0,
        };
        skip_time(Duration::from_secs(seconds));
        source.freshness(is_approved)
    };
    assert_eq!(freshness(true, 290), CacheFreshness::Fresh);
    assert_eq!(freshness(true, 300), CacheFreshness::RefreshInBackground);
    assert_eq!(freshness(true, 590), CacheFreshness::RefreshInBackground);
    assert_eq!(freshness(true, 600), CacheFreshness::Expired);
    assert_eq!(freshness(false, 0), CacheFreshness::Fresh);
    assert_eq!(freshness(false, 10), CacheFreshness::Expired);
}

#[tokio::test]
async fn a_dissent_counts_for_the_first_request_after_ten_minutes() {
    let fixture = VotedImageFixture::start().await;
    let (cache, rules) = (fixture.open_cache(), fixture.generation_with(&[0, 1, 2]));
    assert_eq!(fixture.decide(&cache, &rules).await.unwrap(), Approved);
    fixture.attach_vote(2, 2).await;
    assert_eq!(fixture.decide(&cache, &rules).await.unwrap(), Approved);
    skip_time(APPROVAL_MAX_AGE);
    assert_eq!(fixture.decide(&cache, &rules).await.unwrap(), Refused);
    // From now on, also while the registry is down and for a new process.
    fixture.registry.add_fault(Fault::status(503));
    skip_time(APPROVAL_MAX_AGE);
    assert_eq!(fixture.decide(&cache, &rules).await.unwrap(), RefusedInOutage);
    assert_eq!(
        fixture.decide(&fixture.open_cache(), &fixture.generation_with(&[0, 1, 2])).await.unwrap(),
        RefusedInOutage
    );
}

#[tokio::test]
async fn kept_votes_bridge_failures_to_get_access_but_no_bad_content() {
    let fixture = VotedImageFixture::start().await;
    assert_eq!(
        fixture.decide(&fixture.open_cache(), &fixture.generation_with(&[0, 1, 2])).await.unwrap(),
        Approved
    );
    fixture.attach_vote(2, 2).await;
    let config = format!("/blobs/{}", fixture.config_digest);
    let referrers = format!("/referrers/{}", fixture.child.digest);
    for (path, action, is_bridged) in [
        ("", FaultAction::Reset, true),
        (&*referrers, FaultAction::Status(quorate_bed::CannedResponse::status(429)), true),
        (&referrers, FaultAction::Status(quorate_bed::CannedResponse::status(503)), true),
        ("", FaultAction::Status(quorate_bed::CannedResponse::status(401)), true),
        ("", FaultAction::Status(quorate_bed::CannedResponse::status(403)), true),
        (&referrers, FaultAction::Status(quorate_bed::CannedResponse::status(403)), true),
        ("/v2/acme/app/", FaultAction::Status(quorate_bed::CannedResponse::proxy_not_found()), true),
        ("", FaultAction::Status(quorate_bed::CannedResponse::proxy_not_found()), true),
        ("", FaultAction::Status(quorate_bed::CannedResponse::registry_error(404, "NAME_UNKNOWN")), false),
        ("", FaultAction::Html, false),
        (&referrers, FaultAction::Replace(b"[]".to_vec()), false),
        (&config, FaultAction::Truncate, false),
        (&referrers, FaultAction::Replace(vec![b' '; 5 << 20]), false),
    ] {
        fixture.registry.add_fault(Fault::new(action.clone()).path(path));
        let cache = fixture.open_cache();
        let answer = fixture.decide(&cache, &fixture.generation_with(&[0, 1, 2])).await;
        assert_eq!(answer.ok(), is_bridged.then_some(ApprovedInOutage), "{path} {action:?}");
        finish_follow_ups(&cache).await;
        fixture.registry.clear_faults();
    }
    // Anyone with push access can attach more than is read.
    let put = |number: usize| {
        let layer = Descriptor {
            data: Some(EMPTY_JSON.to_vec()),
            ..Descriptor::from_content("text/plain", EMPTY_JSON)
        };
        let number = BTreeMap::from([("number".to_owned(), number.to_string())]);
        let junk = Manifest::new_referrer(media_type::BUNDLE, layer, &fixture.child, number).unwrap();
        let (host, digest) = (fixture.registry.host(), junk.digest().to_string());
        client::put_manifest(&host, "acme/app", &digest, media_type::MANIFEST, junk.bytes()).unwrap()
    };
    assert!((0..=quorate_types::limits::MAX_REFERRERS).map(put).all(|status| status == 201));
    let error =
        fixture.decide(&fixture.open_cache(), &fixture.generation_with(&[0, 1, 2])).await.unwrap_err();
    assert!(error.to_string().contains("registry-too-many"), "{error}");
}

#[tokio::test]
async fn new_rules_verify_old_votes_again() {
    let fixture = VotedImageFixture::start().await;
    let (cache, rules) = (fixture.open_cache(), fixture.generation_with(&[0, 1]));
    assert_eq!(fixture.decide(&cache, &rules).await.unwrap(), Approved);
    fixture.registry.add_fault(Fault::status(503));
    // A request that began before finds the old rules, and leaves nothing to the new ones.
    let revoked = fixture.generation_with(&[0, 2]);
    assert_eq!(fixture.decide(&cache, &revoked).await.unwrap(), RefusedInOutage);
    skip_time(APPROVAL_MAX_AGE);
    assert_eq!(fixture.decide(&cache, &rules).await.unwrap(), ApprovedInOutage);
    assert_eq!(fixture.decide(&cache, &revoked).await.unwrap(), RefusedInOutage);
}

#[tokio::test]
async fn a_file_that_cannot_be_read_may_have_a_dissent() {
    let fixture = VotedImageFixture::start().await;
    fixture.attach_vote(2, 2).await;
    let rules = fixture.generation_with(&[0, 1, 2]);
    assert_eq!(fixture.decide(&fixture.open_cache(), &rules).await.unwrap(), Refused);
    let files = std::fs::read_dir(fixture.folder.path()).unwrap().map(|entry| entry.unwrap().path());
    let file = files.into_iter().find(|file| file.extension().is_some_and(|end| end == "kept")).unwrap();
    std::fs::remove_file(&file).unwrap();
    std::fs::create_dir(&file).unwrap();
    let error =
        fixture.decide(&fixture.open_cache(), &fixture.generation_with(&[0, 1, 2])).await.unwrap_err();
    assert!(error.to_string().contains("cannot be read"), "{error}");
}

#[tokio::test]
async fn no_builder_crowds_out_the_vote_of_another() {
    let fixture = VotedImageFixture::start().await;
    let rules = fixture.generation_with(&[0, 1, 2]);
    let AdmissionRules { policy, trusts, .. } = &*rules.rules;
    let (registry, repository) =
        (Registry::new(RegistryClientOptions::default()).unwrap(), &fixture.image.repository);
    let raw = fetch_required_manifest(&registry, &fixture.image).await.unwrap();
    let (mut parts, _) = JudgingContext::new(&registry, policy, trusts, &[], VotePurpose::Check)
        .fetch_image_parts(repository.into(), raw)
        .await
        .unwrap();
    let dissent = fixture.sign_vote(2, 2, 1);
    parts.add_bundle(dissent.clone());
    let keep = |parts: &ImageParts| {
        let file = parts.bundles.keys().copied().collect();
        let proven = verify_image_parts(repository, parts, Vec::new(), policy, trusts).verified_bundles;
        select_votes_to_keep(parts, &file, &proven, MAX_ENTRY_BYTES)
    };
    let VoteSelection { bundles_to_keep: bundles, bundles_to_remove: needless } = keep(&parts);
    assert_eq!((bundles.len(), needless.len()), (3, 0));
    // More statements of one builder than a file can have.
    (2..=1_000).for_each(|sequence| parts.add_bundle(fixture.sign_vote(0, 1, sequence)));
    assert!(parts.to_offline_bundle().is_err());
    let VoteSelection { bundles_to_keep: bundles, bundles_to_remove: needless } = keep(&parts);
    assert!(bundles.contains_key(&Digest::of(&dissent)) && !needless.is_empty());
    assert!(ImageParts { bundles, ..parts }.to_offline_bundle().is_ok());
}

impl VotedImageFixture {
    /// The kept votes of another replica that has read the image, with these further bundles.
    async fn votes_of_other_replica(&self, extra_bundles: impl IntoIterator<Item = Vec<u8>>) -> SharedVotes {
        let folder = tempfile::tempdir().unwrap();
        let other = VoteCache::new(
            Registry::new(RegistryClientOptions::default()).unwrap(),
            VoteFolder::open(folder.path()).unwrap(),
        );
        self.decide(&other, &self.generation_with(&[0, 1, 2])).await.unwrap();
        let mut kept = other.folder.get(&self.image).unwrap();
        extra_bundles.into_iter().for_each(|bundle| kept.parts.add_bundle(bundle));
        SharedVotes { kept, has_dissent: false }
    }
}

#[tokio::test]
async fn a_dissent_of_another_replica_ends_a_cached_approval() {
    let fixture = VotedImageFixture::start().await;
    let (cache, rules) = (fixture.open_cache(), fixture.generation_with(&[0, 1, 2]));
    assert_eq!(fixture.decide(&cache, &rules).await.unwrap(), Approved);
    // Known votes change nothing.
    import_replica_votes(&cache.folder, &rules.rules, fixture.votes_of_other_replica([]).await).unwrap();
    assert!(cache.find_in_memory(&rules, &fixture.image).is_some());

    let disputed = fixture.votes_of_other_replica([fixture.sign_vote(2, 2, 1)]).await;
    import_replica_votes(&cache.folder, &rules.rules, disputed).unwrap();
    assert_eq!(fixture.decide(&cache, &rules).await.unwrap(), Refused);
    assert!(
        fixture.open_cache().folder.file_summary(&fixture.image).unwrap().has_dissent,
        "also after a restart"
    );
}

#[tokio::test]
async fn a_dissent_that_arrives_during_a_read_counts() {
    let fixture = VotedImageFixture::start().await;
    let (cache, rules) = (fixture.open_cache(), fixture.generation_with(&[0, 1, 2]));
    let disputed = fixture.votes_of_other_replica([fixture.sign_vote(2, 2, 1)]).await;
    // A read that has judged the image before the dissent arrives, and that a later request joins.
    let approval = cache.fetch_for_request(&rules, &fixture.image.clone().into(), None).await.unwrap();
    import_replica_votes(&cache.folder, &rules.rules, disputed).unwrap();
    let result = SharedRead::start(async { Ok(approval) }, || Error::undecided("interrupted"));
    rules.lock_memory().pending_reads.insert(fixture.image.clone().into(), result);
    assert_eq!(fixture.decide(&cache, &rules).await.unwrap(), Refused);
}

#[tokio::test]
async fn a_request_that_just_misses_a_read_uses_its_result() {
    let fixture = VotedImageFixture::start().await;
    let (cache, rules) = (fixture.open_cache(), fixture.generation_with(&[0, 1, 2]));
    assert_eq!(fixture.decide(&cache, &rules).await.unwrap(), Approved);

    // This request found the memory empty before that read ended.
    fixture.registry.clear_requests();
    cache.wait_for_read(&rules, &fixture.image.clone().into(), patient_request("shop")).await.unwrap();
    assert_eq!(fixture.registry.requests().len(), 0);
    assert!(rules.lock_memory().pending_reads.is_empty());
}

#[tokio::test]
async fn foreign_votes_and_future_times_approve_nothing() {
    let fixture = VotedImageFixture::start().await;
    let (cache, rules) = (fixture.open_cache(), fixture.generation_with(&[0, 1, 2]));
    let approved = fixture.votes_of_other_replica([]).await;
    let disputed = fixture.votes_of_other_replica([fixture.sign_vote(2, 2, 1), b"junk".to_vec()]).await;
    fixture.registry.add_fault(Fault::status(503));

    import_foreign_dissent(&cache.folder, &rules.rules, &approved.kept).unwrap();
    assert_eq!(cache.folder.count_images(), 0);
    let mut future = approved.clone();
    future.kept.header.answered = clock::now() + SignedDuration::from_hours(1);
    import_replica_votes(&cache.folder, &rules.rules, future).unwrap();
    assert!(fixture.decide(&cache, &rules).await.is_err());
    import_replica_votes(&cache.folder, &rules.rules, approved).unwrap();
    assert_eq!(fixture.decide(&cache, &rules).await.unwrap(), ApprovedInOutage);

    import_foreign_dissent(&cache.folder, &rules.rules, &disputed.kept).unwrap();
    assert_eq!(fixture.decide(&cache, &rules).await.unwrap(), RefusedInOutage);
    assert_eq!(cache.folder.get(&fixture.image).unwrap().parts.bundles.len(), 3);
}

#[tokio::test]
async fn a_dissent_is_shared_although_another_builder_fills_the_file() {
    let fixture = VotedImageFixture::start().await;
    let (cache, rules) = (fixture.open_cache(), fixture.generation_with(&[0, 1, 2]));
    let dissent = fixture.sign_vote(2, 2, 1);
    let flood = |first: u64| {
        (first..first + 600).map(|sequence| fixture.sign_vote(0, 1, sequence)).collect::<Vec<_>>()
    };
    for more in [flood(2), [flood(1_000), vec![dissent.clone()]].concat()] {
        import_replica_votes(&cache.folder, &rules.rules, fixture.votes_of_other_replica(more).await)
            .unwrap();
    }
    let kept = cache.folder.get(&fixture.image).unwrap();
    let reduced = reduce_votes_to_size(&rules.rules, &kept, 100 << 10);
    assert!(
        reduced.to_bytes().unwrap().len() <= 100 << 10 && reduced.header.answered == Timestamp::UNIX_EPOCH
    );
    assert!([kept, reduced].iter().all(|kept| kept.parts.bundles.contains_key(&Digest::of(&dissent))));
}

#[tokio::test]
async fn a_new_replica_approves_nothing_before_it_has_the_kept_dissents() {
    let fixture = VotedImageFixture::start().await;
    let cache = fixture.open_cache();
    let rules = fixture.generation_with(&[0, 1, 2]);
    assert_eq!(fixture.decide(&cache, &rules).await.unwrap(), Approved);

    cache.begin_first_import(None, true);
    let early = cache
        .get_or_fetch_votes(
            &rules,
            &fixture.image.clone().into(),
            Requester::new(Caller::ApiServer, "", Duration::ZERO),
        )
        .await;
    assert!(early.is_err() && cache.is_behind_other_replicas());

    let import = async {
        let disputed = fixture.votes_of_other_replica([fixture.sign_vote(2, 2, 1)]).await;
        import_replica_votes(&cache.folder, &rules.rules, disputed).unwrap();
        cache.end_first_import();
    };
    let (answer, ()) = tokio::join!(fixture.decide(&cache, &rules), import);
    assert_eq!(answer.unwrap(), Refused);
}

#[tokio::test]
async fn a_dissent_of_a_refresh_counts_although_it_cannot_be_written() {
    let fixture = VotedImageFixture::start().await;
    let cache = fixture.open_cache();
    let rules = fixture.generation_with(&[0, 1, 2]);
    assert_eq!(fixture.decide(&cache, &rules).await.unwrap(), Approved);

    fixture.attach_vote(2, 2).await;
    std::fs::remove_dir_all(fixture.folder.path()).unwrap();
    cache.refresh_votes(&rules, &fixture.image.clone().into(), READ_TIMEOUT).await.unwrap();
    assert!(cache.take_storage_error().is_some());

    fixture.registry.add_fault(Fault::status(503));
    skip_time(REFUSAL_MAX_AGE);
    assert_eq!(fixture.decide(&cache, &rules).await.unwrap(), RefusedInOutage);
}

#[tokio::test]
async fn a_dissent_that_cannot_be_written_outlives_a_reload_until_the_disk_takes_it() {
    let fixture = VotedImageFixture::start().await;
    let cache = fixture.open_cache();
    let reload = || fixture.generation_with(&[0, 1, 2]);
    assert_eq!(fixture.decide(&cache, &reload()).await.unwrap(), Approved);

    fixture.attach_vote(2, 2).await;
    std::fs::remove_dir_all(fixture.folder.path()).unwrap();
    assert_eq!(fixture.decide(&cache, &reload()).await.unwrap(), Refused);
    assert!(cache.take_storage_error().is_some());

    fixture.registry.add_fault(Fault::status(403));
    assert_eq!(fixture.decide(&cache, &reload()).await.unwrap(), RefusedInOutage);
    finish_follow_ups(&cache).await;

    fixture.registry.clear_faults();
    std::fs::create_dir(fixture.folder.path()).unwrap();
    assert_eq!(fixture.decide(&cache, &reload()).await.unwrap(), Refused);
    fixture.registry.add_fault(Fault::status(403));
    assert_eq!(fixture.decide(&fixture.open_cache(), &reload()).await.unwrap(), RefusedInOutage);
}

#[tokio::test]
async fn repeated_votes_of_a_builder_do_not_crowd_out_its_other_results() {
    let fixture = VotedImageFixture::start().await;
    let rules = fixture.generation_with(&[0, 1, 2]);
    let repeated = (2..200).map(|sequence| fixture.sign_vote(0, 1, sequence));
    let conflicts = [fixture.sign_vote(0, 2, 200), fixture.sign_vote(0, 3, 201)];
    let votes = fixture.votes_of_other_replica(repeated.chain(conflicts.clone())).await;

    let bundles = reduce_votes_to_size(&rules.rules, &votes.kept, 64 << 10).parts.bundles;
    assert!(bundles.len() < 100);
    assert!(conflicts.iter().all(|vote| bundles.contains_key(&Digest::of(vote))));
}

#[tokio::test]
async fn the_builder_with_the_most_bytes_loses_its_oldest_repeated_votes() {
    let fixture = VotedImageFixture::start().await;
    let rules = fixture.generation_with(&[0, 1, 2]);
    let repeated: Vec<_> = (2..200).map(|sequence| fixture.sign_vote(0, 1, sequence)).collect();
    let lasting = [fixture.sign_vote(0, 2, 2), fixture.sign_vote(1, 1, 2), fixture.sign_vote(1, 1, 3)];
    let votes = fixture.votes_of_other_replica(repeated.iter().chain(&lasting).cloned()).await;

    let bundles = reduce_votes_to_size(&rules.rules, &votes.kept, 64 << 10).parts.bundles;
    let is_kept = |vote: &Vec<u8>| bundles.contains_key(&Digest::of(vote));
    assert!(lasting.iter().all(is_kept));

    // One further vote stands for their result.
    let newest = repeated.iter().rev().take_while(|vote| is_kept(vote)).count();
    let all = repeated.iter().filter(|vote| is_kept(vote)).count();
    assert!((10..100).contains(&newest) && all <= newest + 1, "{newest} of {all}");
}

#[tokio::test]
async fn a_missing_tag_does_not_wait_for_the_first_import() {
    let fixture = VotedImageFixture::start().await;
    let cache = fixture.open_cache();
    let rules = fixture.generation_with(&[0, 1]);
    cache.begin_first_import(None, false);

    let tag: Tag = "missing".parse().unwrap();
    let name = ImageName::from(fixture.image.repository.at_tag(tag));
    let error = cache.get_or_fetch_votes(&rules, &name, patient_request("")).await.err().unwrap();
    assert!(!error.to_string().contains("has just started"), "{error}");
}

impl crate::refresh::ImageRefresher {
    /// Runs one round of decisions to its end.
    async fn judge_needed_images(&self) {
        for images in self.list_needed_images().into_values() {
            self.judge_in_turn(images).await;
        }
        self.log_changed_refusals();
    }
}

impl crate::admit::AdmissionGuard {
    /// The generation of a cluster with one policy.
    fn generation(&self) -> Arc<RulesGeneration> {
        self.cluster_rules().generations().next().unwrap().clone()
    }
}
