//! A public name that redirects each read to a regional registry, as registry.k8s.io does.

use quorate::edge::registry::Referrers;
use quorate_bed::{CannedResponse, Fault, FaultAction, Registry, RegistryOptions};
use quorate_support::TestEnv;
use quorate_types::oci::Repository;

use super::support::anonymous_client;

fn redirect(path: &str, host: &str) -> Fault {
    let response =
        CannedResponse::status(307).header("Location", &format!("http://{host}/v2/acme/app{path}"));
    Fault::new(FaultAction::Status(response)).path(path)
}

#[tokio::test(flavor = "multi_thread")]
async fn manifests_and_lists_are_read_from_another_host() {
    let regional = TestEnv::start();
    let release = regional.assemble_candidate("git-1", "hello");
    let public = Registry::start(RegistryOptions::default());
    for path in
        ["/manifests/git-1", "/manifests/absent", "/tags/list", &format!("/referrers/{}", release.digest)]
    {
        public.add_fault(redirect(path, &regional.host()));
    }

    let client = anonymous_client();
    let repository: Repository = format!("{}/app", public.host()).parse().unwrap();
    let [present, absent] = ["git-1", "absent"].map(|tag| repository.at_tag(tag.parse().unwrap()));
    let digest = client.fetch_manifest(&present).await.unwrap().unwrap().digest;

    assert_eq!(digest.to_string(), release.digest);
    assert!(client.has_manifest(&present).await.unwrap());
    assert!(client.fetch_manifest(&absent).await.unwrap().is_none());
    assert!(client.list_tags(&repository).await.unwrap().unwrap().contains(&"git-1".parse().unwrap()));
    assert_eq!(client.fetch_referrers(&repository, digest).await.unwrap(), Referrers::Listed(Vec::new()));
}
