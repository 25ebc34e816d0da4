#![no_main]

libfuzzer_sys::fuzz_target!(init: quorate::init().unwrap(), |bytes: &[u8]| {
    quorate_fuzz_checks::auth_challenge(bytes);
});
