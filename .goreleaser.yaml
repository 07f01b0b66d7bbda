# Archives for each platform in the Makefile, with checksums and a software bill of materials. Try it with `make snapshot`.
# A release also has the wheels and npm tarballs of `make packages`.
version: 2
project_name: pawl
dist: bin

before:
  hooks:
    - make packages FOR=all TAG={{ if not .IsSnapshot }}{{ .Tag }}{{ end }} # fails if the package versions don't match the tag

builds:
  - main: ./cmd/pawl
    env: [CGO_ENABLED=0, GOFLAGS=-buildvcs=true] # pawl version prints the commit
    flags: [-trimpath]
    ldflags: [-s]
    targets: [linux_amd64, linux_arm64, linux_386, darwin_amd64, darwin_arm64, windows_amd64]

archives:
  - formats: [tar.gz]
    format_overrides: [{goos: windows, formats: [zip]}]
    files:
      - LICENSE
      - {src: dist/THIRD_PARTY_NOTICES.txt, strip_parent: true} # from make packages
      - {src: deploy/archive-readme.md, dst: README.md} # the main README needs a clone
      - deploy/pawl.service
      - deploy/pawl.yaml
      - deploy/providers
      - deploy/team.yaml

sboms:
  - artifacts: binary
    documents: ["{{ .ProjectName }}_{{ .Version }}_{{ .Os }}_{{ .Arch }}.cdx.json"]
    cmd: go
    args: [run, github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod@v1.10.0, bin, -json, -output, $document, $artifact]

snapshot:
  version_template: "{{ .Env.VERSION }}-snapshot" # from the Makefile

changelog:
  disable: true # see CHANGELOG.md

checksum:
  name_template: checksums.txt # the release workflow attests the files that it lists
  extra_files: [{glob: dist/*.whl}, {glob: dist/*.tgz}]

release:
  draft: true
  extra_files: [{glob: dist/*.whl}, {glob: dist/*.tgz}]
