//! The library paths of everything that does I/O.

#[doc(hidden)]
pub use self::ci::{git, origin};
#[doc(hidden)]
pub use self::files::{build_outputs as handover, journal, manifests, new_files as fresh};
#[doc(hidden)]
pub use self::image::{built, contents, images, layers, layout, outgoing, tree};
#[doc(hidden)]
pub use self::output::interrupt;
#[doc(hidden)]
pub use self::registry::tag_writer as tags;
#[doc(hidden)]
pub use self::sigstore::{fulcio, log, oidc, service, signer, signing_config, trust, tsa, witness};
#[doc(hidden)]
pub use super::webhook::{
    certificate as authority, containerd as verifiers, replicas, replicas as twins, syslog,
    vote_store as kept,
};

#[cfg(feature = "anchor-evm")]
/// A contract on an Ethereum chain.
pub mod chain {
    pub use quorate_clients::ethereum::{AgreedBlock, fetch_key_operators, to_prefixed_hex};
}

/// The CI job and the git checkout in which a command runs.
pub mod ci {
    pub use quorate_system::ci::{CiOutput as Ci, CiOutputMode as Setting, is_ci_job as is_job};

    /// The git checkout.
    pub mod git {
        pub use quorate_system::ci::git::{
            GitCheckout as Checkout, find_checkout_root as top, find_committer_time as committed,
            find_current_checkout as checkout, find_origin_url as origin,
        };
    }

    /// The source, commit and ref of a build.
    pub mod origin {
        pub use quorate_system::ci::origin::{BuildOrigin as Origin, GivenBuildOrigin as Given};
        pub use quorate_system::released::complete_build_origin as complete;
    }
}

/// The current time.
pub mod clock {
    pub use quorate_system::clock::now;
}

/// Logins for registries.
pub mod credentials {
    pub use quorate_clients::credentials::{CredentialSource as Source, Credentials, Secret};
}

/// The files that commands read and write.
pub mod files {
    pub use quorate_system::files::{
        BundleFiles as Bundles, cache_folder as cache, find_default_policy as policy_here,
        read_bundle_files as bundles, read_cluster_config as cluster, read_file as read,
        read_node_mode as node_mode, read_pack as pack, read_policy as policy,
        read_policy_and_files as policy_and, read_policy_with_appendix as policy_with, read_stdin as stdin,
        write_file as write, write_new_file as write_new,
    };

    /// The files in which builds name their images.
    pub mod build_outputs {
        pub use quorate_system::files::build_outputs::{
            read_descriptor_files as descriptors, read_digest_folder as digests,
            read_docker_metadata as docker_metadata, read_index_plan as plan,
        };
    }

    /// The journal of `promote`.
    pub mod journal {
        pub use quorate_system::files::journal::{
            Journal, JournalSubject as About, TagsBeforeInterruption as Earlier,
        };
    }

    /// Files with Kubernetes objects.
    pub mod manifests {
        pub use quorate_system::files::manifests::{
            KubernetesManifestFile as Manifest, read_kubernetes_manifests as read,
        };
    }

    /// Writes files that must not exist yet.
    pub mod new_files {
        pub use crate::ops::init::new_files::{check_can_create as free, create_all_or_none as write};
    }
}

/// Images in registries, folders and build results.
pub mod image {
    pub use self::pushed_config as elsewhere;

    /// The result of a build.
    pub mod built {
        pub use quorate_storage::build_output::BuildOutput as Built;
    }

    /// The configuration and the files of an image.
    pub mod contents {
        pub use quorate_storage::contents::fetch_config_bytes as config;

        pub use crate::compat::wrappers::{files, files_left};
    }

    /// Reads and copies images.
    pub mod images {
        pub use quorate_storage::images::{
            copy_images as bring, fetch_blob_by_digest as content, fetch_stored_blob as blob,
            fetch_stored_manifest as manifest, find_manifest_at as look, missing_image_error as absent,
            require_manifest_at as find,
        };
    }

    /// Checks layers against a configuration.
    pub mod layers {
        pub use quorate_storage::layers::{
            LayerCheckDepth as Depth, LayerMismatch as Unbound, ProgramsByMachine as Machines,
        };

        pub use crate::compat::wrappers::bind;
    }

    /// OCI image layouts.
    pub mod layout {
        pub use quorate_storage::layout::ImageLayout as Layout;
    }

    /// An image that is to be pushed.
    pub mod outgoing {
        pub use quorate_storage::outgoing_image::{OutgoingImage as Outgoing, PrepareOptions as How};
    }

