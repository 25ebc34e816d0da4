use std::collections::BTreeMap;
use std::io::Write as _;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use quorate_types::oci::Digest;
use quorate_types::oci::tar::{TAR_BLOCK_BYTES, TarReader};
use serde_json::{Value, json};

use crate::*;

mod advice;
mod build_tools;
mod disguises;
mod removals;

pub(crate) fn seeded_config() -> ProptestConfig {
    ProptestConfig {
        rng_seed: RngSeed::Fixed(55),
        failure_persistence: None,
        ..ProptestConfig::with_cases(128)
    }
}

/// One entry of an archive. For a link, `content` is the target.
fn write_entry(path: &str, kind: u8, mode: u32, mtime: u32, content: &[u8]) -> Vec<u8> {
    let (target, content) =
        if matches!(kind, b'1' | b'2') { (content, &b""[..]) } else { (&b""[..], content) };
    let mut header = vec![0; TAR_BLOCK_BYTES];
    let mut put = |at: usize, text: &[u8]| header[at..at + text.len()].copy_from_slice(text);
    put(0, path.as_bytes());
    put(100, format!("{mode:07o}").as_bytes());
    put(124, format!("{:011o}\0{mtime:011o}\0        ", content.len()).as_bytes());
    put(156, &[kind]);
    put(157, target);
    let sum: u32 = header.iter().map(|byte| u32::from(*byte)).sum();
    header[148..155].copy_from_slice(format!("{sum:06o}\0").as_bytes());
    header.extend(content);
    header.resize(header.len().next_multiple_of(TAR_BLOCK_BYTES), 0);
    header
}

fn file_entry(path: &str, content: impl AsRef<[u8]>) -> Vec<u8> {
    write_entry(path, b'0', 0o644, 0, content.as_ref())
}

fn list_layers(
    layers: &[Vec<u8>],
    range: Range<usize>,
    selection: PathSelection,
    piece: usize,
) -> LayerListing {
    let mut merged = LayerListing::new(0, selection);
    for at in range {
        let mut reader = TarReader::new(LayerListing::new(at, merged.selection()));
        layers[at].chunks(piece).for_each(|piece| reader.feed(piece).unwrap());
        merged.merge_upper(reader.finish().unwrap());
    }
    merged
}

/// Compares two images as the program does, with listings of `memory` bytes, and in pieces of `piece` bytes.
fn diagnose_with(images: [(&Value, &[Vec<u8>]); 2], memory: usize, piece: usize) -> Vec<CauseGroup> {
    let diff_ids = images.map(|(_, layers)| layers.iter().map(|layer| Digest::of(layer)).collect::<Vec<_>>());
    let built =
        [0, 1].map(|side| BuiltImage { config: images[side].0, diff_ids: &diff_ids[side], manifest: None });
    let mut diagnosis = DifferenceDiagnosis::new(built, 1);
    for pair in diagnosis.layer_pairs() {
        let mut comparison = diagnosis.compare_layers(&pair);
        let mut next = Some(PathSelection::with_max_bytes(memory));
        while let Some(selection) = next {
            let ours = list_layers(images[0].1, pair.layers[0].clone(), selection, piece);
            let theirs = list_layers(images[1].1, pair.layers[1].clone(), ours.selection(), piece);
            comparison.add_path_batch([&ours, &theirs]);
            next = comparison.next_path_batch();
        }
        while let Some((side, layers, selection)) = comparison.next_lookup() {
            comparison.add_lookup(side, &list_layers(images[side].1, layers, selection, piece));
        }
        comparison.finish();
    }
    diagnosis.finish()
}

fn diagnose_layers(ours: &[Vec<u8>], theirs: &[Vec<u8>]) -> Vec<CauseGroup> {
    diagnose_with([(&Value::Null, ours), (&Value::Null, theirs)], 1 << 20, 4096)
}

/// `CAUSE PATH` for each entry.
fn summarize_groups(groups: &[CauseGroup]) -> Vec<String> {
    let of_group = |group: &CauseGroup| -> Vec<String> {
        group.entries.iter().map(|entry| format!("{} {}", group.cause.code(), entry.path)).collect()
    };
    groups.iter().flat_map(of_group).collect()
}

