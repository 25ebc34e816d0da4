//! Rekor v1 with its two stores: Trillian for the entries, and Redis for the search index.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use quorate_bed::client;
use quorate_support::clean_command;
use quorate_support::peers::Peer;
use quorate_support::peers::process::{ServerProcess, free_address};
use quorate_support::peers::project::{quorate_command, run_successfully};
use quorate_support::peers::services::SigstoreServices;
use quorate_support::waiting::poll_until;
use serde_json::{Value, json};

/// The peers for [`RealRekorV1::start`], in the order of its argument.
pub(super) const REKOR_V1_PEERS: [Peer; 3] = [Peer::RekorV1, Peer::Trillian, Peer::Redis];

/// The running servers. They stop when this value is dropped.
pub(super) struct RealRekorV1 {
    folder: PathBuf,
    rekor_program: PathBuf,
    trillian_program: PathBuf,
    address: SocketAddr,
    trillian: SocketAddr,
    redis: SocketAddr,
    inactive_shards: Vec<Value>,
    server: Option<ServerProcess>,
    _stores: [ServerProcess; 2],
}

impl RealRekorV1 {
    /// Starts an empty log with one shard, in the folder of `services`.
    ///
    /// Rekor takes port 2112 for its metrics if that port is free, and the timestamp authority of another test would
    /// then end. The authority of `services` has the port already.
    pub(super) fn start([rekor, trillian, redis]: [&Path; 3], services: &SigstoreServices) -> Self {
        let folder = services.path("rekor-v1");
        fs::create_dir(&folder).unwrap();
        run_successfully(quorate_command().args(["key", "generate", "log.key"]).current_dir(&folder));
        let [address, trillian_address, redis_address] = [(); 3].map(|()| free_address());

        let mut command = clean_command(trillian);
        command.args(["serve", &trillian_address.to_string()]);
        let (entries, ()) = ServerProcess::start(&mut command, &folder.join("trillian.txt"), |output| {
            output.contains("listening").then_some(())
        });

        let mut command = clean_command(redis);
        command.args(["--bind", "127.0.0.1", "--port", &redis_address.port().to_string(), "--save", ""]);
        let (index, ()) =
            ServerProcess::start(command.current_dir(&folder), &folder.join("redis.txt"), |output| {
                output.contains("Ready to accept connections").then_some(())
            });

        let mut log = Self {
            folder,
            rekor_program: rekor.to_owned(),
            trillian_program: trillian.to_owned(),
            address,
            trillian: trillian_address,
            redis: redis_address,
            inactive_shards: Vec::new(),
            server: None,
            _stores: [entries, index],
        };
        log.start_server();
        log
    }

    /// Without the ID of a tree, Rekor creates a new tree as its active shard.
    fn start_server(&mut self) {
        let mut command = clean_command(&self.rekor_program);
        command.current_dir(&self.folder).env("HOME", &self.folder);
        command.args(["serve", "--rekor_server.hostname=rekor-v1.test", "--rekor_server.signer=log.key"]);
        command.arg(format!("--port={}", self.address.port()));
        command.arg(format!("--trillian_log_server.port={}", self.trillian.port()));
        command.arg(format!("--redis_server.port={}", self.redis.port()));
        if !self.inactive_shards.is_empty() {
            fs::write(self.folder.join("shards.json"), json!(self.inactive_shards).to_string()).unwrap();
            command.arg("--trillian_log_server.sharding_config=shards.json");
        }

        let (server, _) =
            ServerProcess::start(&mut command, &self.folder.join("rekor.txt"), |_| self.fetch_log_info());
        self.server = Some(server);
    }

    /// Restarts the log with a new active shard.
    pub(super) fn rotate_shard(&mut self) {
        let tree: u64 = self.tree_id().parse().unwrap();
        self.inactive_shards.push(json!({ "treeID": tree }));
        self.server = None;
        self.start_server();
    }

    /// Adds `count` entries of other users.
    pub(super) fn add_foreign_entries(&self, count: u64) {
        let first = self.size();
        let mut fill = clean_command(&self.trillian_program);
        fill.arg("fill").args([
            self.trillian.to_string(),
            self.tree_id(),
            first.to_string(),
            count.to_string(),
        ]);
        run_successfully(&mut fill);

        poll_until("the log has the new entries", || self.size() == first + count);
    }

    /// Waits until the index lists the entry of a statement. Rekor writes the index after its response.
    pub(super) fn wait_until_indexed(&self, statement_digest: &str) {
        let query = json!({ "hash": statement_digest }).to_string();
        let headers = [("Content-Type", "application/json")];
        poll_until("the index has the entry", || {
            let host = self.address.to_string();
            let response = client::send(&host, "POST", "/api/v1/index/retrieve", &headers, query.as_bytes());
            !serde_json::from_slice::<Vec<String>>(&response.unwrap().body).unwrap().is_empty()
        });
    }

    /// The number of entries in the active shard.
    pub(super) fn size(&self) -> u64 {
        self.fetch_log_info().unwrap()["treeSize"].as_u64().unwrap()
    }

    pub(super) fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    pub(super) fn public_key_file(&self) -> PathBuf {
        self.folder.join("log.key.pub")
    }

    fn tree_id(&self) -> String {
        self.fetch_log_info().unwrap()["treeID"].as_str().unwrap().to_owned()
    }

    fn fetch_log_info(&self) -> Option<Value> {
        let response = client::get(&self.address.to_string(), "/api/v1/log", None).ok()?;
        (response.status == 200).then(|| serde_json::from_slice(&response.body).unwrap())
    }
}
