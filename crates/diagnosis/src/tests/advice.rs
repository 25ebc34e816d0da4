//! A user who follows the advice never gets the same advice again.

use super::*;

const EPOCH: &str = "ARG SOURCE_DATE_EPOCH";
const NO_BYTECODE: &str = "ARG PYTHONDONTWRITEBYTECODE=1";

fn write_pyc(time: u8) -> Vec<u8> {
    file_entry("a.pyc", [b"\xa7\r\r\n\0\0\0\0", &[time; 4][..]].concat())
}

/// The one cause of two images whose only layer is from the last step.
fn diagnose_steps(steps: &[&str], write_layer: fn(u8) -> Vec<u8>) -> CauseGroup {
    let history = (1..).zip(steps).map(|(number, step)| {
        json!({ "created_by": step, "empty_layer": number < steps.len(), "comment": "buildkit.dockerfile.v0" })
    });
    let config = json!({ "history": history.collect::<Vec<_>>() });
    let [ours, theirs] = [1, 2].map(|time| [write_layer(time)]);
    diagnose_with([(&config, &ours), (&config, &theirs)], 1 << 20, 512).remove(0)
}

fn with_sources(mut group: CauseGroup, sources: &BuildSources) -> CauseGroup {
    sources.skip_applied_fixes(std::slice::from_mut(&mut group));
    group
}

/// The lines of the applied fixes, and those of the open fixes.
fn list_lines(group: &CauseGroup) -> [Vec<&str>; 2] {
    [&group.applied_fixes, &group.fixes].map(|fixes| fixes.iter().map(|fix| fix.line.as_str()).collect())
}

#[test]
fn the_fix_for_gradle_has_both_settings_in_both_languages() {
    let groovy = "tasks.withType(AbstractArchiveTask).configureEach { preserveFileTimestamps = false; reproducibleFileOrder = true }";
    let kotlin = "tasks.withType<AbstractArchiveTask>().configureEach { isPreserveFileTimestamps = false; isReproducibleFileOrder = true }";
    for (script, expected) in [
        ("jar { preserveFileTimestamps = false }", &[groovy, kotlin][..]),
        ("jar {\n  reproducibleFileOrder = true\n  preserveFileTimestamps = false\n}", &[kotlin]),
        (kotlin, &[groovy]),
    ] {
        let group =
            diagnose_steps(&["COPY a.jar /"], |time| file_entry("a.jar", write_zip(time, b"a", false)));
        let group = with_sources(
            group,
            &BuildSources { other_files: vec![script.to_owned()], ..BuildSources::default() },
        );

        let [_, mut open] = list_lines(&group);
        open.retain(|line| line.starts_with("tasks"));
        assert_eq!(open, expected, "{script}");
    }
}

#[test]
fn a_step_with_the_usual_fix_gets_the_next_one() {
    let with_epoch = "RUN |1 SOURCE_DATE_EPOCH=1 /bin/sh -c pip install . # buildkit";
    for (steps, applied, open) in [
        (&["RUN /bin/sh -c echo $SOURCE_DATE_EPOCH ${SOURCE_DATE_EPOCH}"][..], &[][..], &[EPOCH][..]),
        (&["ARG SOURCE_DATE_EPOCH=1", "RUN /bin/sh -c pip install ."], &[], &[EPOCH]),
        (&[with_epoch], &[EPOCH], &[NO_BYTECODE]),
        (&["|1 SOURCE_DATE_EPOCH=1 /bin/sh -c pip install ."], &[EPOCH], &[NO_BYTECODE]),
        (&["ENV A=1 PYTHONDONTWRITEBYTECODE=1", with_epoch], &[EPOCH, NO_BYTECODE], &[]),
        (&["ENV SOURCE_DATE_EPOCH=1", "COPY /venv /venv # buildkit"], &[], &[EPOCH]),
    ] {
        assert_eq!(list_lines(&diagnose_steps(steps, write_pyc)), [applied, open], "{steps:?}");
    }
}

#[test]
fn a_removal_must_be_the_end_of_its_step() {
    let long = format!("npm ci {} && rm -rf /root/.npm", "--flag ".repeat(50));
    for (command, expected) in [
        ("npm ci && rm -rf /root/.npm/_logs", Some(FixAction::AppendToStep)),
        ("npm ci && rm -rf /root/.npm && npm prune", Some(FixAction::MoveToEndOfStep)),
        ("npm ci && rm -rf /root/.npm /a && rm b", None),
        (&long, None),
    ] {
        let group =
            diagnose_steps(&[&format!("RUN /bin/sh -c {command}")], |time| file_entry("root/.npm/a", [time]));
        assert_eq!(group.fixes.first().map(|fix| fix.action), expected, "{command}");
    }
}

