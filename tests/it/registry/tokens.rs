//! Tokens for many repositories, and logins that a registry does not request.

use std::time::Duration;

use quorate_bed::Fault;
use quorate_clients::registry::Access;
use quorate_types::oci::Repository;

use super::support::*;

#[tokio::test]
async fn a_token_covers_a_bounded_number_of_repositories() {
    for (count, digits, expected_scopes) in
        [(16, 4, vec![16]), (17, 4, vec![16; 2]), (1000, 4, vec![16; 63]), (20, 195, vec![10; 2])]
    {
        let bed = start_bearer_registry(Duration::from_mins(50), Duration::ZERO);
        let registry = logged_in_client(&bed);
        let repositories: Vec<Repository> = (0..count)
            .map(|number| format!("{}/acme/{number:0digits$}", bed.host()).parse().unwrap())
            .collect();
        for repository in &repositories {
            registry.announce_access(repository, Access::Pull).unwrap();
        }

        for repository in repositories.iter().step_by(2) {
            assert_eq!(
                registry.fetch_manifest(&repository.at_tag("v1".parse().unwrap())).await.unwrap(),
                None
            );
        }

        let token_requests = bed.requests().into_iter().filter(|request| request.path == "/token");
        let scopes: Vec<usize> =
            token_requests.map(|request| request.query.unwrap().matches("scope=").count()).collect();
        assert_eq!(scopes, expected_scopes, "{count}");
    }
}

#[tokio::test]
async fn a_denial_without_a_challenge_does_not_blame_the_login() {
    let bed = start_registry(true);
    bed.add_fault(Fault::status(403));

    let error = logged_in_client(&bed).fetch_manifest(&tag_reference(&bed, "v1")).await.unwrap_err();

    assert_eq!(error.reason(), "registry-denied");
    assert!(
        error.to_string().ends_with("sent without credentials, because the registry did not request a login")
    );
    assert!(error.hint().contains("`WWW-Authenticate`"));
}
