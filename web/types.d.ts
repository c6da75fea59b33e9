// The types that the JSDoc comments share. Only tsc reads this file; dkvd does not serve it.

/** A string with one character for each byte, so that keys compare and sort as in the store. */
type Key = string;
type Entry = { value: Uint8Array, revision: number, lease?: string };
type Item = { key: Key, isFolder: boolean, value?: Uint8Array };
/** The beginning of a value as text, and the length of the whole value. A folder has none. */
type Preview = { text: string, length: number };
type ValueRow = { key: Key, preview?: Preview };
type Change = { type: 'put' | 'delete', key: Key };
/** `previous` is the revision of the value that it has replaced, or 0. */
type PastWriter = { by?: string, by_kind?: string };
type PastQuery = { after?: string, by?: string };
type PastChange = Change & PastWriter &
  { revision: number, previous: number, time?: string, late?: boolean };
type PastEntry = Entry & { mayBeLock: boolean };
type Removed = { deleted: number, locksLeft: number };
type PastPage = { changes: PastChange[], next?: string, oldest: number, unknownWriters: number };
type DiffLine = { sign: string, text: string };
type Right = 'read' | 'write' | 'list' | 'admin' | 'backup';
type Rule = string | { literal: string };

type Child = Node | string | false | null | undefined;
type Children = (Child | Child[])[];
type Attrs = Record<string, string | number | boolean | undefined | Function>;
type Column<T> = [title: string, cell: (row: T) => Child | Child[], className?: string];

interface View {
  element: HTMLElement;
  /** Takes what follows the view's name in the URL's fragment. */
  go?(rest: string): void;
  hasUnsaved?(): unknown;
  /** Adapts the view to new rights, and tells whether they allow its unsaved edit. */
  keepEdit?(): unknown;
}

interface Question {
  title: string;
  body: Child[];
  /** The labels of the buttons; null for none. */
  confirm: string;
  cancel?: string | null;
  isDangerous?: boolean;
  action?(): Promise<unknown>;
  /** Shown briefly after the action has succeeded. */
  done?: string;
}

/** `after` is `next` of the previous page. */
type ListQuery = { search: Key, after?: string };
type ListPage<T> = { rows: T[], next?: string, total?: number };

interface ListSpec<T> {
  id: string; label: string; whenEmpty?: string;
  /** The label of the search field, if there is one, and its first content. */
  search?: string; searched?: string;
  load(query: ListQuery): Promise<ListPage<T>>;
  idOf(row: T): string;
  columns: Column<T>[];
  toggle?: ListToggle;
}

/** A switch above a list, which changes what its columns show. */
interface ListToggle {
  label: string;
  isOn: boolean;
  onChange(isOn: boolean): void;
}

interface ApiOptions {
  method?: string;
  /** Strings are bytes, as in a Key. */
  query?: Record<string, string | number | undefined>;
  body?: unknown;
  /** True for a POST that changes nothing. */
  isRead?: boolean;
  signal?: AbortSignal;
  timeoutMs?: number;
}

interface Watcher {
  /** Changes may have been missed, so read again. */
  onReset(): void;
  onChanges(changes: Change[]): void;
  onState?(state: 'live' | 'busy' | 'crowded' | 'broken'): void;
}

/** The right to keep a connection open for a watch. */
interface WatchSlot {
  isHeld(): boolean;
  whenLost(f: () => void, until: AbortSignal): void;
}

interface Folder {
  /** Null until the first page has arrived. */
  items: Item[] | null;
  names: Set<Key>;
  next?: Key;
  wanted: number;
  problem: string;
  isOutdated: boolean;
  isLoading: boolean;
}

/** Has `time`; NaN stands for an unknown value. */
type Sample = Record<string, number>;
/** Cumulative counts by upper bound. */
type Histogram = Map<number, number>;
type Scrape = { time: number, gauges: Map<string, number>, requests: Histogram, syncs: Histogram };

interface PlotSpec {
  id: string; title: string; subtitle: string;
  series: [name: string, label: string][];
  format(value: number): string;
  /** The least top of the axis. */
  floor: number;
  base?: number;
}

type MemberRow = Member & { state: string, votes: boolean, rttUs: number | null, note: string };

