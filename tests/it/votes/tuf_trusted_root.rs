//! The trusted root from a TUF repository: requests, the cache, and what is refused.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpListener;
use std::path::PathBuf;
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use quorate_bed::{Bed, Bystander, CannedResponse, Fault, FaultAction, RegistryOptions, RekorV2, Tuf};
use quorate_support::waiting::poll_until;
use quorate_support::{ProgramOutput, Release, TestEnv, describe_cell};

const PAST: &str = "2020-01-01T00:00:00Z";

/// A release that two builders approve, and a TUF repository that publishes the trusted root.
struct TufEnv {
    env: TestEnv,
    tuf: Tuf,
    release: Release,
}

impl TufEnv {
    fn new() -> Self {
        let env = TestEnv::start().with_any_version();
        let release = env.assemble_candidate("git-1", "hello");
        env.attest_all(&release, &["github", "garnix"]);
        let tuf = Tuf::start(&env.bed.trusted_root());
        env.write("tuf-root.json", tuf.first_root());
        Self { env, tuf, release }
    }

    /// Runs quorate with the TUF repository instead of the trusted root in its environment.
    fn run(&self, arguments: &[&str]) -> ProgramOutput {
        self.run_with(
            arguments,
            &[("QUORATE_TUF_URL", &self.tuf.url()), ("QUORATE_TUF_ROOT", "tuf-root.json")],
        )
    }

    fn run_with(&self, arguments: &[&str], environment: &[(&str, &str)]) -> ProgramOutput {
        let mut command = self.env.command(arguments);
        command.env_remove("QUORATE_TRUSTED_ROOT").envs(environment.iter().copied());
        let output = command.stdin(Stdio::null()).output().unwrap();
        ProgramOutput {
            code: output.status.code().unwrap_or(-1),
            stdout: String::from_utf8(output.stdout).unwrap(),
            stderr: String::from_utf8(output.stderr).unwrap(),
        }
    }

    fn verify(&self) -> ProgramOutput {
        self.run(&["verify", &self.release.reference])
    }

    fn verify_offline(&self) -> ProgramOutput {
        self.run(&["verify", &self.release.reference, "--offline"])
    }

    /// The requests to the TUF repository since the last call.
    fn take_requests(&self) -> Vec<String> {
        let asked = self.tuf.requests().into_iter().map(|request| request.path).collect();
        self.tuf.clear_requests();
        asked
    }

    /// A file of the cache.
    fn cache_file(&self, name: &str) -> PathBuf {
        let folders: Vec<_> = fs::read_dir(self.env.path(".cache/quorate/tuf")).unwrap().collect();
        assert_eq!(folders.len(), 1, "one folder for one repository");
        folders[0].as_ref().unwrap().path().join(name)
    }
}

#[test]
fn every_command_uses_the_published_trusted_root() {
    let tuf_env = TufEnv::new();
    let reference = &tuf_env.release.reference;
    tuf_env.run(&["verify", reference]).exits(0);
    tuf_env.run(&["promote", reference, "--tag", "1.0.0"]).exits(0);
    let tree = tuf_env.run(&["inspect", reference]).exits(0);
    assert!(!tree.stderr.contains("not verified"), "{}", tree.stderr);
    let config = &tuf_env.release.images[0].config_digest;
    let attest = [
        "attest",
        reference,
        "--builder",
        "basement",
        "--key",
        "basement.key",
        "--platform",
        "x86_64-linux",
        "--config-digest",
        config,
        "--commit",
        quorate_support::COMMIT,
        "--sequence",
        "1763700000",
        "--nar-hash",
        quorate_support::NAR_HASH,
    ];
    tuf_env.run(&attest).exits(0);

    // With the trusted root of another instance, no vote counts and no tag moves.
    let others = Bed::start(RegistryOptions::default());
    tuf_env.tuf.publish(&others.trusted_root());
    let run = tuf_env.run(&["verify", reference, "-o", "json"]).exits(1);
    assert_eq!(describe_cell(&run.json(), "linux/amd64", "github"), "rejected log-unknown");
    let run = tuf_env.run(&["promote", reference, "--tag", "1.1.0"]).exits(1);
    assert!(run.stderr.contains("votes are missing"), "{}", run.stderr);
    assert_eq!(tuf_env.env.tag_digest("1.1.0"), None);
}

