# Turns the records of figures.sh into the rows of its table, in the order of their first record.

def median: sort | if length == 0 then null else (.[(length - 1) / 2 | floor] + .[length / 2 | floor]) / 2 end;

def commas: if length > 3 then (.[:-3] | commas) + "," + .[-3:] else . end;

# Three significant digits.
def number:
  if . == null then ""
  elif . == 0 then "0"
  elif . < 0 then "-" + (-. | number)
  else (log10 | floor - 2) as $e
    | if $e >= 0 then . / pow(10; $e) | round * pow(10; $e) | tostring | commas
      else . * pow(10; -$e) | round / pow(10; -$e) | tostring end
  end;

def values_of($who): map(select(.who == $who).value);
def ours: values_of("dkv");
def variants: map(select(.who == .variant).who) | unique[];
def of_peer: select(.who != "dkv" and .who != .variant);
def theirs: map(of_peer.value);

def ratio(a; b): group_by(.round) | map(a[0] as $a | b[0] | select($a != null and . > 0) | $a / .) | median;

def met:
  (.target | split(" ")) as [$of, $relation, $bound]
  | if $of == null or .[$of] == null then null
    elif $relation == ">=" then .[$of] >= ($bound | tonumber)
    else .[$of] <= ($bound | tonumber) end;

def verdict: if .met == null then "" elif .met then ": met" else ": MISSED" end;

def line: "| \(join(" | ")) |";

def summary:
  {figure: .[0].row, target: .[0].target, dkv: (ours | median), peer: (theirs | median),
   peer_name: (map(of_peer.peer)[0] // ""), ratio: ratio(ours; theirs),
   dkv_values: ours, peer_values: theirs}
  | .met = met;

def plain_row:
  summary
  | .head = (["figure", "dkv", "compared with", "its figure", "ratio", "target"] | line)
  | .markdown = ([.figure, (.dkv | number), .peer_name, (.peer | number), (.ratio | number),
                  .target + verdict] | line);

def variant($who):
  {name: $who, value: (values_of($who) | median), values: values_of($who),
   ratio: ratio(values_of($who); theirs), dkv_ratio: ratio(ours; values_of($who))};

def row_with_variants:
  reduce variant(variants) as $v (plain_row;
    .variants += [$v]
    | .head += ([$v.name, "its ratio", "dkv / \($v.name)"] | line[1:])
    | .markdown += ([$v.value, $v.ratio, $v.dkv_ratio | number] | line[1:]));

def wide_line:
  .head = (["row", "one operation", "dkv, a second", "etcd", "ratio", "server CPU, µs: dkv", "etcd"] | line)
  | .markdown = ([.figure, .work, (.dkv, .peer | number),
                  (.ratio | number) + (if .met == false then ": MISSED" else "" end),
                  (.dkv_cpu_us, .peer_cpu_us | number)] | line);

def wide_row:
  summary + {work: .[0].work}
  + (map(.value = .cpu_us) | {dkv_cpu_us: (ours | median), peer_cpu_us: (theirs | median)})
  + (map(.value = .client_cpu_us) | {dkv_client_cpu_us: (ours | median), peer_client_cpu_us: (theirs | median)})
  | wide_line;

def geometric_mean($target):
  map(select(.work and .target != "" and .ratio).ratio | log) | select(length > 1)
  | {figure: "geometric mean", work: "of \(length) rows", ratio: (add / length | exp), target: $target}
  | .met = met | wide_line;

(map(.mean_target // empty)[0]) as $mean_target
| to_entries | group_by(.value.row) | sort_by(.[0].key)
| map(map(.value) | if .[0].work then wide_row else row_with_variants end)
| . + [select($missing == "") | geometric_mean($mean_target)]