fn find_cause(path: &str, ours: &[u8], theirs: &[u8], piece: usize) -> DifferenceCause {
    let [ours, theirs] = [ours, theirs].map(|content| [file_entry(path, content)]);
    diagnose_with([(&Value::Null, &ours), (&Value::Null, &theirs)], 1 << 20, piece)[0].cause
}

fn write_zip(time: u8, data: &[u8], has_descriptor: bool) -> Vec<u8> {
    let size = u32::try_from(data.len()).unwrap().to_le_bytes();
    let sizes = [*b"crc!", size, size].concat();
    let (flags, early) = if has_descriptor { (8, vec![0; 12]) } else { (0, sizes.clone()) };
    let descriptor = if has_descriptor { [b"PK\x07\x08", &sizes[..]].concat() } else { Vec::new() };
    let (start, names) = (
        [20, 0, flags, 0, 0, 0, time, time, time, time],
        [b'a', b'U', b'T', 5, 0, 1, time, time, time, time],
    );
    let entry: [&[u8]; 7] = [b"PK\x03\x04", &start, &early, &[1, 0, 9, 0], &names, data, &descriptor];
    let directory: [&[u8]; 7] =
        [b"PK\x01\x02\x14\0", &start, &sizes, &[1, 0, 9, 0], &[0; 14], &names, b"PK\x05\x06"];
    [entry.concat(), directory.concat()].concat()
}

/// Files with a time whose every byte depends on `time`, which is from 1 to 9.
fn write_timed_files(time: u8, data: &[u8]) -> Vec<(DifferenceCause, &'static str, Vec<u8>)> {
    let digits = |count: usize| time.to_string().repeat(count);
    let mut gzip = flate2::GzBuilder::new()
        .mtime(u32::from_le_bytes([time; 4]))
        .write(Vec::new(), flate2::Compression::fast());
    gzip.write_all(data).unwrap();
    let member = format!("!<arch>\na.o/            {}0     0     644     {:<10}`\n", digits(12), data.len());
    let text = format!("built {0}{0}-{0}-{0}T{0}:{0}:{0}Z by {1:?}", digits(2), data);
    vec![
        (DifferenceCause::PycTimes, "a.pyc", [b"\xa7\r\r\n\0\0\0\0", &[time; 4][..], data].concat()),
        (DifferenceCause::JarTimes, "a.jar", write_zip(time, data, true)),
        (DifferenceCause::ZipTimes, "a.whl", write_zip(time, data, false)),
        (DifferenceCause::GzipTimes, "a.gz", gzip.finish().unwrap()),
        (DifferenceCause::ArTimes, "a.a", [member.as_bytes(), data].concat()),
        (DifferenceCause::TextTimes, "a.txt", text.into_bytes()),
        (
            DifferenceCause::ShadowDay,
            "etc/shadow",
            format!("app:!:{}:0:99999:7:::{data:?}\n", digits(5)).into_bytes(),
        ),
    ]
}

