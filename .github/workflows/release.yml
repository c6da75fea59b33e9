name: Release

on:
  push:
    tags: ['v[0-9]*']

permissions:
  contents: write

jobs:
  release:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Compare the tag with the version
        run: diff <(echo "$GITHUB_REF_NAME") <(echo "v$(scripts/release --print-version)")
      # The links of NEWS.md are relative to the source.
      - name: Take the notes from NEWS.md
        shell: bash
        run: |
          source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME
          scripts/release --print-notes | sed -E "s|\]\(([^:#)][^:)]*)\)|]($source/\1)|g" >"$RUNNER_TEMP/notes.md"
      - name: Build the files
        run: scripts/release -y tarball debian12 debian13 wheel chart image
      # A release has no folders. One that exists keeps the notes that it has.
      - name: Attach the files to the release
        working-directory: build-release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          tag=$GITHUB_REF_NAME
          sed -i 's|  debian[0-9]*/|  |' SHA256SUMS
          notes=$(gh release view "$tag" --json body --jq .body) ||
            gh release create "$tag" --verify-tag --draft --title "dkv ${tag#v}" --notes ''
          [ -n "$notes" ] || gh release edit "$tag" --notes-file "$RUNNER_TEMP/notes.md"
          gh release upload "$tag" --clobber debian*/* dkv* SHA256SUMS
