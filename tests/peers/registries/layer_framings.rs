//! From each framing of a layer that gets a vote, buildah unpacks the built files, or fails (invariant 12).

use std::fs;
use std::io::Write as _;
use std::path::Path;

use flate2::{Compression, GzBuilder};
use libtest_mimic::Trial;
use quorate_bed::image::{self, Image};
use quorate_support::peers::{Peer, Peers};
use quorate_support::{AMD64, LAYER_ZSTD, ProgramOutput, TestEnv, clean_command};

const LAYER_GZIP: &str = "application/vnd.oci.image.layer.v1.tar+gzip";
const TAR_CHECKSUM: std::ops::Range<usize> = 148..156;

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![peers.trial("layer_framings::buildah_unpacks_the_built_files", [Peer::Buildah], |[buildah]| {
        unpack_framings(buildah);
    })]
}

fn unpack_framings(buildah: &Path) {
    let env = TestEnv::start();
    let built = Image::build("linux", "amd64", None, &[("app", b"built", 0o755)]);
    let tar = &built.layer[..];
    let (head, tail) = tar.split_at(515);
    let foreign = image::build_archive(&[("a", b"", 0o644), ("app", b"foreign", 0o755)]);
    let skippable = to_skippable_frame(&foreign);
    let gzip = |content: &[u8]| compress_gzip(GzBuilder::new(), content);

    let attest = |tag: &str, media_type, layer| {
        built.with_layer(layer, media_type).push(&env.host(), "acme/app", tag).unwrap();
        env.attest_as(&env.reference(tag), "github", AMD64.1, &built.config_digest, &[])
    };

    let mut wrong_checksum = [&to_frame(tar)[..], b"sums"].concat();
    wrong_checksum[4] |= 0b100;
    for (tag, media_type, layer, may_fail) in [
        ("plain", built.layer_media_type, tar.to_vec(), false),
        ("plain-as-gzip", LAYER_GZIP, tar.to_vec(), true),
        ("plain-as-zstd", LAYER_ZSTD, tar.to_vec(), true),
        ("zstd", LAYER_ZSTD, to_frame(tar), false),
        (
            "later-skippable",
            LAYER_ZSTD,
            [&to_frame(head)[..], &skippable, &to_frame(tail), &skippable].concat(),
            false,
        ),
        (
            "empty-frames",
            LAYER_ZSTD,
            [&to_frame(b"")[..], &skippable, &to_frame(tar), &to_frame(b"")].concat(),
            false,
        ),
        ("wrong-checksum", LAYER_ZSTD, wrong_checksum, true),
        ("gzip", LAYER_GZIP, gzip(tar), false),
        ("members", LAYER_GZIP, [gzip(head), gzip(tail)].concat(), false),
        (
            "empty-members",
            LAYER_GZIP,
            [gzip(b""), gzip(head), gzip(b""), gzip(tail), gzip(b"")].concat(),
            false,
        ),
        ("tar-in-header", LAYER_GZIP, hide_in_gzip_header(&foreign, tar), false),
        ("long-name", LAYER_GZIP, compress_gzip(GzBuilder::new().filename("n".repeat(600)), tar), true),
    ] {
        attest(tag, media_type, layer).exits(0);
        match unpack(buildah, &env, tag) {
            Ok(files) => assert_eq!(files, ["app: built"], "{tag}"),
            Err(error) => assert!(may_fail, "{tag}: {error}"),
        }
    }

    // buildah 1.28 unpacks the foreign program from this layer.
    let refused = attest("skippable-first", LAYER_ZSTD, [skippable, to_frame(tar)].concat());
    refused.exits(1).fails_with("(layer-malformed)");
}

/// The name and content of each file. Each image gets its own storage, because they all have the same ID.
fn unpack(buildah: &Path, env: &TestEnv, tag: &str) -> Result<Vec<String>, String> {
    let storage = env.path(tag);
    let run = |arguments: &[&str]| {
        let mut command = clean_command(buildah);
        command.arg("--root").arg(storage.join("root")).arg("--runroot").arg(storage.join("run"));
        command.args(["--storage-driver", "vfs"]).args(arguments).env("HOME", env.folder());
        ProgramOutput::from_command(&mut command)
    };

    let created =
        run(&["from", "--quiet", "--tls-verify=false", "--arch=amd64", "--name=app", &env.reference(tag)]);
    if created.code != 0 {
        return Err(created.stderr);
    }

    let folder = run(&["mount", "app"]).exits(0).stdout;
    let entries = fs::read_dir(folder.trim()).unwrap().map(Result::unwrap);
    let files = entries
        .map(|file| format!("{}: {}", file.file_name().display(), fs::read_to_string(file.path()).unwrap()))
        .collect();
    run(&["rm", "app"]).exits(0);
    run(&["rmi", "--all"]).exits(0);
    Ok(files)
}

/// A zstd frame with one raw block (RFC 8878, section 3.1.1).
fn to_frame(content: &[u8]) -> Vec<u8> {
    let block_header = (content.len() << 3 | 1).to_le_bytes();
    [&[0x28, 0xb5, 0x2f, 0xfd, 0, 7 << 3][..], &block_header[..3], content].concat()
}

/// A skippable frame that is also a tar archive. Its header replaces the name of the first file.
fn to_skippable_frame(archive: &[u8]) -> Vec<u8> {
    let content = &archive[8..];
    let size = u32::try_from(content.len()).unwrap().to_le_bytes();
    with_tar_checksum([&[0x50, 0x2a, 0x4d, 0x18][..], &size, content].concat())
}

/// A gzip member whose header is also a tar archive. The extra field begins after 12 bytes.
fn hide_in_gzip_header(archive: &[u8], content: &[u8]) -> Vec<u8> {
    with_tar_checksum(compress_gzip(GzBuilder::new().extra(&archive[12..]), content))
}

fn with_tar_checksum(mut archive: Vec<u8>) -> Vec<u8> {
    archive[TAR_CHECKSUM].fill(b' ');
    let sum: u32 = archive[..512].iter().copied().map(u32::from).sum();
    archive[TAR_CHECKSUM].copy_from_slice(format!("{sum:06o}\0 ").as_bytes());
    archive
}

fn compress_gzip(header: GzBuilder, content: &[u8]) -> Vec<u8> {
    let mut encoder = header.write(Vec::new(), Compression::fast());
    encoder.write_all(content).unwrap();
    encoder.finish().unwrap()
}