proptest! {
    #![proptest_config(seeded_config())]

    #[test]
    fn a_time_explains_a_file_only_if_all_other_bytes_are_equal(
        data in prop::collection::vec(any::<u8>(), 0..200),
        changed in any::<prop::sample::Index>(),
        bits in 1..=255_u8,
        piece in 1..700_usize,
    ) {
        for ((cause, path, ours), (.., mut theirs)) in write_timed_files(1, &data).into_iter().zip(write_timed_files(2, &data)) {
            prop_assert_eq!(find_cause(path, &ours, &theirs, piece), cause);
            let others: Vec<usize> = (0..ours.len()).filter(|at| ours[*at] == theirs[*at]).collect();
            let longer = [&theirs[..], &[bits]].concat();
            prop_assert_eq!(find_cause(path, &ours, &longer, piece), DifferenceCause::Unexplained);
            let at = *changed.get(&others);
            theirs[at] ^= bits;
            // A space may stand for the `T` of a date.
            if (cause, ours[at], theirs[at]) != (DifferenceCause::TextTimes, b'T', b' ') {
                prop_assert_eq!(find_cause(path, &ours, &theirs, piece), DifferenceCause::Unexplained, "{} at {}", path, at);
            }
        }
    }

    #[test]
    fn every_changed_file_is_named_with_any_memory(
        files in prop::collection::btree_map("[a-c]{1,2}(/[a-c]{1,2}){0,2}", (0..3_u8, 0..3_u8), 0..30),
        memory in 600..10_000_usize,
    ) {
        let layer = |content: fn(&(u8, u8)) -> u8| -> [Vec<u8>; 1] {
            let present = files.iter().rev().filter(|(_, sides)| content(sides) > 0);
            [present.flat_map(|(path, sides)| file_entry(path, [content(sides)])).collect()]
        };
        let (ours, theirs) = (layer(|sides| sides.0), layer(|sides| sides.1));
        let mut found = summarize_groups(&diagnose_with([(&Value::Null, &ours), (&Value::Null, &theirs)], memory, 512));
        found.sort();
        let changed = files.iter().filter(|(_, (ours, theirs))| ours != theirs);
        prop_assert_eq!(found, changed.map(|(path, _)| format!("unexplained {path}")).collect::<Vec<_>>());
    }

    #[test]
    fn the_go_version_is_found_at_any_place(before in 0..3_000_usize, piece in 1..700_usize, minor in 19..99_u8) {
        let program = |version: &str| {
            let header = [&b"\xff Go buildinf:\x08\x02"[..], &[0; 16], &[8], version.as_bytes(), &[0]].concat();
            [file_entry("app", [&b"\x7fELF\0\0\0\0\xff Go buildinf:"[..], &vec![1; before], &header].concat())]
        };
        let (ours, theirs) = (program("go1.18.1"), program(&format!("go1.{minor}.0")));
        let groups = diagnose_with([(&Value::Null, &ours), (&Value::Null, &theirs)], 1 << 20, piece);
        prop_assert_eq!((groups[0].cause, groups[0].programs), (DifferenceCause::GoVersion, 1));
        prop_assert_eq!(&groups[0].fixes[0].line, &format!("ENV GOTOOLCHAIN=go1.{minor}.0"));
    }

    #[test]
    fn a_fix_repeats_no_text_that_a_shell_would_run(name in "[a-z$;`*' (\n]{1,8}") {
        let layer = |version: &str| {
            let package = json!({ "name": name, "version": format!("{version}{name}") }).to_string();
            let database = format!("P:{name}\nV:{version}{name}\n");
            [[
                file_entry(&format!("{name}/.npm/x"), version),
                file_entry(&format!("var/log/{name}"), version),
                file_entry("node_modules/a/package.json", package),
                file_entry("lib/apk/db/installed", database),
            ].concat()]
        };
        for fix in diagnose_layers(&layer("1"), &layer("2")).into_iter().flat_map(|group| group.fixes) {
            let words = fix.line.trim_start_matches("&& rm -rf ");
            prop_assert!(!words.contains(['$', ';', '`', '*', '\'', ' ', '(', '\n']), "{}", fix.line);
        }
    }

    #[test]
    fn only_the_files_of_a_changed_package_have_its_cause(name in "[a-m]{1,8}", other in "[n-z]{1,8}") {
        let layer = |version: &str| {
            let database = format!("P:{name}\nV:{version}\nF:bin\nR:{name}\n\nP:{other}\nV:1\nF:bin\nR:{other}\n\n");
            let programs = [&name, &other].map(|name| file_entry(&format!("bin/{name}"), version)).concat();
            [[programs, file_entry("lib/apk/db/installed", database)].concat()]
        };
        let groups = diagnose_layers(&layer("1.9-r0"), &layer("1.10-r0"));
        let expected = [format!("unexplained bin/{other}"), format!("package-versions bin/{name}")];
        prop_assert_eq!(&summarize_groups(&groups)[..2], expected);
        prop_assert_eq!(&groups[1].fixes[0].line, &format!("{name}=1.10-r0"));
    }

    #[test]
    fn the_layout_of_a_dockerfile_changes_no_warning(gaps in prop::collection::vec("( +|\t| \\\\\r?\n(# a\n|\n)? *)", 4)) {
        let words = ["run", "cargo", "install", "--locked", "jaq"];
        let step: String = words.iter().zip(gaps.iter().map(String::as_str).chain([""])).flat_map(|(word, gap)| [*word, gap]).collect();
        prop_assert_eq!(list_warnings(&format!("FROM scratch\n{step}\n")), ["2 unpinned-packages jaq@VERSION"]);
    }
}

