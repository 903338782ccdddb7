import type {
  BrokerState,
  ClusterSnapshot,
  ClusterView,
  Finding,
  GroupState,
  History,
  PartitionState,
  Series,
  TopicState,
} from '@millrace/diagnostics'

export const NOW_MS = Date.UTC(2026, 11, 23, 14, 32, 10)
const GB = 1e9

export function finding(change: Partial<Finding>): Finding {
  return {
    kind: 'one-replica',
    severity: 'warning',
    message: 'Topic promo-codes has only one replica.',
    brief: 'one replica: lost with broker 2',
    fix: null,
    subject: null,
    sinceMs: null,
    dueMs: null,
    ...change,
  }
}

export function broker(id: number, change: Partial<BrokerState> = {}): BrokerState {
  return {
    id,
    rack: null,
    host: `kafka-${id}`,
    port: 9092,
    isRunning: true,
    leaders: 13_040,
    replicas: 39_101,
    replicasBehind: 0,
    directories: [{ path: '/data', usedBytes: 571 * GB, totalBytes: 1_000 * GB, freeBytes: 429 * GB, error: null }],
    usedBytes: 571 * GB,
    totalBytes: 1_000 * GB,
    growthBytesPerHour: 3.8 * GB,
    fullAtMs: null,
    writtenPerSecond: 1e6,
    readPerSecond: 3.1e6,
    ...change,
  }
}

export function partition(number: number, change: Partial<PartitionState> = {}): PartitionState {
  const leader = 1 + (number % 3)
  const replicas = [leader, 1 + (leader % 3), 1 + ((leader + 1) % 3)]
  return { partition: number, leader, replicas, isr: replicas, startOffset: 0, endOffset: 1_000, bytes: GB, ...change }
}

export function topic(name: string, change: Partial<TopicState> = {}): TopicState {
  return {
    name,
    id: `id-of-${name}`,
    isInternal: name.startsWith('__'),
    partitions: [0, 1, 2].map((number) => partition(number)),
    bytesOnDisks: 9 * GB,
    recordsPerSecond: 36,
    writtenPerSecond: 43_000,
    readPerSecond: null,
    settings: new Map(),
    groups: [],
    risk: null,
    ...change,
  }
}

export function group(name: string, change: Partial<GroupState> = {}): GroupState {
  return {
    name,
    type: 'consumer',
    protocolType: 'consumer',
    state: 'Stable',
    members: 2,
    coordinator: 1,
    topics: ['orders'],
    unread: 15,
    behindMs: 400,
    because: null,
    risk: null,
    ...change,
  }
}

type Lists = Partial<Omit<ClusterSnapshot, 'topics' | 'groups'>> & {
  readonly topics?: readonly TopicState[]
  readonly groups?: readonly GroupState[]
}

export function snapshot({ topics = [], groups = [], ...change }: Lists = {}): ClusterSnapshot {
  return {
    takenMs: NOW_MS,
    clusterId: 'shop-prod',
    controller: 1,
    brokers: [broker(1), broker(2), broker(3)],
    topicDefaults: new Map(),
    findings: [],
    gaps: [],
    ...change,
    topics: new Map(topics.map((state) => [state.name, state])),
    groups: new Map(
      groups.map((state) => [state.name, { ...state, risk: state.risk ?? riskIn(change.findings, state) }]),
    ),
  }
}

function riskIn(findings: readonly Finding[] = [], { name }: GroupState): Finding | null {
  return findings.find(({ subject }) => subject?.type === 'group' && subject.name === name) ?? null
}

/** Returns a one-hour series that rises linearly from `from` to `to`. */
export function series(from: number, to: number): Series {
  const values = Array.from({ length: 60 }, (_, at) => from + ((to - from) * at) / 59)
  return { startMs: NOW_MS - 3_600_000, stepMs: 60_000, values }
}

export const NO_HISTORY: History = {
  written: series(1e6, 3.4e6),
  read: series(4e6, 9.1e6),
  diskUsage: () => series(560 * GB, 571 * GB),
  produceMs: () => series(0.5, 2),
  activity: () => null,
  offsetLag: () => series(0, 15),
  timeLag: () => series(0, 400),
  writtenTo: () => series(0, 43_000),
}

export function view(of: ClusterSnapshot, history: History = NO_HISTORY): ClusterView {
  return { snapshot: of, problem: null, history, markViewed: () => true, refreshAll: () => Promise.resolve() }
}
