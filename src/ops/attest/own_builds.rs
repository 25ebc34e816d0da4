//! From the options of `attest` to the request for votes: the builder, its builds and its slot.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use futures_util::FutureExt as _;
use futures_util::future::{OptionFuture, join_all, try_join};
use quorate_clients::registry::{RawManifest, Registry};
use quorate_judge::image_parts::fetch_required_manifest;
use quorate_system::clock;
use quorate_system::messages::Messages;
use quorate_system::sync::lock;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, NixSystem, Reference, Repository, Slot};
use quorate_types::reason::Reason;
use quorate_verify::attestation::{BuildPredicate, PublicKey};
use quorate_verify::policy::{AgreementLevel, Builder, Policy};

use super::build_check::fetch_platform_manifest;
use super::compared_image::ComparedImage;
use super::pushed_builds::PushedBuilds;
use super::request::{VoteContext, VoteOptions, VoteRequest, needs_contract_signature};
use super::stated_build::StatedBuild;
use super::vote_content::{VoteInputs, VotedRelease};
use crate::ops::sign::slot_for_builder;

const UNKNOWN_KEY_HINT: &str = "use the key that the policy lists for your builder, or push the policy with your new key \
    to the default branch. To vote as a new builder, add `--builder NAME`. `quorate policy add-builder` adds it \
    to the policy";

/// The options of `attest`, before anything is read or derived.
pub(crate) struct AttestOptions {
    pub(crate) image: Reference,
    pub(crate) build: StatedBuild,
    pub(crate) digest_folder: Option<PathBuf>,
    pub(crate) vote_repository: Repository,
    /// Replaces the slot from the policy. Without both, the slot is named after the builder.
    pub(crate) slot: Option<Slot>,
    pub(crate) vote: VoteOptions,
}

/// The builds that the options describe, one for each system.
pub(crate) struct OwnBuilds<'a> {
    options: &'a AttestOptions,
    pub(super) inputs: VoteInputs<'a>,
    pub(crate) builds: Vec<BuildPredicate>,
    /// Downloads each manifest and configuration once, also if both `--digests` and the image have it.
    pub(super) image_reader: Registry,
    /// The image that gets the votes, if it is known already.
    image: Option<Result<RawManifest, Error>>,
    /// The results of [`Self::compare_early`], by the digest of each manifest.
    compared: Mutex<BTreeMap<(NixSystem, Digest), ComparedImage>>,
}

impl AttestOptions {
    /// [`Self::read_builds`], and with `--digests` also the image that gets the votes.
    pub(crate) async fn read_builds_and_image(
        &self,
        context: VoteContext<'_>,
        messages: &impl Messages,
    ) -> Result<OwnBuilds<'_>, Error> {
        let reader = context.registry.with_download_cache();
        let image = self.digest_folder.as_ref().map(|_| fetch_required_manifest(&reader, &self.image));

        // A mistake in the options is reported before a missing image.
        let reads =
            try_join(self.read_builds(context, reader.clone(), messages), OptionFuture::from(image).map(Ok));
        let (own, image) = Box::pin(reads).await?;
        Ok(OwnBuilds { image, ..own })
    }

    /// Reads the results of the builds, and derives each value that the options lack.
    pub(crate) async fn read_builds(
        &self,
        context: VoteContext<'_>,
        image_reader: Registry,
        messages: &impl Messages,
    ) -> Result<OwnBuilds<'_>, Error> {
        let VoteContext { registry, signing, policy, .. } = context;
        let builder = self.find_builder_name(policy, signing.method.public_key())?;
        let pushed = match &self.digest_folder {
            Some(folder) => Some(self.read_pushed_builds(&image_reader, folder, policy, messages).await?),
            None => None,
        };

        let stated = StatedBuild { builder, ..self.build.clone() };
        let release = VotedRelease::new(&self.image, policy);
        let inputs = VoteInputs::read(registry, stated, pushed, release).await?;
        let builds = inputs.resolve_builds(registry, messages).await?;
        Ok(OwnBuilds { options: self, inputs, builds, image_reader, image: None, compared: Mutex::default() })
    }

    /// The builder of `--builder`, or the owner of the key.
    fn find_builder_name(
        &self,
        policy: Option<&Policy>,
        key: Option<&PublicKey>,
    ) -> Result<Option<String>, Error> {
        if let Some(name) = &self.build.builder {
            return Ok(Some(name.clone()));
        }
        let Some((policy, key)) = policy.zip(key) else { return Ok(None) };

        let owner = policy.find_builder(&key.clone().into()).ok_or_else(|| {
            Error::invalid_request(format!(
                "the policy has no builder with this key ({})",
                Reason::SignerUnknown
            ))
            .hint_policy_change(UNKNOWN_KEY_HINT)
        })?;
        Ok(Some(owner.name.clone()))
    }

    /// The builds of `--digests`.
    async fn read_pushed_builds<'a>(
        &self,
        registry: &Registry,
        folder: &'a Path,
        policy: Option<&Policy>,
        messages: &impl Messages,
    ) -> Result<PushedBuilds<'a>, Error> {
        let repository = &self.image.repository;
        let mut pushed = PushedBuilds::read(registry, folder, repository, self.build.system, policy).await?;

        if let Some(system) = self.build.system {
            pushed = pushed.select_system(system)?;
        }
        if let Some(warning) = pushed.describe_guessed_variant() {
            messages.warn(&warning);
        }

        match policy {
            // A dissent is about another image, so its narHash has no effect.
            Some(_) if self.vote.record_dissent => {}
            Some(policy) => self.require_agreement_on_image(policy, &pushed.list_systems())?,
            None => messages.note("votes from `--digests` need `agree = \"image\"` in the policy"),
        }
        Ok(pushed)
    }

    /// Refuses `--digests` if the policy would count its vote as a dissent from another builder with the same image.
    fn require_agreement_on_image(&self, policy: &Policy, systems: &[NixSystem]) -> Result<(), Error> {
        let repository = &self.image.repository;
        let compares_nar_hashes = !policy.rules_for_repository(repository).is_empty()
            && policy.agreement_for_target(repository, self.build.target.as_deref()) == AgreementLevel::Build;

        let now = clock::now();
        let has_several_builders = |system: &NixSystem| {
            let can_vote = |builder: &&Builder| builder.can_vote_for(*system) && builder.can_sign_at(now);
            policy.builders().iter().filter(can_vote).count() > 1
        };
        if !compares_nar_hashes || !systems.iter().any(has_several_builders) {
            return Ok(());
        }

        Err(Error::invalid_request(
            "nothing was signed: the policy compares the narHashes of its builders' results, and `--digests` only shows the image",
        )
        .hint_policy_change("add `agree = \"image\"` to `[[image]]`, or equal images count as a dissent"))
    }
}