#[test]
fn a_path_never_explains_a_program_or_a_link() {
    let pax = write_entry("pax", b'x', 0, 0, b"38 SCHILY.xattr.security.capability=x\n");
    for (path, entry) in [
        ("var/log/a.log", file_entry("var/log/a.log", "\x7fELF")),
        ("var/log/a.log", write_entry("var/log/a.log", b'0', 0o755, 0, b"2")),
        ("var/log/a.log", write_entry("var/log/a.log", b'2', 0o644, 0, b"/etc/shadow")),
        ("var/log/a.log", [pax, file_entry("var/log/a.log", "1")].concat()),
        ("root/.cache/x/libc.so.6", file_entry("root/.cache/x/libc.so.6", "2")),
        ("tmp/a", file_entry("tmp/a", "#!/bin/sh")),
        ("tmp/device", write_entry("tmp/device", b'3', 0o644, 0, b"")),
        ("etc/profile", file_entry("var/log/../../etc/profile", "2")),
    ] {
        let layer = |number: &str, more: &[u8]| [[&file_entry("root/.npm/log", number), more].concat()];
        let ours = if path == "var/log/a.log" { file_entry(path, "1") } else { Vec::new() };
        let groups = diagnose_layers(&layer("1", &ours), &layer("2", &entry));
        assert_eq!(summarize_groups(&groups), [&format!("unexplained {path}"), "cache-files root/.npm/log"]);
    }
}

#[test]
fn paths_of_other_ecosystems_have_their_fix() {
    for (path, cause, target) in [
        ("var/cache/apk/APKINDEX.1.tar.gz", "cache-files", "/var/cache/apk/*"),
        ("lib/apk/db/scripts.tar", "install-records", "/lib/apk/db/scripts.tar*"),
        ("var/log/dnf.rpm.log", "log-files", "/var/log/*.log"),
        ("var/log/nginx/error.log", "log-files", "/var/log/nginx/*"),
        (
            "usr/local/share/.cache/yarn/v6/a/.yarn-metadata.json",
            "cache-files",
            "/usr/local/share/.cache/yarn",
        ),
        ("app/node_modules/.modules.yaml", "install-records", "/app/node_modules/.modules.yaml"),
        ("usr/local/cargo/.global-cache", "cache-files", "/usr/local/cargo/.global-cache"),
        ("home/gradle/.gradle/daemon/registry.bin", "cache-files", "/home/gradle/.gradle"),
        ("root/.m2/repository/a/_remote.repositories", "cache-files", "/root/.m2/repository"),
        ("usr/local/bundle/extensions/a/mkmf.log", "log-files", "/usr/local/bundle/extensions/a/mkmf.log"),
        ("root/.composer/cache/repo/a.json", "cache-files", "/root/.composer/cache"),
        ("tmp/.lock", "cache-files", "/tmp/.lock"),
        ("var/cache/fontconfig/a-le64.cache-8", "cache-files", "/var/cache/fontconfig/*"),
    ] {
        let groups = diagnose_layers(&[file_entry(path, "1")], &[file_entry(path, "2")]);
        assert_eq!(
            (groups[0].cause.code(), &groups[0].fixes[0].line),
            (cause, &format!("&& rm -rf {target}"))
        );
    }
}

#[test]
fn an_equal_program_in_a_random_cache_folder_is_no_changed_program() {
    let layer = |folder: &str, code: &str| {
        let cached = format!("root/.cache/uv/{folder}/a.py");
        [[file_entry(&cached, code), write_entry("usr/lib/a.py", b'1', 0o644, 0, cached.as_bytes())].concat()]
    };
    let causes = |code| {
        diagnose_layers(&layer("x", "1"), &layer("y", code))
            .iter()
            .map(|group| (group.cause, group.count))
            .collect::<Vec<_>>()
    };
    assert_eq!(causes("1"), [(DifferenceCause::CacheFiles, 2)]);
    assert_eq!(causes("2"), [(DifferenceCause::Unexplained, 3)]);
}

#[test]
fn noise_does_not_take_the_place_of_a_program() {
    let layers = |content: &str| {
        let noise = (0..2_500).flat_map(|number| file_entry(&format!("data/{number}"), content));
        [noise.chain(file_entry("z/app.js", content)).collect(), file_entry("server.py", content)]
    };
    let groups = diagnose_layers(&layers("1"), &layers("2"));
    let firsts: Vec<_> = groups.iter().map(|group| (group.count, &*group.entries[0].path)).collect();
    assert_eq!(firsts, [(2_501, "z/app.js"), (1, "server.py")]);
}

