import {
  type ClientName,
  detachedText,
  ErrorCode,
  errorName,
  LIMITS,
  RateLimitedLog,
  truncateText,
  type World,
} from '@millrace/base'
import type { ProducePartition } from '../produce/produce-partition.ts'

/** The maximum length of a recorded topic name. No real topic has a longer name, but a request can contain one. */
const MAX_TOPIC_LENGTH = 250
/** Clients get these errors in normal operation, and their retry succeeds. */
const ROUTINE: ReadonlySet<number> = new Set([ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.CONCURRENT_TRANSACTIONS])

interface Rejection extends ClientName {
  readonly topic: string
  readonly error: string
  batches: number
}

/** Counts and logs the batches that producers could not write, by client, topic and error. */
export class Rejections {
  /**
   * The number of batches rejected before they reached a replica. The broker counts its replicas' rejections
   * separately.
   */
  beforeAppend = 0
  /** The rejections, least recent first. */
  private readonly entries = new Map<string, Rejection>()
  private readonly log: RateLimitedLog

  constructor({ log, clock }: Pick<World, 'log' | 'clock'>) {
    this.log = new RateLimitedLog(log, clock)
  }

  add({ user, clientId }: ClientName, partition: ProducePartition, remote: string): void {
    if (partition.writtenTo === null) this.beforeAppend++
    if (ROUTINE.has(partition.error)) return
    const { entries } = this
    const topic = truncateText(partition.topic, MAX_TOPIC_LENGTH)
    const error = errorName(partition.error)
    const key = JSON.stringify([user, clientId, topic, error])
    const entry = entries.get(key) ?? { user, clientId, topic: detachedText(topic), error, batches: 0 }
    entry.batches++
    entries.delete(key)
    entries.set(key, entry)
    if (entries.size > LIMITS.trafficRejections) entries.delete(entries.keys().next().value as string)
    const fields = { user, clientId, remote, topic, partition: partition.index, error, reason: partition.reason }
    this.log.warn(error, fields, 'rejected a write')
  }

  all(): Iterable<Readonly<Rejection>> {
    return this.entries.values()
  }
}
