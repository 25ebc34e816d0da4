//! The real server of Rekor v1, which is the default log.

mod imitation;
mod monitor;
mod project;
mod release;
mod server;

use libtest_mimic::Trial;
use quorate_support::peers::Peers;
use quorate_support::peers::services::SigstoreServices;

use self::project::{PROJECT_PEERS, RekorV1Project};
use self::server::{REKOR_V1_PEERS, RealRekorV1};
use crate::signing::fulcio::KEYLESS_PEERS;

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let [rekor_v1, trillian, redis] = REKOR_V1_PEERS;
    let [_, _, rekor_v2, tsa, cosign] = KEYLESS_PEERS;
    vec![
        peers.trial("rekor_v1::a_key_and_a_workflow_release_together", PROJECT_PEERS, |peers| {
            let [.., cosign] = peers;
            release::run_whole_release(&RekorV1Project::start(peers), cosign);
        }),
        peers.trial("rekor_v1::thefts_are_found_by_reading_and_by_searching", PROJECT_PEERS, |peers| {
            monitor::detect_thefts(&mut RekorV1Project::start(peers));
        }),
        peers.trial(
            "rekor_v1::the_imitation_answers_like_the_server",
            [rekor_v1, trillian, redis, rekor_v2, tsa, cosign],
            |[log @ .., rekor_v2, tsa, cosign]| {
                let services = SigstoreServices::start(rekor_v2, tsa, cosign);
                imitation::compare_answers(RealRekorV1::start(log, &services));
            },
        ),
    ]
}