#[test]
fn swapped_layers_are_no_fault_of_the_storage_driver() {
    let [base, one, other] = ["base", "one", "other"].map(|path| file_entry(path, "1"));
    let groups = diagnose_layers(&[base.clone(), one.clone(), other.clone()], &[base, other, one]);
    let causes = summarize_groups(&groups);
    assert!(!causes.is_empty() && causes.iter().all(|cause| cause.starts_with("unexplained")), "{causes:?}");
}

#[test]
fn a_deleted_file_that_returns_is_no_copy_of_the_lower_layer() {
    let causes = |middle: &str| {
        let layers = |more: Vec<u8>| {
            [file_entry("etc/a", "1"), file_entry(middle, ""), [file_entry("b", ""), more].concat()]
        };
        summarize_groups(&diagnose_layers(&layers(file_entry("etc/a", "1")), &layers(Vec::new())))
    };
    assert_eq!(causes("etc/.wh.other"), ["storage-driver etc/a"]);
    for whiteout in ["etc/.wh.a", ".wh.etc", "etc/.wh..wh..opq"] {
        assert_eq!(causes(whiteout), ["unexplained etc/a"], "{whiteout}");
    }
}

#[test]
fn each_build_tool_gets_only_its_own_fixes() {
    let list_fixes = |step: &Value, ours: Vec<u8>, theirs: Vec<u8>| -> Vec<String> {
        let config = json!({ "history": [step, step] });
        let [ours, theirs] = [ours, theirs].map(|layer| [file_entry("base", ""), layer]);
        let groups = diagnose_with([(&config, &ours), (&config, &theirs)], 1 << 20, 4096);
        groups.into_iter().flat_map(|group| group.fixes).map(|fix| fix.line).collect()
    };
    let file = |mtime| write_entry("file", b'0', 0o644, mtime, b"");

    for (step, for_times, for_repeated_file) in [
        (
            json!({ "comment": "buildkit.dockerfile.v0" }),
            &["find . -exec touch -h {} +", "snapshotter=overlayfs", "rewrite-timestamp=true", "--no-cache"]
                [..],
            "BUILDKIT_DEBUG_FORCE_OVERLAY_DIFF=false",
        ),
        (
            json!({ "created_by": "/bin/sh -c make" }),
            &["env -u SOURCE_DATE_EPOCH buildah build --timestamp \"$SOURCE_DATE_EPOCH\""],
            "export STORAGE_DRIVER=vfs",
        ),
    ] {
        assert_eq!(list_fixes(&step, file(1), file(2)), for_times);
        assert_eq!(
            list_fixes(&step, [file_entry("base", ""), file(1)].concat(), file(1)),
            [for_repeated_file]
        );
    }
}

#[test]
fn the_programs_of_a_missing_submodule_stay_unexplained() {
    let theme = [file_entry("www/theme/a.css", ""), file_entry("www/theme/a.js", "")].concat();
    let causes = |sign: Vec<u8>| summarize_groups(&diagnose_layers(&[[&sign[..], &theme].concat()], &[sign]));
    let expected =
        ["unexplained www/theme/a.js", "missing-submodule www/theme/a.css", "missing-submodule www/theme"];
    assert_eq!(causes(file_entry("www/.gitmodules", "")), expected);
    assert_eq!(
        causes([file_entry("www/a", ""), write_entry("www/theme/", b'5', 0o755, 0, b"")].concat()),
        ["unexplained www/theme/a.js", "unexplained www/theme/a.css"]
    );
    assert_eq!(
        causes(file_entry("www/a", "")),
        ["unexplained www/theme/a.js", "unexplained www/theme/a.css"]
    );
}

