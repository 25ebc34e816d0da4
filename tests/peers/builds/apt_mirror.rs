//! An apt repository on loopback, with the package `tool` and its `dependency`. As the proxy of apt, it replaces both
//! deb.debian.org and snapshot.debian.org.

use std::fmt::Write as _;
use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;

use quorate_support::clean_command;
use quorate_types::oci::Digest;
use tempfile::TempDir;

const MIRROR: &str = "deb.debian.org";
const SNAPSHOT: &str = "snapshot.debian.org";

pub(super) struct AptMirror {
    /// Contains a folder for each host.
    folder: TempDir,
    address: SocketAddr,
}

impl AptMirror {
    pub(super) fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let mirror = Self { folder: tempfile::tempdir().unwrap(), address: listener.local_addr().unwrap() };
        mirror.publish(MIRROR, "1");
        mirror.publish(SNAPSHOT, "1");

        let folder = mirror.folder.path().to_owned();
        std::thread::spawn(move || {
            listener.incoming().flatten().for_each(|connection| serve_file(&connection, &folder));
        });
        mirror
    }

    /// The command with which an image uses only this repository.
    pub(super) fn configure_command(&self) -> String {
        format!(
            "echo 'deb [trusted=yes] http://{MIRROR}/debian ./' >/etc/apt/sources.list && \
             echo 'Acquire::http {{ Proxy \"http://{}\"; Pipeline-Depth 0; }};' >/etc/apt/apt.conf.d/proxy",
            self.address
        )
    }

    pub(super) fn update_dependency(&self) {
        self.publish(MIRROR, "2");
    }

    fn publish(&self, host: &str, dependency_version: &str) {
        let folder = self.folder.path().join(host);
        let mut list = String::new();
        for (name, version, depends) in
            [("tool", "1", "Depends: dependency\n"), ("dependency", dependency_version, "")]
        {
            let root = folder.join(name);
            let control = format!(
                "Package: {name}\nVersion: {version}\n{depends}Architecture: all\nMaintainer: none\nDescription: a test\n"
            );
            fs::create_dir_all(root.join("DEBIAN")).unwrap();
            fs::write(root.join("DEBIAN/control"), &control).unwrap();
            fs::write(root.join(name), version).unwrap();
            assert!(
                clean_command("dpkg-deb")
                    .args(["--root-owner-group", "-Zgzip", "--build"])
                    .arg(&root)
                    .output()
                    .unwrap()
                    .status
                    .success()
            );

            let package = fs::read(root.with_extension("deb")).unwrap();
            writeln!(
                list,
                "{control}Filename: {name}.deb\nSize: {}\nSHA256: {}\n",
                package.len(),
                Digest::of(&package).to_hex()
            )
            .unwrap();
        }
        fs::write(folder.join("Packages"), list).unwrap();
    }
}

/// Answers one request such as `GET http://HOST/…/FILE`.
fn serve_file(mut connection: &TcpStream, folder: &Path) {
    let head: Vec<String> = BufReader::new(connection)
        .lines()
        .map_while(Result::ok)
        .take_while(|line| !line.is_empty())
        .collect();
    let Some(url) = head.first().and_then(|line| line.split(' ').nth(1)) else { return };

    let file = match url.split('/').collect::<Vec<_>>()[..] {
        [_, _, host @ MIRROR, "debian", .., name]
        | [_, _, host @ SNAPSHOT, "archive", "debian", _, .., name] => {
            fs::read(folder.join(host).join(name)).ok()
        }
        _ => None,
    };
    let status = if file.is_some() { "200 OK" } else { "404 Not Found" };
    let body = file.unwrap_or_default();
    let head = format!("HTTP/1.1 {status}\r\nContent-Length: {}\r\nConnection: close\r\n\r\n", body.len());
    let _ = connection.write_all(&[head.as_bytes(), &body].concat());
}
