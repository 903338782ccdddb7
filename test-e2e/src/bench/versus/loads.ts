// The loads. `Clients.java` runs them with Apache Kafka's Java clients and `acks=all`.

export interface Load {
  readonly title: string
  /** The operation that each writer repeats. */
  readonly step: 'send' | 'send-and-wait' | 'transaction' | 'commit' | 'read-backlog'
  readonly partitions: number
  readonly writers: number
  readonly recordBytes: number
  readonly hasKeys: boolean
  /** Records per second of all writers together; 0 for as many as possible. */
  readonly rate: number
  /** A window ends as soon as its p99 is certain to exceed this; 0 for no limit. */
  readonly limitMs: number
  /** The number of consumers, each of which reads all records. With consumers, a latency ends at the consumer. */
  readonly readers: number
  /** Settings of the producers that differ from their defaults. */
  readonly producer: Readonly<Record<string, string>>
}

const USUAL = {
  step: 'send',
  partitions: 6,
  writers: 1,
  recordBytes: 1_000,
  hasKeys: false,
  rate: 0,
  limitMs: 0,
  readers: 0,
  producer: {},
} as const
const SMALL = { ...USUAL, recordBytes: 200 }
const KEYED = { ...SMALL, hasKeys: true }
const NO_LINGER = { 'linger.ms': '0' }
const LZ4 = { 'batch.size': '131072', 'linger.ms': '10', 'compression.type': 'lz4' }
const LARGE_BUFFER = { 'buffer.memory': `${64 << 20}` }

/** Retention deletes a segment of each partition whenever the partitions have received this many bytes each. */
export const SEGMENT_BYTES: number = 256 << 20

/** The light load that runs during a fault. */
export const PROBE: Load = { ...KEYED, title: 'Probe', rate: 50 }
/** The light load that runs during routine work. */
export const QUICK_PROBE: Load = { ...PROBE, rate: 200, producer: NO_LINGER }

/**
 * The loads, in the order in which they run. Those that create internal topics or many partitions come last, because
 * idle partitions slow Kafka's replication.
 */
export const LOADS = {
  bulk: { ...USUAL, title: 'Records of 1 KB, default batches' },
  large: { ...USUAL, title: 'Batches of 256 KB', producer: { 'batch.size': '262144', 'linger.ms': '20' } },
  lz4: { ...USUAL, title: 'lz4, batches of 128 KB', producer: LZ4 },
  'one-by-one': { ...SMALL, title: 'One send at a time', step: 'send-and-wait', producer: NO_LINGER },
  ramp: { ...USUAL, title: 'Highest rate with a p99 within 100 ms', rate: 8_000, limitMs: 100 },
  zstd: { ...USUAL, title: 'zstd, 10,000 records/s', rate: 10_000, producer: { 'compression.type': 'zstd' } },
  commits: { ...SMALL, title: 'Offset commits', step: 'commit', writers: 4 },
  backlog: { ...USUAL, title: 'Reading a backlog', step: 'read-backlog' },
  'fan-out': { ...KEYED, title: '12 consumers', recordBytes: 1_000, rate: 2_000, readers: 12 },
  services: { ...KEYED, title: '20 small producers', partitions: 12, writers: 20, rate: 1_000, readers: 3 },
  transactions: { ...KEYED, title: 'Transactions', step: 'transaction', writers: 4, producer: NO_LINGER },
  partitions: {
    ...KEYED,
    title: '1,000 partitions',
    partitions: 1_000,
    rate: 5_000,
    readers: 1,
    producer: LARGE_BUFFER,
  },
} as const satisfies Record<string, Load>