#[test]
fn a_builder_stands_under_the_trust_that_the_policy_names() {
    let tuf_env = TufEnv::new();
    let own = |trust: &str| {
        let policy =
            tuf_env.env.policy_text(2).replace("name = \"garnix\"", "name = \"garnix\"\ntrust = \"own\"");
        tuf_env.env.write("own.toml", format!("{policy}\n[trust.own]\n{trust}\n"));
        tuf_env.run_with(
            &[
                "verify",
                &tuf_env.release.reference,
                "--policy",
                "own.toml",
                "--trusted-root",
                "root.json",
                "-o",
                "json",
            ],
            &[],
        )
    };
    let tuf = format!("tuf = \"{}\"\ntuf_root = \"tuf-root.json\"", tuf_env.tuf.url());
    own(&tuf).exits(0);
    assert_eq!(tuf_env.take_requests().len(), 5);
    own("trusted_root = \"root.json\"").exits(0);
    // The option is only for the other builders.
    let others = Bed::start(RegistryOptions::default());
    tuf_env.tuf.publish(&others.trusted_root());
    let run = own(&tuf).exits(1).json();
    assert_eq!(describe_cell(&run, "linux/amd64", "garnix"), "rejected log-unknown");
    assert_eq!(describe_cell(&run, "linux/amd64", "github"), "counted");
    tuf_env.env.write("none.json", "{}");
    own("trusted_root = \"none.json\"").exits(2).fails_with("the trusted root of the policy cannot be used");
    let bystander = Bystander::start();
    let plain =
        own(&format!("tuf = \"http://{}/\"\ntuf_root = \"tuf-root.json\"", bystander.reserved_host()))
            .exits(2);
    bystander.assert_not_contacted();
    assert!(plain.stderr.contains("is not https"), "{}", plain.stderr);
}

#[test]
fn unchanged_files_are_not_fetched_again() {
    let tuf_env = TufEnv::new();
    tuf_env.verify().exits(0);
    let first = tuf_env.take_requests();
    assert_eq!(first[..4], ["/2.root.json", "/timestamp.json", "/1.snapshot.json", "/1.targets.json"]);
    assert!(first[4].ends_with(".trusted_root.json") && first.len() == 5, "{first:?}");
    tuf_env.verify().exits(0);
    assert_eq!(tuf_env.take_requests(), ["/2.root.json", "/timestamp.json"]);
}

#[test]
fn offline_sends_no_requests() {
    let tuf_env = TufEnv::new();
    let run = tuf_env.verify_offline().exits(3).fails_with("is not cached");
    assert!(run.stderr.contains("hint: run the command once without `--offline`"), "{}", run.stderr);
    assert!(tuf_env.take_requests().is_empty());
    tuf_env.verify().exits(0);
    tuf_env.take_requests();
    tuf_env.verify_offline().exits(0);
    assert!(tuf_env.take_requests().is_empty());
    // The cache belongs to the given root, so with another root it is empty.
    let other = Tuf::start(&tuf_env.env.bed.trusted_root());
    tuf_env.env.write("tuf-root.json", other.first_root());
    tuf_env.verify_offline().exits(3).fails_with("is not cached");
}

#[test]
fn a_cache_that_cannot_be_written_only_stops_offline_runs() {
    let tuf_env = TufEnv::new();
    tuf_env.env.write(".cache", "a file");

    tuf_env.verify().exits(0);
    tuf_env.verify_offline().exits(3).fails_with("/.cache/quorate/tuf").fails_with("with XDG_CACHE_HOME");
}

#[test]
fn offline_uses_the_built_in_root_and_prints_a_note() {
    let tuf_env = TufEnv::new();
    // A proxy that counts all connections to other hosts.
    let proxy = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = format!("http://{}", proxy.local_addr().unwrap());
    let passed = Arc::new(AtomicUsize::new(0));
    let counter = passed.clone();
    std::thread::spawn(move || {
        for stream in proxy.incoming() {
            counter.fetch_add(1, Ordering::SeqCst);
            drop(stream);
        }
    });
    let proxied = [("HTTPS_PROXY", address.as_str()), ("HTTP_PROXY", &address), ("NO_PROXY", "")];
    for instance in [&[][..], &["--trust", "public-good"], &["--trust", "staging"]] {
        let verify = |more: &[&str]| {
            let arguments = [&["verify", &tuf_env.release.reference, "-o", "json"], instance, more].concat();
            tuf_env.run_with(&arguments, &proxied)
        };
        let run = verify(&["--offline"]).exits(1);
        assert_eq!(describe_cell(&run.json(), "linux/amd64", "github"), "rejected log-unknown");
        assert!(run.stderr.contains("warning: the TUF repository is not cached"), "{}", run.stderr);
        assert_eq!(passed.swap(0, Ordering::SeqCst), 0, "a request was sent to another host");
        // Without the option, the repository is asked, and the built-in root does not replace it.
        let run = verify(&[]).exits(3).fails_with("cannot get the trusted root from https://tuf-repo-cdn.");
        assert!(run.json()["verdict"].is_null(), "{}", run.stdout);
        assert_ne!(passed.swap(0, Ordering::SeqCst), 0);
    }
}

