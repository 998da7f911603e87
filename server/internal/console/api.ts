// The parts of the responses that the console reads. server/openapi.yaml is the contract.
declare namespace API {
  type Access = { write: boolean; reason?: string };
  type Notice = {
    code: string;
    message: string;
    affects_result: boolean;
    records?: Range & { partition: number };
    omitted?: number;
  };
  type FilterParts = { words: string[]; expression: string };
  type Notes = { skipped?: number; warnings?: string[]; notices?: Notice[]; filter?: FilterParts };
  type Entry = {
    id: string;
    partition: number;
    offset: number;
    time?: string;
    level?: string;
    message?: string;
    size: number;
    checksum: string;
    data: string;
    truncated?: boolean;
    suspect?: boolean;
    erased?: boolean;
    columns?: Cell[];
    summary?: string;
    nested?: boolean;
  };
  type Cell = { values: string[]; truncated?: boolean };
  type Page = Notes & {
    records: Entry[];
    start_position: string;
    end_position: string;
    start: string;
    end: string;
    more: boolean;
    now: string;
  };
  type Found = Notes & { name: string; count: number; untimed?: number; error?: string };
  type Totals = { count: number; searched: number; failed: number; warned: number; warnings: string[] };
  type Search = Totals & { logs: Found[]; problems: Found[]; records: Hit[]; filter?: FilterParts };
  type Hit = Entry & { log: string };
  type Histogram = Notes & { count: number; groups?: { time: string | null; "level()": string | null; count: number }[] };
  type Field = { path: string; coverage: number; types: Record<string, number>; distinct: number };
  type Group = { group: string; lag: number; age_seconds: number; dead_letters: number; active: boolean; ordered?: boolean };
  type Member = { id: string; name: string; pid: number; host: string; since: string };
  type PartitionLag = {
    partition: number;
    start: number;
    committed: number;
    next: number;
    lag: number;
    lost: number;
    acked?: number;
    age_seconds: number;
    hidden?: boolean;
    member?: Member;
    problem?: string;
  };
  type GroupDetail = Group & {
    partitions: PartitionLag[];
    members: Member[];
    history: { time: string; lag: number }[];
  };
  type Move = { partition: number; from: number; to: number };
  type Reset = Notes & { moved: Move[]; plan?: object };
  type DeadLetter = {
    name: string;
    partition: string;
    from: number;
    offset: number;
    time: string;
    attempts: number;
    error: string;
    redriving: boolean;
    record_b64?: string;
  };
  type DeadLetters = Notes & { count: number; dead: DeadLetter[]; through?: Record<string, number> };
  type Hidden = "from all" | "from producers" | "from consumers";
  type Partition = { partition: number; start: number; next: number; bytes: number; hidden?: Hidden };
  type Deletion = {
    plan: string;
    unknown?: string[];
    partitions: { records: number; bytes: number; against?: string[] }[];
    dead?: { group: string; records: number }[];
    against?: string[];
  };
  type Log = {
    name: string;
    kind: "topic" | "partition" | "file";
    topic?: string;
    records: number | null;
    files?: number;
    bytes: number;
    records_per_second: number;
    last_append?: string;
    audit?: boolean;
    cluster?: boolean;
    archive?: boolean;
    error?: string;
    partitions: Partition[];
    groups: Group[];
  };
  type Stat = {
    partition?: number;
    partitions?: Stat[];
    records: number;
    bytes: number;
    index_bytes: number;
    bucket?: { replicas: number; current_replicas: number };
    stream?: { name: string; leader?: string; replicas: number; current_replicas: number; last_append?: string };
    sizes?: { p50: number; p99: number; max: number };
    problems?: string[];
    audit?: { origin: string; first: number; next: number; time: string };
    segments?: {
      base: number;
      records: number;
      bytes: number;
      index_bytes: number;
      stored_bytes?: number;
      last_append?: string;
      state: string;
      index: string;
      file: string;
    }[];
  };
  type Range = { from: number; to: number };
  type Audit = {
    ok: boolean;
    findings: { kind: string; path: string; offset: number; records: number; reason: string; note?: boolean }[];
    omitted: number;
    partitions: { origin: string; key: string; verified: Range; trimmed: Range; unsigned: Range }[];
  };
  type Subject = { rule: string; log: string; group: string; state: string };
  type Alerts = {
    rules: {
      name: string;
      log: string;
      group: string;
      max_lag?: number;
      max_age_seconds?: number;
      max_dead_letters?: number;
      where?: string;
      max_matches?: number;
      window_seconds?: number;
      max_silence_seconds?: number;
      unreadable?: boolean;
      notify?: string[];
      matched: number;
    }[];
    alerts: (Subject & Omit<Group, "active"> & { since: string; matches?: number; error?: string })[];
    events: (Subject & {
      time: string;
      summary: string;
      deliveries: { receiver: string; state: string; attempts: number; error?: string }[];
    })[];
  };
}
