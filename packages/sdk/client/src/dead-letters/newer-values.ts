// In a compacted topic, a record that is sent back replaces the current value of its key. This file finds the dead
// letters whose keys have been written again since.
import { hash } from 'node:crypto'
import { MillraceError } from '@millrace/base'
import type { TopicMetadata } from '../cluster/metadata-cache.ts'
import type { ConsumedRecord } from '../records/record.ts'
import { AuthorizationError } from '../security/authorization-error.ts'
import { SENT_BACK } from './headers.ts'
import { OVERWRITE_HINT } from './origin.ts'
import { type Call, committedRanges, type Range, scan } from './topic-scan.ts'
import type { DeadLetter } from './types.ts'

/** The maximum number of keys that one run keeps in memory. */
const MAX_KEYS = 500_000

/** What decides whether a dead letter is superseded. */
export interface KeyVersion extends Pick<DeadLetter, 'originPartition' | 'originOffset' | 'timestamp'> {
  /** A hash of the key, or null if the record has none. */
  readonly key: string | null
  readonly isTombstone: boolean
}

type Write = Pick<ConsumedRecord, 'partition' | 'offset' | 'timestamp'>

export function keyVersion({ key, value, originPartition, originOffset, timestamp }: DeadLetter): KeyVersion {
  return { key: key && keyHash(key), isTombstone: value === null, originPartition, originOffset, timestamp }
}

/** Follows the records of the origin that have the keys of the selected dead letters. */
export class NewerValues {
  private readonly call: Call
  private readonly origin: TopicMetadata
  /** The last record of each key in each partition, by the hash of the key. */
  private readonly writes = new Map<string, readonly Write[]>()
  /** The offsets that have been read, by partition. */
  private ranges: readonly Range[] = []

  constructor(call: Call, origin: TopicMetadata) {
    this.call = call
    this.origin = origin
  }

  /** Adds a key. Call it before the first `catchUp`. */
  watch(key: Uint8Array): void {
    if (this.writes.set(keyHash(key), []).size <= MAX_KEYS) return
    throw new MillraceError(
      'REQUEST_REFUSED',
      `The dead letters have over ${MAX_KEYS} keys, which are too many to compare with topic ${this.origin.name}.`,
      {
        fix: 'Send them back in several runs, with a filter such as --until.',
      },
    )
  }

  /** Reads what the origin has received since the last call. With `latest`, first waits for open transactions. */
  async catchUp(stableTo: 0 | 'latest'): Promise<void> {
    const { call, origin, ranges: known } = this
    if (this.writes.size === 0) return
    try {
      const current = await committedRanges(call, origin, stableTo)
      const unread = current.map((range) => ({
        ...range,
        start: Math.max(range.start, known[range.partition]?.end ?? 0),
      }))
      for await (const records of scan(call, origin, unread)) for (const record of records) this.add(record)
      this.ranges = current.map((range) => ({ ...range, start: known[range.partition]?.start ?? range.start }))
    } catch (error) {
      if (!(error instanceof AuthorizationError)) throw error
      throw error.with({
        what: `sending back cannot look for newer values in the compacted topic ${origin.name} (${OVERWRITE_HINT})`,
        operation: 'read',
      })
    }
  }

  /**
   * Offsets decide within the record's own partition. A write in another partition counts as newer, unless the original
   * record is still there and has a later timestamp.
   */
  isSuperseded({ key, isTombstone, originPartition, originOffset, timestamp }: KeyVersion): boolean {
    if (key === null) return false
    const writes = this.writes.get(key) ?? []
    const range = this.ranges[originPartition ?? -1]
    // An offset beyond the end is from a topic that has been recreated since.
    if (originOffset === null || range === undefined || originOffset >= range.end)
      return writes.some((write) => write.partition !== originPartition || write.timestamp > timestamp)
    const original = writes.find((write) => write.partition === originPartition && write.offset === originOffset)
    const isNewer = (write: Write): boolean =>
      write.partition === originPartition
        ? write.offset !== originOffset
        : original === undefined || write.timestamp >= original.timestamp
    // If compaction has removed every record of the key, it was deleted, and its tombstone has expired since.
    const isDeleted = writes.length === 0 && !isTombstone && range.start <= originOffset
    return isDeleted || writes.some(isNewer)
  }

  private add({ key, partition, offset, timestamp, headers }: ConsumedRecord): void {
    if (key === null) return
    // What this run has sent back has the current time, but is no newer than the remaining dead letters.
    if (this.ranges.length > 0 && headers.some((header) => header.key === SENT_BACK)) return
    const id = keyHash(key)
    const others = this.writes.get(id)?.filter((write) => write.partition !== partition)
    if (others !== undefined) this.writes.set(id, [...others, { partition, offset, timestamp }])
  }
}

function keyHash(key: Uint8Array): string {
  return hash('sha256', key, 'base64')
}