#[test]
fn roots_are_followed_where_the_one_before_signs() {
    let tuf_env = TufEnv::new();
    tuf_env.verify().exits(0);
    tuf_env.tuf.rotate_keys();
    tuf_env.tuf.rotate_keys();
    tuf_env.take_requests();
    tuf_env.verify().exits(0);
    assert_eq!(
        tuf_env.take_requests()[..4],
        ["/2.root.json", "/3.root.json", "/4.root.json", "/timestamp.json"]
    );
    // The next run begins with the last root.
    tuf_env.verify().exits(0);
    assert_eq!(tuf_env.take_requests(), ["/4.root.json", "/timestamp.json"]);
    tuf_env.verify_offline().exits(0);

    tuf_env.tuf.rotate_without_old_key();
    tuf_env.verify().exits(3).fails_with("signature threshold not met for role root");
    // The invalid root was not stored.
    tuf_env.verify_offline().exits(0);
}

#[test]
fn expired_metadata_is_refused() {
    for role in ["timestamp", "snapshot", "targets"] {
        let tuf_env = TufEnv::new();
        tuf_env.tuf.set_expiry(role, PAST);
        tuf_env.verify().exits(3).fails_with(&format!("{role} metadata expired"));
        tuf_env.tuf.set_expiry(role, "2049-01-01T00:00:00Z");
        tuf_env.verify().exits(0);
    }
    let tuf_env = TufEnv::new();
    tuf_env.tuf.set_expiry("root", PAST);
    tuf_env.verify().exits(0);
    tuf_env.tuf.rotate_keys();
    tuf_env.verify().exits(3).fails_with("root metadata expired");
}

#[test]
fn cached_metadata_is_valid_until_it_expires() {
    let tuf_env = TufEnv::new();
    // On a busy machine, the metadata can expire before both checks have ended. Then it gets a longer life.
    let mut lives = [3, 10, 30, 100].into_iter();
    loop {
        let life = lives.next().expect("the checks take too long");
        let expiry = jiff::Timestamp::from_second(jiff::Timestamp::now().as_second() + life).unwrap();
        tuf_env.tuf.set_expiry("timestamp", &expiry.to_string());
        let (online, offline) = (tuf_env.verify(), tuf_env.verify_offline());
        if jiff::Timestamp::now() < expiry {
            online.exits(0);
            offline.exits(0);
            break;
        }
    }
    poll_until("the metadata expires", || tuf_env.verify_offline().code != 0);
    tuf_env.verify_offline().exits(3).fails_with("timestamp metadata expired");
    tuf_env.tuf.set_expiry("timestamp", "2049-01-01T00:00:00Z");
    tuf_env.verify().exits(0);
    tuf_env.verify_offline().exits(0);
}

#[test]
fn altered_files_are_refused() {
    let tuf_env = TufEnv::new();
    let honest = tuf_env.tuf.files();
    for name in [".trusted_root.json", ".snapshot.json", ".targets.json", "timestamp.json"] {
        let mut files = honest.clone();
        let (_, bytes) = files.iter_mut().find(|(path, _)| path.ends_with(name)).unwrap();
        // The length is the same, the hash is not, and the JSON is still valid.
        let text = String::from_utf8(bytes.clone()).unwrap();
        let changed =
            text.replacen("2049", "2048", 1).replacen("timestampAuthorities", "timestampAuthoritiez", 1);
        assert_ne!(changed, text, "{name}");
        *bytes = changed.into_bytes();
        tuf_env.tuf.replace_files(files);
        fs::remove_dir_all(tuf_env.env.path(".cache")).unwrap_or_default();
        let says = match name {
            "timestamp.json" => "signature threshold not met for role timestamp",
            _ => "integrity check failed",
        };
        tuf_env.verify().exits(3).fails_with(says);
    }
    tuf_env.tuf.replace_files(honest);
    tuf_env.verify().exits(0);
}

