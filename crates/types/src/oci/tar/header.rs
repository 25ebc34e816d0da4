//! The fields of one header block.

use std::ops::Range;

const NAME_FIELD: Range<usize> = 0..100;
const MODE_FIELD: Range<usize> = 100..108;
const USER_FIELD: Range<usize> = 108..116;
const GROUP_FIELD: Range<usize> = 116..124;
const SIZE_FIELD: Range<usize> = 124..136;
const MTIME_FIELD: Range<usize> = 136..148;
const CHECKSUM_FIELD: Range<usize> = 148..156;
const TYPE_FLAG_OFFSET: usize = 156;
const LINK_FIELD: Range<usize> = 157..257;
const MAGIC_AND_VERSION_FIELDS: Range<usize> = 257..265;
const DEVICE_FIELDS: [Range<usize>; 2] = [329..337, 337..345];
const PREFIX_FIELD: Range<usize> = 345..500;
const GNU_TIME_FIELDS: [Range<usize>; 2] = [345..357, 357..369];
const GNU_MORE_HOLES_OFFSET: usize = 482;
const STAR_PREFIX_FIELD: Range<usize> = 345..476;
const STAR_TIME_FIELDS: [Range<usize>; 2] = [476..488, 488..500];
const STAR_TRAILER_FIELD: Range<usize> = 508..512;

/// The bit in the first byte of a number that marks GNU's base 256.
const BASE_256_FLAG: u8 = 0x80;

/// The format of a header, which decides what follows the target of a link.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum HeaderFormat {
    /// Without a known magic value. It has no prefix and no device numbers.
    V7,
    Ustar,
    Gnu,
    Star,
}

#[derive(Clone, Copy)]
pub(super) struct HeaderBlock<'a>(pub(super) &'a [u8]);

impl<'a> HeaderBlock<'a> {
    fn field(self, range: Range<usize>) -> &'a [u8] {
        self.0.get(range).unwrap_or_default()
    }

    fn byte(self, offset: usize) -> u8 {
        self.0.get(offset).copied().unwrap_or_default()
    }

    /// The checksum counts its own field as spaces. Some old programs add the bytes as signed numbers.
    pub(super) fn has_valid_checksum(self) -> bool {
        let bytes = self.0.iter().enumerate();
        let bytes = bytes.map(|(at, byte)| if CHECKSUM_FIELD.contains(&at) { b' ' } else { *byte });
        let signed = || bytes.clone().map(|byte| i64::from(byte.cast_signed())).sum::<i64>();
        parse_octal_field(self.field(CHECKSUM_FIELD))
            .is_some_and(|stated| stated == bytes.clone().map(i64::from).sum::<i64>() || stated == signed())
    }

    pub(super) fn format(self) -> HeaderFormat {
        match self.field(MAGIC_AND_VERSION_FIELDS) {
            b"ustar  \0" => HeaderFormat::Gnu,
            magic if !magic.starts_with(b"ustar\0") => HeaderFormat::V7,
            _ if self.field(STAR_TRAILER_FIELD) == b"tar\0" => HeaderFormat::Star,
            _ => HeaderFormat::Ustar,
        }
    }

    pub(super) fn type_flag(self) -> u8 {
        self.byte(TYPE_FLAG_OFFSET)
    }

    pub(super) fn size(self) -> Option<i64> {
        parse_numeric_field(self.field(SIZE_FIELD))
    }

    /// The mode, user, group and modification time. An invalid number is 0.
    pub(super) fn attributes(self) -> [i64; 4] {
        [MODE_FIELD, USER_FIELD, GROUP_FIELD, MTIME_FIELD]
            .map(|range| parse_numeric_field(self.field(range)).unwrap_or_default())
    }

    /// Whether each field that the format has for a number contains one.
    pub(super) fn has_valid_numbers(self) -> bool {
        let are_numbers = |ranges: &[Range<usize>]| {
            ranges.iter().all(|range| parse_numeric_field(self.field(range.clone())).is_some())
        };
        are_numbers(&[MODE_FIELD, USER_FIELD, GROUP_FIELD, MTIME_FIELD])
            && (self.format() == HeaderFormat::V7 || are_numbers(&DEVICE_FIELDS))
            && (self.format() != HeaderFormat::Star || are_numbers(&STAR_TIME_FIELDS))
    }

    pub(super) fn link_target(self) -> String {
        parse_text_field(self.field(LINK_FIELD))
    }

    /// The prefix, if the format has one, and the name.
    pub(super) fn path(self) -> String {
        let name = parse_text_field(self.field(NAME_FIELD));
        let prefix = match self.format() {
            HeaderFormat::Ustar => parse_text_field(self.field(PREFIX_FIELD)),
            HeaderFormat::Star => parse_text_field(self.field(STAR_PREFIX_FIELD)),
            HeaderFormat::Gnu => self.find_gnu_prefix().unwrap_or_default(),
            HeaderFormat::V7 => String::new(),
        };
        if prefix.is_empty() { name } else { format!("{prefix}/{name}") }
    }

    /// A GNU header has two times at the place of the prefix. Go before 1.8 wrote a prefix there too, and Go still reads it
    /// if the fields are not times.
    fn find_gnu_prefix(self) -> Option<String> {
        let is_time = |time: &[u8]| time.starts_with(&[0]) || parse_numeric_field(time).is_some();
        let has_times = GNU_TIME_FIELDS.into_iter().all(|range| is_time(self.field(range)));
        (!has_times).then(|| parse_text_field(self.field(PREFIX_FIELD))).filter(|prefix| prefix.is_ascii())
    }

    /// Whether a block with further holes follows the header of a sparse file.
    pub(super) fn has_more_holes(self) -> bool {
        self.format() == HeaderFormat::Gnu && self.byte(GNU_MORE_HOLES_OFFSET) != 0
    }
}

/// Reads octal digits, or GNU's base 256, in which the second bit is the sign.
fn parse_numeric_field(field: &[u8]) -> Option<i64> {
    match field {
        [first, rest @ ..] if first & BASE_256_FLAG != 0 => {
            let highest_digit = i64::from((first << 1).cast_signed() >> 1);
            rest.iter()
                .try_fold(highest_digit, |sum, byte| sum.checked_mul(256)?.checked_add(i64::from(*byte)))
        }
        _ => parse_octal_field(field),
    }
}

/// Spaces and zero bytes can surround the digits, and a zero byte ends them.
fn parse_octal_field(field: &[u8]) -> Option<i64> {
    let is_written = |byte: &u8| !matches!(byte, 0 | b' ');
    let Some(last) = field.iter().rposition(is_written) else { return Some(0) };

    let digits = field.get(..=last)?.iter().skip_while(|byte| !is_written(byte));
    digits
        .take_while(|byte| **byte != 0)
        .try_fold(0_i64, |sum, byte| sum.checked_mul(8)?.checked_add(char::from(*byte).to_digit(8)?.into()))
}

/// The text before the first zero byte.
pub(super) fn parse_text_field(field: &[u8]) -> String {
    String::from_utf8_lossy(field.split(|byte| *byte == 0).next().unwrap_or_default()).into_owned()
}
