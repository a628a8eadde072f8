# A tag vVERSION makes a draft release with the files of `make release` for both architectures (docs/releasing.md).
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  build:
    runs-on: ubuntu-24.04
    # The programs need a C library that is as new as the one that they are built with, so this is the oldest supported system.
    container:
      image: debian:12
      options: --init
    steps:
      - name: Install git and make
        run: apt-get update && apt-get install --yes --no-install-recommends bzip2 ca-certificates git make
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - name: Compare the tag with the version
        id: tag
        run: |
          version=$(scripts/version.sh)
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "::error::The tag is $GITHUB_REF_NAME, but CMakeLists.txt has version $version. Tag this commit as v$version."
            exit 1
          fi
          echo "version=$version" >>"$GITHUB_OUTPUT"
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: scripts/toolchain.sh --install build test
      - run: make test
      - name: Write the files of the release
        env:
          IMAGE_REPOSITORY: ${{ vars.IMAGE_REPOSITORY }}
        run: |
          make release ARCH=amd64
          make release ARCH=arm64
      - uses: actions/upload-artifact@v6
        with:
          name: release
          path: build/millrace-${{ steps.tag.outputs.version }}
          if-no-files-found: error

  draft:
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: release
      - name: Create the draft
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          sha256sum --check SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "Millrace ${GITHUB_REF_NAME#v}" --notes-file RELEASE.txt ./*
