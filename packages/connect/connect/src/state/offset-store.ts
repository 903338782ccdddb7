import { getOrInsert } from '@millrace/base'
import { isAccessError } from '@millrace/client'
import { anyJson, decodeValue } from '../converters/json-values.ts'
import { parseExactly } from '../converters/long-numbers.ts'
import type { SourceMap, SourcePosition } from '../record.ts'
import { mapKey } from '../settings/map-key.ts'
import { type NewRecord, type StoredRecord, TopicLog, type TopicLogDeps, type TopicLogSettings } from './topic-log.ts'

interface StoredPosition {
  /** The exact record key from the topic. Kafka Connect looks up offsets by these bytes. */
  readonly key: string
  readonly position: SourcePosition
}

const ABANDONED_MS = 5_000

/** The offsets of source connectors, in Kafka Connect's topic `offset.storage.topic`. */
export class OffsetStore {
  readonly topic: TopicLog
  /** The stored offsets, by connector and then by source partition. */
  private readonly positions = new Map<string, Map<string, StoredPosition>>()
  private readonly deps: Omit<TopicLogDeps, 'apply'>

  constructor(settings: TopicLogSettings, deps: Omit<TopicLogDeps, 'apply'>) {
    this.deps = deps
    this.topic = new TopicLog(settings, { ...deps, apply: (record) => this.apply(record) })
  }

  /**
   * Resolves when all offsets in the topic have been read.
   *
   * An open transaction blocks reading. Tasks write their offsets just before they commit, so a transaction that stays
   * open here must belong to a killed worker. There may be no new task to fence that worker's producer, so this method
   * aborts the transaction instead of waiting for it to time out.
   */
  async readToEnd(): Promise<void> {
    let before: ReadonlySet<string> = new Set()
    const check = async (): Promise<void> => {
      before = await this.abortAbandoned(before)
    }
    const timer = setInterval(() => {
      check().catch((error: unknown) => {
        if (isAccessError(error)) this.deps.denials.report(error as Error)
        else this.deps.log.info({ error }, 'cannot abort open offset transactions')
      })
    }, ABANDONED_MS)
    try {
      await this.topic.readToEnd()
    } finally {
      clearInterval(timer)
    }
  }

  /** Aborts the transactions that were also open at the previous check. Returns those that are open now. */
  private async abortAbandoned(before: ReadonlySet<string>): Promise<ReadonlySet<string>> {
    const { admin } = this.deps.client
    const { topic } = this.topic
    const { partitions } = await admin.describeTopic(topic)
    const open = await admin.transactions.openIn(partitions.map((_, partition) => ({ topic, partition })))
    const named = new Map(
      open.map((entry) => [`${entry.partition} ${entry.producerId} ${entry.firstOffset}`, entry.transactionalId]),
    )
    const ids = new Set([...named].flatMap(([name, id]) => (id !== null && before.has(name) ? [id] : [])))
    if ([...named].some(([name, id]) => id === null && before.has(name)))
      this.deps.log.warn(
        { topic, fix: 'millrace acl add --for connector --user WORKER --group GROUP' },
        "waiting for the timeout of an open transaction, because the worker's user may not see its transactional ID",
      )
    if (ids.size > 0) {
      this.deps.log.warn({ transactionalIds: [...ids] }, 'aborting transactions that a lost worker has left open')
      await admin.transactions.fenceProducers([...ids])
    }
    return new Set(named.keys())
  }

  all(connector: string): readonly SourcePosition[] {
    return Array.from(this.positions.get(connector)?.values() ?? [], ({ position }) => position)
  }

  get(connector: string, partition: SourceMap): SourceMap | null {
    return this.positions.get(connector)?.get(mapKey(partition))?.position.sourceOffset ?? null
  }

  /**
   * Builds the records that store offsets, for writing in the same transaction as the source's records. A null offset
   * becomes a tombstone.
   */
  toRecords(
    connector: string,
    positions: readonly { readonly sourcePartition: SourceMap; readonly sourceOffset: SourceMap | null }[],
  ): readonly NewRecord[] {
    return positions.map(({ sourcePartition, sourceOffset }) => ({
      key: this.positions.get(connector)?.get(mapKey(sourcePartition))?.key ?? anyJson([connector, sourcePartition]),
      value: sourceOffset === null ? null : anyJson(sourceOffset),
    }))
  }

  private apply({ key, value }: StoredRecord): void {
    let found: readonly [string, SourceMap]
    let sourceOffset: SourceMap | null
    try {
      found = decodeValue(null, parseExactly(key)) as [string, SourceMap]
      sourceOffset = value === null ? null : (decodeValue(null, parseExactly(value)) as SourceMap | null)
    } catch {
      // Skip unparsable records, because other applications may use the topic too.
      return
    }
    if (!Array.isArray(found) || typeof found[1] !== 'object' || found[1] === null) return
    const [connector, sourcePartition] = found
    const ofConnector = getOrInsert(this.positions, connector, () => new Map<string, StoredPosition>())
    if (sourceOffset === null) ofConnector.delete(mapKey(sourcePartition))
    else ofConnector.set(mapKey(sourcePartition), { key, position: { sourcePartition, sourceOffset } })
  }
}
