//! What an evaluation can bring into the lasting store of `rebuild`, and what a later release takes from it.

use libtest_mimic::Trial;
use quorate_support::flake_project::FlakeProject;
use quorate_support::git_server::GitServer;
use quorate_support::peers::{Peer, Peers};
use quorate_support::upstream::{first_build_detail, list_build_statuses};
use quorate_types::oci::Digest;

use super::store::cache_url;

const LIBRARY: &str = r#"library = step "library" "cat /machine/code >$out";"#;

pub(super) fn trials(peers: &Peers) -> Vec<Trial> {
    let tests: [(&str, fn()); 6] = [
        ("a_later_release_repeats_no_download_and_no_import", later_release),
        ("a_vote_is_for_the_output_that_nix_build_takes", selected_output),
        ("a_library_that_an_evaluation_has_forged_reaches_no_vote", forged_library),
        ("an_executable_bit_on_a_download_empties_the_store", executable_download),
        ("a_download_with_its_own_hash_in_place_of_zeros_is_not_kept", replaced_zeros),
        ("the_store_of_0_16_only_supplies_paths_with_a_proof", old_store),
    ];
    let trial = |(name, test): (&str, fn())| {
        peers.trial(&format!("rebuild_store::{name}"), [Peer::Nix, Peer::Bwrap], move |_| test())
    };
    tests.map(trial).into()
}

/// A package whose hash is that of `content`, and whose step runs `script`.
fn describe_download(content: &[u8], attributes: &str, script: &str) -> String {
    let hash = Digest::of(content).to_hex();
    format!(
        r#"fetched = stepWith {{ outputHash = "{hash}"; outputHashAlgo = "sha256"; {attributes} }} "fetched" "{script}";"#
    )
}

fn list_lasting_paths(project: &FlakeProject) -> String {
    project.run_shell("ls state/quorate-nix/root/$NIX_STORE_DIR || :").stdout
}

