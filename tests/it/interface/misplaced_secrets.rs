//! No output repeats a secret, whichever option it lands in.

use std::collections::BTreeSet;
use std::fs;

use data_encoding::BASE64;
use quorate_bed::{ClosedPort, Fault};
use quorate_support::{COMMIT, NAR_HASH, ProgramOutput, TestEnv, build_image};

use super::help_pages::{all_commands, complete_help};

const TOKEN: &str = "canary-of-a-login";

/// What each command needs to get past its parser. `IMAGE` is approved, and `ABSENT` does not exist.
const USUAL_ARGUMENTS: [(&str, &str); 35] = [
    ("anchor key", "REPOSITORY log.key"),
    ("anchor proof", "IMAGE"),
    ("anchor renew", "--key=github.key"),
    ("anchor submit", "IMAGE --key=github.key"),
    ("assemble", "REPOSITORY:git-2 IMAGE-amd64"),
    (
        "attest",
        "IMAGE-amd64 --builder=basement --key=basement.key --result=app.tar --commit=COMMIT --sequence=1",
    ),
    ("compare", "app.tar app.tar"),
    ("completions", "bash"),
    ("init", "--offline"),
    ("inspect", "IMAGE"),
    ("key generate", "new.key"),
    ("key public", "github.key"),
    ("monitor", "--state=monitor.json"),
    ("nar-hash", "app.tar"),
    ("node check", "absent.toml --settings=."),
    ("node verify", "ABSENT --settings=. --keep=kept --log=absent.socket"),
    ("pack", "IMAGE"),
    ("policy add-builder", "spare --operator=Spare --public-key=github.key.pub"),
    ("policy add-platform", "riscv64 --dry-run"),
    ("policy new", "REPOSITORY --public-key=github.key.pub"),
    ("policy replace-key", "garnix --public-key=github.key.pub --dry-run"),
    ("policy revoke", "garnix --stolen-since=always --dry-run"),
    ("policy withdraw", "IMAGE --dry-run"),
    ("predicate", "--commit=COMMIT --sequence=1 --nar-hash=NAR_HASH --platform=amd64"),
    ("promote", "IMAGE"),
    ("publish", "REPOSITORY --to=REPOSITORY-public --source=."),
    ("push", "app.tar REPOSITORY:git-2-amd64"),
    ("rebuild", "ABSENT --builder=basement --key=basement.key --source=. --state=rebuilds"),
    ("resolve", "IMAGE"),
    ("status", "REPOSITORY"),
    ("verify", "IMAGE"),
    ("webhook certificate", "certificates"),
    ("webhook check", ""),
    ("webhook manifests", "--image=IMAGE --policy=quorate.toml"),
    (
        "webhook serve",
        "--certificate=absent --certificate-key=absent --listen=127.0.0.1:0 --status=127.0.0.1:0",
    ),
];

/// A place for a value on the command line.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Place {
    Option(String),
    Variable(String),
    /// The position among the arguments that are no options.
    Argument(usize),
}

/// A value with a secret.
struct Canary {
    /// More than one if the shell has split the value.
    words: Vec<String>,
    /// No output may have this part of the secret.
    part: String,
    is_key: bool,
}

struct Job {
    env: TestEnv,
    /// It keeps a command from reaching a public service.
    proxy: ClosedPort,
}

impl Job {
    fn start() -> Self {
        let env = TestEnv::start().with_one_platform().with_quorum(1);
        env.candidate_with_one_vote("refs/tags/v1.0.0", "1");
        env.write("app.tar", build_image("amd64", "git-1").docker_archive());
        Self { env, proxy: ClosedPort::reserve() }
    }

    fn list_canaries(&self) -> Vec<Canary> {
        let pem = fs::read_to_string(self.env.path("garnix.key")).unwrap();
        let encoded = BASE64.encode(pem.as_bytes());
        let lines = encoded.as_bytes().chunks(76).map(|line| String::from_utf8_lossy(line).into_owned());
        let body: String = pem.lines().filter(|line| !line.starts_with('-')).collect();
        let key = |words, part: &str| Canary { words, part: part.to_lowercase(), is_key: true };
        let login = |word| Canary { words: vec![word], part: TOKEN.to_owned(), is_key: false };

        let repository = self.env.repository();
        vec![
            // A message that shortens the value loses the `@` after such a token.
            login(format!("http://ci:{}@{repository}", TOKEN.repeat(13))),
            login(format!("http://{TOKEN}@{repository}")),
            login(format!("ci:{TOKEN}@{repository}:git-1")),
            login(format!("pkcs11:token=builder?pin-value={TOKEN}")),
            key(vec![pem.clone()], &body[48..64]),
            key(pem.split_whitespace().map(str::to_owned).collect(), &body[48..64]),
            key(vec![encoded.clone()], &encoded[120..136]),
            key(lines.collect(), &encoded[120..136]),
            key(vec![body.clone()], &body[48..64]),
            key(vec![format!("../{encoded}")], &encoded[120..136]),
            key(vec![format!("keys/{body}")], &body[48..64]),
        ]
    }

