//! The webhook and its jobs log in through a credential helper, without a stored password.

use std::path::Path;
use std::process::Command;
use std::sync::{Arc, Mutex};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use quorate_bed::{Auth, CannedResponse, Exchange, ManualServer, RegistryOptions};
use quorate_support::peers::process::path_with_programs;
use quorate_support::webhook_client::pod_with_image;
use quorate_support::webhook_replica::WebhookReplica;
use quorate_support::{ProgramOutput, TestEnv};
use serde_json::json;

use super::complete_cluster::{Cluster, build_image};

/// The helper only serves hosts of this form. The registry of the test is their proxy.
const ECR_HOST: &str = "123456789012.dkr.ecr.eu-central-1.amazonaws.com";
const PASSWORD: &str = "from-the-cloud";
/// The token that Kubernetes gives the service account.
const POD_TOKEN: &str = "token-of-the-pod";
const ROLE_KEY: &str = "ASIAOFTHEROLE";

/// An imitation of the two calls of AWS that the helper makes.
fn answer_as_aws(request: &Exchange, password: &str) -> CannedResponse {
    let body = String::from_utf8_lossy(&request.body);
    if body.contains("Action=AssumeRoleWithWebIdentity") && body.contains(POD_TOKEN) {
        let credentials = format!(
            "<AccessKeyId>{ROLE_KEY}</AccessKeyId><SecretAccessKey>key</SecretAccessKey><SessionToken>session</SessionToken>\
             <Expiration>2999-01-01T00:00:00Z</Expiration>"
        );
        let result = format!(
            "<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>{credentials}</Credentials>\
             </AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>"
        );
        return CannedResponse::status(200).body("text/xml", result);
    }

    let has_role = request.header("authorization").is_some_and(|signature| signature.contains(ROLE_KEY));
    if !has_role
        || !request.header("x-amz-target").is_some_and(|call| call.ends_with(".GetAuthorizationToken"))
    {
        return CannedResponse::status(403);
    }
    let login = json!({
        "authorizationToken": STANDARD.encode(format!("AWS:{password}")),
        "expiresAt": Timestamp::now().as_second() + 12 * 3_600,
        "proxyEndpoint": format!("https://{ECR_HOST}"),
    });
    CannedResponse::status(200)
        .body("application/x-amz-json-1.1", json!({ "authorizationData": [login] }).to_string())
}

pub(crate) fn log_in_to_ecr(helper: &Path) {
    let auth = Auth::Basic { user: "AWS".to_owned(), password: PASSWORD.to_owned() };
    let env = TestEnv::new(RegistryOptions { auth, ..RegistryOptions::default() });
    let builder_login = json!({ "auths": { env.host(): { "username": "AWS", "password": PASSWORD } } });
    env.write("config.json", builder_login.to_string());
    let release = env.approved_candidate("git-1", "1");

    let image = format!("{ECR_HOST}/acme/app:git-1");
    let rule = format!("{ECR_HOST}/acme/app\"\nnames = [\"{}\"]", env.repository());
    env.write("quorate.toml", env.policy_text(2).replace(&format!("{}\"", env.repository()), &rule));
    env.write("cluster.toml", "version = 1\nmode = \"enforce\"\n");
    env.write("pod.json", pod_with_image(&image).to_string());
    env.write("token", POD_TOKEN);
    env.quorate(&["webhook", "certificate", "hook"]).exits(0);

    let password = Arc::new(Mutex::new("expired"));
    let current = password.clone();
    let aws = ManualServer::start(move |request| {
        let response = answer_as_aws(&request, &current.lock().unwrap());
        request.respond(response);
    });
    let aws_url = format!("http://{}", aws.host());
    let path = path_with_programs(&env.path("bin"), &[helper]);
    let as_pod = |mut command: Command| {
        command
            .env("PATH", &path)
            .env("DOCKER_AUTH_CONFIG", json!({ "credHelpers": { ECR_HOST: "ecr-login" } }).to_string());
        command.envs([
            // EKS sets these for an annotated service account.
            ("AWS_ROLE_ARN", "arn:aws:iam::123456789012:role/quorate"),
            ("AWS_WEB_IDENTITY_TOKEN_FILE", "token"),
            ("AWS_REGION", "eu-central-1"),
            // As in a Pod of the chart, the helper can write no cache.
            ("HOME", "/dev/null"),
            // No request may leave this machine.
            ("AWS_EC2_METADATA_DISABLED", "true"),
            ("AWS_ENDPOINT_URL", &aws_url),
            ("AWS_ENDPOINT_URL_STS", &aws_url),
            ("AWS_ENDPOINT_URL_ECR", &aws_url),
            ("HTTPS_PROXY", &aws_url),
            ("HTTP_PROXY", &format!("http://{}", env.host())),
            ("NO_PROXY", "127.0.0.1"),
        ]);
        command.args(["--plain-http", ECR_HOST]);
        command
    };

    let replica =
        WebhookReplica::start(&env, "hook", &mut as_pod(WebhookReplica::command(&env, "only", "hook")));
    let refusal = replica.validate(&image)["status"].to_string();
    assert!(refusal.contains("registry-denied") && refusal.contains("DOCKER_AUTH_CONFIG"), "{refusal}");
    *password.lock().unwrap() = PASSWORD;
    assert_eq!(replica.pin(&image), Some(release.digest));

    let log = format!("{}={}/api/v2", env.bed.log.origin(), env.bed.log.url());
    let run = |arguments: &[&str]| ProgramOutput::from_command(&mut as_pod(env.command(arguments)));
    run(&["audit", "pod.json"]).exits(0);
    run(&["monitor", "--state", "state.json", "--first", "--log-url", &log]).exits(0);

    env.write("token", "of-another-pod");
    run(&["audit", "pod.json"]).exits(3);
}

