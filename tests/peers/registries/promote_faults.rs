//! Promotions with faults, on a real registry.

use std::sync::Mutex;

use libtest_mimic::Trial;
use quorate_bed::Registry as Front;
use quorate_support::peers::registries::{RealRegistry, RegistryAccess};
use quorate_support::peers::{Peer, Peers};
use quorate_support::promote_faults;

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    type Scenario = fn(&(dyn Fn(usize) -> (Front, bool) + Sync));
    let scenarios: [(&str, Scenario); 4] = [
        ("every_request_fails_in_every_way", promote_faults::every_request_fails_in_every_way),
        ("requests_fail_in_pairs", promote_faults::requests_fail_in_pairs),
        (
            "promotions_at_the_same_moment_end_on_the_newest",
            promote_faults::promotions_at_the_same_moment_end_on_the_newest,
        ),
        ("the_process_is_killed_at_every_request", promote_faults::the_process_is_killed_at_every_request),
    ];
    let on = |(name, scenario): (&str, Scenario)| {
        let name = format!("{name}_on_docker_registry");
        peers.trial(&name, [Peer::DockerRegistry], move |[program]| {
            let registries = Mutex::new(Vec::new());
            scenario(&|_| {
                let registry = RealRegistry::start_distribution(program, &RegistryAccess::Open);
                let opened = (Front::proxy_to(registry.host()), registry.has_referrers_api);
                // The registries must run until the test ends.
                registries.lock().unwrap().push(registry);
                opened
            });
        })
    };
    scenarios.into_iter().map(on).collect()
}