#[test]
fn the_history_shows_a_moved_base_image() {
    const COMMIT: &str = "2025-11-21T04:40:00Z";
    let image = |base_time: &str, base: &[&str], app: &str| {
        let steps = base.iter().map(|_| json!({ "created": base_time, "created_by": "ADD rootfs.tar /" }));
        let own = json!({ "created": COMMIT, "created_by": "COPY app / # buildkit", "comment": "buildkit.dockerfile.v0" });
        let layers: Vec<_> = base
            .iter()
            .map(|content| file_entry("libc.so", content))
            .chain([file_entry("app", app)])
            .collect();
        (json!({ "created": COMMIT, "history": steps.chain([own]).collect::<Vec<_>>() }), layers)
    };
    let ours = image("2025-10-01T00:00:00Z", &["1"], "1");
    let causes = |theirs: (Value, Vec<Vec<u8>>)| {
        summarize_groups(&diagnose_with([(&ours.0, &ours.1), (&theirs.0, &theirs.1)], 1 << 20, 512))
    };
    let moved = ["base-image libc.so", "base-image base image"];
    assert_eq!(causes(image("2025-11-01T00:00:00Z", &["2", "3"], "1")), moved);
    assert_eq!(causes(image("2025-11-01T00:00:00Z", &["2"], "2")), ["unexplained app", moved[0], moved[1]]);
    assert_eq!(causes(image("2025-10-01T00:00:00Z", &["2"], "1")), ["unexplained libc.so"]);
}

#[test]
fn many_labels_do_not_hide_the_user() {
    let config = |value: &str| {
        let labels: BTreeMap<_, _> = (0..50).map(|number| (format!("version.{number}"), value)).collect();
        json!({ "config": { "Labels": labels, "User": value } })
    };
    let groups = diagnose_with([(&config("1"), &[]), (&config("0"), &[])], 0, 1);
    assert_eq!(
        (summarize_groups(&groups)[0].as_str(), groups[1].count),
        ("unexplained config/config/User", 50)
    );
}

fn list_warnings(dockerfile: &str) -> Vec<String> {
    let files = [(
        "requirements.txt".to_owned(),
        "# a\nbottle==0.13.4 \\\n --hash=sha256:0\nflask>=3 ; a\n".to_owned(),
    )];
    let warnings =
        find_drifting_inputs(dockerfile, &DriftContext { files: files.into(), ..DriftContext::default() })
            .into_iter();
    warnings
        .map(|found| format!("{} {} {}", found.line_number.unwrap(), found.code, found.fix.line))
        .collect()
}

#[test]
fn inputs_without_a_version_are_named() {
    let dockerfile = "\
        ARG GO=1.25\nFROM --platform=$BUILDPLATFORM golang:${GO} AS build\nRUN go build . && go install a.example/b@latest\n\
        FROM build\nRUN <<EOF\npython -m pip install -r /app/requirements.txt\nnpm install\nFROM no-instruction\nEOF\n\
        RUN apk add --virtual tools make && useradd app && adduser -D web\nADD https://a.example/b /\n";
    let expected = [
        "2 unpinned-base FROM --platform=$BUILDPLATFORM golang:1.25@sha256:DIGEST AS build",
        "3 unpinned-go ENV GOTOOLCHAIN=goVERSION",
        "3 unpinned-packages a.example/b@VERSION",
        "5 unpinned-packages python -m pip install --require-hashes -r /app/requirements.txt",
        "5 unpinned-packages npm ci",
        "10 unpinned-packages FROM IMAGE@sha256:DIGEST",
        r"10 late-shadow-day && sed -i -E 's/^([^:]*:[^:]*:)[1-9][0-9]*/\1/' /etc/shadow*",
        "11 unpinned-download ADD --checksum=sha256:DIGEST",
    ];
    assert_eq!(list_warnings(dockerfile), expected);
    let pinned = "\
        FROM golang:1.25@sha256:0 AS build\nRUN go build . && go install a.example/b@v1.2.3\nFROM scratch\n\
        ARG SOURCE_DATE_EPOCH\nCOPY --from=build /app /\nRUN apt-get update && apt-get install --snapshot 20260101T000000Z -y jq >/dev/null\n\
        RUN useradd app; pip install --no-deps . bottle==0.13.4; npm ci; yarn install --frozen-lockfile # not apk add jq\n";
    assert_eq!(list_warnings(pinned), [] as [&str; 0]);
}

