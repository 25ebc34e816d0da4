//! Finds out for which machines the programs in a layer are (image-spec, `layer.md`).

use std::collections::BTreeMap;
use std::fmt;

use super::tar::{TarEntry, TarEntryKind, TarError, TarReader, Visit};

/// The length of the ELF header up to the machine.
const ELF_HEADER_BYTES: usize = 20;
const ELF_MACHINE_OFFSET: usize = 18;
const ELF_CLASS_64_BITS: u8 = 2;
const ELF_LITTLE_ENDIAN: u8 = 1;
const ELF_BIG_ENDIAN: u8 = 2;

/// The machine in the header of an ELF file (System V ABI, "ELF Header").
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ElfMachine {
    /// `e_machine`.
    pub number: u16,
    /// Whether the machine has 64 bits.
    pub wide: bool,
    /// Whether the byte order is little-endian.
    pub little: bool,
}

impl fmt::Display for ElfMachine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = match self.number {
            3 => "386",
            20 => "PowerPC",
            21 => "PowerPC64",
            22 => "S/390",
            40 => "ARM",
            62 => "x86-64",
            183 => "AArch64",
            243 => "RISC-V",
            258 => "LoongArch",
            other => return write!(f, "ELF machine {other}"),
        };
        write!(f, "{name} ({} bits)", if self.wide { 64 } else { 32 })
    }
}

impl ElfMachine {
    /// Reads the machine from the first bytes of an ELF file.
    fn from_elf_header(head: &[u8]) -> Option<Self> {
        let [0x7f, b'E', b'L', b'F', class, byte_order, ..] = *head else { return None };
        let number: [u8; 2] = head.get(ELF_MACHINE_OFFSET..ELF_HEADER_BYTES)?.try_into().ok()?;

        let little = match byte_order {
            ELF_LITTLE_ENDIAN => true,
            ELF_BIG_ENDIAN => false,
            _ => return None,
        };
        let number = if little { u16::from_le_bytes(number) } else { u16::from_be_bytes(number) };
        Some(Self { number, wide: class == ELF_CLASS_64_BITS, little })
    }
}

/// Reads a tar archive in pieces, and collects the machines of its executable ELF files.
#[derive(Debug, Default)]
pub struct ElfMachineScanner(TarReader<ElfMachineVisitor>);

impl ElfMachineScanner {
    /// Reads the next piece.
    ///
    /// # Errors
    /// The errors of [`TarReader::feed`].
    pub fn feed(&mut self, bytes: &[u8]) -> Result<(), TarError> {
        self.0.feed(bytes)
    }

    /// The machines of the programs, each with the path of the first program.
    ///
    /// # Errors
    /// The errors of [`TarReader::finish`].
    pub fn finish(self) -> Result<BTreeMap<ElfMachine, String>, TarError> {
        Ok(self.0.finish()?.machines)
    }
}

#[derive(Debug, Default)]
struct ElfMachineVisitor {
    machines: BTreeMap<ElfMachine, String>,
    /// The path and first bytes of the executable file that is being read.
    current_file: Option<(String, Vec<u8>)>,
}

impl Visit for ElfMachineVisitor {
    fn entry(&mut self, entry: TarEntry) {
        self.current_file = match entry.kind {
            TarEntryKind::File { executable: true } => Some((entry.path, Vec::new())),
            _ => None,
        };
    }

    fn content(&mut self, bytes: &[u8]) {
        if let Some((_, head)) = &mut self.current_file {
            let room = ELF_HEADER_BYTES.saturating_sub(head.len());
            head.extend(bytes.iter().take(room));
        }
    }