#[test]
fn an_older_state_is_refused_once_a_newer_one_was_seen() {
    let tuf_env = TufEnv::new();
    let old = tuf_env.tuf.files();
    tuf_env.verify().exits(0);
    tuf_env.tuf.publish(&tuf_env.env.bed.trusted_root());
    let new = tuf_env.tuf.files();
    tuf_env.verify().exits(0);
    tuf_env.tuf.replace_files(old);
    tuf_env.verify().exits(3).fails_with("rollback detected");
    tuf_env.tuf.replace_files(new);
    tuf_env.verify().exits(0);
}

/// The answer of S3 for a missing object, if the client may not list objects.
const DENIED: &str = "<Error><Code>AccessDenied</Code><Message>Access Denied</Message></Error>";

fn forbidden_fault(content_type: &'static str, body: &'static str) -> Fault {
    Fault::new(FaultAction::Status(CannedResponse::status(403).body(content_type, body)))
}

/// URLs of logs change. Without an option, the currently published ones are used.
#[test]
fn signing_services_are_published_with_the_trusted_root() {
    let tuf_env = TufEnv::new();
    let since = serde_json::json!({"start": "2020-01-01T00:00:00Z"});
    let service = |url: &str, version| serde_json::json!([{"url": url, "majorApiVersion": version, "validFor": since, "operator": "bed"}]);
    let services = |log: &str| {
        serde_json::json!({
            "mediaType": "application/vnd.dev.sigstore.signingconfig.v0.2+json",
            "rekorTlogUrls": service(log, 2),
            "rekorTlogConfig": {"selector": "ANY"},
            "tsaUrls": service(&tuf_env.env.bed.tsa.url(), 1),
            "tsaConfig": {"selector": "ANY"},
        })
    };
    let attest = |more: &[&str]| {
        let image = &tuf_env.release.images[0];
        let mut arguments = vec!["attest", &tuf_env.release.reference, "--builder", "basement", "--again"];
        arguments.extend(["--key", "basement.key", "--platform", "x86_64-linux", "--sequence", "1763700000"]);
        arguments.extend(["--config-digest", &image.config_digest, "--nar-hash", quorate_support::NAR_HASH]);
        arguments.extend(["--commit", quorate_support::COMMIT]);
        arguments.extend(more);
        let mut command = tuf_env.env.command(&arguments);
        for name in ["QUORATE_TRUSTED_ROOT", "QUORATE_REKOR_URL", "QUORATE_TSA_URL"] {
            command.env_remove(name);
        }
        ProgramOutput::from_command(
            command.env("QUORATE_TUF_URL", tuf_env.tuf.url()).env("QUORATE_TUF_ROOT", "tuf-root.json"),
        )
    };
    // A vote for a private log must not go to a public one.
    attest(&[]).exits(2).fails_with("the signing services for this trusted root are not known");
    tuf_env.tuf.publish_signing_config(&services(&tuf_env.env.bed.log.url()));
    tuf_env.take_requests();
    let before = tuf_env.env.bed.log.size();
    attest(&[]).exits(0);
    assert_eq!(tuf_env.env.bed.log.size(), before + 1);
    assert!(tuf_env.take_requests().last().unwrap().ends_with(".signing_config.v0.2.json"));
    attest(&[]).exits(0);
    assert_eq!(
        tuf_env.take_requests(),
        ["/2.root.json", "/timestamp.json"],
        "unchanged files are not fetched again"
    );
    attest(&["--offline"]).exits(0);
    assert!(tuf_env.take_requests().is_empty());

    // The published log may not be the trusted one. Its entries do not count.
    let stranger = RekorV2::start();
    tuf_env.tuf.publish_signing_config(&services(&stranger.url()));
    attest(&[]).exits(3).fails_with("(log-unknown)");
    // A policy that accepts only a Rekor v2 selects the other list.
    tuf_env
        .env
        .write("v2.toml", tuf_env.env.policy_text(2) + "\n[trust.default]\ntransparency = \"rekor-v2\"\n");
    tuf_env.tuf.publish_target("signing_config_rekor_v2.v0.2.json", &services(&tuf_env.env.bed.log.url()));
    attest(&["--policy", "v2.toml"]).exits(0);
    // A list that was changed is refused, too.
    let mut files = tuf_env.tuf.files();
    for (path, bytes) in &mut files {
        if path.ends_with("signing_config.v0.2.json") {
            *bytes = String::from_utf8(bytes.clone()).unwrap().replace("2020", "2021").into_bytes();
        }
    }
    fs::remove_dir_all(tuf_env.env.path(".cache")).unwrap();
    tuf_env.tuf.replace_files(files);
    attest(&[]).exits(3).fails_with("integrity check failed");
}