#[test]
fn a_fix_keeps_the_other_arguments_of_a_command() {
    for (command, expected) in [
        ("pip install --user .", "change-command: pip install -c constraints.txt --user ."),
        ("A=1 pip3 -q wheel -e . -w /w", "change-command: A=1 pip3 -q wheel -c constraints.txt -e . -w /w"),
        (
            "pip install -U -r requirements.txt",
            "change-command: pip install --require-hashes -U -r requirements.txt",
        ),
        ("pip install 'flask>=3'", "begin-command-with: pip install -c constraints.txt"),
        ("pipx install black", "use-lock-file: pip install --require-hashes -r requirements.txt"),
        ("npm --prefix install i --omit=dev", "change-command: npm --prefix install ci --omit=dev"),
        ("npm install --prefix \"$DIR\"", "begin-command-with: npm ci"),
        ("npm install -g serve", "use-lock-file: npm ci"),
        (
            "sudo yarn install --production",
            "change-command: sudo yarn install --frozen-lockfile --production",
        ),
        ("npm i -g corepack@latest pnpm@10 npm@11.0.0", "pin-version: corepack@VERSION pnpm@VERSION"),
        ("pip install --upgrade pip", "pin-version: pip==VERSION"),
        ("pnpm add vite", "use-lock-file: pnpm install --frozen-lockfile"),
        ("npm install -g bun", "pin-version: bun@VERSION"),
        ("gem install bundler -v '~>2.6'", "use-lock-file: bundle install"),
        ("gem install bundler:2.6.7 rake", "use-lock-file: bundle install"),
        ("gem install rake", "use-lock-file: bundle install"),
        ("composer update --no-dev", "use-lock-file: composer install"),
        ("cargo install --path . --root /out", "change-command: cargo install --locked --path . --root /out"),
        ("git clone -b v1 https://a.example/b", "add-after-command: && git -C PATH checkout COMMIT"),
        ("curl -LO https://a.example/b", "add-after-command: && echo 'DIGEST  PATH' | sha256sum -c"),
        ("apk add jq", "use-own-base-image: FROM --platform=$P IMAGE@sha256:DIGEST AS app"),
        (
            "--mount=target=/a/b,from=a/b,ro cp 'c  d' /",
            "replace-from: RUN --mount=target=/a/b,from=a/b@sha256:DIGEST,ro cp 'c  d' /",
        ),
        (&format!("--mount=from=a/b {}", "c".repeat(1_000)), "pin-version: a/b@sha256:DIGEST"),
        (&format!("cargo install {}", "c".repeat(1_000)), "begin-command-with: cargo install --locked"),
    ] {
        let files = [("requirements.txt".to_owned(), "flask".to_owned())].into();
        let dockerfile = format!("FROM --platform=$P scratch AS app\nRUN {command}");
        let warnings = find_drifting_inputs(&dockerfile, &DriftContext { files, ..DriftContext::default() });

        let fixes: Vec<String> =
            warnings.iter().map(|found| format!("{}: {}", found.fix.action.code(), found.fix.line)).collect();
        assert_eq!(fixes, [expected]);
    }

    let copy = "FROM scratch\nCOPY --link --from=a/uv:1 /uv /bin/";
    assert_eq!(list_warnings(copy), ["2 unpinned-base COPY --link --from=a/uv:1@sha256:DIGEST /uv /bin/"]);
}

#[test]
fn a_pinned_bun_or_bundler_gets_no_warning() {
    for command in [
        "npm install -g bun@1.2.3",
        "gem install bundler -v 2.6.7",
        "gem install -N --version $BUNDLER bundler",
        "gem install bundler --version=2.6.7",
        "gem install bundler:2.6.7 --no-document",
    ] {
        assert_eq!(list_warnings(&format!("FROM scratch\nRUN {command}")), [] as [&str; 0], "{command}");
    }
}

#[test]
fn a_changed_command_gets_no_further_warning() {
    for command in
        ["pip install --user .", "npm install --omit=dev", "yarn install", "cargo install --path ."]
    {
        let warnings =
            find_drifting_inputs(&format!("FROM scratch\nRUN {command}"), &DriftContext::default());
        assert_eq!(list_warnings(&format!("FROM scratch\nRUN {}", warnings[0].fix.line)), [] as [&str; 0]);
    }
}

#[test]
fn no_cause_replaces_a_command_that_it_has_not_read() {
    let mut lines = DifferenceCause::ALL.iter().flat_map(|cause| cause.fix_lines());
    assert!(lines.all(|(action, _)| *action != crate::FixAction::ChangeCommand));
}

