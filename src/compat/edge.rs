//! The library paths of everything that does I/O.

pub use self::ci::{git, origin};
pub use self::files::{build_outputs as handover, journal, manifests, new_files as fresh};
pub use self::image::{built, contents, images, layers, layout, outgoing, tree};
pub use self::output::interrupt;
pub use self::registry::tag_writer as tags;
pub use self::sigstore::{fulcio, log, oidc, service, signer, signing_config, trust, tsa, witness};
pub use super::webhook::{
    certificate as authority, containerd as verifiers, replicas, replicas as twins, syslog,
    vote_store as kept,
};

#[cfg(feature = "anchor-evm")]
/// A contract on an Ethereum chain.
pub mod chain {
    pub use crate::ethereum::{Settled, operators, shown};
}

/// The CI job and the git checkout in which a command runs.
pub mod ci {
    pub use crate::ci::{Ci, Setting, is_job};

    /// The git checkout.
    pub mod git {
        pub use crate::ci::git::{Checkout, checkout, committed, origin, top};
    }

    /// The source, commit and ref of a build.
    pub mod origin {
        pub use crate::ci::origin::{Given, Origin, complete};
    }
}

/// The current time.
pub mod clock {
    pub use crate::clock::now;
}

/// Logins for registries.
pub mod credentials {
    pub use crate::credentials::{CredentialSource as Source, Credentials, Secret};
}

/// The files that commands read and write.
pub mod files {
    pub use crate::files::{
        Bundles, bundles, cache, cluster, node_mode, pack, policy, policy_and, policy_here, policy_with,
        read, stdin, write, write_new,
    };

    /// The files in which builds name their images.
    pub mod build_outputs {
        pub use crate::files::build_outputs::{descriptors, digests, docker_metadata, plan};
    }

    /// The journal of `promote`.
    pub mod journal {
        pub use crate::files::journal::{About, Earlier, Journal};
    }

    /// Files with Kubernetes objects.
    pub mod manifests {
        pub use crate::files::manifests::{Manifest, read};
    }

    /// Writes files that must not exist yet.
    pub mod new_files {
        pub use crate::files::new_files::{free, write};
    }
}

/// Images in registries, folders and build results.
pub mod image {
    pub use self::pushed_config as elsewhere;

    /// The result of a build.
    pub mod built {
        pub use crate::image::built::Built;
    }

    /// The configuration and the files of an image.
    pub mod contents {
        pub use crate::compat::wrappers::{files, files_left};
        pub use crate::image::contents::config;
    }

    /// Reads and copies images.
    pub mod images {
        pub use crate::image::images::{absent, blob, bring, content, find, look, manifest};
    }

    /// Checks layers against a configuration.
    pub mod layers {
        pub use crate::image::layers::{Depth, Machines, Unbound, bind};
    }

    /// OCI image layouts.
    pub mod layout {
        pub use crate::image::layout::Layout;
    }

    /// An image that is to be pushed.
    pub mod outgoing {
        pub use crate::image::outgoing::{How, Outgoing};
    }

    /// The configuration of an image that a build has pushed.
    pub mod pushed_config {
        pub use crate::image::pushed_config::config_digest;
    }

    /// The narHash of a file tree.
    pub mod tree {
        pub use crate::image::tree::{nar_hash, store_path};
    }
}

/// Notifications of `monitor`.
pub mod notify {
    pub use crate::notify::{post, run};
}

/// Output to the terminal.
pub mod output {
    pub use crate::terminal::{Color, Printer, is_attended};

    /// Signals that stop a command.
    pub mod interrupt {
        pub use crate::interrupt::Interrupt;
    }
}

/// The registry client.
pub mod registry {
    pub use crate::credentials::{CredentialSource as Source, Credentials, Secret};
    pub use crate::registry::{
        Access, BundleAttachment as Attached, BundleLocation as Place, CollectedBundles as Collected,
        ErrorResponse as Reply, HeldManifests as Held, RawManifest, Referrers, Registry,
        RegistryClientOptions as Options, RegistryError as Error, RequestLine as Asked,
        SkippedManifest as Skipped, UntagResult as Untagged,
    };

    /// Writes tags.
    pub mod tag_writer {
        pub use crate::compat::wrappers::write_candidates;
        pub use crate::registry::tag_writer::{
            CandidateTag, RollbackResult as Restored, TagRollback as Restore,
            is_attachment_tag as is_of_evidence, remove_candidate_tag as remove_candidate,
            write_approved_tag as write_approved,
        };
    }
}

/// The HTTP server of the webhook.
pub mod server {
    pub use crate::admission::server::{
        HttpServer as Server, RequestHandler as Answers, ServerIdentity as Identity, ServerRequest as Asked,
        ServerResponse as Reply,
    };
}

/// Clients for the services of Sigstore.
pub mod sigstore {
    /// Certificates from Fulcio.
    pub mod fulcio {
        pub use crate::sigstore::fulcio::{Certified, Keyless};
    }

    /// Writes to Rekor.
    pub mod log {
        pub use crate::compat::wrappers::{hashedrekord, submit};
        pub use crate::sigstore::log::{By, Log, Version};
    }

    /// OIDC tokens.
    pub mod oidc {
        pub use crate::sigstore::oidc::{AUDIENCE, Token, Tokens};
    }

    /// A program that signs.
    pub mod program {
        pub use crate::sigstore::program::Program;
    }

    /// Reads a transparency log.
    pub mod reader {
        pub use crate::sigstore::reader::{Part, Reader, Shown};
    }

    /// HTTP requests to a service.
    pub mod service {
        pub use crate::http::service::{
            RequestBody as Body, ServiceClient as Service, ServiceFailureKind as Trouble,
            ServiceResponse as Answer, join_url as below, unexpected_response_error as refused,
        };
    }

    /// Private keys.
    pub mod signer {
        pub use crate::sigstore::signer::{KeyPair, KeySource};
    }

    /// The addresses of the services.
    pub mod signing_config {
        pub use crate::sigstore::signing_config::Services;
    }

    /// Trusted roots.
    pub mod trust {
        pub use crate::sigstore::trust::{Instance, Roots, TrustSource};
    }

    /// Timestamps.
    pub mod tsa {
        pub use crate::sigstore::tsa::stamp;
    }

    /// Witnesses of a log.
    pub mod witness {
        pub use crate::sigstore::witness::{Answered, ask};
    }
}