#[test]
fn errors_of_the_repository_are_reported() {
    let tuf_env = TufEnv::new();
    tuf_env.verify().exits(0);
    let faults = [
        (Fault::status(500), "answered 500 (service-server-error)"),
        (Fault::new(FaultAction::Reset), "root.json (service-unreachable)"),
        (Fault::new(FaultAction::Html), "failed to parse JSON"),
        (Fault::new(FaultAction::HalfBody).path("timestamp"), "broke off"),
        (
            Fault::new(FaultAction::Replace(vec![b' '; 20_000])).path("timestamp"),
            "larger than 16384 bytes (service-too-large)",
        ),
        (Fault::status(302).path("timestamp"), "answered 302 (service-refused)"),
        (Fault::status(404).path("timestamp"), "timestamp.json not found"),
        // A filter between the client and the repository.
        (Fault::status(403), "answered 403 (service-refused)"),
        (
            forbidden_fault("text/html", "<h1>Blocked</h1>").path("root.json"),
            "answered 403: <h1>Blocked</h1>",
        ),
        (forbidden_fault("application/xml", DENIED).path("timestamp"), "answered 403: <Error>"),
    ];
    for (fault, says) in faults {
        tuf_env.tuf.add_fault(fault);
        // Cached data is not used without `--offline`.
        let run = tuf_env.verify().exits(3).fails_with(says);
        assert!(run.stderr.contains("`--offline` uses the cache"), "{}", run.stderr);
        tuf_env.tuf.clear_faults();
        tuf_env.verify().exits(0);
    }
    // Object stores answer like this if there is no next root.
    tuf_env.tuf.add_fault(forbidden_fault("application/xml", DENIED).path("root.json"));
    tuf_env.verify().exits(0);
    tuf_env.tuf.clear_faults();
    // One lost answer is requested again.
    tuf_env.tuf.add_fault(Fault::new(FaultAction::Reset).times(1));
    tuf_env.verify().exits(0);
}