#[test]
fn copied_files_get_the_next_fix_if_their_own_stage_has_the_usual_one() {
    let template = "GLOBAL\nFROM a AS base\nPARENT\nFROM base AS Build\nBEFORE\nRUN pip install .\nAFTER\n\
                    FROM a AS other\nOTHER\nRUN make\nFROM a\nLAST\nCOPY --from=build --link $VENV /venv\nCOPY --from=2 /b /b";
    let places = ["GLOBAL", "PARENT", "BEFORE", "AFTER", "OTHER", "LAST"];
    for place in places {
        let fill = |text: String, name: &&str| text.replace(name, if *name == place { EPOCH } else { "" });
        let dockerfiles = vec![places.iter().fold(template.to_owned(), fill)];
        let sources = BuildSources { dockerfiles, ..BuildSources::default() };

        for (step, effective) in [("COPY /v /venv", &["PARENT", "BEFORE"][..]), ("COPY /b /b", &["OTHER"])] {
            let group = with_sources(diagnose_steps(&[step], write_pyc), &sources);
            let line = if effective.contains(&place) { NO_BYTECODE } else { EPOCH };
            assert_eq!(group.fixes, [SuggestedFix::new(FixAction::AddToBuildStage, line)], "{place} {step}");
        }
    }
}

#[test]
fn a_pom_with_the_timestamp_needs_newer_plugins() {
    let property = "<project.build.outputTimestamp>10</project.build.outputTimestamp>";
    for (pom, expected) in [
        (format!("<!-- {property} -->"), FixAction::AddToPom),
        (format!("<properties>{property}</properties>"), FixAction::UpdateMavenPlugins),
    ] {
        let group =
            diagnose_steps(&["COPY a.jar /"], |time| file_entry("a.jar", write_zip(time, b"a", true)));
        let group = with_sources(group, &BuildSources { other_files: vec![pom], ..BuildSources::default() });
        assert_eq!(group.fixes[0].action, expected);
    }
}

#[test]
fn a_maven_plugin_counts_in_any_layout_and_in_later_versions() {
    for (version, is_advised) in [("2.4", true), ("3.4.2", false), ("3.10.0", false)] {
        let pom = format!(
            "<project.build.outputTimestamp>10</project.build.outputTimestamp>\n<plugin>\n<groupId>a</groupId>\n\
             <artifactId>maven-jar-plugin</artifactId>\n<version>{version}</version>\n</plugin>"
        );
        let group =
            diagnose_steps(&["COPY a.jar /"], |time| file_entry("a.jar", write_zip(time, b"a", true)));
        let group = with_sources(group, &BuildSources { other_files: vec![pom], ..BuildSources::default() });
        assert_eq!(
            group.fixes.iter().any(|fix| fix.action == FixAction::UpdateMavenPlugins),
            is_advised,
            "{version}"
        );
    }
}

#[test]
fn a_fix_in_a_makefile_does_not_count_for_a_step_that_runs_the_program_itself() {
    let sources =
        BuildSources { other_files: vec!["dist:\n\tgzip -n a".to_owned()], ..BuildSources::default() };
    for (step, is_advised) in [("RUN /bin/sh -c gzip a", true), ("RUN /bin/sh -c make dist", false)] {
        let fixes = vec![SuggestedFix::new(FixAction::BeginCommandWith, "gzip -n")];
        let group = CauseGroup { fixes, ..diagnose_steps(&[step], write_pyc) };
        assert_eq!(with_sources(group, &sources).applied_fixes.is_empty(), is_advised, "{step}");
    }
}

#[test]
fn a_removal_before_a_copy_must_be_the_end_of_its_stage() {
    for (later, expected) in [("RUN npm prune", Some(FixAction::MoveToEndOfStage)), ("", None)] {
        let dockerfile =
            format!("FROM a\nRUN npm ci && rm -rf /root/.npm\n{later}\nFROM a\nCOPY --from=0 /root /root");
        let sources = BuildSources { dockerfiles: vec![dockerfile], ..BuildSources::default() };
        let group = diagnose_steps(&["COPY /root /root"], |time| file_entry("root/.npm/a", [time]));
        assert_eq!(with_sources(group, &sources).fixes.first().map(|fix| fix.action), expected, "{later}");
    }
}

