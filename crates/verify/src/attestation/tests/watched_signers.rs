//! Which certificates in a log `monitor` takes for those of a builder.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::certificate_fixture::{CertificateFixture, GITHUB, SAN, Services};
use super::edits::ENTRY;
use super::samples::payload;
use crate::monitor::BuilderWatchList;
use crate::policy::tests::samples::sample_policy;

#[test]
fn a_job_of_another_project_is_only_skipped_if_it_cannot_vote() {
    let bundle = CertificateFixture::new().signed_bundle(&payload(b"one"), Services::New);
    let entry =
        STANDARD.decode(bundle.pointer(ENTRY).unwrap()["canonicalizedBody"].as_str().unwrap()).unwrap();

    for (sources, claims, is_found) in [
        ("", "source", true),
        ("sources = ['https://github.com/acme/app']", "source", true),
        ("sources = ['https://github.com/acme/other']", "source", false),
        ("sources = ['https://github.com/acme/other']", "workflow", true),
    ] {
        let builder =
            format!("name = 'ci'\noperator = 'ci'\nissuer = '{GITHUB}'\nsan = '{SAN}'\nclaims = '{claims}'");
        let policy = sample_policy(&format!("quorum = 2\n{sources}\n[[builder]]\n{builder}"), "");
        let signature = BuilderWatchList::new(&policy).find_builder_signature(&entry);
        assert_eq!(signature.is_some(), is_found, "{sources}, {claims}");
    }
}
