apiVersion: v2
name: quorate
description: An admission webhook that admits images only if a quorum of independent builders agrees on them
type: application
version: 0.17.0
kubeVersion: ">=1.28.0-0"
keywords: [admission, oci, sigstore, reproducible-builds]
