// The answers of the console's routes, and the globals of the page. Times are milliseconds since 1970, and null means unknown.

type Child = import("./preact/preact.js").Child;
type VNode = import("./preact/preact.js").VNode;
type Count = number | null;
type Tone = "ok" | "warning" | "critical" | "busy" | "plain";
type Query = Record<string, string | number | null | undefined>;

declare class Dygraph {
  static PLUGINS: unknown[];
  static Plugins: { Legend: unknown };
  constructor(element: Element, rows: unknown[][], options: object);
  updateOptions(options: object): void;
  destroy(): void;
}

interface Problem {
  kind: string;
  message: string;
}

type Answer<T> = { data: T & { warnings?: string[] }; error?: undefined } | { data?: undefined; error: Problem };

interface Page<T> {
  total: number;
  offset: number;
  items: T[];
}

interface Bytes {
  size: number;
  text?: string;
  hex?: string;
  hidden?: string;
  truncated?: boolean;
  /** JSON as text, because parsing would round large numbers. */
  decoded?: string;
  format?: string;
  type?: string;
  schema_id?: string;
  problem?: string;
}

interface Session {
  version: string;
  name: string;
  allow_changes: boolean;
  bootstrap: string;
  has_zookeeper: boolean;
  has_operator: boolean;
  registry: string;
}

interface Broker {
  id: number;
  host: string;
  port: number;
  rack: string | null;
  live: boolean;
  controller: boolean;
  leaders: number;
  replicas: number;
  out_of_sync: number;
  holds_retention: boolean;
  bytes: Count;
  bytes_partial: boolean;
}

interface Partition {
  topic: string;
  partition: number;
  leader: Count;
  replicas: number[];
  isr: number[];
  offline: number[];
  adding: number[];
  removing: number[];
  refuses_writes: boolean;
  copied: Count;
  start: Count;
  end: Count;
  size: Count;
  tiered: boolean;
  remote_size: Count;
  has_bucket_problem: boolean;
}

interface Topic {
  name: string;
  internal: boolean;
  link: string | null;
  partitions: number;
  replication: number;
  under_replicated: number;
  offline: number;
  refusing: number;
  moving: Count;
  records: Count;
  records_partial: boolean;
  bytes: Count;
  bytes_partial: boolean;
  tiered: boolean;
  remote_bytes: Count;
  remote_bytes_partial: boolean;
  bucket_problems: number;
  rate: Count;
  rate_partial: boolean;
  cleanup_policy: string | null;
  retention_ms: string | null;
  retention_bytes: string | null;
}

interface TopicLag {
  lag: Count;
  lag_partial: boolean;
  lag_group: string;
  groups: Count;
}

interface Acl {
  principal: string;
  host: string;
  operation: string;
  permission: string;
  type: string;
  name: string;
  prefixed: boolean;
}

interface User {
  name: string;
  mechanisms: { name: string; iterations: number }[] | null;
  acls: Count;
  quotas: Count;
}

/** A null name stands for the default. */
interface Quota {
  entity: Record<string, string | null | undefined>;
  limits: Record<string, number>;
}

interface BrokerEvent extends Record<"kind" | "level" | "text" | "why" | "topic" | "group", string> {
  time: number;
  broker: number;
  loss: boolean;
}

interface Transaction {
  id: string;
  state: string;
  producer_id: string;
  epoch: Count;
  coordinator: number;
  age_ms: Count;
  timeout_ms: Count;
  topics: Member["assignment"];
}

interface SchemaReference {
  name: string;
  subject: string;
  version: Count;
}

interface Schema {
  id: number;
  version: number;
  type: string;
  text: string;
  references: SchemaReference[];
  metadata: string;
  ruleSet: string;
}

interface Setting {
  name: string;
  value: string | null;
  default: string | null;
  source: string;
  is_default: boolean;
  sensitive: boolean;
  read_only: boolean;
}

interface KafkaRecord {
  partition: number;
  offset: number;
  timestamp: Count;
  key: Bytes | null;
  value: Bytes | null;
  headers: { key: string; value: Bytes | null }[];
  headers_total?: number;
  transaction?: "committed" | "aborted" | "open" | "unknown";
}

