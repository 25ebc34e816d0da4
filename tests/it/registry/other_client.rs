//! Reads images and votes with another registry client, the crate `oci-client`.

use oci_client::client::{ClientConfig, ClientProtocol};
use oci_client::secrets::RegistryAuth;
use oci_client::{Client, Reference};
use quorate_bed::RegistryOptions;
use quorate_support::{AMD64, ProgramOutput, TestEnv, clean_command, quorate_program};

const IS_CHILD: &str = "OTHER_CLIENT_TEST_IS_CHILD";

/// The client uses the proxy variables of its process, and panics without a certificate authority, even for plain HTTP. So the
/// test starts itself again, with its own variables.
#[test]
fn another_client_reads_the_index_and_finds_the_votes() {
    if std::env::var_os(IS_CHILD).is_some() {
        return read_index_and_votes();
    }

    let authority = tempfile::NamedTempFile::new().unwrap();
    let generated = rcgen::generate_simple_self_signed(["unused.test".to_owned()]).unwrap();
    std::fs::write(authority.path(), generated.cert.pem()).unwrap();

    let mut child = clean_command(std::env::current_exe().unwrap());
    child.arg("another_client_reads_the_index_and_finds_the_votes").env(IS_CHILD, "true");
    child.env("SSL_CERT_FILE", authority.path()).env("QUORATE_BED_PROGRAM", quorate_program());
    let output = ProgramOutput::from_command(&mut child).exits(0).stdout;
    assert!(output.contains("ok. 1 passed"), "{output}");
}

fn read_index_and_votes() {
    quorate::init().unwrap();
    for referrers in [true, false] {
        let env = TestEnv::new(RegistryOptions { referrers, ..Default::default() });
        let release = env.assemble_candidate("git-1", "hello");
        env.attest(&release, "github", AMD64.1, &[]).exits(0);
        env.attest(&release, "garnix", AMD64.1, &[]).exits(0);
        let config = ClientConfig { protocol: ClientProtocol::Http, ..Default::default() };
        let client = Client::try_from(config).unwrap();
        let runtime = tokio::runtime::Runtime::new().unwrap();
        let index: Reference = release.reference.parse().unwrap();
        let (bytes, digest) = runtime
            .block_on(client.pull_manifest_raw(
                &index,
                &RegistryAuth::Anonymous,
                &["application/vnd.oci.image.index.v1+json"],
            ))
            .unwrap();
        assert_eq!(digest, release.digest);
        let index: serde_json::Value = serde_json::from_slice(&bytes).unwrap();
        assert_eq!(index["manifests"].as_array().unwrap().len(), 2);

        let image = &release.images[0].manifest_digest;
        let subject: Reference = format!("{}@{image}", env.repository()).parse().unwrap();
        let bundle = "application/vnd.dev.sigstore.bundle.v0.3+json";
        let found = runtime.block_on(client.pull_referrers(&subject, Some(bundle))).unwrap();
        assert_eq!(found.manifests.len(), 2, "referrers API: {referrers}");
        for entry in &found.manifests {
            assert_eq!(entry.artifact_type.as_deref(), Some(bundle));
            let annotations = entry.annotations.as_ref().unwrap();
            assert_eq!(
                annotations["dev.sigstore.bundle.predicateType"],
                "https://quorate.dev/predicates/build/v1"
            );
        }
    }
}
