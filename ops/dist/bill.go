package main

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"os"
	"strings"
	"time"

	cdx "github.com/CycloneDX/cyclonedx-go"
)

const module = "github.com/aof2/aof"

// billOfMaterials lists for scanners what is in a program, in CycloneDX's form.
func billOfMaterials(src *source, version, program string, modules []*linked) ([]byte, error) {
	binary, err := os.ReadFile(program)
	if err != nil {
		return nil, err
	}
	sum := sha256.Sum256(binary)
	self := component(&linked{path: module, version: version, licences: []string{"Apache-2.0"}})
	self.Type, self.Name = cdx.ComponentTypeApplication, "aof"
	self.Hashes = &[]cdx.Hash{{Algorithm: cdx.HashAlgoSHA256, Value: hex.EncodeToString(sum[:])}}
	parts := make([]cdx.Component, len(modules))
	for i, m := range modules {
		parts[i] = component(m)
	}
	bom := cdx.NewBOM()
	bom.Metadata = &cdx.Metadata{Timestamp: src.time.Format(time.RFC3339), Component: &self}
	bom.Components = &parts
	var b bytes.Buffer
	err = cdx.NewBOMEncoder(&b, cdx.BOMFileFormatJSON).SetPretty(true).Encode(bom)
	return b.Bytes(), err
}

func component(m *linked) cdx.Component {
	url := "pkg:golang/" + strings.ToLower(m.path) + "@" + m.version // as the specification of these URLs wants it
	licences := make(cdx.Licenses, len(m.licences))
	for i, id := range m.licences {
		licences[i].License = &cdx.License{ID: id}
	}
	return cdx.Component{BOMRef: url, Type: cdx.ComponentTypeLibrary, Name: m.path, Version: m.version, PackageURL: url, Licenses: &licences}
}
