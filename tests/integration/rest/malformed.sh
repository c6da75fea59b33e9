#!/bin/bash
# Requests that are malformed, or that two readers could take for different ones: each is refused, the connection is
# closed, and what was smuggled in behind it is never done.
#
# It gives ThreadSanitizer no concurrent requests to look at.
# stages: full:gcc asan
# shellcheck disable=SC2317
set -u
# shellcheck source=tests/integration/harness/lib.sh
. "$(dirname "$0")/../harness/lib.sh"
need_tool curl jq

cluster_new 1 memory
cluster_start
wait_for 60 is_ready 1 || give_up "the node is ready"

keys() {
    get "${http[1]}" '/kv/?keys=1' | jq -r '.keys | join(" ")'
}

# What proves that the rest of this can fail: behind a good request the second one is done.
write='HTTP/1.1\r\nHost: n\r\nContent-Length: 1\r\n'
last="${write}Connection: close\r\n\r\nx"
raw 1 5 "PUT /kv/good $write\r\nxPUT /kv/behind $last"
is "both of two good requests are done" 'behind good' "$(keys)"

sent=0
accepted=0
# bad NAME REQUEST: written for printf; Host stands for a whole line.  A write comes behind it.
bad() {
    local request=${2//Host;/Host: n\\r\\n} answer=''
    sent=$((sent + 1))
    raw 1 5 "${request}PUT /kv/smuggled-$sent $last" || not_ok "$1: the connection stays open"
    IFS= read -r -d '' answer <"$work/raw"
    [[ $answer != "HTTP/1.1 "[45]* || $answer == *Date:*Date:* ]] || return 0
    accepted=$((accepted + 1))
    not_ok "$1: ${answer:0:200}"
}

# --- how long the body is ---

# body NAME LINES [BODY]: a PUT with these header lines
body() {
    bad "$1" "PUT /kv/bad HTTP/1.1\r\nHost;$2\r\n${3-hello}"
}
body "two lengths" 'Content-Length: 5\r\nContent-Length: 6\r\n'
body "the same length twice" 'Content-Length: 5\r\nContent-Length: 5\r\n'
body "a list of lengths" 'Content-Length: 5, 5\r\n'
body "a length with a sign" 'Content-Length: +5\r\n'
body "a negative length" 'Content-Length: -5\r\n'
body "a length in hexadecimal digits" 'Content-Length: 0x5\r\n'
body "a length with a blank inside" 'Content-Length: 5 0\r\n'
body "a length with a fraction" 'Content-Length: 5.0\r\n'
body "an empty length" 'Content-Length: \r\n'
body "a length of 2^64 + 5" 'Content-Length: 18446744073709551621\r\n'
body "a length of 2^32 + 5 with zeros in front" 'Content-Length: 000004294967301\r\n'
body "a blank before the colon of a length" 'Content-Length : 5\r\n'
chunks='5\r\nhello\r\n0\r\n\r\n'
body "a length and chunks" 'Content-Length: 5\r\nTransfer-Encoding: chunked\r\n' "$chunks"
body "chunks and a length" 'Transfer-Encoding: chunked\r\nContent-Length: 20\r\n' "$chunks"
body "chunks twice" 'Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n' "$chunks"
body "chunks in chunks" 'Transfer-Encoding: chunked, chunked\r\n' "$chunks"
body "chunked, identity" 'Transfer-Encoding: chunked, identity\r\n' "$chunks"
body "identity" 'Transfer-Encoding: identity\r\nContent-Length: 5\r\n'
body "gzip, chunked" 'Transfer-Encoding: gzip, chunked\r\n' "$chunks"
body "xchunked" 'Transfer-Encoding: xchunked\r\n' "$chunks"
body "chunked in quotes" 'Transfer-Encoding: "chunked"\r\n' "$chunks"
body "chunked with a parameter" 'Transfer-Encoding: chunked;a=b\r\n' "$chunks"
body "chunked behind a vertical tab" 'Transfer-Encoding: \vchunked\r\n' "$chunks"
body "a blank before the colon of chunked" 'Transfer-Encoding : chunked\r\n' "$chunks"
body "chunked on a folded line" 'Transfer-Encoding:\r\n chunked\r\n' "$chunks"
bad "a GET with a body" "GET /kv/good HTTP/1.1\r\nHost;Content-Length: 5\r\n\r\nhello"
bad "a GET with chunks" "GET /kv/good HTTP/1.1\r\nHost;Transfer-Encoding: chunked\r\n\r\n$chunks"
bad "a HEAD with chunks" "HEAD /kv/good HTTP/1.1\r\nHost;Transfer-Encoding: chunked\r\n\r\n$chunks"
bad "HTTP/1.0 with chunks" "PUT /kv/bad HTTP/1.0\r\nHost;Transfer-Encoding: chunked\r\n\r\n$chunks"

# --- chunks ---

chunked() {
    body "$1" 'Transfer-Encoding: chunked\r\n' "$2"
}
chunked "a chunk's size with 0x" '0x5\r\nhello\r\n0\r\n\r\n'
chunked "a chunk's size with a sign" '+5\r\nhello\r\n0\r\n\r\n'
chunked "a blank before a chunk's size" ' 5\r\nhello\r\n0\r\n\r\n'
chunked "a blank behind a chunk's size" '5 \r\nhello\r\n0\r\n\r\n'
chunked "no size" '\r\nhello\r\n0\r\n\r\n'
chunked "a chunk's size of more than 64 bits" '10000000000000005\r\nhello\r\n0\r\n\r\n'
chunked "a chunk's extension" '5;a=b\r\nhello\r\n0\r\n\r\n'
chunked "a chunk's extension with LF" '5;a\nhello\r\n0\r\n\r\n'
chunked "LF behind a chunk's size" '5\nhello\r\n0\r\n\r\n'
chunked "more data than the chunk's size" '5\r\nhello!\r\n0\r\n\r\n'
chunked "LF behind a chunk's data" '5\r\nhello\n0\r\n\r\n'
chunked "no end behind the last chunk" '5\r\nhello\r\n0\r\n'
chunked "LF behind the last chunk" '5\r\nhello\r\n0\r\n\n'
chunked "a trailer with a length" '5\r\nhello\r\n0\r\nContent-Length: 60\r\n\r\n'
chunked "a trailer with a token" '5\r\nhello\r\n0\r\nAuthorization: Bearer x\r\n\r\n'
body "a trailer that is announced" 'Transfer-Encoding: chunked\r\nTrailer: A\r\n' '0\r\nA: b\r\n\r\n'

# --- header lines ---

# line NAME LINES: a GET with these in front of Host
line() {
    bad "$1" "GET /kv/good HTTP/1.1\r\n$2Host;\r\n"
}
bad "no Host" 'GET /kv/good HTTP/1.1\r\n\r\n'
line "two Hosts" 'Host: m\r\n'
bad "a Host with a name before @" 'GET /kv/good HTTP/1.1\r\nHost: n@m\r\n\r\n'
bad "a list of Hosts" 'GET /kv/good HTTP/1.1\r\nHost: n, m\r\n\r\n'
line "a header without a name" ': a\r\n'
line "a blank in a header's name" 'A b: c\r\n'
line "a header's name that is not ASCII" 'Content-Length\302\240: 5\r\n'
line "a line without a colon" 'A\r\n'
line "NUL in a value" 'A: b\0c\r\n'
line "CR in a value" 'A: b\rContent-Length: 5\r\n'
line "LF at the end of a header" 'A: b\n'
line "a header on two lines" 'A: b\r\n c\r\n'
line "a blank before the first header" ' A: b\r\n'
line "two tokens" 'Authorization: Bearer a\r\nAuthorization: Bearer b\r\n'
line "what nobody can expect" 'Expect: 100-continue, more\r\n'
bad "LF at the end of each line" 'GET /kv/good HTTP/1.1\nHost: n\n\n'
bad "CR at the end of each line" 'GET /kv/good HTTP/1.1\rHost: n\r\r'

# --- the request line ---

# first NAME LINE
first() {
    bad "$1" "$2\r\nHost;\r\n"
}
first "a target on another host" 'GET http://m/kv/good HTTP/1.1'
first "a target without a host" 'GET http:///kv/good HTTP/1.1'
first "a target that is no path" 'GET kv/good HTTP/1.1'
first "a blank in the target" 'GET /kv/good x HTTP/1.1'
first "a tab in the target" 'GET /kv/\tgood HTTP/1.1'
first "NUL in the target" 'GET /kv/\0good HTTP/1.1'
first "CR in the target" 'GET /kv/\rgood HTTP/1.1'
first "a fragment" 'GET /kv/good#a HTTP/1.1'
first "two blanks" 'GET  /kv/good HTTP/1.1'
first "a blank in front" ' GET /kv/good HTTP/1.1'
first "two empty lines in front" '\r\n\r\nGET /kv/good HTTP/1.1'
first "a method in small letters" 'get /kv/good HTTP/1.1'
first "a method that is not known" 'GETS /kv/good HTTP/1.1'
first "CONNECT" 'CONNECT m:80 HTTP/1.1'
first "HTTP in small letters" 'GET /kv/good http/1.1'
first "HTTP/1.10" 'GET /kv/good HTTP/1.10'
first "HTTP/2.0" 'GET /kv/good HTTP/2.0'
bad "HTTP/0.9" 'GET /kv/good\r\n'
bad "the preface of HTTP/2" 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'

is "nothing was written" 'behind good' "$(keys)"
# The length of 2^32 + 5 is well-formed, and gets 413.
is "the node has counted them" $((sent - 1)) "$(get "${http[1]}" /node | jq .refused.requests)"
check "and stops in good order" node_stop 1
check "$sent malformed requests, $accepted accepted" [ "$accepted" = 0 ]
finish
