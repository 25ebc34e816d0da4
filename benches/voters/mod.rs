//! Builders that sign in the test process, without a transparency log. They make thousands of votes in
//! seconds.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use futures_util::{StreamExt as _, stream};
use quorate_bed::client;
use quorate_bed::image::Image;
use quorate_clients::registry::Registry;
use quorate_clients::sigstore::signer::KeyPair;
use quorate_support::{COMMIT, SOURCE};
use quorate_types::nix::NarHash;
use quorate_types::oci::annotation;
use quorate_types::oci::media_type;
use quorate_types::oci::{Descriptor, Digest, ImageIndex, NixSystem, Repository};
use quorate_verify::attestation::envelope;
use quorate_verify::attestation::{
    BuildContent, BuildPredicate, BuildRemarks, Bundle, Statement, StatementClaim,
};
use quorate_verify::policy::Policy;

const CONCURRENT_VOTES: usize = 8;

/// Builders with different operators, and the image repository for their votes.
pub(crate) struct Voters {
    pub(crate) repository: Repository,
    /// Each key, also as PEM.
    pub(crate) keys: Vec<(KeyPair, String)>,
    /// The commit that the votes name.
    pub(crate) commit: String,
    /// The git ref that the votes name. With it, they also name [`SOURCE`] and the target `app`.
    pub(crate) git_ref: Option<String>,
}

impl Voters {
    pub(crate) fn new(repository: &str, count: usize) -> Self {
        let keys = (0..count).map(|_| KeyPair::generate().unwrap()).collect();
        Self { repository: repository.parse().unwrap(), keys, commit: COMMIT.to_owned(), git_ref: None }
    }

    /// A policy with these builders and a quorum of two.
    pub(crate) fn policy(&self, systems: &[NixSystem]) -> String {
        let platforms: Vec<_> = systems.iter().map(|system| format!("\"{}\"", system.platform())).collect();
        let mut policy = format!(
            "version = 1\n[trust.default]\ntransparency = \"none\"\n[[image]]\nrepository = \"{}\"\n\
             platforms = [{}]\nquorum = 2\n",
            self.repository,
            platforms.join(", ")
        );
        for (number, (key, _)) in self.keys.iter().enumerate() {
            let pem = key.public().to_pem();
            let named = format!("name = \"b{number}\"\noperator = \"b{number}\"");
            let _ = write!(policy, "[[builder]]\n{named}\nkey = '''{pem}'''\n");
        }
        Policy::parse(&policy, |_| Err("inline".to_owned())).unwrap();
        policy
    }

    /// Pushes a new release. Each builder adds `votes` votes for each system.
    pub(crate) async fn release(
        &self,
        registry: &Registry,
        systems: &[NixSystem],
        number: u32,
        votes: usize,
    ) -> Digest {
        self.release_image(registry, systems, number, votes, None).await
    }

    /// Like [`Self::release`]. With `shared_content`, the images are those of all other releases with this content, and only
    /// the time in the index differs.
    pub(crate) async fn release_image(
        &self,
        registry: &Registry,
        systems: &[NixSystem],
        number: u32,
        votes: usize,
        shared_content: Option<u32>,
    ) -> Digest {
        let content = shared_content.unwrap_or(number).to_be_bytes();
        let (host, path) = (self.repository.host().to_owned(), self.repository.path().to_owned());
        let mut children = Vec::new();
        for system in systems {
            let platform = system.platform();
            let files: [(&str, &[u8], u32); 1] = [("number", &content, 0o644)];
            let image = Image::build("linux", platform.architecture(), platform.variant(), &files);
            let (manifest, config) = (image.manifest.clone(), Digest::of(&image.config));
            let (host, path, tag) =
                (host.clone(), path.clone(), format!("i{number}-{}", system.tag_suffix()));
            tokio::task::spawn_blocking(move || image.push(&host, &path, &tag).unwrap()).await.unwrap();
            let child = Descriptor {
                platform: Some(platform),
                ..Descriptor::from_content(media_type::MANIFEST, &manifest)
            };
            let vote = async |vote: usize| self.vote(registry, &child, config, *system, number, vote).await;
            let all = (0..self.keys.len() * votes).map(vote);
            stream::iter(all).buffer_unordered(CONCURRENT_VOTES).collect::<Vec<()>>().await;
            children.push(child);
        }
        let time = shared_content.map(|_| jiff::Timestamp::from_second(number.into()).unwrap());
        let annotations = time.map(|time| (annotation::CREATED.to_owned(), time.to_string()));
        let index = ImageIndex::assemble(children, annotations.into_iter().collect()).unwrap();
        let (bytes, digest) = (index.bytes().to_vec(), Digest::of(index.bytes()));
        let put = move || {
            client::put_manifest(&host, &path, &digest.to_string(), media_type::INDEX, &bytes).unwrap()
        };
        assert_eq!(tokio::task::spawn_blocking(put).await.unwrap(), 201);
        digest
    }

    async fn vote(
        &self,
        registry: &Registry,
        child: &Descriptor,
        config: Digest,
        system: NixSystem,
        number: u32,
        vote: usize,
    ) {
        let builder = vote % self.keys.len();
        let (key, builder) = (&self.keys[builder].0, format!("b{builder}"));
        let statement = Statement {
            name: self.repository.clone(),
            subject: child.digest,
            claim: StatementClaim::Build,
            build: BuildPredicate {
                commit: self.commit.parse().unwrap(),
                system,
                content: BuildContent { nar_hash: NarHash::from_bytes([1; 32]), config_digest: config },
                builder: builder.clone(),
                sequence: u64::from(number),
                source_uri: self.git_ref.as_ref().map(|_| SOURCE.to_owned()),
                git_ref: self.git_ref.clone(),
                target: self.git_ref.as_ref().map(|_| "app".to_owned()),
                remarks: BuildRemarks::default(),
            },
        };
        let payload = statement.to_payload().unwrap();
        let signature = key.sign(&envelope::pre_auth_encoding(&payload)).unwrap();
        let bundle = Bundle::from_key_signature(
            envelope::build_envelope(payload, signature),
            key.public(),
            vec![],
            vec![],
        );
        let (bundle, slot) = (bundle.to_json().unwrap(), builder.parse().unwrap());
        let (child, none) = (Descriptor { platform: None, ..child.clone() }, BTreeMap::new());
        registry.attach_bundle(true, &self.repository, &child, &slot, bundle.as_bytes(), none).await.unwrap();
    }
}