/// The Pods of this cluster cannot reach an imitation on loopback, so their helper only prints the login.
pub(crate) fn use_helper_in_pods(cluster: &Cluster) {
    let [running, next] = ["1", "2"].map(|commit| cluster.release(commit, &["github", "garnix"]));
    cluster.run_script("cluster-node up 1; kubectl create namespace shop");
    let install = cluster.prepare_helm_installation();
    cluster.env.write("cluster.toml", "version = 1\nmode = \"enforce\"\n");
    cluster.run_script(&install);
    cluster.assert_runs("web", &running);

    let source = r#"#include <stdio.h>
        #include <stdlib.h>
        int main(void) {
            return !fopen(getenv("SSL_CERT_FILE"), "r") || puts("{\"Username\":\"bot\",\"Secret\":\"secret\"}") < 0;
        }"#;
    cluster.env.write("helper.c", source);
    // The published image of `quorate` has no C library.
    cluster.run_script("cc -static -o helper helper.c");
    let files = [
        ("usr/local/bin/docker-credential-test", &*cluster.env.path("helper")),
        ("etc/ssl/certs/ca-certificates.crt", Path::new(&cluster.authority)),
    ];
    cluster.env.write("helper.tar", build_image("/bin/cp".as_ref(), &[], "", &files).docker_archive());
    cluster.run_script("quorate push helper.tar open.test/system/helper:1 --digest-file helper.digest");

    let old_replicas =
        cluster.kubectl("get pods --namespace=quorate --field-selector=status.phase=Running --output=name");
    // The node has the image of `quorate` already.
    cluster.kubectl("delete secret quorate-registry --namespace=quorate");
    cluster.run_script(&format!(
        "{install} --set audit.enabled=true,credentialHelper.name=test \
         --set 'credentialHelper.registries={{registry.test}}' \
         --set credentialHelper.image=open.test/system/helper@$(cat helper.digest)"
    ));
    let log = cluster.read_last_upgrade_check();
    assert!(log.contains("0 of 1 running image ") && !log.contains("not be compared"), "{log}");

    // An old replica has neither the login nor the helper, and answers until it has ended.
    for replica in old_replicas.lines() {
        cluster.kubectl(&format!("wait --for=delete {replica} --namespace=quorate --timeout=5m"));
    }
    cluster.assert_runs("next", &next);
    cluster.kubectl("create job audit --from=cronjob/quorate-audit --namespace=quorate");
    cluster.kubectl("wait --for=condition=Complete job/audit --namespace=quorate --timeout=5m");
}
