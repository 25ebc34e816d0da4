//! Release logs: witnessed logs of approved releases, from which their operators cannot remove an entry.

pub use quorate_verify::anchor::{
    ReleaseLog, ReleaseLogEntry, ReleaseLogError, ReleaseRecord, RepositoryNameHashes,
};
#[doc(hidden)]
pub use quorate_verify::anchor::{
    ReleaseLog as Log, ReleaseLogEntry as Held, ReleaseLogError as LogError, ReleaseRecord as Release,
    RepositoryNameHashes as Names,
};

/// A release log as stored in a registry: one manifest.
pub mod log {
    pub use quorate_verify::anchor::log::{
        MAX_RECORDS, ReleaseLog, ReleaseLogEntry, ReleaseLogError, TAG_GRACE_PERIOD, verify_checkpoint_time,
        verify_release_proof,
    };
    #[doc(hidden)]
    pub use quorate_verify::anchor::log::{
        ReleaseLog as Log, ReleaseLogEntry as Held, ReleaseLogError as LogError, TAG_GRACE_PERIOD as GRACE,
        verify_checkpoint_time as seen, verify_release_proof as proven,
    };
}

/// The record of a release: everything that its builders agreed on.
pub mod release {
    pub use quorate_verify::anchor::release::{
        RecordedImage, ReleaseRecord, ReleaseRecordError, RepositoryNameHashes, hash_image_leaf,
    };
    #[doc(hidden)]
    pub use quorate_verify::anchor::release::{
        RecordedImage as Image, ReleaseRecord as Release, ReleaseRecordError as RecordError,
        RepositoryNameHashes as Names, hash_image_leaf as part_of,
    };
}

/// Builders' signatures that a smart contract can verify: ECDSA P-256 over a DSSE message of fixed length.
pub mod vote {
    pub use quorate_verify::anchor::vote::{
        contract_vote_message, encode_contract_signature, verify_contract_vote,
    };
    #[doc(hidden)]
    pub use quorate_verify::anchor::vote::{
        contract_vote_message as message, encode_contract_signature as written, verify_contract_vote as read,
    };
}

/// The contract that counts votes. It is not audited.
#[cfg(feature = "anchor-evm")]
pub mod contract {
    pub use quorate_verify::anchor::contract::{
        ContractCreation, EthereumBlock, ProvenContractState, encode_creation_code, encode_operator_call,
        encode_release_call, hash_operator_name, plan_contract_creation, release_storage_slot,
        verify_state_proof,
    };
}
