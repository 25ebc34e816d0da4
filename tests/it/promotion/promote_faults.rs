//! Promotions with faults on the embedded registry. See [`quorate_support::promote_faults`].

use quorate_support::promote_faults::{self, start_embedded_registry};

#[test]
#[ignore = "slow: `cargo test --test it -- --ignored slow_`"]
fn slow_every_request_fails_in_every_way() {
    promote_faults::every_request_fails_in_every_way(&start_embedded_registry);
}

#[test]
#[ignore = "slow: `cargo test --test it -- --ignored slow_`"]
fn slow_requests_fail_in_pairs() {
    promote_faults::requests_fail_in_pairs(&start_embedded_registry);
}

#[test]
#[ignore = "slow: `cargo test --test it -- --ignored slow_`"]
fn slow_promotions_at_the_same_moment_end_on_the_newest() {
    promote_faults::promotions_at_the_same_moment_end_on_the_newest(&start_embedded_registry);
}

#[test]
#[ignore = "slow: `cargo test --test it -- --ignored slow_`"]
fn slow_the_process_is_killed_at_every_request() {
    promote_faults::the_process_is_killed_at_every_request(&start_embedded_registry);
}