    /// The configuration of an image that a build has pushed.
    pub mod pushed_config {
        pub use quorate_storage::pushed_config::fetch_pushed_config_digest as config_digest;
    }

    /// The narHash of a file tree.
    pub mod tree {
        pub use quorate_storage::tree::{compute_nar_hash as nar_hash, resolve_store_path as store_path};
    }
}

/// Notifications of `monitor`.
pub mod notify {
    use quorate_clients::http::service::ServiceClient;
    use quorate_clients::notify::post_notification;
    pub use quorate_clients::notify::run_notification_program as run;
    use quorate_types::error::Error;
    use serde_json::Value;
    use url::Url;

    /// Sends a JSON document in a POST request. Errors show only the host of the URL.
    pub async fn post(service: &ServiceClient, url: &Url, document: &Value) -> Result<(), Error> {
        post_notification(service, &url.clone().into(), document).await
    }
}

/// Output to the terminal.
pub mod output {
    pub use quorate_terminal::{ColorChoice as Color, Printer, is_interactive as is_attended};

    /// Signals that stop a command.
    pub mod interrupt {
        pub use quorate_system::interrupt::Interrupt;
    }
}

/// The registry client.
pub mod registry {
    pub use quorate_clients::credentials::{CredentialSource as Source, Credentials, Secret};
    pub use quorate_clients::registry::{
        Access, BundleAttachment as Attached, BundleLocation as Place, CollectedBundles as Collected,
        ErrorResponse as Reply, HeldManifests as Held, RawManifest, Referrers, Registry,
        RegistryClientOptions as Options, RegistryError as Error, RequestLine as Asked,
        SkippedManifest as Skipped, UntagResult as Untagged,
    };

    /// Writes tags.
    pub mod tag_writer {
        pub use quorate_clients::registry::tag_writer::{
            CandidateTag, RollbackResult as Restored, TagRollback as Restore,
            is_attachment_tag as is_of_evidence,
        };
        pub use quorate_clients::released::write_approved;

        pub use crate::compat::wrappers::{remove_candidate_tag as remove_candidate, write_candidates};
    }
}

/// The HTTP server of the webhook.
pub mod server {
    pub use quorate_admission::server::{
        HttpServer as Server, RequestHandler as Answers, ServerIdentity as Identity, ServerRequest as Asked,
        ServerResponse as Reply,
    };
}

/// Clients for the services of Sigstore.
pub mod sigstore {
    /// Certificates from Fulcio.
    pub mod fulcio {
        pub use quorate_clients::sigstore::fulcio::{CertifiedKey as Certified, KeylessSigner as Keyless};
    }

    /// Writes to Rekor.
    pub mod log {
        pub use quorate_clients::sigstore::log::{
            EntryVerifier as By, RekorLog as Log, RekorVersion as Version,
        };

        pub use crate::compat::wrappers::{hashedrekord, submit};
    }

    /// OIDC tokens.
    pub mod oidc {
        pub use quorate_clients::sigstore::oidc::{
            DEFAULT_AUDIENCE as AUDIENCE, IdentityToken as Token, IdentityTokenSource as Tokens,
        };
    }

    /// A program that signs.
    pub mod program {
        pub use quorate_clients::sigstore::program::SigningProgram as Program;
    }

    /// Reads a transparency log.
    pub mod reader {
        pub use quorate_clients::sigstore::reader::{
            EntryBatch as Part, RekorReader as Reader, UnverifiedTreeHead as Shown,
        };
    }

    /// HTTP requests to a service.
    pub mod service {
        pub use quorate_clients::http::service::{
            RequestBody as Body, ServiceClient as Service, ServiceFailureKind as Trouble,
            ServiceResponse as Answer, join_url as below, unexpected_response_error as refused,
        };
    }

    /// Private keys.
    pub mod signer {
        pub use quorate_clients::sigstore::signer::{KeyPair, KeySource};
    }

    /// The addresses of the services.
    pub mod signing_config {
        pub use quorate_clients::sigstore::signing_config::SigningServices as Services;
    }

    /// Trusted roots.
    pub mod trust {
        pub use quorate_clients::sigstore::trust::{
            BuiltInInstance as Instance, TrustedRootLoader as Roots, TrustedRootLocation as TrustSource,
        };
    }

    /// Timestamps.
    pub mod tsa {
        pub use quorate_clients::sigstore::tsa::fetch_timestamp as stamp;
    }

    /// Witnesses of a log.
    pub mod witness {
        pub use quorate_clients::sigstore::witness::{
            WitnessResponse as Answered, request_cosignature as ask,
        };
    }
}
