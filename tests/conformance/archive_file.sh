#!/bin/sh
dir=$(mktemp -d) || exit 99
trap 'rm -rf "$dir"' EXIT
"${DKV_BUILDDIR:?}/dkv-plugin-check" "$@" file url="file://$dir" stranger.url="file://$dir/unmounted"