#[test]
fn an_option_of_the_build_only_counts_in_its_script() {
    let group = diagnose_steps(&["RUN /bin/sh -c apk add --no-cache a"], |time| {
        write_entry("a", b'0', 0o644, time.into(), b"")
    });
    let options = ["rewrite-timestamp=true", "--no-cache"];
    let of_runner = ["find . -exec touch -h {} +", "snapshotter=overlayfs"];
    let all = [of_runner, options].concat();
    assert_eq!(list_lines(&group), [&[][..], &all]);

    let script = "snapshotter=auto\nbuildctl build --no-cache \\\n  --output type=oci,rewrite-timestamp=true"
        .to_owned();
    let group = with_sources(group, &BuildSources { script, ..BuildSources::default() });
    assert_eq!(list_lines(&group), [options, of_runner]);

    let script = "snapshotter=native\nfind . -prune -exec touch -h -r stamp {} +".to_owned();
    let group = with_sources(group, &BuildSources { script, ..BuildSources::default() });
    assert_eq!(list_lines(&group), [[options, of_runner].concat(), vec!["touch -h FILE..."]]);
}

#[test]
fn no_line_of_the_table_is_advised_twice() {
    let without_text = [FixAction::CheckOutWith];
    for &cause in DifferenceCause::ALL {
        let lines = cause.fix_lines().iter().filter(|(action, _)| !without_text.contains(action));
        let fixes: Vec<_> = lines.map(|(action, line)| SuggestedFix::new(*action, *line)).collect();
        let text = fixes.iter().map(|fix| fix.line.as_str()).collect::<Vec<_>>().join(" ");

        let mut group = CauseGroup { cause, fixes: fixes.clone(), ..diagnose_steps(&["RUN a"], write_pyc) };
        KnownLines { step: &text, stage: "", script: &text, other_files: &text }.skip_in(&mut group);
        assert_eq!(group.applied_fixes, fixes);
        assert!(group.fixes.iter().all(|fix| !fixes.contains(fix)), "{group:?}");
    }
}

fn warn_about(command: &str, context: &DriftContext<'_>) -> Vec<DriftWarning> {
    find_drifting_inputs(&format!("FROM scratch\nRUN {command}"), context)
}

#[test]
fn constraints_do_not_pin_the_build_backend() {
    let build_requirements =
        ["setuptools>=61", "wheel==0.45.1", "cffi; os_name == '3'"].map(str::to_owned).into();
    let context = DriftContext { build_requirements, ..DriftContext::default() };

    let first = warn_about("pip install .", &context).remove(0);
    assert!(first.detail.ends_with("`[build-system] requires` of pyproject.toml"), "{first:?}");
    assert_eq!(warn_about(&first.fix.line, &context)[0].fix.line, "setuptools==VERSION cffi==VERSION");
    for command in ["pip install -c c.txt --no-build-isolation .", "pip install -c c.txt flask ./a.whl"] {
        assert_eq!(warn_about(command, &context), [], "{command}");
    }
}

#[test]
fn the_module_build_of_python_installs_the_newest_backend() {
    let requiring = |backend: &str| DriftContext {
        build_requirements: vec![backend.to_owned()],
        ..DriftContext::default()
    };

    for command in ["python -m build", "python3 -m build --wheel", "/venv/bin/python3.13 -I -m build -w src"]
    {
        assert_eq!(
            warn_about(command, &requiring("hatchling"))[0].fix.line,
            "hatchling==VERSION",
            "{command}"
        );
        assert_eq!(warn_about(command, &requiring("hatchling==1.27.0")), [], "{command}");
    }
    for command in
        ["python -m build --no-isolation", "python -m build -wn", "python build", "python setup.py build"]
    {
        assert_eq!(warn_about(command, &requiring("hatchling")), [], "{command}");
    }
}

#[test]
fn cargo_needs_a_committed_lock_file() {
    let without_lock = DriftContext::default();
    let files = [("Cargo.lock".to_owned(), String::new())].into();
    let with_lock = DriftContext { files, ..DriftContext::default() };

    for (command, fixed) in [
        ("cargo build --release", "cargo build --locked --release"),
        ("cargo +1.90.0 zigbuild", "cargo +1.90.0 zigbuild --locked"),
        ("cargo +1.90.0 build --target $TARGET", "cargo +1.90.0 build --locked"),
    ] {
        let warning = warn_about(command, &without_lock).remove(0);
        assert!(warning.detail.ends_with("commit and copy Cargo.lock"), "{warning:?}");
        assert_eq!(warning.fix.line, fixed);
        assert_eq!(warn_about(fixed, &without_lock), []);
        assert_eq!(warn_about(command, &with_lock), []);
    }

    assert!(warn_about("cargo install --path .", &without_lock)[0].detail.ends_with("Cargo.lock"));
    assert!(warn_about("cargo install --path .", &with_lock)[0].detail.contains("ignores the lock file"));
}