#[test]
fn an_endless_answer_is_refused() {
    let tuf_env = TufEnv::new();
    let endless = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/", endless.local_addr().unwrap());
    std::thread::spawn(move || {
        for stream in endless.incoming() {
            let mut stream = stream.unwrap();
            let _ = stream.read(&mut [0; 4096]);
            let _ = stream.write_all(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n");
            while stream.write_all(b"400\r\n").and_then(|()| stream.write_all(&[b' '; 0x400])).is_ok()
                && stream.write_all(b"\r\n").is_ok()
            {}
        }
    });
    let environment = [("QUORATE_TUF_URL", url.as_str()), ("QUORATE_TUF_ROOT", "tuf-root.json")];
    let run = tuf_env.run_with(&["verify", &tuf_env.release.reference], &environment).exits(3);
    assert!(run.stderr.contains("larger than 512000 bytes"), "{}", run.stderr);
}

#[test]
fn a_hanging_repository_does_not_outlast_the_timeout() {
    let tuf_env = TufEnv::new();
    tuf_env.tuf.add_fault(Fault::new(FaultAction::Hang));
    tuf_env
        .run(&["verify", &tuf_env.release.reference, "--timeout", "2s"])
        .exits(3)
        .fails_with("the time of the run is over (service-timeout)");
}

#[test]
fn a_cache_that_was_tampered_with_is_refused() {
    let tuf_env = TufEnv::new();
    tuf_env.verify().exits(0);
    let others = Tuf::start(&Bed::start(RegistryOptions::default()).trusted_root());
    let theirs = others.files();
    let target = theirs.iter().find(|(path, _)| path.ends_with("trusted_root.json")).unwrap().1;
    let changes: [&[(&str, &[u8])]; 5] = [
        &[("targets/trusted_root.json", target)],
        &[("timestamp.json", &theirs["timestamp.json"])],
        &[("snapshot.json", b"{}")],
        &[("targets.json", &[])],
        // A complete and valid copy of another repository.
        &[
            ("root.json", &theirs["1.root.json"]),
            ("root_history/1.root.json", &theirs["1.root.json"]),
            ("timestamp.json", &theirs["timestamp.json"]),
            ("snapshot.json", &theirs["1.snapshot.json"]),
            ("targets.json", &theirs["1.targets.json"]),
            ("targets/trusted_root.json", target),
        ],
    ];
    for change in changes {
        for (name, bytes) in change {
            fs::write(tuf_env.cache_file(name), bytes).unwrap();
        }
        let run = tuf_env.verify_offline().exits(3).fails_with("the cached TUF repository is invalid");
        assert!(run.stderr.contains("hint: "), "{}", run.stderr);
        // A new download repairs the cache.
        tuf_env.verify().exits(0);
        tuf_env.verify_offline().exits(0);
    }
    // An incomplete cache is not an empty one.
    for name in ["timestamp.json", "snapshot.json", "targets.json", "targets/trusted_root.json"] {
        fs::remove_file(tuf_env.cache_file(name)).unwrap();
        tuf_env.verify_offline().exits(3).fails_with("the cached TUF repository is invalid");
        tuf_env.verify().exits(0);
        tuf_env.verify_offline().exits(0);
    }
    // A file that is too large is not read.
    fs::File::create(tuf_env.cache_file("targets.json")).unwrap().set_len(1 << 36).unwrap();
    tuf_env.verify_offline().exits(3).fails_with("the cached TUF repository is invalid");
}

#[test]
fn without_a_cache_everything_is_fetched() {
    let tuf_env = TufEnv::new();
    let environment =
        [("QUORATE_TUF_URL", tuf_env.tuf.url()), ("QUORATE_TUF_ROOT", "tuf-root.json".to_owned())];
    let environment: Vec<_> = environment.iter().map(|(name, value)| (*name, value.as_str())).collect();
    for place in ["/proc/nowhere", "relative"] {
        let environment = [&environment[..], &[("XDG_CACHE_HOME", place), ("HOME", "")]].concat();
        tuf_env.run_with(&["verify", &tuf_env.release.reference], &environment).exits(0);
        assert_eq!(tuf_env.take_requests().len(), 5, "{place}");
    }
    assert!(!tuf_env.env.path("relative").exists());
}

#[test]
fn only_one_source_of_trust_is_allowed() {
    let tuf_env = TufEnv::new();
    let verify = |more: &[&str]| {
        tuf_env.run_with(&[&["verify", &tuf_env.release.reference], more].concat(), &[]).exits(2).stderr
    };
    assert!(verify(&["--trust", "staging", "--trusted-root", "root.json"]).contains("cannot be used with"));
    assert!(verify(&["--tuf-url", &tuf_env.tuf.url()]).contains("--tuf-root"));
    assert!(verify(&["--tuf-root", "tuf-root.json"]).contains("--tuf-url"));
    let both =
        ["--tuf-url", &tuf_env.tuf.url(), "--tuf-root", "tuf-root.json", "--trusted-root", "root.json"];
    assert!(verify(&both).contains("cannot be used with"));
    assert!(verify(&["--trust", "github"]).contains("public-good"));
    let bystander = Bystander::start();
    let plain = verify(&[
        "--tuf-url",
        &format!("http://{}/", bystander.reserved_host()),
        "--tuf-root",
        "tuf-root.json",
    ]);
    bystander.assert_not_contacted();
    assert!(plain.contains("is not https") && plain.contains("--plain-http 0.0.0.0"), "{plain}");
    assert!(tuf_env.take_requests().is_empty());

    let absent =
        ["verify", &tuf_env.release.reference, "--tuf-url", &tuf_env.tuf.url(), "--tuf-root", "none.json"];
    tuf_env.run_with(&absent, &[]).exits(2).fails_with("cannot read the TUF root `none.json`");
    assert!(tuf_env.take_requests().is_empty());
    let file = ["verify", &tuf_env.release.reference, "--trusted-root", "root.json", "--offline"];
    tuf_env.run_with(&file, &[]).exits(0);
}

/// For example, an instance may add a log with a new type of key.
#[test]
fn an_unreadable_entry_of_a_trusted_root_is_reported_and_ignored() {
    let tuf_env = TufEnv::new();
    let mut root = tuf_env.env.bed.trusted_root();
    let mut log = root["tlogs"][0].clone();
    (log["baseUrl"], log["publicKey"]["rawBytes"]) = ("https://new.test".into(), "AAAA".into());
    root["tlogs"].as_array_mut().unwrap().push(log);
    tuf_env.tuf.publish(&root);
    let run = tuf_env.verify().exits(0).notes("warning: an entry of the trusted root");
    assert!(
        run.stderr.contains("cannot be read and is ignored: `tlogs[1]` (https://new.test)"),
        "{}",
        run.stderr
    );
}

#[test]
fn the_loader_returns_the_signing_config_with_a_filled_cache() {
    use quorate_clients::registry::{Registry, RegistryClientOptions};
    use quorate_clients::sigstore::trust::{TrustedRootLoader, TrustedRootLocation};

    quorate::init().unwrap();
    let env = TestEnv::start();
    let tuf = Tuf::start(&env.bed.trusted_root());
    tuf.publish_signing_config(&serde_json::json!({}));
    let source = TrustedRootLocation::Tuf { url: tuf.url().parse().unwrap(), root: tuf.first_root() };

    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let registry = Registry::new(RegistryClientOptions::default()).unwrap();
        let loader = TrustedRootLoader::with_client(registry.http(), false)
            .with_cache(&env.path("tuf"), std::time::Duration::MAX);
        for _ in 0..2 {
            let files =
                loader.load_files(&source, true, &quorate_system::messages::NoMessages).await.unwrap();
            assert_eq!(files.signing_config.as_deref(), Some(&b"{}"[..]));
        }
    });
}

