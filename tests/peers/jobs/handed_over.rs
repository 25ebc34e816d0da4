//! The artifact of a build leads the job that signs to no other file, and puts nothing into its log (invariant 10).

use std::fs;
use std::path::Path;

use libtest_mimic::Trial;
use quorate_support::peers::{Peer, Peers};
use quorate_support::{ProgramOutput, clean_command};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");
const REFUSAL: &str = "leads to a file outside its artifact";
const BAD_ARCHIVE: &str =
    "error: the archive of the build cannot be unpacked, or has a hard link or a special file\n";

/// Links the programs that unpack a build into the folder `bin`.
const PROGRAMS: &str =
    "mkdir bin; ln -s $(type -P bash basename cat cut find ln mkdir realpath sha256sum tar tr) bin";

/// Commands of a build whose result leads outside. `pack` writes the artifact.
const HOSTILE_BUILDS: [&str; 10] = [
    "ln -s ~/outside/secret result; pack",
    "ln -s ../outside/secret result; pack",
    "touch result; ln -s ~/outside/secret image; pack",
    "touch image; ln -s ~/outside/secret result; pack",
    "touch result; ln -s ~/outside/later image; pack",
    "ln -s ~/outside nix; ln -s nix/secret result; pack",
    "mkdir result; ln -s ~/outside result/.blobs; pack",
    "mkdir result more; ln -s ../more result/blobs; ln -s ~/outside more/sha256; pack",
    "mkdir result; ln -s . result/loop; pack",
    "touch result; pack; mv $KEPT/app.tar ~/outside; ln -s ~/outside/app.tar $KEPT",
];
/// Hard links, special files, entries that would replace another file, and headers that tar repeats in an error.
const HOSTILE_ARCHIVES: [&str; 9] = [
    "touch a; ln a result; pack",
    "mkfifo result; pack",
    "touch result; mkfifo pipe; pack",
    r"touch result; pack --format=pax --pax-option=$'uid:=\n::add-path::planted\n'",
    // `tar --list` skips the hard link as the content of the symbolic link, and `tar --extract` does not.
    "touch result; ln result twin; pack; ln -s result cover; tar -cf ../cover.tar --format=pax --pax-option=size:=512 cover
    { head -c 512 $KEPT/app.tar; head -c 1536 ../cover.tar; tail -c +513 $KEPT/app.tar; } >both; mv both $KEPT/app.tar",
    "touch a; ln a result; pack -P --transform=\"s,^a$,$HOME/outside/secret,RS\"",
    "ln -s ~/outside a; touch b; ln b result; pack --transform='s,^b$,a/secret,RS'",
    "touch a result; pack -P --transform='s,^a$,../outside/secret,'",
    "ln -s ~/outside a; touch b result; pack --transform='s,^b$,a/secret,'",
];
const ACCEPTED_BUILDS: [&str; 6] = [
    "touch a; ln a result; pack --hard-dereference",
    // tar repeats this header in a warning.
    r"touch result; pack --format=pax --pax-option=$'a\n::add-path::planted\nb:=1'",
    "touch result; pack",
    "touch result image; pack",
    "mkdir -p result/blobs/sha256 result/ingest; touch result/index.json; pack",
    "mkdir -p nix/store; touch nix/store/json; ln -s nix/store/json result; ln -s ~/outside nix/store/link; pack",
];

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let second_builders = ["gitea", "gitea-flake", "github", "github-flake"].map(|name| {
        peers.trial(&format!("handed_over::to_a_second_builder_on_{name}"), [Peer::Bash], move |[bash]| {
            take_as_second_builder(bash, name);
        })
    });
    let mut trials = vec![
        peers.trial("handed_over::a_name_with_a_dot_and_hard_links", [Peer::Bash], |[bash]| {
            pack_and_take(bash);
        }),
        peers.trial("handed_over::on_github_and_forgejo", [Peer::Bash], |[bash]| take_with_action(bash)),
        peers.trial("handed_over::a_missing_program_or_hash_is_named", [Peer::Bash], |[bash]| {
            name_missing_parts(bash);
        }),
        peers.trial("handed_over::push_images_limits_a_taken_build", [Peer::Bash], |[bash]| {
            find_store_root(bash);
        }),
        peers.trial("handed_over::on_gitlab", [Peer::Bash], |[bash]| take_with_component(bash)),
        peers.trial("handed_over::gitlab_prints_nothing_of_an_artifact", [Peer::Bash], |[bash]| {
            download_on_gitlab(bash);
        }),
        peers.trial("handed_over::gitlab_starts_no_default_service_beside_the_key", [], |[]| {
            inherit_no_services();
        }),
    ];
    trials.extend(second_builders);
    trials
}