interface Group {
  id: string;
  type: string;
  protocol: string;
  state: string;
  coordinator: Count;
  members: Count;
  topics: string[];
  topics_total: number;
  lag: Count;
  lag_partial: boolean;
  trend: "rising" | "falling" | "steady" | null;
  lost: Count;
  problem: string | null;
  explanation: string;
}

interface Member {
  id: string;
  instance: string | null;
  client: string;
  host: string;
  assignment: { topic: string; partitions: number[] }[];
}

/** What a cluster link and each of its topics both have. */
interface Copy {
  name: string;
  state: string;
  cut_over: boolean;
  stopped: number;
  lag_records: Count;
  lag_ms: Count;
}

interface ClusterLink extends Copy {
  source: string | null;
  source_cluster_id: string;
  topic_pattern: string | null;
  group_pattern: string | null;
  rate_limit: string | null;
  topics: number;
  time_left_ms: Count;
  bytes_per_second: Count;
  problems: Problem[];
}

interface Cut {
  number: number;
  time: Count;
  whole: boolean;
}

interface Backup {
  bucket: string;
  cluster_id: string;
  interval_ms: number;
  retention_ms: number;
  age_ms: Count;
  too_old: boolean;
  last_cut: Cut | null;
  last_whole_cut: Cut | null;
  restorable_from: Count;
  restorable_until: Count;
  verified_at: Count;
  all_read_at: Count;
  gap_count: number;
  key: string;
  key_since: Count;
  warnings: string[];
  bucket_rules: string[];
  missed_count: Count;
  missed: string[];
}

/** The restore of a whole cluster has an empty topic. */
interface Restore {
  id: string;
  source: string;
  cut: Cut | null;
  topic: string;
  new_name: string;
  state: string;
  problem: string;
  done_bytes: Count;
  total_bytes: Count;
  time_left_ms: Count;
  report: string[];
}

interface Condition {
  type: string;
  status: string;
  reason: string;
  message: string;
  since: string;
}

interface Rollout {
  phase: string;
  reason: string;
  done: number;
  total: number;
  waiting_for: string;
  last_progress: string;
}

interface OperatorNode {
  name: string;
  role: string;
  id: number;
  pool: string;
  phase: string;
  rack: string;
  version: string;
  restarts: Count;
  last_restart_reason: string;
  conditions: Condition[];
}

type Traffic = Record<"in" | "out" | "requests", Count>;
type PlannedFigure = "leaders" | "replicas" | "bytesIn" | "bytesOut" | "busyPercent" | "fillPercent";
type PlannedBroker = { id: number } & Partial<Record<PlannedFigure, number>>;

interface Rebalance {
  name: string;
  reason: string;
  load: string;
  mode: string;
  phase: string;
  moves: string;
  bytes: Count;
  bytes_left: Count;
  seconds_left: Count;
  before: string;
  after: string;
  blocked: string;
  conditions: Condition[];
}

interface Outcome {
  applied: boolean;
  summary: string;
  command: string;
  confirm?: string;
  topic_id?: string;
  warnings?: string[];
  partition?: number;
  offset?: number;
  skipped?: Count;
  repeated?: Count;
  offsets?: { partition: number; from: Count; to: number }[];
}

