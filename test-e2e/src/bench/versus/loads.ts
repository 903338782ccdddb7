// The loads. `Clients.java` runs them with Apache Kafka's Java clients and `acks=all`.

export interface Load {
  readonly name: string
  readonly title: string
  /** The operation that each writer repeats. It is implemented in `Clients.step`, or in `Workers` for `work`. */
  readonly step: 'send' | 'send-and-wait' | 'transaction' | 'commit' | 'read-backlog' | 'work'
  /** The unit in which throughput and CPU time are reported. */
  readonly unit: 'record' | 'transaction' | 'commit' | 'job'
  readonly partitions: number
  /** The number of partitions in a second topic, which no client uses. */
  readonly idlePartitions: number
  readonly writers: number
  readonly recordBytes: number
  /** Records per second of all writers together; 0 for as many as possible. */
  readonly rate: number
  /** Whether the rate rises in steps (see ramp.ts). If so, `rate` applies only to the warm-up. */
  readonly isRamp: boolean
  /**
   * The number of consumers, each of which reads all records. With consumers, latency is measured until a consumer
   * receives the record. Without them, it is measured until the producer gets the acknowledgement.
   */
  readonly readers: number
  /** Settings of the producers that differ from their defaults. */
  readonly producer: Readonly<Record<string, string>>
  /** Settings of the share consumers that differ from their defaults. */
  readonly consumer: Readonly<Record<string, string>>
}

/** A topic with more partitions than this is slow to create and to delete. */
export const FEW_PARTITIONS = 100

const USUAL = {
  step: 'send',
  unit: 'record',
  partitions: 6,
  idlePartitions: 0,
  writers: 1,
  recordBytes: 1_000,
  rate: 0,
  isRamp: false,
  readers: 0,
  producer: {},
  consumer: {},
} as const
const SMALL = { ...USUAL, recordBytes: 200 }
const JOBS = { ...SMALL, step: 'work', unit: 'job', partitions: 3 } as const
const CONCURRENCY = { 'linger.ms': '0' }

export const LOADS: readonly Load[] = [
  { ...USUAL, name: 'bulk', title: '1 KB, default batches' },
  { ...USUAL, name: 'large', title: 'batches of 256 KB', producer: { 'batch.size': '262144', 'linger.ms': '20' } },
  {
    ...USUAL,
    name: 'lz4',
    title: 'lz4, batches of 128 KB',
    producer: { 'batch.size': '131072', 'linger.ms': '10', 'compression.type': 'lz4' },
  },
  { ...USUAL, name: 'bulk-beside-idle', title: 'default batches, beside 150 idle partitions', idlePartitions: 150 },
  { ...USUAL, name: 'zstd', title: 'zstd, 10,000 records/s', rate: 10_000, producer: { 'compression.type': 'zstd' } },
  {
    ...SMALL,
    name: 'services',
    title: '20 small producers, 3 readers',
    partitions: 12,
    writers: 20,
    rate: 1_000,
    readers: 3,
  },
  {
    ...SMALL,
    name: 'partitions',
    title: '1,000 partitions',
    partitions: 1_000,
    rate: 5_000,
    readers: 1,
    producer: { 'buffer.memory': `${64 << 20}` },
  },
  { ...USUAL, name: 'fan-out', title: '12 readers at the end of the log', rate: 2_000, readers: 12 },
  { ...SMALL, name: 'one-by-one', title: 'one send at a time', step: 'send-and-wait', producer: CONCURRENCY },
  {
    ...SMALL,
    name: 'transactions',
    title: 'transactions of 10 records',
    step: 'transaction',
    unit: 'transaction',
    writers: 4,
    producer: CONCURRENCY,
  },
  { ...SMALL, name: 'commits', title: 'offset commits', step: 'commit', unit: 'commit', writers: 4 },
  { ...USUAL, name: 'backlog', title: 'reading a backlog', step: 'read-backlog' },
  { ...USUAL, name: 'ramp', title: 'a rising rate', rate: 6_000, isRamp: true },
  { ...JOBS, name: 'jobs', title: 'a queue, 6 workers, default batches', writers: 6 },
  {
    ...JOBS,
    name: 'single-jobs',
    title: 'a queue, 12 workers, one job each',
    writers: 12,
    consumer: { 'max.poll.records': '1', 'share.acquire.mode': 'record_limit' },
  },
]

/**
 * Whether a load writes at full speed. Such a load needs a long measurement window, because the page cache would absorb
 * a short burst.
 */
export function isByteBound({ step, rate }: Load): boolean {
  return step === 'send' && rate === 0
}
