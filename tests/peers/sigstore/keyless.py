"""Verifies and signs bundles with certificates, using sigstore-python:

    python keyless.py verify TRUSTED_ROOT SAN ISSUER BUNDLE…
    python keyless.py sign TRUST_CONFIG TOKEN STATEMENT

`verify` prints one line per bundle: `holds`, or the error. Without a BUNDLE argument, it reads one
base64 bundle per input line. `sign` prints the bundle. All arguments except SAN and ISSUER are files.
"""

import base64
import sys
from collections.abc import Callable
from pathlib import Path

from sigstore.dsse import Statement
from sigstore.models import Bundle, ClientTrustConfig, TrustedRoot
from sigstore.oidc import IdentityToken
from sigstore.sign import SigningContext
from sigstore.verify import Verifier
from sigstore.verify.policy import Identity


def verify(root, san, issuer, *bundles):
    verifier = Verifier(trusted_root=TrustedRoot.from_file(root))
    files = (Path(file).read_bytes() for file in bundles)
    lines = (base64.b64decode(line) for line in sys.stdin)
    for content in files if bundles else lines:
        try:
            verifier.verify_dsse(Bundle.from_json(content), Identity(identity=san, issuer=issuer))
            print("holds")
        except Exception as error:
            print(f"{type(error).__name__}: {(str(error).splitlines() or [''])[0]}")


def sign(config, token, statement):
    context = SigningContext.from_trust_config(ClientTrustConfig.from_json(Path(config).read_text()))
    with context.signer(IdentityToken(Path(token).read_text())) as signer:
        print(signer.sign_dsse(Statement(Path(statement).read_bytes())).to_json())


COMMANDS: dict[str, Callable[..., None]] = {"verify": verify, "sign": sign}
COMMANDS[sys.argv[1]](*sys.argv[2:])
