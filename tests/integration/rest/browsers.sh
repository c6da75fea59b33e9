#!/usr/bin/env bash
# What browsers get from a node: the page's files with their headers, and writes only from its own origin.
# shellcheck disable=SC2317 # functions are run through check
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"

need_tool curl jq
cluster_new 1 trie
cluster_start
wait_for 60 all_ready || give_up "the node is ready"
own=${http[1]}
port=${own#*:}

declare -A types=([html]='text/html; charset=utf-8' [css]='text/css; charset=utf-8'
    [js]='text/javascript; charset=utf-8' [svg]=image/svg+xml)
all_files_are_served() {
    local file count=0
    while read -r file; do
        ask 1 GET "/ui/$file" "$@"
        answers 200 && cmp "$work/body" "$lib_srcdir/web/$file" || return 1
        [ "$(header content-type)" = "${types[${file##*.}]}" ] || return 1
        count=$((count + 1))
    done < <(cd "$lib_srcdir/web" && find . -type f | grep -E '\.(html|css|js|svg)$' | cut -c 3-)
    [ "$count" -gt 3 ]
}
check "every file of the page is served as it is, with its type" all_files_are_served
check "and is the same after decompression" all_files_are_served --compressed
for accepted in gzip 'br, GZip , zstd' 'br;q=0,gzip ; q=0.001' ',,gzip;q=1'; do
    ask 1 GET /ui/ -H "Accept-Encoding: $accepted"
    is "'$accepted' gets gzip" "gzip Accept-Encoding" "$(header content-encoding) $(header vary)"
done
etag=$(header etag)
ask 1 GET /ui/ -H "If-None-Match: $etag" --compressed
check "an unchanged compressed file gets 304" answers 304
for accepted in identity 'gzip;q=0' 'gzip; q=0.000, br;q=1' 'gzip2, not-gzip-but-a-long-name' ','; do
    ask 1 GET /ui/ -H "Accept-Encoding: $accepted" -H "If-None-Match: $etag"
    is "'$accepted' gets the plain file, which has another ETag" "200 " "$code $(header content-encoding)"
done

ask 1 GET /ui/
check "/ui/ is index.html" cmp "$work/body" "$lib_srcdir/web/index.html"
policy=$(header content-security-policy)
check "its policy allows nothing by default" test "${policy%%;*}" = "default-src 'none'"
check "and no framing" test "${policy##*; }" = "frame-ancestors 'none'"
is "the other headers" "DENY nosniff same-origin no-cache" \
    "$(header x-frame-options) $(header x-content-type-options) $(header referrer-policy) $(header cache-control)"
etag=$(header etag)
ask 1 GET /ui/ -H "If-None-Match: $etag"
check "an unchanged file gets 304" answers 304
ask 1 GET /ui/main.js -H "If-None-Match: $etag"
check "another file has another ETag" answers 200
for path in /ui/Makefile.inc /ui/tsconfig.json /ui/../node /ui//index.html /ui/index.html%00 /uix; do
    ask 1 GET "$path"
    check "$path is no file" refused 404 no_route none
done
ask 1 PUT /ui/index.html --data-binary x
check "files cannot be written" refused 405 method_not_allowed none

ask 1 GET / -H 'Accept: text/html,application/xhtml+xml,*/*;q=0.8'
is "a browser is sent from / to the page" "307 ui/" "$code $(header location)"
ask 1 GET /ui
is "and everybody from /ui" "307 ui/" "$code $(header location)"
ask 1 GET /
check "a program is not" refused 404 no_route none

put_settled 1 evil.html '<script>alert(1)</script>'
ask_settled 1 GET /kv/evil.html -H 'Accept: text/html'
is "a value is never HTML" "application/octet-stream nosniff" "$(header content-type) $(header x-content-type-options)"

# write_from ORIGIN HOST [CURL-OPTION...]
write_from() {
    ask_settled 1 PUT /kv/evil.html -H "Origin: $1" -H "Host: $2" --data-binary x "${@:3}"
}
for host in "$own" "localhost:$port" "[::1]:$port" "n1:$port" n1; do
    write_from "http://$host" "$host" -H 'Accept-Language: en'
    check "the page at $host may write" answers 204
done
write_from "https://n1" n1 -H 'Sec-Fetch-Site: same-origin'
check "also behind a proxy that terminates TLS" answers 204
for origin in http://127.0.0.1 "http://$own"0 "http://localhost:$port" "ftp://$own" "http://$own.evil.example" null; do
    write_from "$origin" "$own"
    check "a page at $origin may not" refused 403 origin_not_allowed none
done
write_from http://n1 n1 -H 'Sec-Fetch-Site: cross-site'
check "nor one with another scheme" refused 403 origin_not_allowed none
write_from "http://evil.example:$port" "evil.example:$port" -H 'Accept-Language: en'
check "nor one with a rebound name" refused 403 host_not_allowed none
write_from "http://evil.example:$port" "evil.example:$port"
check "even if it does not look like a browser" refused 403 origin_not_allowed none

node_stop 1
printf '[http]\nallowed_hosts = *, kv.example\n' >>"$work/n1.conf"
node_start 1
wait_for 60 all_ready || give_up "the node is ready again"
write_from http://evil.example evil.example -H 'Accept-Language: en'
check "or if any host name is allowed" refused 403 origin_not_allowed none
write_from http://kv.example kv.example -H 'Accept-Language: en'
check "a name in http.allowed_hosts is the node's own" answers 204
finish