/// Writes a policy that names the TUF repository.
fn write_policy_with_tuf(tuf_env: &TufEnv, root_file: &str) {
    let trust = format!("[trust.default]\ntuf = \"{}\"\ntuf_root = \"{root_file}\"", tuf_env.tuf.url());
    tuf_env.env.write("quorate.toml", format!("{}\n{trust}\n", tuf_env.env.policy_text(2)));
}

#[test]
fn a_file_that_is_no_tuf_root_is_refused_without_a_request() {
    const REFUSAL: &str = "must name a `root.json` of that repository";
    let tuf_env = TufEnv::new();
    let image = format!("--image=ghcr.io/acme/quorate@sha256:{}", "a".repeat(64));
    tuf_env.env.write("cluster.toml", "version = 1\nmode = 'warn'\n");
    let manifests = ["webhook", "manifests", &image, "--cluster=cluster.toml"];
    let verify = ["verify", &tuf_env.release.reference];

    for command in [&manifests[..], &verify] {
        let url = tuf_env.tuf.url();
        let run = |file| tuf_env.run_with(command, &[("QUORATE_TUF_URL", &url), ("QUORATE_TUF_ROOT", file)]);
        run("root.json").exits(2).notes(REFUSAL);
        assert!(tuf_env.take_requests().is_empty());
        run("tuf-root.json").exits(0);
    }

    for command in [&["policy", "check"][..], &manifests, &verify] {
        tuf_env.take_requests();
        write_policy_with_tuf(&tuf_env, "root.json");
        tuf_env.run_with(command, &[]).exits(2).notes(REFUSAL);
        assert!(tuf_env.take_requests().is_empty());

        write_policy_with_tuf(&tuf_env, "tuf-root.json");
        tuf_env.run_with(command, &[]).exits(0);
    }
}

#[test]
fn the_hint_for_an_outage_names_the_setting_that_applies() {
    let tuf_env = TufEnv::new();
    tuf_env.tuf.add_fault(Fault::status(404));
    let assert_hint = |advised: &str, other: &str| {
        for run in [tuf_env.verify(), tuf_env.verify_offline()] {
            let stderr = run.exits(3).notes(advised).stderr;
            assert!(!stderr.contains(other), "{stderr}");
        }
    };
    assert_hint("`--trusted-root` uses a file", "`trusted_root`");

    write_policy_with_tuf(&tuf_env, "tuf-root.json");
    assert_hint("in the policy with `trusted_root`", "--trusted-root");

    let advised = format!("{}\n[trust.default]\ntrusted_root = \"root.json\"\n", tuf_env.env.policy_text(2));
    tuf_env.env.write("quorate.toml", advised);
    tuf_env.verify().exits(0);
}