#[test]
fn the_warning_about_apk_begins_with_the_cheapest_choice() {
    let warning = warn_about("apk add ca-certificates=20250911-r0", &DriftContext::default()).remove(0);
    assert!(warning.detail.ends_with("release again if a package has changed"), "{warning:?}");
    assert_eq!(warning.fix.action, FixAction::UseOwnBaseImage);
}

#[test]
fn the_build_date_of_maven_is_a_warning() {
    let warn = |command: &str, date: &str| {
        let files = [("pom.xml".to_owned(), format!("<date>{date}</date>"))].into();
        warn_about(command, &DriftContext { files, ..DriftContext::default() })
    };

    let warning = warn("./mvnw -B package", "${maven.build.timestamp}").remove(0);
    assert_eq!(warning.code, "build-date");
    assert_eq!(warn("./mvnw -B package", &warning.fix.line), []);
    assert_eq!(warn("mvn dependency:go-offline", "${maven.build.timestamp}"), []);
}

#[test]
fn a_base_image_with_the_time_of_the_build_is_not_searched_for_new_users() {
    const BUILT: &str = "2025-11-21T04:40:00Z";
    let diff_ids = [Digest::of(b"base"), Digest::of(b"own")];
    for (comment, expected) in [("buildkit.dockerfile.v0", 1..2), ("", 0..2)] {
        let history = json!([{ "created": BUILT }, { "created": BUILT, "comment": comment }]);
        let config = json!({ "created": BUILT, "history": history });
        let image = BuiltImage { config: &config, diff_ids: &diff_ids, manifest: None };
        assert_eq!(find_own_layers(image), expected, "{comment}");
    }
}

#[test]
fn both_values_of_an_entry_show_their_difference() {
    const COMMIT: &str = "2025-11-21T04:40:00Z";
    let [ours, theirs] = ["1", "2"].map(|value| {
        let history = json!([
            { "created": "2025-01-01T00:00:00Z" },
            { "created": format!("2025-02-0{value}T00:00:00Z") },
            { "created": COMMIT, "comment": "buildkit.dockerfile.v0" },
        ]);
        let labels = json!({ "text": format!("{}{value}", "a".repeat(300)), "io.buildah.version": value });
        let attribute = write_entry(
            "pax",
            b'x',
            0,
            0,
            format!("38 SCHILY.xattr.security.capability={value}\n").as_bytes(),
        );
        let layers = [file_entry("a", ""), file_entry("b", value), [attribute, file_entry("c", "")].concat()];
        (json!({ "created": COMMIT, "history": history, "config": { "Labels": labels } }), layers)
    });

    let groups = diagnose_with([(&ours.0, &ours.1), (&theirs.0, &theirs.1)], 1 << 20, 512);
    let entries: Vec<_> = groups.iter().flat_map(|group| &group.entries).collect();
    for path in ["base image", "config/history", "config/config/Labels/text", "c"] {
        let entry = entries.iter().find(|entry| entry.path == path).expect(path);
        assert_ne!(entry.ours, entry.theirs, "{path}");
    }
}

#[test]
fn the_images_decide_between_the_fixes_for_nix_and_for_a_dockerfile() {
    let nix2container = json!({ "created_by": "nix2container" });
    let docker_tools = json!({ "comment": "store paths: ['/nix/store/x-app']" });
    let buildkit = json!({ "created_by": "RUN make", "comment": "buildkit.dockerfile.v0" });

    for (history, folder, expected) in [
        (json!([nix2container]), "root", "rm -rf ./root/.npm"),
        (json!([buildkit, docker_tools]), "root", "rm -rf ./root/.npm"),
        (json!([]), "nix/store/x-app", "rm -rf $out/.npm"),
        (json!([]), "root", "&& rm -rf /root/.npm"),
        (json!([nix2container, buildkit]), "nix/store/x-app", "&& rm -rf /nix/store/x-app/.npm"),
    ] {
        let config = json!({ "history": history });
        let [ours, theirs] = ["1", "2"].map(|text| [file_entry(&format!("{folder}/.npm/log"), text)]);
        let groups = diagnose_with([(&config, &ours), (&config, &theirs)], 1 << 20, 4096);

        let lines: Vec<&str> = groups[0].fixes.iter().map(|fix| fix.line.as_str()).collect();
        assert_eq!(lines, [expected], "{history}");
    }
}
