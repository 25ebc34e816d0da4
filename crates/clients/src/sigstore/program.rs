//! Signs through an external program, for keys in a cloud KMS or an HSM.
//!
//! ```text
//! PROGRAM public   prints the public key
//! PROGRAM sign     reads a SHA-256 digest of 32 bytes, and prints its ECDSA P-256 signature
//! ```

use std::path::{Path, PathBuf};
use std::time::Duration;

use data_encoding::HEXLOWER_PERMISSIVE;
use quorate_system::process::{ProgramError, ProgramRun, describe_program, new_command};
use quorate_types::error::Error;
use quorate_types::oci::Digest;
use quorate_verify::attestation::{PublicKey, pem};
use sigstore_crypto::KeyAlgorithm;

/// The signing program is killed after this time. A user may have to touch a key or type a PIN.
const PROGRAM_TIMEOUT: Duration = Duration::from_secs(120);
/// The size limit of the program's output, in bytes.
const MAX_OUTPUT_BYTES: usize = 16 * 1024;
/// The length of each of the two numbers of a P-256 signature.
const SCALAR_BYTES: usize = 32;
const PROTOCOL_HINT: &str = "`PROGRAM public` must print the public key, and `PROGRAM sign` the signature of the SHA-256 digest \
                    on its standard input";

/// A signing program and its public key.
pub struct SigningProgram {
    path: PathBuf,
    public: PublicKey,
}

impl SigningProgram {
    /// Runs `PROGRAM public` to get the public key.
    ///
    /// # Errors
    /// When the program cannot be run, fails, or has no P-256 key.
    pub async fn new(path: &Path) -> Result<Self, Error> {
        let printed = run_signing_program(path, "public", &[]).await?;

        let shown_path = path.display();
        let no_public_key = |why: String| {
            Error::invalid_request(format!("`{shown_path} public` did not print the public key: {why}"))
                .hint(PROTOCOL_HINT)
        };
        let text = pem::decode_key_file(&printed).map_err(|_| no_public_key("it is not text".to_owned()))?;
        let public = PublicKey::from_text(&text).map_err(|error| no_public_key(error.to_string()))?;
        if public.algorithm() != KeyAlgorithm::EcdsaP256 {
            return Err(no_public_key("it is not an ECDSA P-256 key".to_owned()));
        }

        Ok(Self { path: path.to_owned(), public })
    }

    /// The public key.
    pub fn public(&self) -> &PublicKey {
        &self.public
    }

    /// Signs `message`, and returns the verified signature in ASN.1 DER.
    ///
    /// # Errors
    /// When the program fails, or signs something else or with another key.
    pub async fn sign(&self, message: &[u8]) -> Result<Vec<u8>, Error> {
        let printed = run_signing_program(&self.path, "sign", Digest::of(message).as_bytes()).await?;

        let is_valid = |signature: &Vec<u8>| self.public.is_valid_signature(message, signature);
        possible_der_signatures(&printed).into_iter().find(is_valid).ok_or_else(|| {
            let shown_path = self.path.display();
            let key = self.public.fingerprint();
            Error::undecided(format!(
                "the output of `{shown_path} sign` is not a signature of the digest by its key {key}"
            ))
            .hint(format!("nothing was logged; {PROTOCOL_HINT}"))
        })
    }
}

/// All possible decodings of a signature: DER or `r || s`, each as bytes, base64 or hex.
fn possible_der_signatures(printed: &[u8]) -> Vec<Vec<u8>> {
    let mut candidates = vec![printed.to_vec()];
    if let Ok(text) = std::str::from_utf8(printed) {
        let text = text.trim().trim_matches('"');
        // Vault adds the key version as a prefix.
        let text = text.rsplit_once(':').map_or(text, |(_, signature)| signature);
        candidates.extend(pem::decode_lenient_base64(text));
        candidates.extend(HEXLOWER_PERMISSIVE.decode(text.as_bytes()));
    }

    let numbers: Vec<_> = candidates.iter().filter_map(|bytes| raw_signature_to_der(bytes)).collect();
    candidates.extend(numbers);
    candidates
}

