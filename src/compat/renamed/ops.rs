//! The released names of renamed items of `ops`.

use quorate_verify::attestation::PublicKey;
use quorate_verify::policy::ReleaseLogRule;

use crate::ops::anchor::ReleaseLogKeys;
use crate::ops::sign::SigningMethod;

pub(crate) mod anchor {
    pub use crate::ops::anchor::{
        ReleaseLogKeys as Anchoring, fetch_inclusion_proofs as proofs, fetch_release_log_status as status,
        renew_release_logs as renew, submit_to_release_logs as submit,
    };
}

pub(crate) mod assemble {
    pub use crate::ops::assemble::{AssembleRequest as Request, assemble_index as run};
}

pub(crate) mod attest {
    pub use crate::ops::attest::{
        AttachBundleRequest as Signed, AttestRequest as Request, attach_signed_bundle as attach_signed,
    };
    pub use crate::ops::sign::{slot_for_builder, slot_for_builder as slot_of};
}

pub(crate) mod audit {
    pub use crate::ops::audit::{AuditRules as Rules, audit_workloads as run};
}

pub(crate) mod compare {
    pub use crate::ops::compare::{CompareSource as Source, compare_images as compare};
}

pub(crate) mod init {
    pub use crate::ops::init::{
        ProjectCheckout as Checkout, detect_project_home as home, find_checkout as checkout,
        plan_project_files as plan, require_files_absent as free,
    };
}

pub(crate) mod inspect {
    pub use crate::ops::inspect::{InspectRequest as Request, inspect_image as run};
}

pub(crate) mod monitor {
    pub use crate::ops::monitor::{MonitorRequest as Request, monitor_logs as run};
}

pub(crate) mod pack {
    pub use crate::ops::pack::PackRequest as Request;
}

pub(crate) mod push {
    pub use crate::ops::push::{PlatformTagSuffix as Suffix, PushRequest as Request, push_image as run};
}

pub(crate) mod record {
    pub use crate::ops::record::{PromotionRecordSigner as Recording, check_signer_is_not_builder as gate};
}

pub(crate) mod sign {
    pub use crate::ops::sign::{SigningMethod as Hand, SigningSetup as Signing};
}

pub(crate) mod verify {
    pub use crate::ops::verify::{
        VerifyRequest as Request, VerifySource as Source, verify_images as several,
    };
}

pub(crate) mod withdraw {
    pub use crate::ops::withdraw::fetch_config_digests as run;
}

#[doc(hidden)]
impl ReleaseLogKeys {
    /// The released name of [`Self::has_key_for_any`].
    pub fn signs(&self, anchors: &[&ReleaseLogRule]) -> bool {
        self.has_key_for_any(anchors)
    }
}

#[doc(hidden)]
impl SigningMethod {
    /// The released name of [`Self::public_key`].
    pub fn key(&self) -> Option<&PublicKey> {
        self.public_key()
    }
}