fn take_with_action(bash: &Path) {
    check_artifacts(
        bash,
        r#"export FOLDER=$KEPT PLACE=taken NAME=app
        BUILT=$(bash "$ACTIONS/build/sums.sh" | cut -d= -f2) bash "$ACTIONS/take-build/take.sh"
        echo push; echo attest"#,
    );
}

/// An honest build gets no blame for a fault of the runner or the forge.
fn name_missing_parts(bash: &Path) {
    let take = |change: &str| {
        let job = format!(
            r#"export FOLDER=$KEPT PLACE=taken NAME=app BUILT
            BUILT=$(bash "$ACTIONS/build/sums.sh" | cut -d= -f2)
            {PROGRAMS}; {change}
            PATH=~/bin bash "$ACTIONS/take-build/take.sh""#
        );
        hand_over(bash, "touch result; pack", &job)
    };

    take(":").exits(0);
    for program in ["tar", "find"] {
        take(&format!("rm bin/{program}"))
            .exits(1)
            .notes(&format!("this runner lacks the program `{program}`"));
    }
    take("rm bin/tar; echo 'echo \"tar (busybox) 1.35.0\"' >bin/tar; chmod +x bin/tar")
        .exits(1)
        .notes("only has the tar of BusyBox");
    take("BUILT=' '").exits(1).notes("passed on no hash");
}

/// The job that builds packs an honest result in a form that the next job accepts.
fn pack_and_take(bash: &Path) {
    let job = r#"git init --quiet && git -c user.name=a -c user.email=a@r.example commit --quiet --allow-empty --message a
        export BUILD='mkdir "$RESULT"; cd "$RESULT"; echo layer >a; ln a b; ln -s a c; ln -P c d'
        OUTPUT=.#packages.x86_64-linux.example.com RESULT=result KEEP=$KEPT bash "$ACTIONS/build/build.sh"
        export FOLDER=$KEPT PLACE=taken NAME=example.com
        BUILT=$(bash "$ACTIONS/build/sums.sh" | cut -d= -f2) bash "$ACTIONS/take-build/take.sh"
        cat taken/result/*"#;
    assert_eq!(hand_over(bash, ":", job).exits(0).stdout, "layer\n".repeat(4));
}

/// `rebuild --sign-only` checks where the links of a result lead, so the workflows only check the archive.
fn take_as_second_builder(bash: &Path, name: &str) {
    let workflow = fs::read_to_string(format!("{ROOT}/examples/rebuilder/{name}.yml")).unwrap();
    let read_step = |text: &str| {
        let step = workflow.split("\n      - ").find(|step| step.contains(text)).unwrap();
        let (_, script) = step.split_once("run: ").unwrap();
        script.trim_start_matches('|').split("\n        env:").next().unwrap()
    };
    let job = |check: &str| {
        let unpack = read_step("tar -xf");
        format!(
            "mkdir results; mv $KEPT/app.tar results/builds.tar\n{check}\n{unpack}\necho push; echo attest"
        )
    };
    check_archives(bash, &job(""));

    let build = format!(
        "mkdir builds; touch builds/a; ln builds/a builds/b; GITHUB_OUTPUT=~/output\n{}\nmv results/builds.tar $KEPT/app.tar",
        read_step("tar -cf")
    );
    hand_over(bash, &build, &job("")).exits(0);
    hand_over(bash, &build, &job(&format!("{PROGRAMS}; rm bin/find; PATH=~/bin")))
        .exits(1)
        .notes("find: not found");

    if name.ends_with("-flake") {
        hand_over(bash, &build, &job(read_step("$BUILT"))).exits(1).notes("no hash has arrived");

        let job = job(&format!("BUILT=$(cut -d= -f2 output)\n{}", read_step("$BUILT")));
        hand_over(bash, &build, &job).exits(0);
        hand_over(bash, &format!("{build}; pack --hard-dereference --blocking-factor=1"), &job)
            .exits(1)
            .notes("replaced the artifact");
    }
}

fn find_store_root(bash: &Path) {
    let action = fs::read_to_string(format!("{ROOT}/.github/actions/push-images/action.yml")).unwrap();
    let (_, step) = action.split_once("run: >-\n").unwrap();
    let script = format!("quorate() {{ printf %s \"$QUORATE_STORE_ROOT\"; }}; {}", step.replace('\n', " "));

    for (result, root) in [("/temp/quorate-build/image", "/temp/quorate-build"), ("result", "")] {
        let mut shell = clean_command(bash);
        shell.args(["-ec", &script]).envs([("TAKEN", "/temp/quorate-build"), ("RESULT", result)]);
        assert_eq!(ProgramOutput::from_command(&mut shell).exits(0).stdout, root);
    }
}

fn take_with_component(bash: &Path) {
    let component = read_component();
    let step = component.split("    - |\n").find(|step| step.contains("quorate push \"")).unwrap();
    let (step, _) = step.split_once("\n  artifacts:").unwrap();
    let job =
        format!("builds=$KEPT download=download; quorate() {{ touch quorate-digest; echo $1; }}\n{step}");
    check_artifacts(bash, &job);

    for folder in ["$KEPT", "~/kept"] {
        let build =
            format!("touch result; pack; mv {folder} ~/outside/moved; ln -s ~/outside/moved {folder}");
        assert_eq!(hand_over(bash, &build, &job).exits(1).notes(REFUSAL).stdout, "");
    }
}

/// unzip names each file whose checksum is wrong.
fn download_on_gitlab(bash: &Path) {
    const PACK: &str = "echo content >planted; zip -0q ~/artifact.zip planted";
    const API: &str = r#"git init --quiet; QUORATE_JOB_SYSTEM=system
        curl() { case ${*: -1} in
            */artifacts) cat artifact.zip ;;
            *) echo '[{"id":1,"status":"success","stage":"build","name":"quorate:build: [system]"}]' ;;
        esac >"$download/response"; }"#;

    let component = read_component();
    let step = component.split("    - |\n").find(|step| step.contains("select_build_job")).unwrap();
    let job = format!("{API}\n{step}\nls \"$builds\"");
    assert_eq!(hand_over(bash, PACK, &job).exits(0).stdout, "planted\n");

    let damaged = format!("{PACK}; sed -i s/content/changed/ ~/artifact.zip");
    let run = hand_over(bash, &damaged, &job).exits(1).fails_with("cannot unpack the artifact");
    assert!(!(run.stdout + &run.stderr).contains("planted"));
}

