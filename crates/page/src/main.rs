//! The program in the release page. It reads the data of the page on stdin, and writes the view to stdout.

use std::io::{self, Read as _, Write as _};
use std::time::SystemTime;

fn main() -> io::Result<()> {
    let mut data = Vec::new();
    io::stdin().read_to_end(&mut data)?;
    // `program.js` stops the clock, so the Sigstore verifier reads the same time.
    let now = jiff::Timestamp::try_from(SystemTime::now()).map_err(io::Error::other)?;
    let mut stdout = io::stdout();
    stdout.write_all(quorate_report::page::render_view_json(&data, now).as_bytes())?;
    stdout.flush()
}
