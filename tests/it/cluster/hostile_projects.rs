//! What the projects of suppliers use up, another project does not lose (invariants 20 and 53).

#![cfg(unix)]

use std::fmt::Write as _;
use std::io::{Read as _, Write as _};
use std::net::TcpListener;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use futures_util::future::select;
use quorate_bed::image::INDEX;
use quorate_bed::{Fault, FaultAction};
use quorate_support::hostile_tenant::{HOSTILE_NAMESPACE, pod_with_images};
use quorate_support::waiting::POLL_INTERVAL;
use quorate_support::webhook_client::pod_with_image;

use super::project_env::{ProjectEnv, ROOT_FILE};

/// A command sends this many HEAD requests to a registry at a time.
const HEAD_REQUESTS: usize = 16;
/// Two responses of up to 4 MiB take all memory that a command has for one registry.
const LARGE_RESPONSES: usize = 2;

/// Starts a registry that ends no response. Returns its host, and the number of responses that it has begun.
fn start_stalling_registry() -> (String, Arc<AtomicUsize>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let host = listener.local_addr().unwrap().to_string();
    let begun = Arc::new(AtomicUsize::new(0));

    let counter = begun.clone();
    std::thread::spawn(move || {
        let mut connections = Vec::new();
        for mut connection in listener.incoming().flatten() {
            let mut method = [0; 3];
            if connection.read_exact(&mut method).is_ok() && method == *b"GET" {
                let _ = write!(
                    connection,
                    "HTTP/1.1 200 OK\r\nContent-Type: {INDEX}\r\nContent-Length: 100000\r\n\r\n{{"
                );
                counter.fetch_add(1, Ordering::SeqCst);
            }
            connections.push(connection);
        }
    });
    (host, begun)
}

#[test]
fn hostile_projects_neither_stop_nor_steer_a_neighbour() {
    let projects = ProjectEnv::start();
    let env = &projects.env;
    let old = projects.release("app", "1", "shop");
    assert_eq!(projects.start_replica().pin(&old.reference).as_ref(), Some(&old.digest));

    // The tag moves to another approved image, whose index is a large response.
    projects.release("app", "2", "shop");
    let notes = format!("--annotation=org.example.notes={}", "x".repeat(70_000));
    let platform_image = format!("{}:amd64", projects.repository("app"));
    let moved =
        env.quorate(&["assemble", &old.reference, &platform_image, &notes, "-o", "json"]).exits(0).json();
    let new_digest = moved["image"]["digest"].as_str().unwrap();

    // Eight projects hang in the registry of `shop`, and one more has a registry that stalls.
    let (stalling_host, stalled) = start_stalling_registry();
    let proxied = (0..HEAD_REQUESTS / 2).map(|number| (env.host(), format!("proxy-{number}")));
    let mut tables = String::new();
    let mut images = Vec::new();
    for (host, name) in proxied.chain([(stalling_host, "stalling".to_owned())]) {
        projects.write_project(&name, "search", &env.read_policy().replace(&env.host(), &host));
        let _ = writeln!(
            tables,
            "[[project]]\nname = \"{name}\"\nrepositories = [\"{host}/acme/{name}\"]\n{ROOT_FILE}"
        );
        images.extend(["one", "two"].map(|tag| format!("{host}/acme/{name}:{tag}")));
    }
    projects.write_cluster(ROOT_FILE, &tables);
    env.bed.registry.add_fault(Fault::new(FaultAction::Hang).path("/acme/proxy-"));
    let replica = projects.start_replica();

    let hostile_pod = pod_with_images(images);
    let hostile = async {
        loop {
            replica.client.review("/mutate", HOSTILE_NAMESPACE, &hostile_pod).await;
        }
    };
    let honest = async {
        let count_hanging = || {
            let requests = env.bed.registry.requests().into_iter();
            requests
                .filter(|request| request.method == "HEAD" && request.path.contains("/acme/proxy-"))
                .count()
        };
        while count_hanging() < HEAD_REQUESTS || stalled.load(Ordering::SeqCst) < LARGE_RESPONSES {
            tokio::time::sleep(POLL_INTERVAL).await;
        }

        let pod = pod_with_image(&old.reference);
        let response = replica.client.review("/mutate?timeout=20s", "shop", &pod).await;
        assert!(response["patch"].is_string() && response["warnings"].is_null(), "{response}");
    };
    replica.block_on(select(Box::pin(honest), Box::pin(hostile)));
    assert_eq!(replica.pin(&old.reference).as_deref(), Some(new_digest));
}