    /// Runs a command as a step on GitHub. Its stdout is followed by the step outputs and the summary.
    fn run(&self, arguments: &[&str], variables: &[(&str, &str)]) -> ProgramOutput {
        let files = [("GITHUB_OUTPUT", "outputs"), ("GITHUB_STEP_SUMMARY", "summary")];
        for (_, file) in files {
            self.env.write(file, "");
        }

        let proxy = format!("http://{}", self.proxy.host());
        let settings = [("GITHUB_ACTIONS", "true"), ("QUORATE_VERBOSE", "true"), ("HTTPS_PROXY", &proxy)];
        let mut output = self.env.quorate_with(arguments, &[&files[..], &settings, variables].concat());
        output.stdout.extend(files.map(|(_, file)| fs::read_to_string(self.env.path(file)).unwrap()));
        output
    }

    /// What is wrong with the output of a command that has the canary in this place.
    fn find_leak(&self, command: &str, place: &Place, canary: &Canary) -> Option<String> {
        let mut arguments = self.list_usual_arguments(command);
        let mut variables = Vec::new();
        let value = canary.words.join("\n");
        match place {
            Place::Option(name) => {
                arguments.retain(|word| !word.starts_with(&format!("{name}=")));
                arguments.push(format!("{name}={}", canary.words[0]));
                arguments.extend_from_slice(&canary.words[1..]);
            }
            Place::Variable(name) => variables.push((name.as_str(), value.as_str())),
            Place::Argument(position) => {
                let count = arguments.iter().take_while(|word| !word.starts_with("--")).count();
                arguments.splice(count.min(*position)..count.min(position + 1), canary.words.clone());
            }
        }

        let words: Vec<&str> = command.split(' ').chain(arguments.iter().map(String::as_str)).collect();
        let output = self.run(&words, &variables);

        // A result, such as a line for the policy, has what the user has asked for.
        let result = if output.code == 0 && !canary.is_key { "" } else { &output.stdout };
        let text = format!("{}{result}", output.stderr).to_lowercase();
        let must_refuse = canary.is_key && !matches!(place, Place::Variable(_));
        let is_refused = output.code == 2 && text.contains("contains a private key");
        let leak = text.lines().find(|line| line.contains(&canary.part));
        let fault = leak.or((must_refuse && !is_refused).then_some("the key is not refused"))?;
        Some(format!("{command}, {place:?}: {fault}"))
    }

    fn list_usual_arguments(&self, command: &str) -> Vec<String> {
        let line = USUAL_ARGUMENTS.iter().find(|(name, _)| *name == command).map_or("", |(_, line)| line);
        let line = line
            .replace("IMAGE", "REPOSITORY:git-1")
            .replace("ABSENT", &format!("REPOSITORY@sha256:{}", "0".repeat(64)))
            .replace("REPOSITORY", &self.env.repository())
            .replace("COMMIT", COMMIT)
            .replace("NAR_HASH", NAR_HASH);
        line.split_whitespace().map(str::to_owned).collect()
    }
}

/// Each command with each of its places, from the help.
fn list_places() -> Vec<(String, Place)> {
    let mut places = Vec::new();
    for command in all_commands() {
        // Only the help of the program describes the options that all commands have.
        let name = command.strip_prefix("quorate ").unwrap_or("verify");
        let help = complete_help(&command);
        let mut positions = 0..;
        for line in help.lines() {
            let words: Vec<&str> =
                line.split_whitespace().skip_while(|word| word.len() == 3 && word.ends_with(',')).collect();
            let place = match words[..] {
                [option, value] if option.starts_with("--") && value.starts_with(['<', '[']) => {
                    Place::Option(option.to_owned())
                }
                ["[env:", variable, ..] => Place::Variable(variable.trim_end_matches(['=', ']']).to_owned()),
                [_] if line.starts_with("  <") || line.starts_with("  [") => {
                    Place::Argument(positions.next().unwrap())
                }
                _ => continue,
            };
            places.push((name.to_owned(), place));
        }
    }
    assert!(places.len() > 1000, "{}", places.len());
    places
}

