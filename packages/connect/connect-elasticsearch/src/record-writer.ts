import type { SinkContext, SinkRecord, TopicPartition } from '@millrace/connect'
import { BulkWriter, type Outcome } from './bulk.ts'
import { type Change, Changes, mergeChanges, isOlder, KeylessTombstoneError, documentPath } from './changes.ts'
import type { Config } from './config.ts'
import { InvalidRecordError } from './document.ts'
import { Indices } from './indices.ts'
import { OffsetIds } from './offset-ids.ts'
import { SearchServer } from './search-server.ts'
import { Targets } from './targets.ts'
import { Versions } from './versions.ts'

/** As a timestamp it is in 2001. No partition reaches such an offset. */
const MIN_TIMESTAMP = 1e12

/**
 * Writes the records of a task. Records with the same key become one change in which the last one wins, so requests can run concurrently.
 *
 * When the cluster is busy or unavailable, `write` rejects with a retriable error, and the worker retries with the same records. Only the rest is written then.
 */
export class RecordWriter {
  private readonly context: SinkContext<Config>
  private readonly server: SearchServer
  private readonly indices: Indices
  private readonly versions: Versions
  private readonly ids: OffsetIds
  private readonly changes: Changes
  private readonly bulk: BulkWriter
  /** Records that are stored or skipped. */
  private done = new WeakSet<SinkRecord>()
  /** The highest offset of each partition in the calls of `write` that have succeeded. */
  private readonly highest = new WeakMap<TopicPartition, number>()
  /** Documents whose records are written one by one, because the server has rejected their merged change. */
  private readonly single = new Set<string>()
  /** How many records were older than their documents, and how many of them were reported. */
  private readonly outdated = { count: 0, reported: 0 }

  constructor(context: SinkContext<Config>) {
    const { config, signal } = context
    this.context = context
    this.server = new SearchServer(config, signal)
    this.indices = new Indices(this.server, context)
    this.versions = new Versions(this.indices, context)
    this.ids = new OffsetIds(this.indices, context)
    const { indices, versions, ids } = this
    this.changes = new Changes(config, {
      targets: new Targets(config),
      indices,
      versions,
      ids,
    })
    this.bulk = new BulkWriter(this.server, context)
  }

  async write(records: readonly SinkRecord[]): Promise<void> {
    this.ids.forgetUnpromotedOrigins()
    const open = (): readonly SinkRecord[] => records.filter((record) => !this.done.has(record))
    for (let left = open(); left.length > 0; left = open()) await this.writeOnce(left)
    for (const { source, offset } of records) this.highest.set(source, Math.max(offset, this.highest.get(source) ?? 0))
    this.done = new WeakSet()
    this.single.clear()
  }

  /** Partitions were assigned or revoked. */
  partitionsChanged(): void {
    this.versions.invalidateTopics()
  }

  close(): void {
    this.server.close()
  }

  private async writeOnce(records: readonly SinkRecord[]): Promise<void> {
    this.indices.expire()
    const wanted = await this.toChanges(records)
    if (!(await this.versions.confirm())) return
    const changes = await this.bulk.complete(wanted)
    const maxRequests = this.single.size > 0 ? 1 : this.context.config['max.in.flight.requests']
    const outcomes = await this.bulk.write(changes, maxRequests)
    if (changes.some((one) => one.version?.from === 'offsets' && outcomes.get(one)?.kind === 'outdated'))
      this.versions.invalidateTopics()
    const waiting = new Set<string>()
    let busy: Error | null = null
    for (const change of changes) {
      const outcome = outcomes.get(change)
      // The records of a document stay in order.
      if (outcome === undefined || waiting.has(documentPath(change))) continue
      if (outcome.kind === 'busy') {
        waiting.add(documentPath(change))
        busy ??= outcome.error
      } else await this.handleOutcome(change, outcome)
    }
    this.reportOutdated()
    if (busy !== null) throw busy
  }

  /** Merges the records into one change for each document, except for those in `single`. */
  private async toChanges(records: readonly SinkRecord[]): Promise<readonly Change[]> {
    const changes: Change[] = []
    const indexByKey = new Map<string, number>()
    const waiting = new Set<string>()
    for (const record of records) {
      const change = await this.toChange(record)
      if (change === null) {
        this.done.add(record)
        continue
      }
      const documentKey = documentPath(change)
      const at = change.id === null ? undefined : indexByKey.get(documentKey)
      const before = at === undefined ? undefined : changes[at]
      if (at !== undefined && before !== undefined && !this.single.has(documentKey)) {
        if (isOlder(change, before)) this.outdated.count++
        changes[at] = mergeChanges(before, change)
        continue
      }
      // Fields can only be kept when the previous change is in the index.
      if (before !== undefined && change.kept.length > 0) waiting.add(documentKey)
      if (waiting.has(documentKey)) continue
      indexByKey.set(documentKey, changes.length)
      changes.push(change)
    }
    return changes
  }

  private async toChange(record: SinkRecord): Promise<Change | null> {
    try {
      return await this.changes.fromRecord(record)
    } catch (error) {
      if (!(error instanceof InvalidRecordError)) throw error
      const isSkipped = error instanceof KeylessTombstoneError || this.context.config['drop.invalid.message']
      await this.context.reject(record, error, isSkipped ? 'warn' : null)
      return null
    }
  }

  private async handleOutcome(change: Change, outcome: Exclude<Outcome, { kind: 'busy' }>): Promise<void> {
    const { records, target, version } = change
    const [record, ...more] = records
    if (record === undefined) return
    if (outcome.kind === 'refused') {
      if (more.length > 0) return void this.single.add(documentPath(change))
      await this.context.reject(record, outcome.error, this.context.config['behavior.on.malformed.documents'])
    }
    if (outcome.kind === 'outdated') {
      if (version?.from === 'offsets') {
        const isTruncated = records.some(({ source, offset }) => offset <= (this.highest.get(source) ?? -1))
        // An index that was filled from another one has its versions, but not its notes.
        if (isTruncated || outcome.version >= MIN_TIMESTAMP) await this.versions.useTimestamps(target)
        // The versions in the index can be those of the topic before it was recreated.
        if ((await this.versions.versionKind(target, record.source.topic)) === 'timestamps') return
      }
      this.outdated.count += records.length
    }
    for (const one of records) this.done.add(one)
  }

  private reportOutdated(): void {
    const { count, reported } = this.outdated
    if (count === reported) return
    this.outdated.reported = count
    this.context.gauge('outdated_records', count)
    this.context.log.info({ records: count - reported }, 'the index has newer versions of documents than these records')
  }
}
