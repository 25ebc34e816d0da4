//! Draws terminal output as an SVG image.

use std::fmt::Write as _;

/// The width of the terminal.
const COLUMNS: usize = 80;
// Sizes in pixels.
const COLUMN_WIDTH: usize = 8;
const LINE_HEIGHT: usize = 18;
const MARGIN: usize = 16;

const STYLE: &str = "\
text { font: 13.3px ui-monospace, Menlo, Consolas, 'DejaVu Sans Mono', monospace; fill: #c9d1d9 }
.s1 { font-weight: bold; fill: #ffffff }
.s2 { fill: #8b949e }
.s31 { fill: #ff7b72 }
.s32 { fill: #56d364 }
.s33 { fill: #e3b341 }";

/// Splits text at its ANSI colour sequences. Each part comes with its codes, such as `1;31`, or `0` for plain text.
pub(crate) fn split_by_style(text: &str) -> impl Iterator<Item = (&str, &str)> {
    let mut parts = text.split("\x1b[");
    let first = parts.next().map(|plain| ("0", plain));
    first.into_iter().chain(parts.filter_map(|part| part.split_once('m')))
}

/// The image of a terminal that shows this text. Lines that begin with `$` are commands, and `#` begins a comment.
pub(crate) fn draw_terminal(transcript: &str) -> String {
    let rows: Vec<String> = transcript.replace("\x1b[1m\x1b[", "\x1b[1;").lines().map(draw_line).collect();
    let (width, height) = (COLUMNS * COLUMN_WIDTH + 2 * MARGIN, rows.len() * LINE_HEIGHT + 2 * MARGIN);
    let mut svg = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{width}\" height=\"{height}\" viewBox=\"0 0 {width} {height}\">\n\
         <style>\n{STYLE}\n</style>\n<rect width=\"100%\" height=\"100%\" rx=\"8\" fill=\"#161b22\"/>\n"
    );
    for (number, row) in (1..).zip(&rows).filter(|(_, row)| !row.is_empty()) {
        let _ = writeln!(svg, "<text y=\"{}\">{row}</text>", MARGIN + number * LINE_HEIGHT - 5);
    }
    svg + "</svg>\n"
}

/// The words of one line. Each has its own position, so that columns align with any font.
fn draw_line(line: &str) -> String {
    let (mut row, mut column) = (String::new(), 0);
    for (codes, text) in split_by_style(line) {
        let codes = match line.chars().next() {
            Some('$') => "1",
            Some('#') => "2",
            _ => codes,
        };
        let class =
            if codes == "0" { String::new() } else { format!(" class=\"s{}\"", codes.replace(';', " s")) };
        for word in text.split_inclusive(' ') {
            if word != " " {
                let escaped = word.replace('&', "&amp;").replace('<', "&lt;");
                let _ =
                    write!(row, "<tspan x=\"{}\"{class}>{escaped}</tspan>", MARGIN + column * COLUMN_WIDTH);
            }
            column += word.chars().count();
        }
    }
    row
}
