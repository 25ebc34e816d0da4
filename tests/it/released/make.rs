//! Makes what a release stores, with the program of the commit that this stands in.

use std::fmt::Write as _;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::thread::sleep;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use quorate_bed::image::{Image, minimal_elf};
use quorate_bed::issuer::github_job;
use quorate_bed::{
    Fault, FaultAction, Fulcio, Issuer, Log, RekorV1, Tsa, Tuf, Witness, client, keyless_root, trusted_root,
};
use quorate_support::webhook_client::{pod, trusting};
use quorate_support::webhook_process::WebhookProcess;
use quorate_support::{COMMIT, GITHUB, MAIN, SOURCE};
use serde_json::{Value, json};

use super::place::{Place, copy};
use super::{answers, rebuild};

const APP: &str = "registry.example/acme/app";
const TOOL: &str = "registry.example/acme/tool";
const WEB: &str = "registry.example/acme/web";
/// By this name an API server knows the webhook.
const HOOK: &str = "quorate.quorate.svc";
/// The releases of the web: git ref and sequence.
const RELEASES: [(&str, u64); 5] = [
    ("refs/tags/v1.4.0", 100),
    ("refs/tags/v1.5.0", 200),
    ("refs/tags/v1.4.1", 300),
    ("refs/tags/v1.4.2", 150),
    (MAIN, 400),
];
/// What is kept of the folder in which the release was at work.
const KEPT: [&str; 29] = [
    "trusted_root.json",
    "tuf_root.json",
    "garnix.key",
    "garnix.key.pub",
    "basement.key",
    "basement.key.pub",
    "gate.key",
    "gate.key.pub",
    "descriptors",
    "digests",
    "metadata.json",
    "bundles",
    "pack.json",
    "page.html",
    "journal.jsonl",
    "releases.key",
    "releases.tlog",
    "anchored.toml",
    "contract.toml",
    "log",
    "log_root.json",
    "monitor.json",
    "monitor-searched.json",
    "searched_root.json",
    "monitor-partial.json",
    "partial_root.json",
    "signed.json",
    "node",
    "webhook",
];

/// What every builder says of its build, and the services that witness it, as options.
struct Options {
    about: String,
    /// A log without times, and a timestamp authority.
    newer: String,
    /// A log with times.
    older: String,
    /// For a job instead of a key.
    certified: String,
}

/// Puts new data in the place of what the folder has, but for what people write themselves.
pub(crate) fn all(release: &Path) {
    for name in KEPT.iter().chain(&["acme", "answers"]) {
        let path = release.join(name);
        let _ = if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) };
    }
    let (log, older, tsa, issuer) = (Log::start(), RekorV1::start(), Tsa::start(), Issuer::start(GITHUB));
    let fulcio = Fulcio::start(&[&issuer]);
    let newer = format!("--rekor-url {} --tsa-url {}", log.url(), tsa.url());
    let options = Options {
        about: format!("--commit {COMMIT} --source-uri {SOURCE} --ref {MAIN} --target app --no-infer"),
        older: format!("--rekor-url {} --rekor-version 1", older.url()),
        certified: format!("{newer} --identity-token job.token --fulcio-url {}", fulcio.url()),
        newer,
    };
    let root = keyless_root(&[&log], &[&older], &[&tsa], &[&fulcio]);
    let place = Place::open(release, true);
    fs::write(place.path("tuf_root.json"), Tuf::start(&root).first_root()).unwrap();
    fs::write(place.path("trusted_root.json"), serde_json::to_string_pretty(&root).unwrap() + "\n").unwrap();
    let job = github_job("acme/app", "build.yml", MAIN, COMMIT);
    fs::write(place.path("job.token"), issuer.token(&job)).unwrap();
    for key in ["garnix", "basement", "gate"] {
        run(&place, &format!("key generate {key}.key"));
    }
    encrypt(&place.path("basement.key"));

    app(&place, &options);
    place.save("acme/app", &release.join("acme/app"));
    for name in KEPT.iter().filter(|name| place.path(name).exists()) {
        copy(&place.path(name), &release.join(name));
    }
    let place = Place::open(release, false);
    tool(&place, &options);
    place.save("acme/tool", &release.join("acme/tool"));
    copy(&place.path("journal.jsonl"), &release.join("journal.jsonl"));
    let place = Place::open(release, true);
    fs::write(place.path("log_root.json"), trusted_root(&[&log], &[&tsa]).to_string()).unwrap();
    web(&place, &options, &log);
    search_log(&place, &options, &tsa);
    read_part_of_log(&place, &options, &tsa);
    place.save("acme/web", &release.join("acme/web"));
    for name in KEPT.iter().filter(|name| place.path(name).exists()) {
        copy(&place.path(name), &release.join(name));
    }
    rebuild::make_files(release, &options.newer);

    fs::create_dir(release.join("answers")).unwrap();
    answers::each(release, |name, answer| answers::write(release, name, &answer));
}