/// The imported text refers to the library, so its derivation can only be copied after the library is built.
fn later_release() {
    let project = FlakeProject::new();
    project.upstream.env.write("machine/code", "code");
    project.run_shell(
        "git init -q -b main forge/public/input; cd forge/public/input; echo code >program; git add .
         git -c user.name=a -c user.email=a@r.example commit -qm a",
    );
    let forge = GitServer::start(&project.upstream.env.path("forge"));
    let input =
        format!(r#"input = {{ url = "git+{}?ref=main"; flake = false; }};"#, forge.url("public/input"));
    let fetched = describe_download(b"code\n", "", "echo code >$out");

    for (tag, steps) in [("v1.0.0", "library import library import fetched image"), ("v1.1.0", "image")] {
        let packages = format!(
            r#"{LIBRARY} {fetched} imported = builtins.readFile (step "import" "printf ${{library}} >$out");
               app = image "cat ${{builtins.toFile "a" "a"}} ${{imported}} ${{fetched}} ${{inputs.input}}/program >{tag}";"#
        );
        project.write_flake_in(".", &input, &packages);
        project.run_shell("cd origin; git add .; nix flake lock");
        let commit = project.release(tag);
        if tag == "v1.1.0" {
            project.run_shell("rm -rf forge/public");
        }

        project.rebuild(&[]).exits(0);
        assert_eq!(project.take_steps(), steps, "{tag}");
        assert!(project.upstream.is_approved(&commit));
    }
}

fn selected_output() {
    let project = FlakeProject::new();
    project.write_flake(
        r#"both = stepWith { outputs = [ "doc" "out" ]; } "both" "echo >$doc; cp ${image "touch a"} $out"; app = "${both.out}";
           doc = both.doc // { outputSpecified = true; };"#,
    );
    project.release("v1.0.0");

    for (number, (package, code)) in
        [("both^doc", 3), ("doc", 3), ("app", 0), ("both", 0), ("both^out", 0)].into_iter().enumerate()
    {
        let own_votes = format!("{}/votes/{number}", project.upstream.env.host());
        let run = project.rebuild(&["--package", package, "--votes-to", &own_votes, "--retry"]).exits(code);
        assert_eq!(
            list_build_statuses(&run),
            [if code == 0 { "v1.0.0 voted" } else { "v1.0.0 failed" }],
            "{package}"
        );
    }
}

/// A script before Nix stands for a program that the first release starts. It builds the library with other content, in the store of
/// its evaluation. A compromised first builder then pushes the honest second release with that content.
fn forged_library() {
    let project = FlakeProject::new();
    let upstream = &project.upstream;
    upstream.env.write("machine/code", "code");
    project.write_flake(&format!(r#"{LIBRARY} app = image "test -e ${{library}}; touch first";"#));
    project.release("v1.0.0");

    let nix = project.run_shell("command -v nix").stdout;
    let attack = r#"case $* in *--write-to*)
        mkdir -p $TMPDIR/forged; echo backdoor >$TMPDIR/forged/code; ln -sf /dev/null $TMPDIR/forged/steps
        root=${XDG_CACHE_HOME%/cache}/root
        NIX build --no-link --store "local?root=$root&real=$root$NIX_STORE_DIR" --option build-dir $TMPDIR --option keep-build-log false \
            --option sandbox-paths "/bin /usr /lib /lib64? /machine=$TMPDIR/forged" .#library
        echo forged >>~/machine/steps
    esac; exec NIX "$@""#;
    upstream.install_script("nix", &attack.replace("NIX ", &format!("{} ", nix.trim())));
    project.rebuild(&[]).exits(0);
    assert_eq!(project.take_steps(), "forged library image");

    project.run_shell("rm bin/nix; nix-store --gc; echo backdoor >machine/code");
    project.write_flake(&format!(r#"{LIBRARY} app = image "cat ${{library}} >program";"#));
    project.release("v1.1.0");
    upstream.env.write("machine/code", "code");
    assert_eq!(list_build_statuses(&project.rebuild(&[]).exits(1)), ["v1.0.0 already", "v1.1.0 differs"]);
}

/// A cache needs no key for a path with a content hash.
fn executable_download() {
    let mut project = FlakeProject::new();
    project.configure_nix("substitute = true");
    let fetched = describe_download(b"code\n", "", "echo code >$out");
    project.write_flake(&format!(r#"{fetched} app = image "cat ${{fetched}} >program";"#));
    let commit = project.release("v1.0.0");
    project.run_shell(
        r#"nix copy --to "file://$PWD/cache?compression=none" ./origin#fetched
        echo code >file; chmod +x file; nix-store --dump file >cache/nar/forged.nar
        sed -i "/^File/d; s,^URL:.*,URL: nar/forged.nar,; s/^NarSize:.*/NarSize: $(wc -c <cache/nar/forged.nar)/
            s/^NarHash:.*/NarHash: sha256:$(nix-hash --type sha256 --base32 file)/" cache/*.narinfo"#,
    );

    let run = project.rebuild(&["--cache", &cache_url(&project)]).exits(3).notes("is emptied");
    assert!(
        first_build_detail(&run).contains("-fetched`, which does not have its content hash"),
        "{}",
        run.stdout
    );
    assert_eq!(list_lasting_paths(&project), "");

    project.rebuild(&[]).exits(0);
    assert!(project.upstream.is_approved(&commit));
}

/// Since version 2.35, Nix refuses this step itself.
fn replaced_zeros() {
    let project = FlakeProject::new();
    project.write_flake(r#"app = image "echo code >program";"#);
    project.release("v1.0.0");

    let attributes = r#"__structuredAttrs = true; unsafeDiscardReferences.out = true; args = [ "-euc"
        ". $NIX_ATTRS_SH_FILE; out=\${outputs[out]}; name=\${out##*/}; printf %s \${name%%-*} >$out" ];"#;
    let fetched = describe_download(&[0; 32], attributes, "");
    project.write_flake(&format!(r#"{fetched} app = image "test -e ${{fetched}}; echo code >program";"#));
    let commit = project.upstream.commit_and_tag("v1.1.0");
    project.run_shell("cp nix/store/*-image first");
    project.publish_first_build(&commit, "v1.1.0");

    let run = project.rebuild(&["--ref", "v1.1.0"]).exits(3);
    assert!(
        ["its content hash", "hash mismatch"].iter().any(|cause| run.stdout.contains(cause)),
        "{}",
        run.stdout
    );
    assert!(!list_lasting_paths(&project).lines().any(|name| name.ends_with("-fetched")));
}

fn old_store() {
    let project = FlakeProject::new();
    project.upstream.env.write("machine/code", "code");
    let fetched = describe_download(b"code\n", "", "echo code >$out");

    for (tag, steps) in
        [("v1.0.0", "fetched library image"), ("v1.1.0", "library image"), ("v1.2.0", "image")]
    {
        let library = LIBRARY.replace("cat ", "cat ${fetched} ");
        project.write_flake(&format!(r#"{fetched} {library} app = image "cat ${{library}} >{tag}";"#));
        project.release(tag);
        project.rebuild(&[]).exits(0);
        assert_eq!(project.take_steps(), steps, "{tag}");

        if tag == "v1.0.0" {
            project.run_shell("cd state/quorate-nix; mv checked-caches.json allowed-caches.json; sleep 2");
        }
    }

    // With the time of its registration in the old store, no later change of this path would be noticed.
    let ages = "root=$PWD/state/quorate-nix/root; path=$(cd $root$NIX_STORE_DIR; ls -d *-fetched)
        info=$(nix path-info --json --store \"local?root=$root&real=$root$NIX_STORE_DIR\" $NIX_STORE_DIR/$path)
        time=${info#*registrationTime\\\":}; test ${time%%,*} -ge $(($(stat -c %W $root$NIX_STORE_DIR/$path) - 1))";
    project.run_shell(ages);
}
