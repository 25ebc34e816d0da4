//! Runs a command against the registry.
//!
//! Each process has its own login, and its requests wait in its own queue. They only take effect while the history
//! serves this process. So a history can hold one process and run another.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, read_to_string};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex};
use std::thread;

use quorate_bed::{CannedResponse, Exchange, ManualServer, Resource, Store};
use rustix::process::{Pid, kill_process};

use super::addresses::Addresses;
use super::faults::{Fault, Injector};
use super::steps::RepositoryRole;

/// The variable with the login of a process.
pub const LOGIN_VARIABLE: &str = "REGISTRY_LOGIN";

/// The server of the registry. It puts each request into the queue of its process.
pub struct RequestRouter {
    server: ManualServer,
    /// The queue of each process. Its index is the user name of the process.
    queues: Arc<Mutex<Vec<Sender<Event>>>>,
}

enum Event {
    Request(Exchange),
    End { stdout: String, stderr: String },
}

/// A running command.
pub struct Process {
    child: Option<Child>,
    events: Receiver<Event>,
    held: Option<Event>,
    addresses: Addresses,
    pub injector: Injector,
    /// For each method and path, how often the registry has returned the content or reported it as missing.
    reads: BTreeMap<(String, String), usize>,
    /// For each path of a tag, the digest that the process saw last.
    seen_tags: BTreeMap<String, Option<String>>,
    pub tag_writes: Vec<TagWrite>,
    has_paused: Arc<AtomicBool>,
}

/// A write of a tag that is not for votes.
pub struct TagWrite {
    pub place: RepositoryRole,
    pub tag: String,
    pub digest: String,
    /// The digest that the process saw last under this tag. In a race, the tag may have moved since.
    pub seen: Option<String>,
    pub store_before: Store,
}

/// The result of a command.
pub struct Outcome {
    /// The exit code. `None` if a signal ended the process.
    pub code: Option<i32>,
    pub stdout: String,
    pub stderr: String,
    /// The fault, if it had an effect.
    pub fault: Option<Fault>,
    pub tag_writes: Vec<TagWrite>,
}

impl RequestRouter {
    pub fn start() -> Self {
        let queues: Arc<Mutex<Vec<Sender<Event>>>> = Arc::default();
        let shared = queues.clone();
        let server =
            ManualServer::start(move |request| match request.user.as_deref().map(str::parse::<usize>) {
                // If the process has ended, this drops the request.
                Some(Ok(user)) => drop(shared.lock().unwrap()[user].send(Event::Request(request))),
                _ => {
                    request.respond(
                        CannedResponse::status(401).header("www-authenticate", "Basic realm=\"history\""),
                    );
                }
            });
        Self { server, queues }
    }

    pub fn host(&self) -> String {
        self.server.host()
    }

    pub fn spawn(&self, mut command: Command, addresses: Addresses, fault: Option<Fault>) -> Process {
        let (mut process, sender) = self.register(&mut command, addresses, fault);
        let command = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let child = process.child.insert(command.spawn().unwrap());
        let (stdout, stderr) = (child.stdout.take().unwrap(), child.stderr.take().unwrap());
        let has_paused = process.has_paused.clone();
        let messages = thread::spawn(move || {
            let mut text = String::new();
            for line in BufReader::new(stderr).lines().map(Result::unwrap) {
                let is_pause = line.starts_with("waiting: ") && !line.contains("is behind a newer release");
                has_paused.fetch_or(is_pause, Ordering::Relaxed);
                text.extend([&line, "\n"]);
            }
            text
        });
        thread::spawn(move || {
            let (stdout, stderr) = (read_to_string(stdout).unwrap(), messages.join().unwrap());
            let _ = sender.send(Event::End { stdout, stderr });
        });
        process
    }

    /// Lets `ask` start a server with the command, and ask it one question. The answer counts as stdout.
    pub fn spawn_server(
        &self,
        mut command: Command,
        addresses: Addresses,
        fault: Option<Fault>,
        ask: impl FnOnce(Command) -> String + Send + 'static,
    ) -> Process {
        let (process, sender) = self.register(&mut command, addresses, fault);
        thread::spawn(move || {
            let answer = thread::spawn(|| ask(command)).join();
            let _ = sender.send(Event::End { stdout: answer.unwrap_or_default(), stderr: String::new() });
        });
        process
    }

    fn register(
        &self,
        command: &mut Command,
        addresses: Addresses,
        fault: Option<Fault>,
    ) -> (Process, Sender<Event>) {
        let (sender, events) = channel();
        let mut queues = self.queues.lock().unwrap();
        command.env(LOGIN_VARIABLE, format!("{}:password", queues.len()));
        queues.push(sender.clone());
        let process = Process {
            child: None,
            events,
            held: None,
            addresses,
            injector: Injector::new(fault),
            reads: BTreeMap::new(),
            seen_tags: BTreeMap::new(),
            tag_writes: Vec::new(),
            has_paused: Arc::default(),
        };
        (process, sender)
    }
}