fn run(place: &Place, words: &str) {
    place.run(words).exits(0);
}

/// Two platforms, votes of every kind, a record, a pack; a second release that a builder disputes.
fn app(place: &Place, options: &Options) {
    let Options { about, newer, older, certified } = options;
    let (first, second) =
        (format!("{about} --sequence 1763700000"), format!("{about} --sequence 1763800000"));
    let garnix = format!("--builder garnix --key garnix.key {newer}");
    let more = "--built-at 2026-01-01T00:00:00Z --flake-lock plan.json --closure-manifest plan.json \
                --substituters https://cache.example --invocation https://ci.example/1";
    fs::create_dir(place.path("bundles")).unwrap();
    for (architecture, system) in [("amd64", "x86_64-linux"), ("arm64", "aarch64-linux")] {
        let (built, other) = (build(place, architecture, "hello"), build(place, architecture, "other"));
        let to = format!("{APP}:git-1 --suffix arch --descriptor descriptors --digests-dir digests");
        run(place, &format!("push {built} {to}"));
        run(place, &format!("push {other} {APP}:git-2 --suffix arch"));
        let image = format!("{APP}:git-1-{architecture} {first} --system {system} --result {built}");
        let out = |builder: &str| format!("--bundle-out bundles/{builder}-{architecture}.json");
        run(place, &format!("attest {image} --builder github {certified} {}", out("github")));
        run(place, &format!("attest {image} {garnix} {more} {}", out("garnix")));
        run(place, &format!("attest {image} --builder basement --key basement.key {older}"));
        let image = format!("{APP}:git-2-{architecture} {second} --system {system} --result {other}");
        run(place, &format!("attest {image} {garnix}"));
    }
    run(place, &format!("assemble {APP}:git-1 --descriptor descriptors --metadata-file metadata.json"));
    run(place, &format!("assemble {APP}:git-2 --from-tags {APP}:git-2 --arch amd64,arm64"));
    run(place, &format!("promote {APP}:git-1 --tag v1.0.0,stable --record --key gate.key {newer}"));
    run(place, &format!("pack {APP}:v1.0.0 --out pack.json --attach"));
    fs::write(place.path("empty.html"), format!("{}null</script>\n", answers::PAGE_TAG)).unwrap();
    run(
        place,
        &format!("pack {APP}:v1.0.0 --page empty.html --out page.html --current-url https://acme.example/"),
    );
    let image = format!("{APP}:git-2-amd64 {second} --system x86_64-linux --result amd64-hello.tar");
    let basement = format!("--builder basement --key basement.key {newer}");
    run(place, &format!("attest {image} {basement} --record-dissent"));
}

/// One platform, evidence in tags, and a promotion that was cut short.
fn tool(place: &Place, Options { about, newer, .. }: &Options) {
    for (release, sequence) in [("git-1", 1_763_700_000), ("git-2", 1_763_800_000)] {
        let built = build(place, "amd64", release);
        run(place, &format!("push {built} {TOOL}:{release}"));
        let image = format!("{TOOL}:{release} {about} --sequence {sequence}");
        for builder in ["garnix", "basement"] {
            let signed = format!("--builder {builder} --key {builder}.key {newer}");
            run(place, &format!("attest {image} --system x86_64-linux --result {built} {signed}"));
        }
    }
    run(place, &format!("promote {TOOL}:git-1 --tag stable-a,stable-b"));
    cut_short(place, &format!("promote {TOOL}:git-2 --tag stable-a,stable-b --journal journal.jsonl"));
}