fn inherit_no_services() {
    let component = read_component();
    let lists: Vec<&str> = component.lines().filter_map(|line| line.strip_prefix("    default: ")).collect();
    assert_eq!(lists, ["[hooks, id_tokens, interruptible, retry, tags, timeout]"]);
    assert_eq!(component.matches("\n  inherit: ").count(), component.matches("\n  environment: ").count());
}

fn read_component() -> String {
    fs::read_to_string(format!("{ROOT}/templates/quorate/template.yml")).unwrap()
}

/// `job` prints the commands of `quorate` that it reaches.
fn check_artifacts(bash: &Path, job: &str) {
    check_archives(bash, job);
    for build in HOSTILE_BUILDS {
        assert_eq!(hand_over(bash, build, job).exits(1).notes(REFUSAL).stdout, "", "{build}");
    }
}

/// The output of `job` is the same for all accepted archives, and for all refused ones. So it has none of their bytes.
fn check_archives(bash: &Path, job: &str) {
    for build in ACCEPTED_BUILDS {
        let run = hand_over(bash, build, job).exits(0);
        assert_eq!([run.stdout, run.stderr], ["push\nattest\n", ""], "{build}");
    }

    let refusal = hand_over(bash, "echo text >$KEPT/app.tar", job).exits(1).stderr;
    assert!(refusal.starts_with(BAD_ARCHIVE), "{refusal}");
    for build in HOSTILE_ARCHIVES {
        let run = hand_over(bash, build, job);
        assert_eq!((run.code, &*run.stdout, &*run.stderr), (1, "", &*refusal), "{build}");
    }
}

fn hand_over(bash: &Path, build: &str, job: &str) -> ProgramOutput {
    let folder = tempfile::tempdir().unwrap();
    let home = folder.path();
    let run = |script: &str| {
        let mut shell = clean_command(bash);
        shell.args(["-eo", "pipefail", "-c", script]).current_dir(home).env("HOME", home).env("TMPDIR", home);
        shell.env("KEPT", home.join("kept/system")).env("ACTIONS", format!("{ROOT}/.github/actions"));
        ProgramOutput::from_command(&mut shell)
    };

    run(&format!(
        "mkdir -p outside build $KEPT; printf marker >outside/secret; cd build
        pack() {{ tar --create --file=$KEPT/app.tar \"$@\" *; }}; {build}"
    ))
    .exits(0);
    let signed = run(job);
    assert_eq!(fs::read(home.join("outside/secret")).unwrap(), b"marker", "{build}");
    signed
}