/// Each option and argument gets one canary, in the first command that has it.
#[test]
fn no_option_repeats_a_secret() {
    let job = Job::start();
    let canaries = job.list_canaries();
    let mut seen = BTreeSet::new();
    let mut places = list_places();
    places.retain(|(_, place)| match place {
        Place::Option(name) => seen.insert(name.clone()),
        Place::Variable(_) => false,
        Place::Argument(_) => true,
    });

    let cases = places.iter().zip(canaries.iter().cycle());
    let leaks: Vec<_> =
        cases.filter_map(|((command, place), canary)| job.find_leak(command, place, canary)).collect();
    assert!(leaks.is_empty(), "{}", leaks.join("\n\n"));
}

#[test]
#[ignore = "slow: `cargo test --test it -- --ignored slow_`"]
fn slow_no_option_or_variable_of_any_command_repeats_a_secret() {
    let job = Job::start();
    let canaries = job.list_canaries();

    let (keys, logins): (Vec<_>, Vec<_>) = canaries.iter().partition(|canary| canary.is_key);

    // One rule refuses keys before a command runs, so each place gets one form of a key. A login reaches the command.
    let mut leaks = Vec::new();
    for (number, (command, place)) in list_places().into_iter().enumerate() {
        let one_login = [logins[number % logins.len()]];
        let logins = if matches!(place, Place::Variable(_)) { &one_login[..] } else { &logins };
        for canary in logins.iter().chain([&keys[number % keys.len()]]) {
            leaks.extend(job.find_leak(&command, &place, canary));
        }
    }
    assert!(leaks.is_empty(), "{}", leaks.join("\n\n"));
}

#[test]
fn a_key_in_a_variable_is_only_refused_if_an_option_reads_it() {
    let job = Job::start();
    let key = fs::read_to_string(job.env.path("github.key")).unwrap();
    let image = job.env.reference("git-1");

    for (arguments, variable, is_read) in [
        (&["verify", &image][..], "QUORATE_TRUSTED_ROOT", true),
        (&["verify", &image], "QUORATE_QUORUM", true),
        (&["verify", &image], "QUORATE_CA_FILE", true),
        (&["verify", &image], "QUORATE_VOTES_FROM", true),
        (&["verify", &image, "--trusted-root", "root.json"], "QUORATE_TRUSTED_ROOT", false),
        (&["verify", &image], "QUORATE_KEY", false),
        (&["verify", "--help"], "QUORATE_TRUSTED_ROOT", false),
        (&["key", "public", "env:QUORATE_KEY"], "QUORATE_KEY", false),
    ] {
        let run = job.run(arguments, &[(variable, &key)]).exits(if is_read { 2 } else { 0 });
        assert_eq!(run.stderr.contains(&format!("the variable {variable} contains a private key")), is_read);
        assert!(!(run.stdout + &run.stderr).contains(key.lines().nth(2).unwrap()), "{arguments:?}");
    }
}

#[test]
fn a_key_is_refused_in_json_and_a_file_with_its_name_is_not() {
    let job = Job::start();
    let name = format!("MIGHAgEAMBMG{}", "A".repeat(52));
    let check = || job.env.quorate(&["policy", "check", &name, "-o", "json"]);

    assert_eq!(check().exits(2).json()["error"]["message"], "an argument contains a private key");
    job.env.write(&name, job.env.read_policy());
    check().exits(0);
}

#[test]
fn errors_name_a_missing_file_unless_it_is_for_logins_or_a_signer() {
    let job = Job::start();
    job.env.bed.registry.add_fault(Fault::status(403));
    let image = job.env.reference("git-1");
    let logins = format!(r#"{{"auths":{{"r.example":{{"auth":"{}"}}}}}}"#, TOKEN.repeat(20));
    let (token_key, program) = (format!("pkcs11:pin={TOKEN}"), format!("program:sign-tool --pin {TOKEN}"));
    let rebuild =
        ["rebuild", &image, "--builder=basement", "--key=basement.key", "--source=.", "--build=true"];

    for (arguments, variable, named) in [
        (&["resolve", &image][..], Some("REGISTRY_AUTH_FILE"), "the file in REGISTRY_AUTH_FILE"),
        (&["resolve", &image], Some("DOCKER_CONFIG"), "sent without credentials"),
        (&["audit", "--kubeconfig", TOKEN], None, "the file of `--kubeconfig`"),
        (&[&rebuild[..], &["--pull-login", TOKEN]].concat(), None, "the file of `--pull-login`"),
        (&["key", "public", &token_key], None, "the key `pkcs11:…` is not a file"),
        (&["key", "public", &program], None, "the program `sign-tool …` cannot be started"),
        (&["nar-hash", "absent.tar"], None, "absent.tar"),
    ] {
        let variables = Vec::from_iter(variable.map(|name| (name, logins.as_str())));
        let run = job.run(arguments, &variables).notes(named);
        assert!(run.code != 0 && !(run.stdout + &run.stderr).contains(TOKEN), "{}", run.stderr);
    }
}