// The rest are answers of the API, as in docs/rest.md.

interface Member {
  name: string; peer: string; http: string | null; role: string;
  state?: string; lag?: number | null; match_index?: number;
  only_learns?: boolean; becomes_voter?: boolean; takes_writes?: boolean; misses_deletes?: boolean;
  version?: string | null; storage?: string | null; access?: string | null;
}

interface Peer {
  name: string; connected: boolean; silent?: boolean; rtt_us: number | null;
  snapshot: { sent_bytes: number, total_bytes: number, elapsed_ms: number } | null;
}

interface NodeStatus {
  name: string; cluster_name: string; state: string; version: string; access: string;
  leader: string | null; leader_for_s: number | null; term: number; revision: number;
  identity: string | null; last_log_index: number; last_log_term: number;
  keys: number | null; digest_check: string; only_learns: boolean;
  transport?: string; http_transport?: string;
  storage: string; storage_bytes: number | null; storage_limit_bytes: number | null;
  /** A page that was left open may be answered by a release that lacks them. */
  warnings?: { member: string, kind: string, text: string, stale: boolean }[];
  members: Member[]; peers: Peer[];
  conflict: { fenced: boolean, detail: string } | null;
  disk: { size_bytes: number, available_bytes: number } | null;
  rates: { reads: number, writes: number };
  role: string;
  restore: { founding: boolean, error: string | null };
  archive: {
    revision: number | null, lag_ms: number, behind: boolean, error: string | null,
    backlog_bytes: number, base_time: string | null,
    recoverable: boolean | null, next_step: string | null,
  } | null;
  backup: {
    interval_s: number, result: string, error: string | null, age_s: number | null,
    file: string | null, dir_missing: boolean,
  };
}

interface SlowEntry {
  id: number; time: string; duration_ms: number; bytes: number; kind: string;
  method: string; path: string; status: number; request_id: string;
  index: number; waited_for: string; slowest_peer: string | null; phases?: Record<string, number>;
}

interface Token {
  name: string; rules: Rule[]; created: string; expires: string | null;
  certificate?: string; warnings?: string[]; token?: string; max_writes?: number;
  maker?: string; origin?: string;
}

interface Writer {
  name: string; kind: string; max_writes: number | null;
  writes: number; writes_per_s: number; refused_per_s: number;
}

type Lease = { id: string, ttl_ms: number, remaining_ms: number, owner?: string };
type LeaseSummary = { owner?: string, count: number, first: Key };
/** The holder of a lock or a waiter. It may have `key` and `value`, for `bytesOf`. */
type Contender = { revision: number, lease?: string };
type HeldLock =
  { name: Key, kind: string, holder: Contender, waiters: Contender[], waiter_count: number };

interface BackupFile {
  name: string; file: string; time: string; revision: number; size_bytes: number | null;
  kind: 'scheduled' | 'replaced'; other_identity: boolean;
}

type User = {
  name: Key, has_password: boolean, roles: Key[], max_writes?: number, expires?: string,
};
type Role = { name: Key, permissions: Permission[] };
/** Also has `prefix`, `key` or `range_end`, for `bytesOf`. */
type Permission = { type: string };

interface Route {
  name: string; label: string;
  load(): Promise<(signal: AbortSignal) => View>;
  isAllowed(): boolean;
}

type Progress = (bytes: number, total?: number) => void;
type Kind = 'folder' | 'key' | 'more' | 'note';
type Row = { id: string, kind: Kind, key: Key, parent: Key, level: number, text?: string };
type KeySearch = { prefixes: Key[], text: Key, after?: Key };
type Format = 'Text' | 'JSON' | 'Hex';
type SlowLog = { threshold_ms: number, entries: SlowEntry[] };
type Editable =
  { text: string, note: string, isEscaped: boolean, parse: (text: string) => Uint8Array };
type KeyRange = { key: string } | { prefix: string };
type KeyRule = { allows: boolean, right: string, prefix: Key };
type OpenView = { name: string, hash: string, view: View, control: AbortController };
type Health = 'healthy' | 'degraded' | 'unavailable' | 'unknown';
type Pending = { control: AbortController, time: number };