/// Releases with versions, whose votes a contract could count; the first two are promoted, and in a release log.
/// What a cluster and a node keep of one, and what the monitor keeps.
fn web(place: &Place, Options { newer, .. }: &Options, log: &Log) {
    let policy = fs::read_to_string(place.path("quorate.toml")).unwrap();
    let contract = place.run("anchor contract --of 1 -o json").exits(0).json();
    let contract = format!(
        "\n[[anchor]]\nkind = \"contract\"\naddress = {}\nchain = 1\nquorum = 1\n\
         rpc = [\"http://registry.example/chain\"]\nmax_age = \"1h\"\nimages = [{WEB:?}]\n",
        contract["address"]
    );
    fs::write(place.path("contract.toml"), format!("{policy}{contract}")).unwrap();
    let monitor = |more: &str| {
        let log = format!("--log-url {}={}/api/v2", log.origin(), log.url());
        let usual = "monitor --state monitor.json --trusted-root log_root.json --settle 1ms";
        run(place, &format!("{usual} {log} {more}"));
    };
    for (number, (git_ref, sequence)) in (1..).zip(RELEASES) {
        let version = git_ref.rsplit(['/', 'v']).next().unwrap();
        let (built, image) = (build(place, "amd64", version), format!("{WEB}:git-{number}"));
        run(place, &format!("push {built} {image}"));
        let signed = place.run(&format!(
            "attest {image} --policy contract.toml --commit {sequence:0>40} --sequence {sequence} \
             --source-uri {SOURCE} --ref {git_ref} --no-infer --system x86_64-linux --result {built} \
             --builder garnix --key garnix.key {newer} -o json"
        ));
        fs::write(place.path("signed.json"), signed.exits(0).stdout).unwrap();
        match number {
            2 => monitor("--first"),
            3 => monitor(""),
            _ => {}
        }
    }
    run(place, &format!("promote {WEB}:git-1"));
    run(place, &format!("promote {WEB}:git-2"));
    let tile = format!("tile/entries/000.p/{}", log.size());
    save_log(&format!("{}/api/v2", log.url()), &["checkpoint", &tile], &place.path("log"));
    release_log(place, &policy);

    let image = format!("{WEB}:1.5.0");
    let digest = place.run(&format!("resolve {image} -o json")).exits(0).json();
    let digest = digest["image"]["digest"].as_str().unwrap();
    run(place, &format!("node verify {image}@{digest} --cluster cluster.toml --keep node"));
    run(place, "webhook certificate hook");
    let mut serve = place.command(
        "webhook serve --cluster cluster.toml --certificate hook/tls.crt --certificate-key hook/tls.key \
         --listen 127.0.0.1:0 --status 127.0.0.1:0 --keep webhook/heard",
    );
    let serving = WebhookProcess::of(&mut serve);
    let client = trusting(&place.path("hook/ca.crt")).resolve(HOOK, serving.reviews).build().unwrap();
    let request = json!({
        "uid": "1", "operation": "CREATE", "namespace": "shop", "object": pod(&format!("{image}@{digest}")),
        "kind": { "group": "", "version": "v1", "kind": "Pod" },
    });
    let review =
        json!({ "apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": request })
            .to_string();
    let url = format!("https://{HOOK}:{}/validate", serving.reviews.port());
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
    let answer = runtime.block_on(async { client.post(url).body(review).send().await.unwrap().text().await });
    let answer: Value = serde_json::from_str(&answer.unwrap()).unwrap();
    assert_eq!(answer["response"]["allowed"], true, "{answer}");
    for folder in ["node", "webhook"] {
        let _ = fs::remove_file(place.path(folder).join("heard/.lock"));
    }
}

/// Logs a vote that is attached to no image, as the thief of a key would.
fn log_stray_vote(place: &Place, Options { about, .. }: &Options, services: &str) {
    run(
        place,
        &format!(
            "attest {WEB}:git-2 {about} --sequence 1 --result amd64-1.5.0.tar --builder garnix --key garnix.key \
             --no-attach --bundle-out stray.json {services}"
        ),
    );
}

/// The state of `monitor` after it has searched a Rekor v1, and found a vote.
fn search_log(place: &Place, options: &Options, tsa: &Tsa) {
    let log = RekorV1::start();
    fs::write(place.path("searched_root.json"), keyless_root(&[], &[&log], &[tsa], &[]).to_string()).unwrap();
    let (root, url) = ("--trusted-root searched_root.json", log.url());
    let monitor = format!(
        "monitor --state monitor-searched.json --policy policies/rebuild.toml {root} --settle 1ms --log-url {}={url}",
        log.name()
    );
    run(place, &format!("{monitor} --first"));
    log.add_others(20_001);
    log_stray_vote(place, options, &format!("{root} --rekor-url {url} --rekor-version 1"));
    place.run(&monitor).exits(1);
    save_log(&url, &["api/v1/log"], &place.path("log/searched"));
}