#[test]
fn a_day_after_the_commit_is_a_warning() {
    let layers = list_layers(
        &[file_entry("./etc/shadow", "app:!:20414::::::\n")],
        0..1,
        PathSelection::of_shadow_file(),
        512,
    );
    assert_eq!(check_shadow_day(&layers, 1_763_700_000).unwrap().code, "late-shadow-day");
    assert_eq!(check_shadow_day(&layers, 1_763_700_000 + 86_400), None);
}

#[test]
fn upgrades_and_pinned_packages_drift() {
    for command in [
        "apk upgrade",
        "apk add jq=1.7.1-r0",
        "apt-get -y dist-upgrade",
        "apt-get install jq=1.6",
        "dnf update",
        "npm i -g pnpm@10",
        "yarn install",
        "curl -O \"$URL\"",
        "if true; then curl -O https://a.example/b; fi",
        "pip install flask==3.1.0",
        "npm i -g serve@14.2.0",
        "cargo install jaq@2.0.0",
        r#"["sh", "-c", "apk add jq"]"#,
        "curl https://a.example | sh",
    ] {
        assert_eq!(list_warnings(&format!("FROM scratch\nRUN {command}")).len(), 1, "{command}");
    }
    for command in ["apk update", "echo apk add jq", "pip install uv==0.9.0", "npm i -g pnpm@10.0.0"] {
        assert_eq!(list_warnings(&format!("FROM scratch\nRUN {command}")).len(), 0, "{command}");
    }
}

#[test]
fn only_used_stages_are_checked_and_a_snapshot_is_inherited() {
    let install = "RUN apt-get install jq";
    let snapshot =
        &find_drifting_inputs(&format!("FROM scratch\n{install}"), &DriftContext::default())[0].fix.line;
    let dockerfile = [
        "FROM scratch AS base",
        snapshot,
        "FROM scratch AS test",
        install,
        "FROM scratch AS tools",
        install,
        "FROM base",
        install,
        "RUN --mount=from=tools,target=/t true",
    ]
    .join("\n");
    let warned_lines = |target| -> Vec<usize> {
        let warnings = find_drifting_inputs(&dockerfile, &DriftContext { target, ..DriftContext::default() });
        warnings.iter().filter_map(|warning| warning.line_number).collect()
    };

    assert_eq!(warned_lines(None), [6]);
    assert_eq!(warned_lines(Some("test")), [4]);
}

#[test]
fn no_umask_explains_a_writable_system_folder() {
    for (folder, cause) in [("etc", "unexplained"), ("srv", "umask-modes")] {
        let layer = |mode| [write_entry(&format!("{folder}/"), b'5', mode, 0, b"")];
        assert_eq!(
            summarize_groups(&diagnose_layers(&layer(0o755), &layer(0o777))),
            [format!("{cause} {folder}")]
        );
    }
}

#[test]
fn a_copied_jar_gets_no_other_command() {
    for (step, has_command) in [("COPY a.jar / # buildkit", false), ("RUN jar cf a.jar . # buildkit", true)] {
        let config = json!({ "history": [{ "created_by": step, "comment": "buildkit.dockerfile.v0" }] });
        let [ours, theirs] = [1, 2].map(|time| [file_entry("a.jar", write_zip(time, b"a", true))]);

        let groups = diagnose_with([(&config, &ours), (&config, &theirs)], 1 << 20, 512);
        assert_eq!(groups[0].cause, DifferenceCause::JarTimes);
        assert_eq!(groups[0].fixes.iter().any(|fix| fix.line.starts_with("jar ")), has_command, "{step}");
    }
}

#[test]
fn the_cache_file_of_uv_explains_its_record() {
    let layer = |record: &str, cache: &str| {
        let record = file_entry("lib/a-1.dist-info/RECORD", record);
        [[record, file_entry("lib/a-1.dist-info/uv_cache.json", cache)].concat()]
    };

    for (cache, cause) in [("2", "install-records"), ("1", "unexplained")] {
        let groups = diagnose_layers(&layer("1", "1"), &layer("2", cache));
        assert_eq!(summarize_groups(&groups)[0], format!("{cause} lib/a-1.dist-info/RECORD"));
    }
}