impl OwnBuilds<'_> {
    /// The votes go to this index, wherever its tag points by now.
    pub(crate) fn with_image(self, image: RawManifest) -> Self {
        Self { image: Some(Ok(image)), ..self }
    }

    /// Compares the images of `--digests` before their index exists. The vote reports each failure.
    pub(crate) async fn compare_early(&self, context: VoteContext<'_>) {
        let (Some(pushed), Ok(request)) = (&self.inputs.pushed, &self.to_vote_request(context)) else {
            return;
        };
        let reader = &self.image_reader;

        let comparisons = self.builds.iter().map(|build| async move {
            let image = pushed.find_manifest(build.system)?;
            let raw = fetch_required_manifest(reader, image).await.ok()?;
            let (_, manifest) = fetch_platform_manifest(reader, image, &raw, build.system).await.ok()?;
            Some(((build.system, raw.digest), ComparedImage::read(reader, request, build, &manifest).await))
        });
        let compared = join_all(comparisons).await;
        lock(&self.compared).extend(compared.into_iter().flatten());
    }

    pub(super) fn take_compared_image(&self, system: NixSystem, manifest: Digest) -> Option<ComparedImage> {
        lock(&self.compared).remove(&(system, manifest))
    }

    /// The image that gets the votes.
    pub(super) async fn fetch_image(&self) -> Result<RawManifest, Error> {
        match &self.image {
            Some(read) => read.clone(),
            None => fetch_required_manifest(&self.image_reader, &self.options.image).await,
        }
    }

    pub(super) fn to_vote_request(
        &self,
        VoteContext { signing, policy, .. }: VoteContext<'_>,
    ) -> Result<VoteRequest, Error> {
        let AttestOptions { image, vote_repository, vote, .. } = self.options;
        if self.builds.len() > 1 && vote.vote_file.is_some() {
            return Err(Error::invalid_request("`--vote-out` needs the build of a single platform")
                .hint("run the command once for each platform, each time with another file"));
        }

        let repository = &image.repository;
        let target = self.builds.first().and_then(|build| build.target.as_deref());
        Ok(VoteRequest {
            image: image.clone(),
            builds: self.builds.clone(),
            vote_repository: vote_repository.clone(),
            slot: self.choose_slot(policy)?,
            agreement: policy.map_or_else(AgreementLevel::default, |policy| {
                policy.agreement_for_target(repository, target)
            }),
            sign_for_contracts: needs_contract_signature(policy, repository, signing.method.public_key()),
            keeps_address: false,
            options: vote.clone(),
        })
    }

    fn choose_slot(&self, policy: Option<&Policy>) -> Result<Slot, Error> {
        let name = self.inputs.stated.builder.as_deref().unwrap_or_default();
        let builder =
            policy.and_then(|policy| policy.builders().iter().find(|builder| builder.has_name_or_id(name)));

        match self.options.slot.as_ref().or(builder.and_then(|builder| builder.slots.first())) {
            Some(slot) => Ok(slot.clone()),
            None => slot_for_builder(name),
        }
    }

    /// Refuses an image with other platforms than `--digests`, unless `--platform` selects one.
    pub(super) fn check_platforms_of_digest_folder(&self, raw: &RawManifest) -> Result<(), Error> {
        let AttestOptions { image, build, vote, .. } = self.options;
        match &self.inputs.pushed {
            // A missing platform must not stop the dissent about another one.
            Some(pushed) if build.system.is_none() && !vote.record_dissent => {
                pushed.check_same_platforms(image, raw)
            }
            _ => Ok(()),
        }
    }
}