/// The state of `monitor` after it has read all tiles of a Rekor v2 except the last, which contains a vote.
fn read_part_of_log(place: &Place, options: &Options, tsa: &Tsa) {
    const LAST_TILE: &str = "tile/entries/256.p/1";
    let log = Log::start();
    fs::write(place.path("partial_root.json"), trusted_root(&[&log], &[tsa]).to_string()).unwrap();
    let (root, url) = ("--trusted-root partial_root.json", format!("{}/api/v2", log.url()));
    let monitor = format!("monitor --state monitor-partial.json {root} --log-url {}={url}", log.origin());
    run(place, &format!("{monitor} --first"));
    while log.size() < 256 * 256 {
        log.add(&format!("{{\"number\":{}}}", log.size()));
    }
    log_stray_vote(place, options, &format!("{root} --rekor-url {} --tsa-url {}", log.url(), tsa.url()));
    save_log(&url, &["checkpoint", LAST_TILE], &place.path("log/partial"));
    log.fault(Fault::status(403).path("tile/entries/256"));
    place.run(&monitor).exits(3);
}

/// Copies files from below the URL of a log.
fn save_log(url: &str, files: &[&str], folder: &Path) {
    for file in files {
        let url = format!("{url}/{file}");
        let (host, path) = url.trim_start_matches("http://").split_once('/').unwrap();
        let found = client::get(host, &format!("/{path}"), None).unwrap();
        assert_eq!(found.status, 200, "{file}");
        let to = folder.join(file);
        fs::create_dir_all(to.parent().unwrap()).unwrap();
        fs::write(to, found.body).unwrap();
    }
}

/// A release log that one witness saw, with the releases that have tags.
fn release_log(place: &Place, policy: &str) {
    let mut file = place.run(&format!("anchor key {WEB} releases.key")).exits(0).stdout;
    let witness = Witness::start("witness.test");
    // For ten minutes, tags may still follow a release that it saw.
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs();
    witness.set_time(Some(now - 3_600));
    witness.know(file.trim_start_matches("log ").trim());
    writeln!(file, "witness one {} {}\nquorum one", witness.key(), witness.url()).unwrap();
    fs::write(place.path("releases.tlog"), file).unwrap();
    let anchor = format!("\n[[anchor]]\nlog = \"releases.tlog\"\nmax_age = \"5200w\"\nimages = [{WEB:?}]\n");
    fs::write(place.path("anchored.toml"), format!("{policy}{anchor}")).unwrap();
    run(place, &format!("anchor submit {WEB}:1.4.0 {WEB}:1.5.0 --key releases.key --policy anchored.toml"));
}

/// Ends a promotion when one tag is written, and the write of the other hangs.
fn cut_short(place: &Place, words: &str) {
    place.registry.clear_log();
    place.registry.fault(Fault::new(FaultAction::Hang).method("PUT").path("manifests/stable-b"));
    let mut child = place.command(words).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    let asked = |tag: &str| place.registry.writes().into_iter().find(|request| request.path.ends_with(tag));
    while asked("stable-b").is_none() || asked("stable-a").and_then(|request| request.status).is_none() {
        assert!(child.try_wait().unwrap().is_none(), "it ended by itself");
        sleep(Duration::from_millis(5));
    }
    child.kill().unwrap();
    child.wait().unwrap();
    place.registry.clear_faults();
}

/// The image of one platform, as dockerTools leaves it.
pub(crate) fn build(place: &Place, architecture: &str, message: &str) -> String {
    let program = minimal_elf(architecture);
    let files = [("app", program.as_slice(), 0o755), ("message", message.as_bytes(), 0o644)];
    let name = format!("{architecture}-{message}.tar");
    let image = Image::build("linux", architecture, None, &files);
    fs::write(place.path(&name), image.docker_archive()).unwrap();
    name
}

/// As `docs/attest.md` says.
fn encrypt(key: &Path) {
    let plain = key.with_extension("plain");
    fs::rename(key, &plain).unwrap();
    let mut openssl = Command::new("openssl");
    openssl
        .args(["pkcs8", "-topk8", "-passout", "pass:correct horse", "-in"])
        .arg(&plain)
        .arg("-out")
        .arg(key);
    assert!(openssl.status().unwrap().success());
    fs::set_permissions(key, fs::Permissions::from_mode(0o600)).unwrap();
}
