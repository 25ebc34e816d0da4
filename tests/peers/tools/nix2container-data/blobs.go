// Writes the blobs that nix2container would push for an image JSON: its configuration, and each layer as HEX.tar.
//
//	nix2container-data IMAGE-JSON CONFIG-FILE LAYER-FOLDER
package main

import (
	"io"
	"log"
	"os"
	"path/filepath"
	"strings"

	"github.com/nlewo/nix2container/nix"
	"github.com/nlewo/nix2container/types"
)

func main() {
	if len(os.Args) != 4 {
		log.Fatal("nix2container-data IMAGE-JSON CONFIG-FILE LAYER-FOLDER")
	}
	if err := writeBlobs(os.Args[1], os.Args[2], os.Args[3]); err != nil {
		log.Fatal(err)
	}
}

func writeBlobs(imageFile, configFile, layerFolder string) error {
	image, err := nix.NewImageFromFile(imageFile)
	if err != nil {
		return err
	}
	for _, layer := range image.Layers {
		if err := writeLayer(layer, layerFolder); err != nil {
			return err
		}
	}

	config, err := nix.GetConfigBlob(image)
	if err != nil {
		return err
	}
	return os.WriteFile(configFile, config, 0o644)
}

func writeLayer(layer types.Layer, folder string) error {
	reader, _, err := nix.LayerGetBlob(layer)
	if err != nil {
		return err
	}
	defer reader.Close()

	archive, err := io.ReadAll(reader)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(folder, strings.TrimPrefix(layer.Digest, "sha256:")+".tar"), archive, 0o644)
}
