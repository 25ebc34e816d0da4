// BuildKit's parser of Dockerfiles, in the version that `init` requires.
module quorate.dev/tests/peers/dockerfile-parser

go 1.27

require github.com/moby/buildkit v0.35.1

require (
	github.com/containerd/typeurl/v2 v2.3.0 // indirect
	github.com/pkg/errors v0.9.1 // indirect
	github.com/planetscale/vtprotobuf v0.6.1-0.20240319094008-0393e58bdf10 // indirect
	google.golang.org/protobuf v1.36.12 // indirect
)
