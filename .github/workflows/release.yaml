# A tag vX.Y.Z gives a draft release with executables, images, SBOMs, checksums and charts, and multi-platform images.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  build:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          cache: false
      - run: rustup toolchain install 1.100 --profile minimal && rustup default 1.100
      - run: cargo xtask dist --provider karpenter
      - name: Check that the tag is the version that was built
        run: ls dist/bigfleet-"$GITHUB_REF_NAME"-linux-*.oci.tar
      - name: Install the charts with this image
        run: |
          sudo apt-get update && sudo apt-get install -y --no-install-recommends bubblewrap prometheus umoci
          sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
          cargo xtask e2e-install --image dist/bigfleet-"$GITHUB_REF_NAME"-*.oci.tar
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.runner }}
          path: dist/bigfleet-*
  publish:
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
      # For keyless signing.
      id-token: write
    env:
      GH_TOKEN: ${{ github.token }}
      # A repository variable, as HOST/OWNER/bigfleet. The registry must accept the workflow's token.
      IMAGE: ${{ vars.IMAGE }}
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          path: dist
          merge-multiple: true
      - uses: sigstore/cosign-installer@v3
      - name: Sign the checksums
        run: for sums in dist/*.sha256; do cosign sign-blob --yes --bundle "$sums.bundle" "$sums"; done
      - name: Push, sign and verify the images
        if: env.IMAGE != ''
        run: |
          docker login --username "$GITHUB_ACTOR" --password-stdin "${IMAGE%%/*}" <<<"$GH_TOKEN"
          for suffix in "" -karpenter; do
            buildah manifest create "bigfleet$suffix"
            for archive in dist/bigfleet"$suffix-$GITHUB_REF_NAME"-*.oci.tar; do buildah manifest add "bigfleet$suffix" "oci-archive:$archive"; done
            buildah manifest push --all --digestfile digest "bigfleet$suffix" "docker://$IMAGE$suffix:$GITHUB_REF_NAME"
            cosign sign --yes "$IMAGE$suffix@$(cat digest)"
            cosign verify --certificate-identity "$GITHUB_SERVER_URL/$GITHUB_WORKFLOW_REF" \
              --certificate-oidc-issuer https://token.actions.githubusercontent.com "$IMAGE$suffix@$(cat digest)"
          done
      - run: helm package --destination dist deploy/helm/*/ providers/karpenter/chart
      - run: gh release create "$GITHUB_REF_NAME" --draft --notes-file CHANGELOG.md dist/*
