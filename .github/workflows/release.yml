name: Release

on:
  push:
    tags: ['v[0-9]*']

permissions:
  contents: write

jobs:
  release:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Compare the tag with the version
        run: diff <(echo "$GITHUB_REF_NAME") <(echo "v$(scripts/release --print-version)")
      # The packages need the libraries of the system that builds them. The checkout belongs to the runner's user.
      - name: Build on Debian 12
        run: >-
          docker run --rm --volume "$PWD:/src" --workdir /src
          --env GIT_CONFIG_COUNT=1 --env GIT_CONFIG_KEY_0=safe.directory --env GIT_CONFIG_VALUE_0=/src
          buildpack-deps:bookworm-scm scripts/release -y --output build-debian tarball debs wheel chart
      - name: Build the image
        run: scripts/release --output build-image image
      - name: Attach the files to the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          cat build-{debian,image}/SHA256SUMS >SHA256SUMS
          gh release view "$GITHUB_REF_NAME" || gh release create "$GITHUB_REF_NAME" --verify-tag --draft --notes ''
          gh release upload "$GITHUB_REF_NAME" --clobber build-{debian,image}/dkv* SHA256SUMS
