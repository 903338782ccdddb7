import { estimateRecords } from '@millrace/base'
import type { Client, TopicPartition } from '@millrace/client'
import { Engine } from '../engine/engine.ts'
import { DEFAULTS, type QueryBounds } from './bounds.ts'
import { planQuery, type TopicPlan } from './plan.ts'

/** An estimate of how much a query will read from a topic. */
export interface TopicEstimate {
  readonly topic: string
  /** The number of offsets to read, which is an upper bound on the records. */
  readonly records: number
  readonly ofRecords: number
  /** The approximate stored size; null if the cluster does not report its log sizes. */
  readonly bytes: number | null
  readonly ofBytes: number | null
}

export interface EstimateOptions extends QueryBounds {
  readonly signal?: AbortSignal | undefined
  /**
   * Supplies a topic's stored size, if the caller already knows it. By default, sizes are requested from the brokers,
   * which requires DESCRIBE on the cluster.
   */
  readonly bytesOf?: ((topic: string) => number | null) | undefined
}

/**
 * Estimates how much a statement will read, without reading records. Throws for a statement that cannot be run, as
 * `runQuery` does.
 */
export async function estimateQuery(
  client: Client,
  sql: string,
  options: EstimateOptions = {},
): Promise<readonly TopicEstimate[]> {
  const timeout = AbortSignal.timeout(DEFAULTS.maxMs)
  const signal = options.signal === undefined ? timeout : AbortSignal.any([timeout, options.signal])
  await using engine = new Engine({ maxMemoryBytes: options.maxMemoryBytes ?? DEFAULTS.maxMemoryBytes, signal })
  const { topics } = await planQuery(client, engine, sql, options)
  const bytesOf = options.bytesOf ?? (topics.length === 0 ? () => null : await storedBytes(client, topics))
  return topics.map(({ topic, ranges, maxRecords, ofRecords, ofPartitions }) => {
    const records = Math.min(maxRecords, estimateRecords(ranges))
    const stored = bytesOf(topic)
    // Scale the size down to the partitions that are read, to match `ofRecords`.
    const ofBytes = stored === null ? null : Math.round((stored * ranges.length) / ofPartitions)
    const bytes = ofBytes === null ? null : Math.round((records / Math.max(1, ofRecords)) * ofBytes)
    return { topic, records, ofRecords, bytes, ofBytes }
  })
}

async function storedBytes(client: Client, topics: readonly TopicPlan[]): Promise<(topic: string) => number | null> {
  const names = new Set(topics.map(({ topic }) => topic))
  const dirs = await client.admin.logDirs.describe().catch(() => null)
  if (dirs === null) return () => null
  const replicas = dirs.flatMap((dir) => dir.replicas.filter(({ topic, moving }) => names.has(topic) && !moving))
  // Use each partition's largest replica, because followers may lag.
  const largest = new Map<string, number>()
  const nameOf = ({ topic, partition }: TopicPartition): string => `${partition} ${topic}`
  for (const replica of replicas)
    largest.set(nameOf(replica), Math.max(replica.remote?.logBytes ?? replica.bytes, largest.get(nameOf(replica)) ?? 0))
  return (name) => {
    const partitions = new Set(replicas.filter(({ topic }) => topic === name).map(nameOf))
    return partitions.size === 0 ? null : [...partitions].reduce((sum, name) => sum + (largest.get(name) ?? 0), 0)
  }
}
