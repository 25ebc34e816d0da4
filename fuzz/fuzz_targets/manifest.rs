#![no_main]

libfuzzer_sys::fuzz_target!(init: quorate_fuzz_checks::init(), |bytes: &[u8]| {
    quorate_fuzz_checks::manifest(bytes);
});
