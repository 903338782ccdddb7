import {
  isNewKeyHalf,
  KeyChangeTask,
  type SinkContext,
  type SinkRecord,
  type SinkTask,
  type TopicPartition,
} from '@millrace/connect'
import { BulkWriter, type Outcome } from './bulk.ts'
import {
  type Change,
  Changes,
  mergeChanges,
  isOlder,
  KeylessTombstoneError,
  documentPath,
  needsFields,
} from './changes.ts'
import type { Config } from './config.ts'
import { InvalidRecordError } from './document.ts'
import { Indices } from './indices.ts'
import { deletesOldKey, joinKeyChanges, lostFieldsError } from './key-changes.ts'
import { OffsetIds } from './offset-ids.ts'
import { SearchServer } from './search-server.ts'
import { Targets } from './targets.ts'
import { MIN_TIMESTAMP, versionAbove, versionAfter, Versions } from './versions.ts'

/** The maximum number of records held back for a key change: a flattened delete event and a tombstone. */
const MAX_HELD = 2

/**
 * Writes records as documents. A record is skipped if a later one overwrites it completely. Each document then usually
 * has one change, so requests can run concurrently.
 *
 * When the cluster is busy or unavailable, `store` rejects with a retriable error. The worker retries with the same
 * records, and only those not yet stored are written.
 */
export class SearchSinkTask extends KeyChangeTask implements SinkTask<Config> {
  private readonly context: SinkContext<Config>
  private readonly server: SearchServer
  private readonly indices: Indices
  private readonly versions: Versions
  private readonly ids: OffsetIds
  private readonly changes: Changes
  private readonly bulk: BulkWriter
  /** Records that are stored or skipped. */
  private readonly done = new WeakSet<SinkRecord>()
  /** The highest offset of each partition that a successful `store` has handled. */
  private readonly highest = new WeakMap<TopicPartition, number>()
  /** Documents whose records are written one by one, because the server has rejected their merged change. */
  private readonly single = new Set<string>()
  /** For each record that must replace a document despite a version conflict, the stored document's version. */
  private readonly conflicts = new WeakMap<SinkRecord, bigint>()
  /**
   * The number of records that were skipped because the stored document was newer, and how many of those have been
   * reported.
   */
  private readonly outdated = { count: 0, reported: 0 }

  constructor(context: SinkContext<Config>) {
    super()
    const { config, signal } = context
    this.context = context
    this.server = new SearchServer(config, signal)
    this.indices = new Indices(this.server, context)
    this.versions = new Versions(this.indices, context)
    this.ids = new OffsetIds(this.indices, context)
    const { indices, versions, ids } = this
    this.changes = new Changes(config, { targets: new Targets(config), indices, versions, ids })
    this.bulk = new BulkWriter(this.server, context)
  }

  protected async store(records: readonly SinkRecord[]): Promise<void> {
    this.ids.forgetUnpromotedOrigins()
    for (const record of records) if (this.reusesOffset(record)) this.ids.forgetTopic(record.source)
    const open = (): readonly SinkRecord[] => records.filter((record) => !this.done.has(record))
    for (let left = open(); left.length > 0; left = open()) await this.writeOnce(left)
    for (const { source, offset } of records) this.highest.set(source, Math.max(offset, this.highest.get(source) ?? 0))
    for (const record of records) this.onStored(record)
    this.single.clear()
  }

  open(): void {
    this.versions.invalidateTopics()
  }

  stop(): void {
    this.server.close()
  }

  /** With several partitions, the new row may go to another task. */
  protected async findIncomplete(records: readonly SinkRecord[]): Promise<readonly SinkRecord[]> {
    const halves: SinkRecord[] = []
    for (const [{ topic }, own] of Map.groupBy(records, ({ source }) => source)) {
      const last = own.slice(own.findLastIndex((record) => !deletesOldKey(record)) + 1).slice(-MAX_HELD)
      if (last.length > 0 && (await this.versions.hasOnePartition(topic))) halves.push(...last)
    }
    return halves
  }

  private async writeOnce(records: readonly SinkRecord[]): Promise<void> {
    this.indices.expire()
    const wanted = await this.toChanges(records)
    if (!(await this.versions.confirm())) return
    const deletedVersion = (change: Change): bigint => this.conflicts.get(change.records[0] as SinkRecord) ?? 0n
    const changes = await this.bulk.complete(await this.bulk.readStates(this.nextRound(wanted), deletedVersion))
    const paths = changes.filter(({ id }) => id !== null).map(documentPath)
    const maxRequests = new Set(paths).size < paths.length ? 1 : this.context.config['max.in.flight.requests']
    const outcomes = await this.bulk.write(changes, maxRequests)
    if (changes.some((change) => change.version?.from === 'offsets' && outcomes.get(change)?.kind === 'outdated'))
      this.versions.invalidateTopics()
    const waiting = new Set<string>()
    let busy: Error | null = null
    for (const change of changes) {
      const outcome = outcomes.get(change)
      // If an earlier change to this document must be retried, retry this one too, to preserve their order.
      if (outcome === undefined || waiting.has(documentPath(change))) continue
      if (outcome.kind === 'busy') busy ??= outcome.error
      if (outcome.kind !== 'busy' && (await this.settle(change, outcome)))
        for (const record of change.records) this.done.add(record)
      else if (change.id !== null) waiting.add(documentPath(change))
    }
    this.reportOutdated()
    if (busy !== null) throw busy
  }