    fn end(&mut self) {
        if let Some((path, head)) = self.current_file.take()
            && let Some(machine) = ElfMachine::from_elf_header(&head)
        {
            self.machines.entry(machine).or_insert(path);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oci::tar::TAR_BLOCK_BYTES;

    const X86_64: ElfMachine = ElfMachine { number: 62, wide: true, little: true };
    const AARCH64: ElfMachine = ElfMachine { number: 183, wide: true, little: true };

    fn tar_entry(name: &str, kind: u8, mode: u32, content: &[u8]) -> Vec<u8> {
        let mut header = vec![0; TAR_BLOCK_BYTES];
        let mut put = |at: usize, text: &str| header[at..at + text.len()].copy_from_slice(text.as_bytes());
        put(0, name);
        put(100, &format!("{mode:07o}"));
        put(124, &format!("{:011o}", content.len()));
        put(257, "ustar\x0000");
        header[156] = kind;
        write_checksum(&mut header);
        header.extend(content);
        header.resize(header.len().next_multiple_of(TAR_BLOCK_BYTES), 0);
        header
    }

    fn write_checksum(header: &mut [u8]) {
        header[148..156].fill(b' ');
        let sum: u32 = header.iter().map(|byte| u32::from(*byte)).sum();
        header[148..155].copy_from_slice(format!("{sum:06o}\0").as_bytes());
    }

    #[test]
    fn the_times_of_a_gnu_header_are_not_part_of_the_path() {
        for (magic, prefix_field, path) in [
            ("ustar  \0", "14000000000\x0014000000000", "app"),
            ("ustar  \0", "usr/bin", "usr/bin/app"),
            ("ustar\x0000", "14000000000", "14000000000/app"),
        ] {
            let mut tar = tar_entry("app", b'0', 0o755, &elf_program("amd64"));
            tar[257..265].copy_from_slice(magic.as_bytes());
            tar[345..345 + prefix_field.len()].copy_from_slice(prefix_field.as_bytes());
            write_checksum(&mut tar[..TAR_BLOCK_BYTES]);
            tar.extend([0; 2 * TAR_BLOCK_BYTES]);
            assert_eq!(scan_machines(&tar, TAR_BLOCK_BYTES), Ok(vec![(X86_64, path.to_owned())]));
        }
    }

    fn elf_program(architecture: &str) -> Vec<u8> {
        quorate_bed::image::minimal_elf(architecture)
    }

    fn scan_machines(tar: &[u8], chunk_size: usize) -> Result<Vec<(ElfMachine, String)>, TarError> {
        let mut programs = ElfMachineScanner::default();
        tar.chunks(chunk_size).try_for_each(|piece| programs.feed(piece))?;
        Ok(programs.finish()?.into_iter().collect())
    }

    fn pax_header(records: &[(&str, &str)]) -> Vec<u8> {
        let mut body = String::new();
        for (key, value) in records {
            let rest = format!(" {key}={value}\n");
            // The length counts its own digits.
            let length = [1, 2, 3].map(|digits| digits + rest.len());
            let length = length.iter().find(|n| n.to_string().len() + rest.len() == **n).unwrap();
            body = [body, length.to_string(), rest].concat();
        }
        tar_entry("pax", b'x', 0o644, body.as_bytes())
    }

    #[test]
    fn programs_are_found_in_pieces_of_any_size() {
        let long = "nix/store/".to_owned() + &"a".repeat(150);
        let tar = [
            tar_entry("bin/", b'5', 0o755, &[]),
            tar_entry("bin/link", b'2', 0o777, &[]),
            tar_entry("script", b'0', 0o755, b"#!/bin/sh\n"),
            tar_entry("data", b'0', 0o644, &elf_program("arm64")),
            pax_header(&[("mtime", "1"), ("path", &long)]),
            tar_entry("short", b'0', 0o755, &elf_program("amd64")),
            tar_entry("empty", b'0', 0o755, &[]),
            tar_entry("bin/second", b'0', 0o755, &elf_program("amd64")),
            vec![0; 2 * TAR_BLOCK_BYTES],
            b"what follows".to_vec(),
        ]
        .concat();
        for piece in [1, 7, 511, 512, 513, 1 << 20] {
            assert_eq!(scan_machines(&tar, piece).unwrap(), [(X86_64, long.clone())], "in pieces of {piece}");
        }
        let gnu = [
            tar_entry("@LongLink", b'L', 0, format!("{long}\0").as_bytes()),
            tar_entry("short", b'0', 0o755, &elf_program("arm64")),
        ];
        assert_eq!(scan_machines(&gnu.concat(), 100).unwrap(), [(AARCH64, long)]);
    }

    #[test]
    fn the_size_in_a_pax_header_takes_precedence() {
        // The header states no size. Without the pax record, the content would be read as headers.
        let mut file = tar_entry("app", b'0', 0o755, &elf_program("amd64"));
        file[124..135].copy_from_slice(b"00000000000");
        file[148..156].copy_from_slice(b"        ");
        let sum: u32 = file[..TAR_BLOCK_BYTES].iter().map(|byte| u32::from(*byte)).sum();
        file[148..155].copy_from_slice(format!("{sum:06o}\0").as_bytes());
        let size = elf_program("amd64").len().to_string();
        let tar = [pax_header(&[("size", &size)]), file.clone()].concat();
        assert_eq!(scan_machines(&tar, 64).unwrap(), [(X86_64, "app".to_owned())]);
        assert!(scan_machines(&file, 64).is_err());
    }

    #[test]
    fn invalid_archives_are_refused() {
        let good = tar_entry("app", b'0', 0o755, &elf_program("amd64"));
        assert!(scan_machines(&good, 100).is_ok());
        let mut damaged = good.clone();
        damaged[0] ^= 1;
        for (what, bad) in [
            ("a wrong checksum", damaged),
            ("text", vec![b'x'; 2000]),
            ("half a header", good[..300].to_vec()),
            ("half a file", good[..TAR_BLOCK_BYTES + 10].to_vec()),
            ("a pax record without end", tar_entry("pax", b'x', 0, b"99 path=x\n")),
            ("a pax record of nothing", tar_entry("pax", b'x', 0, b"0 \n")),
            ("a pax size that is none", [pax_header(&[("size", "-1")]), good.clone()].concat()),
        ] {
            assert!(scan_machines(&bad, 100).is_err(), "{what}");
        }
    }

    #[test]
    fn the_programs_that_go_finds_are_found() {
        let program = tar_entry("app", b'0', 0o755, &elf_program("arm64"));
        let notes = tar_entry("notes", b'0', 0o644, &[0; 2 * TAR_BLOCK_BYTES]);
        let mut sparse = tar_entry("holes", b'S', 0o644, &[]);
        sparse[257..265].copy_from_slice(b"ustar  \0");
        sparse[482] = 1;
        write_checksum(&mut sparse);

        let unpadded = program[..TAR_BLOCK_BYTES + elf_program("arm64").len()].to_vec();
        let short_size = pax_header(&[("size", "0000000005")]);
        let two_pax_headers =
            [short_size.clone(), pax_header(&[("mtime", "1")]), notes.clone(), program.clone()];
        let global_header = [short_size, tar_entry("global", b'g', 0, &[]), notes, program.clone()];
        let further_holes = [sparse, vec![0; TAR_BLOCK_BYTES], program.clone()];
        let gnu_name =
            [tar_entry("@LongLink", b'L', 0, b"app\0"), pax_header(&[("path", "other")]), program.clone()];
        let empty_path = [pax_header(&[("path", "other"), ("path", "")]), program];

        for (tar, doubt) in [
            (unpadded, None),
            (gnu_name.concat(), None),
            (empty_path.concat(), None),
            (two_pax_headers.concat(), Some("two extended headers of one type for one entry")),
            (global_header.concat(), Some("a global pax header")),
            (further_holes.concat(), Some("a sparse file")),
        ] {
            assert_eq!(scan_machines(&tar, 100), Ok(vec![(AARCH64, "app".to_owned())]), "{doubt:?}");

            let mut reader = TarReader::new(ElfMachineVisitor::default());
            reader.feed(&tar).unwrap();
            let error = reader.finish_exactly().err().map(|error| error.to_string());
            assert_eq!(error.as_deref().and_then(|error| error.rsplit(": ").next()), doubt);
        }
    }

    #[test]
    fn machines_are_told_apart() {
        assert_eq!(ElfMachine::from_elf_header(&elf_program("amd64")), Some(X86_64));
        let mut big = elf_program("amd64");
        big[5] = 2;
        big[18..20].copy_from_slice(&[0, 22]);
        assert_eq!(
            ElfMachine::from_elf_header(&big),
            Some(ElfMachine { number: 22, wide: true, little: false })
        );
        assert_eq!(ElfMachine::from_elf_header(&elf_program("amd64")[..19]), None);
        assert_eq!(ElfMachine::from_elf_header(b"#!/bin/sh"), None);
    }

    #[test]
    fn an_extended_header_has_a_limit() {
        let scan_with_header = |bytes: usize| {
            let tar = [tar_entry("global", b'g', 0, &vec![0; bytes]), vec![0; 2 * TAR_BLOCK_BYTES]].concat();
            scan_machines(&tar, tar.len())
        };
        assert_eq!(scan_with_header(1 << 20), Ok(Vec::new()));
        assert!(scan_with_header((1 << 20) + 1).unwrap_err().to_string().contains("too large"));
    }
}