interface Routes {
  access: { needs: string; ok: boolean };
  session: Session;
  overview: {
    cluster_id: string;
    controller: Count;
    sampled_at: number;
    health: "ok" | "warning" | "critical";
    problems: { severity: "warning" | "critical"; message: string; view: string; subject: string | null }[];
    counts: Record<"brokers" | "topics" | "internal_topics" | "partitions" | "internal_partitions", number> &
      Record<"under_replicated" | "offline" | "refusing" | "moving" | "bytes", Count> & { bytes_partial: boolean };
    groups: { total: number; total_partial: boolean; behind: Group[] };
    backup: Backup | null;
    brokers: Broker[];
    history: { time: number[] } & Record<
      "records_per_second" | "bytes_per_second" | "records_partial" | "bytes_partial" | "under_replicated" | "offline",
      Count[]
    >;
  };
  ensemble: {
    members: {
      address: string;
      mode: string | null;
      error: string | null;
      refuses_word: boolean;
      zxid: string;
      znodes: Count;
      connections: Count;
    }[];
  };
  brokers: { brokers: Page<Broker> };
  broker: {
    broker: Broker;
    log_dirs: { path: string; state: string; error: string | null; bytes: Count; total_bytes: Count; usable_bytes: Count }[];
  };
  load: { brokers: (Traffic & { id: number; busy: Count; fill: Count })[] };
  "hot-partitions": { partitions: Page<Traffic & { topic: string; partition: number; leader: Count }>; partial: boolean };
  partitions: { brokers: Broker[]; partitions: Page<Partition> };
  topics: { topics: Page<Topic & TopicLag> };
  topic: {
    topic: Topic;
    bucket_problems: { partition: number; broker: number; message: string }[];
    groups: Page<{ id: string; lag: Count; lag_partial: boolean; problem: string | null }>;
    history: { time: number[]; records_per_second: Count[] };
  };
  settings: { settings: Page<Setting> };
  records: {
    records: KafkaRecord[];
    cursor: string;
    earlier: string | null;
    at_end: boolean;
    scanned: number;
    skipped: number;
    unexamined: number;
    undecoded: number;
    undecoded_reason: string;
    head: string;
  };
  record: { record: KafkaRecord };
  groups: { groups: Page<Group> };
  group: {
    group: Group;
    assignor: string;
    history: { time: number[]; lag: Count[] };
    offsets: Page<{
      topic: string;
      partition: number;
      committed: Count;
      end: Count;
      lag: Count;
      lost: Count;
      problem: string | null;
      member: string | null;
      members: string[];
    }>;
  };
  members: { members: Page<Member> };
  acls: { acls: Page<Acl> };
  users: { users: Page<User> };
  quotas: { quotas: Page<Quota> };
  transactions: {
    transactions: Page<Transaction>;
    complete: boolean;
    held: Page<{ topic: string; partition: number; stable: number; waiting: number; listed: boolean }>;
  };
  subjects: { subjects: Page<{ name: string; latest: Pick<Schema, "id" | "version" | "type"> | null }> };
  subject: {
    subject: {
      versions: number[];
      schema: Schema | null;
      against?: Schema | null;
      referenced_by: number[] | null;
      compatibility: string | null;
      mode: string | null;
    };
  };
  schema: { schema: Schema; uses: SchemaReference[] | null };
  events: { events: Page<BrokerEvent>; since: Count };
  links: { links: Page<ClusterLink> };
  link: { link: ClusterLink; topics: Page<Copy & { partitions: number; waiting_for: string; late_records: Count; aborted: number }> };
  "link-partitions": {
    partitions: Page<{ topic: string; partition: number; stopped: boolean; problem: string; end: Count }>;
    with_problem: number;
  };
  backup: { exists: boolean; backup: Backup | null; closed: boolean; conflict: boolean; problem: string; restores: Page<Restore> };
  znodes: { path: string; children: Page<{ name: string; children: Count; bytes: Count; ephemeral: boolean }> };
  znode: {
    path: string;
    data: Bytes | null;
    redacted: boolean;
    stat: Record<"czxid" | "mzxid" | "pzxid", string> &
      Record<"ctime" | "mtime" | "version" | "cversion" | "aversion" | "bytes" | "children", number>;
    acl: { scheme: string; id: string; permissions: string }[];
    owner: null | { session: string; server: number; client: string | null; broker: Count };
  };
  operator: {
    namespace: string;
    name: string;
    conditions: Condition[];
    rollout: Rollout;
    ensemble: null | { name: string; conditions: Condition[]; rollout: Rollout };
    nodes: Page<OperatorNode>;
    knows_nodes: boolean;
    rebalances: Rebalance[];
    knows_rebalances: boolean;
  };
  rebalance: Record<"before" | "after", PlannedBroker[] | null> & {
    moves: Page<{ topic: string; partition: number; from: number[]; to: number[] }>;
  };
}
