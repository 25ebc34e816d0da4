//! On a terminal, git asks a person for the login of a private repository. A job is never asked.

use std::io::{Read as _, Write as _};
use std::path::Path;
use std::process::{Child, Stdio};

use libtest_mimic::Trial;
use quorate_support::git_server::{GitServer, PRIVATE_LOGIN};
use quorate_support::peers::{Peer, Peers};
use quorate_support::{ProgramOutput, TestEnv};

const CHECK: &str = "quorate policy check --fetch-policy";

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![
        peers.trial("terminal_login::a_person_types_the_password", [Peer::Script], |[script]| {
            type_password(script);
        }),
        peers.trial("terminal_login::ctrl_c_ends_the_question", [Peer::Script], |[script]| {
            interrupt_question(script);
        }),
        peers.trial("terminal_login::a_job_is_not_asked", [Peer::Script], |[script]| run_as_job(script)),
    ]
}

/// A shell in the clone of a private repository, on a terminal.
struct TerminalSession {
    child: Child,
    screen: String,
    _project: (GitServer, TestEnv),
}

impl TerminalSession {
    /// Afterwards, the shell prints the exit code of `command`, and shows that it can read from the terminal, with its echo.
    fn start(script: &Path, command: &str) -> Self {
        let env = TestEnv::start();
        let server = GitServer::start(env.folder());
        let lines = format!(
            "git init -q -b main app; cp quorate.toml *.pub app; cd app; git add .
            git -c user.name=a -c user.email=a@r.example commit -qm policy
            git clone -q --bare . ../private/app; git remote add origin {}",
            server.url("private/app")
        );
        ProgramOutput::from_command(&mut env.example_command(&lines)).exits(0);

        env.write(
            "session",
            format!("trap : INT; cd app; {command}; echo \"exit $?.\"; read -r line; echo \"read $line.\""),
        );
        let line = format!(
            "exec env --default-signal {} --quiet --command 'exec sh session' /dev/null",
            script.display()
        );
        let mut shell = env.example_command(&line);
        shell.env("SHELL", "/bin/sh").env_remove("GIT_TERMINAL_PROMPT");
        let child = shell.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        Self { child, screen: String::new(), _project: (server, env) }
    }

    fn wait_for(&mut self, text: &str) {
        let mut read = Vec::new();
        while !read.ends_with(text.as_bytes()) {
            let mut byte = [0];
            let length = self.child.stdout.as_mut().unwrap().read(&mut byte).unwrap();
            assert!(
                length > 0,
                "the screen lacks `{text}`:\n{}{}",
                self.screen,
                String::from_utf8_lossy(&read)
            );
            read.extend(byte);
        }
        self.screen += &String::from_utf8_lossy(&read);
    }

    fn answer(&mut self, question: &str, keys: &str) {
        self.wait_for(question);
        self.child.stdin.as_mut().unwrap().write_all(keys.as_bytes()).unwrap();
    }

    /// Returns the screen.
    fn end_with(mut self, code: i32) -> String {
        self.answer("exit ", "");
        self.answer(".", "typed\n");
        self.wait_for("read typed.");
        self.child.wait().unwrap();

        assert!(self.screen.contains(&format!("exit {code}.")), "{}", self.screen);
        assert_eq!(self.screen.matches("typed").count(), 2, "the echo is off: {}", self.screen);
        self.screen
    }
}

fn type_password(script: &Path) {
    let (user, password) = PRIVATE_LOGIN.split_once(':').unwrap();
    let mut session = TerminalSession::start(script, CHECK);
    session.answer("Username for", &format!("{user}\n"));
    session.answer("Password for", &format!("{password}\n"));

    let screen = session.end_with(0);
    assert!(screen.contains("of `origin/main`") && !screen.contains(password), "{screen}");
}

fn interrupt_question(script: &Path) {
    let mut session = TerminalSession::start(script, CHECK);
    session.answer("Username for", "reader\n");
    session.answer("Password for", "\u{3}");
    session.end_with(130);
}

fn run_as_job(script: &Path) {
    let screen = TerminalSession::start(script, &format!("CI=true {CHECK}")).end_with(3);
    assert!(screen.contains("terminal prompts disabled"), "{screen}");
}