/// Converts a signature from `r || s` to DER (RFC 3279, section 2.2.3).
fn raw_signature_to_der(bytes: &[u8]) -> Option<Vec<u8>> {
    let (r, s) = bytes.split_at_checked(SCALAR_BYTES).filter(|(_, s)| s.len() == SCALAR_BYTES)?;
    let numbers = [encode_der_integer(r), encode_der_integer(s)].concat();
    let length = u8::try_from(numbers.len()).ok()?;
    Some([&[0x30, length], &numbers[..]].concat())
}

/// Encodes an unsigned big-endian number of `SCALAR_BYTES` bytes as a DER integer.
fn encode_der_integer(number: &[u8]) -> Vec<u8> {
    let zeros = number.iter().take_while(|byte| **byte == 0).count().min(SCALAR_BYTES - 1);
    let digits = &number[zeros..];

    // In DER, an integer whose first bit is set is negative.
    let sign: &[u8] = if digits[0] >= 0x80 { &[0] } else { &[] };
    let length = u8::try_from(sign.len() + digits.len()).unwrap_or_default();
    [&[0x02, length], sign, digits].concat()
}

/// Runs the program without a shell, and returns its stdout. Its stderr goes to the user.
async fn run_signing_program(path: &Path, task: &str, input: &[u8]) -> Result<Vec<u8>, Error> {
    let shown_path = describe_program(path);
    let failed = |why: String| Error::undecided(format!("`{shown_path} {task}` {why}")).hint(PROTOCOL_HINT);

    let mut command = new_command(path);
    let run = ProgramRun::new(command.arg(task), PROGRAM_TIMEOUT).with_input(input);
    match run.capture_output(MAX_OUTPUT_BYTES).await {
        Ok(output) if output.status.success() => Ok(output.stdout),
        Ok(output) => Err(failed(format!("failed ({})", output.status))),
        Err(ProgramError::NotStarted(error)) => Err(Error::invalid_request(format!(
            "the program `{shown_path}` cannot be started"
        ))
        .caused_by(error)
        .hint("`--key program:PATH` names one program, which is run without a shell and without options")),
        Err(error) => Err(failed(error.to_string())),
    }
}

#[cfg(test)]
mod tests {
    use base64::Engine as _;
    use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
    use p256::ecdsa::Signature;

    use super::*;
    use crate::sigstore::signer::KeyPair;

    #[test]
    fn a_signature_is_decoded_in_every_form_that_tools_print() {
        let (pair, _) = KeyPair::generate().unwrap();
        let message = b"message";
        let known = |printed: &[u8]| {
            possible_der_signatures(printed)
                .iter()
                .filter(|one| pair.public().is_valid_signature(message, one))
                .count()
        };
        // Some signatures have numbers with leading zeros.
        for _ in 0..300 {
            let der = pair.sign(message).unwrap();
            let numbers = Signature::from_der(&der).unwrap().to_bytes().to_vec();
            for bytes in [der, numbers] {
                let base64 = STANDARD.encode(&bytes);
                for printed in [
                    bytes.clone(),
                    format!("{base64}\n").into_bytes(),
                    format!("\"{base64}\"\r\n").into_bytes(),
                    format!("vault:v3:{base64}\n").into_bytes(),
                    URL_SAFE_NO_PAD.encode(&bytes).into_bytes(),
                    data_encoding::HEXUPPER.encode(&bytes).into_bytes(),
                ] {
                    assert_eq!(known(&printed), 1, "{}", String::from_utf8_lossy(&printed));
                }
            }
        }
        let other = pair.sign(b"another message").unwrap();
        for printed in [&other[..], &[], b"\n", b"vault:v1:", &[0; 64], &[0xff; 64], &[0; 63]] {
            assert_eq!(known(printed), 0);
        }
    }
}
