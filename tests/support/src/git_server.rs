//! A git host on loopback: `git http-backend`, archives, and the download part of the LFS API.

use std::fs;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

/// The login for everything below `/private/`.
pub const PRIVATE_LOGIN: &str = "reader:secret";

/// Serves the working trees in a folder.
pub struct GitServer {
    address: SocketAddr,
    connections: Arc<AtomicUsize>,
    is_stopped: Arc<AtomicBool>,
}

#[derive(Clone, Copy)]
struct HostSettings {
    /// The value of `GIT_PROTOCOL`.
    protocol: &'static str,
    latency: Duration,
}

impl GitServer {
    /// Like older hosts, it only sends commits that a ref names.
    pub fn start(folder: &Path) -> Self {
        Self::start_with(folder, HostSettings { protocol: "version=0", latency: Duration::ZERO })
    }

    /// Like today's forges, it has version 2 of git's protocol. Each answer is delayed.
    pub fn start_distant(folder: &Path, latency: Duration) -> Self {
        Self::start_with(folder, HostSettings { protocol: "version=2", latency })
    }

    fn start_with(folder: &Path, settings: HostSettings) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let server = Self { address, connections: Arc::default(), is_stopped: Arc::default() };
        let (folder, connections, is_stopped) =
            (folder.to_owned(), server.connections.clone(), server.is_stopped.clone());
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten().take_while(|_| !is_stopped.load(Ordering::SeqCst)) {
                connections.fetch_add(1, Ordering::SeqCst);
                let folder = folder.clone();
                std::thread::spawn(move || serve(&folder, settings, &stream));
            }
        });
        server
    }

    pub fn host(&self) -> String {
        self.address.to_string()
    }

    pub fn url(&self, repository: &str) -> String {
        format!("http://{}/{repository}", self.address)
    }

    pub fn connections(&self) -> usize {
        self.connections.load(Ordering::SeqCst)
    }
}

impl Drop for GitServer {
    fn drop(&mut self) {
        self.is_stopped.store(true, Ordering::SeqCst);
        drop(TcpStream::connect(self.address));
    }
}

/// Answers one request.
fn serve(folder: &Path, settings: HostSettings, mut stream: &TcpStream) {
    let mut reader = BufReader::new(stream);
    let head: Vec<String> =
        (&mut reader).lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
    let request: Vec<&str> = head.iter().take(1).flat_map(|line| line.split(' ')).collect();
    let [method, target, _] = request[..] else { return };
    let header =
        |name: &str| head.iter().find_map(|line| line.strip_prefix(name)?.strip_prefix(": ")).unwrap_or("");
    let mut body = vec![0; header("Content-Length").parse().unwrap_or(0)];
    reader.read_exact(&mut body).unwrap();
    std::thread::sleep(settings.latency);
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    if path.starts_with("/private/")
        && header("Authorization") != format!("Basic {}", STANDARD.encode(PRIVATE_LOGIN))
    {
        let refusal =
            "HTTP/1.1 401 Unauthorized\r\nWWW-Authenticate: Basic realm=\"git\"\r\nConnection: close\r\n\r\n";
        drop(stream.write_all(refusal.as_bytes()));
        return;
    }
    let response = match path.split_once(".git/info/lfs/objects/") {
        Some((repository, "batch")) => {
            let mut batch: Value = serde_json::from_slice(&body).unwrap();
            for object in batch["objects"].as_array_mut().unwrap() {
                let oid = object["oid"].as_str().unwrap().to_owned();
                if lfs_object(folder, repository, &oid).exists() {
                    let href = format!("http://{}{repository}.git/info/lfs/objects/{oid}", header("Host"));
                    object["actions"] = json!({ "download": { "href": href } });
                } else {
                    object["error"] = json!({ "code": 404, "message": "no such object" });
                }
            }
            format!("Content-Type: application/vnd.git-lfs+json\r\n\r\n{batch}").into_bytes()
        }
        Some((repository, oid)) => {
            [b"\r\n".to_vec(), fs::read(lfs_object(folder, repository, oid)).unwrap()].concat()
        }
        None if path.ends_with(".tar.gz") => {
            [b"\r\n".to_vec(), fs::read(folder.join(&path[1..])).unwrap()].concat()
        }
        None => {
            let mut git = crate::clean_command("git");
            git.arg("http-backend").env("GIT_PROJECT_ROOT", folder).env("GIT_HTTP_EXPORT_ALL", "1");
            git.envs([("REQUEST_METHOD", method), ("PATH_INFO", path), ("QUERY_STRING", query)]);
            git.envs([
                ("GIT_PROTOCOL", settings.protocol),
                ("CONTENT_TYPE", header("Content-Type")),
                ("HTTP_CONTENT_ENCODING", header("Content-Encoding")),
            ]);
            let mut git =
                git.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
            git.stdin.take().unwrap().write_all(&body).unwrap();
            git.wait_with_output().unwrap().stdout
        }
    };
    let status = if response.starts_with(b"Status: 404") { "404 Not Found" } else { "200 OK" };
    let head = format!("HTTP/1.1 {status}\r\nConnection: close\r\n");
    drop(stream.write_all(&[head.as_bytes(), &response].concat()));
}

fn lfs_object(folder: &Path, repository: &str, oid: &str) -> PathBuf {
    folder.join(format!(".{repository}/.git/lfs/objects/{}/{}/{oid}", &oid[..2], &oid[2..4]))
}