  /** Returns a change for each record that has an effect. */
  private async toChanges(records: readonly SinkRecord[]): Promise<readonly Change[]> {
    const changes: Change[] = []
    for (const record of records) {
      const change = await this.toChange(record)
      if (change === null) this.done.add(record)
      else changes.push(change)
    }
    const topics = new Set(records.filter(isNewKeyHalf).map(({ source }) => source.topic))
    if (topics.size === 0) return changes
    for (const topic of topics) if (!(await this.versions.hasOnePartition(topic))) topics.delete(topic)
    return joinKeyChanges(changes, topics)
  }

  /**
   * Returns the changes that can be sent now. Changes to the same document are merged, unless the document is listed in
   * `single`.
   */
  private nextRound(wanted: readonly Change[]): readonly Change[] {
    const changes: Change[] = []
    const lastIndex = new Map<string, number>()
    const waiting = new Set<string>()
    for (const change of wanted) {
      const path = documentPath(change)
      const paths = change.origins?.map((id) => documentPath({ ...change, id })) ?? [path]
      const at = lastIndex.get(path) ?? changes.length
      const before = this.single.has(path) || waiting.has(path) ? undefined : changes[at]
      const merged = before === undefined ? null : mergeChanges(before, change)
      if (before !== undefined && merged !== null) {
        if (isOlder(change, before)) this.outdated.count++
        changes[at] = merged
        continue
      }
      // If this change depends on a stored document, earlier changes to that document must be written first.
      const reads = change.isConditional === true || needsFields(change)
      const mustWait = paths.some((docPath) => waiting.has(docPath) || (reads && lastIndex.has(docPath)))
      // The old document of a key change must stay until the new one is stored.
      if (mustWait || change.origins !== undefined) for (const docPath of paths) waiting.add(docPath)
      if (mustWait) continue
      if (change.id !== null) lastIndex.set(path, changes.length)
      changes.push(change)
    }
    return changes
  }

  private async toChange(record: SinkRecord): Promise<Change | null> {
    try {
      const change = await this.changes.fromRecord(record)
      const current = this.conflicts.get(record)
      if (change === null || change.version === null || current === undefined) return change
      return { ...change, version: versionAbove(change.version, current) }
    } catch (error) {
      if (!(error instanceof InvalidRecordError)) throw error
      const isSkipped = error instanceof KeylessTombstoneError || this.context.config['drop.invalid.message']
      await this.context.reject(record, error, isSkipped ? 'warn' : null)
      return null
    }
  }

  /** Handles the outcome of a change. Resolves with false if its records must be sent again. */
  private async settle(change: Change, outcome: Exclude<Outcome, { kind: 'busy' }>): Promise<boolean> {
    const { records, origins, kept } = change
    const record = records[0] as SinkRecord
    const mode = this.context.config['behavior.on.malformed.documents']
    if (outcome.kind === 'changed') return false
    if (outcome.kind === 'outdated') {
      if (!(await this.isOutdated(change, outcome.version))) return false
      this.outdated.count += records.length
    } else if (outcome.kind === 'refused') {
      if (records.length > 1) this.single.add(documentPath(change))
      else await this.context.reject(record, outcome.error, mode)
      return records.length === 1
    } else if (origins !== undefined && kept.length > 0) {
      // The old document of a key change was not found, so some fields are missing. By default this is only a warning,
      // because it can also happen harmlessly: when a key change is redelivered after the row's key has changed again.
      const error = lostFieldsError(change)
      this.context.status(`storing records, with a warning: ${error.message}`)
      await this.context.reject(record, error, mode ?? 'warn')
    }
    return true
  }

  /**
   * Decides whether a version conflict means that the stored document is newer. If not, the next attempt replaces the
   * document.
   */
  private async isOutdated({ records, target, version }: Change, current: bigint): Promise<boolean> {
    if (version === null) return true
    if (version.from !== 'offsets') {
      const isNewer = version.from === 'header' || current < version.number || versionAfter(version, current) === null
      if (isNewer && version.from !== 'server') return true
      if (current === 0n) throw new Error(`${target.name} reports a version conflict without the stored version.`)
      for (const record of records) this.conflicts.set(record, current)
      return false
    }
    const { topic } = (records[0] as SinkRecord).source
    const isTruncated = records.some((record) => this.reusesOffset(record))
    // Switch the index to timestamp-based versions if offsets cannot order these records, or if the stored version is
    // already a timestamp. A copied index can have such versions unexpectedly, because copying preserves document
    // versions but not `_meta`.
    if (isTruncated || current >= MIN_TIMESTAMP) await this.versions.useTimestamps(target)
    // The record is really outdated only if the index's versions are offsets of this very topic. They could instead
    // come from a deleted topic of the same name.
    return (await this.versions.versionKind(target, topic)) === 'offsets'
  }

  private reusesOffset({ source, offset }: SinkRecord): boolean {
    return offset <= (this.highest.get(source) ?? -1)
  }

  private reportOutdated(): void {
    const { count, reported } = this.outdated
    if (count === reported) return
    this.outdated.reported = count
    this.context.gauge('outdated_records', count)
    this.context.log.info({ records: count - reported }, 'the index has newer versions of documents than these records')
  }
}