impl Process {
    /// Serves requests until `pauses` selects one, which is held. Returns `false` if the process ends before that.
    pub fn serve_until(
        &mut self,
        store: &mut Store,
        mut pauses: impl FnMut(&Self, &Exchange) -> bool,
    ) -> bool {
        loop {
            match self.held.take().unwrap_or_else(|| self.receive_event()) {
                Event::Request(request) if !pauses(self, &request) => self.serve(request, store),
                event => return matches!(self.held.insert(event), Event::Request(_)),
            }
        }
    }

    fn receive_event(&self) -> Event {
        let mut event = self.events.recv().unwrap();
        if let Event::Request(request) = &mut event {
            self.addresses.translate_request(request);
        }
        event
    }

    /// Serves requests until the process ends.
    pub fn finish(mut self, store: &mut Store) -> Outcome {
        self.serve_until(store, |_, _| false);
        let Some(Event::End { stdout, stderr }) = self.held.take() else {
            unreachable!("no request is held")
        };
        let code = self.child.as_mut().map_or(Some(0), |child| child.wait().unwrap().code());
        Outcome {
            code,
            stdout,
            stderr,
            fault: self.injector.fired,
            tag_writes: std::mem::take(&mut self.tag_writes),
        }
    }

    /// Ends the process. [`Self::finish`] then returns its output so far.
    pub fn kill(&mut self) {
        if let Some(child) = &mut self.child {
            let _ = child.kill();
        }
    }

    /// Whether the process has printed that it waits, other than for a parallel job.
    pub fn has_paused(&self) -> bool {
        self.has_paused.load(Ordering::Relaxed)
    }

    /// How often the registry has answered this request before.
    pub fn count_earlier(&self, request: &Exchange) -> usize {
        self.reads.get(&(request.method.clone(), request.path.clone())).copied().unwrap_or_default()
    }

    /// The path of a manifest or blob that the process has downloaded by its digest more than once.
    pub fn find_repeated_download(&self) -> Option<&str> {
        let repeated = self.reads.iter().filter(|((method, _), count)| method == "GET" && **count > 1);
        let is_by_digest = |path: &&str| {
            matches!(Resource::parse(path), Some((_, Resource::Manifest(_) | Resource::Blob(_))))
        };
        repeated.map(|((_, path), _)| path.as_str()).find(is_by_digest)
    }

    fn serve(&mut self, request: Exchange, store: &mut Store) {
        let release_tag = parse_release_tag(&request);
        let store_before = (release_tag.is_some() && request.method == "PUT").then(|| store.clone());
        let response = self.injector.serve(&request, store);
        if let Some((signal, child)) = self.injector.due_signal.take().zip(self.child.as_ref()) {
            kill_process(Pid::from_child(child), signal).unwrap();
        }
        let status = response.as_ref().map(|response| response.code);
        if matches!(status, Some(200 | 404)) {
            *self.reads.entry((request.method.clone(), request.path.clone())).or_default() += 1;
        }
        if let Some((place, tag)) = release_tag {
            let read_tag = |store: &Store| store.repository(place.path()).tags.get(tag).cloned();
            let seen = self.seen_tags.insert(request.path.clone(), read_tag(store)).flatten();
            if let Some((store_before, digest)) = store_before.zip(read_tag(store))
                && read_tag(&store_before).as_ref() != Some(&digest)
            {
                self.tag_writes.push(TagWrite { place, tag: tag.to_owned(), digest, seen, store_before });
            }
        }
        if let Some(response) = response {
            request.respond(self.addresses.translate_response(response));
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if let Some(child) = &mut self.child {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

impl Outcome {
    /// Whether the command stopped without a result, as it may after its fault.
    pub fn has_given_up(&self) -> bool {
        match self.fault {
            Some(Fault::Signal { .. }) => matches!(self.code, None | Some(3 | 130)),
            Some(_) => self.code == Some(3),
            None => false,
        }
    }

    pub fn is_success(&self) -> bool {
        self.code == Some(0)
    }

    /// Whether the command reports that it reached a time limit.
    pub fn has_timed_out(&self) -> bool {
        let is_reported = |words: &&str| self.stdout.contains(words) || self.stderr.contains(words);
        ["-timeout", "in time", "timed out", "time of the run", "origin cannot be reached"]
            .iter()
            .any(is_reported)
    }
}

/// The tag in a request, unless it is for votes.
fn parse_release_tag(request: &Exchange) -> Option<(RepositoryRole, &str)> {
    let (repository, Resource::Tag(tag)) = Resource::parse(&request.path)? else { return None };
    let place = RepositoryRole::ALL.into_iter().find(|place| place.path() == repository)?;
    (!tag.starts_with("sha256-")).then_some((place, tag))
}
