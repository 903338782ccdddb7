import { setTimeout as sleep } from 'node:timers/promises'
import {
  AFTER_GAP,
  ChangeEvents,
  hasElapsed,
  type NumberedTables,
  readNextChunk,
  type Repairs,
  runHeartbeatQuery,
  type SourceItem,
  splitName,
  TableStates,
} from '@millrace/cdc'
import type { SourceContext, SourceMap, SourcePosition, SourceRemoval, SourceTask } from '@millrace/connect'
import { type Client, DatabaseError } from 'pg'
import type { ChangeReader } from './changes/change-reader.ts'
import { openReader } from './changes/open-reader.ts'
import { SOURCE } from './changes/source-info.ts'
import type { PostgresConfig } from './config.ts'
import type { Publications } from './publications/own-publications.ts'
import { preparePublications } from './publications/publication.ts'
import { type Identity, formatLsn, type Position } from './replication/position.ts'
import { Replication } from './replication/replication.ts'
import { SlotMonitor } from './replication/slot-monitor.ts'
import { findSlot, keepSlot } from './replication/slot.ts'
import { closeClient, connect, queryWithTimeout } from './server/connection.ts'
import { batchBytes } from './server/copy-reader.ts'
import { awaitResponse, asLostConnection, LostConnection } from './server/errors.ts'
import { committingTransactions, isInRecovery } from './server/visibility.ts'
import { PostgresChunks } from './snapshot/chunk-source.ts'
import { AddedTables } from './snapshot/added-tables.ts'
import type { PendingSnapshot } from './snapshot/pending-snapshot.ts'
import type { Snapshot } from './snapshot/snapshot.ts'
import { slotLostError, prepareStart } from './start.ts'
import { missingTables, nameLister, numberedTables, tableFilter } from './tables/table-filter.ts'
import { slotHorizon, tablesBefore } from './tables/current-tables.ts'
import { setIdentities } from './tables/identity-autoset.ts'
import { KnownTables } from './tables/known-tables.ts'
import { tableKey } from './tables/table-names.ts'
import { TopicTables } from './tables/topic-tables.ts'

/** The longest that `poll` waits for changes, so that heartbeats and offsets are still sent while tables are idle. */
const IDLE_MS = 1_000
const MIN_WAIT_MS = 10
const RETRY_MS = 1_000
const COMMIT_CHECK_MS = 50
/** How many status updates may go unanswered before the task checks on the server. */
const MAX_MISSED_REPLIES = 6
const OBJECT_IN_USE = '55006'
const UNDEFINED_OBJECT = '42704'

/**
 * Captures one database: a snapshot if needed, then the WAL stream. After a lost connection it reconnects and resumes
 * where it was.
 */
export class PostgresTask implements SourceTask<PostgresConfig> {
  private context!: SourceContext<PostgresConfig>
  private events!: ChangeEvents
  private watch!: SlotMonitor
  private states!: TableStates
  private missing!: ReturnType<typeof missingTables>
  private partition: SourceMap = {}
  private sql: Client | null = null
  private isPrepared = false
  private isOnStandby = false
  /** Recognizes the offset whose commit the task waits for. */
  private isAwaited: ((offset: SourceMap) => boolean) | null = null
  private pending: PendingSnapshot | null = null
  private snapshot: Snapshot | null = null
  /** Whether the topics have the rows of the snapshot, or none is wanted. */
  private hasRows = false
  private lastOffset: SourceMap | null = null
  /** The position up to which all changes were returned. */
  private position: Position | null = null
  private identity: Identity | null = null
  /** The LSN up to which all changes are stored in the topics. */
  private safeLsn = 0
  private replication: Replication | null = null
  private log: ChangeReader | null = null
  private chunks: PostgresChunks | null = null
  private publications: Publications = { names: [], own: null, isNew: false, since: 0 }
  private later: AddedTables | null = null
  private repairs: Repairs | null = null
  /** The offsets that tell `millrace connector verify` how far its repair is. They wait for the next items. */
  private reports: (SourcePosition | SourceRemoval)[] = []
  private newTables: readonly number[] = []
  private lastIdleMs = 0
  /**
   * The slot's LSN at the time the task found the slot in use by another client. Null if the task did not have to wait
   * for the slot.
   */
  private waitedAt: number | null = null

  start(context: SourceContext<PostgresConfig>): void {
    const { config, properties, log } = context
    this.context = context
    this.states = new TableStates(context)
    this.events = new ChangeEvents({ config, properties, source: SOURCE, log, context, states: this.states })
    this.watch = new SlotMonitor(context)
    this.missing = missingTables(config)
    this.partition = { server: config['topic.prefix'] }
    context.signal.addEventListener('abort', () => void this.disconnect(), { once: true })
  }

  async poll(): Promise<readonly (SourceItem | SourceRemoval)[]> {
    const items = await this.next()
    this.lastOffset = items.at(-1)?.sourceOffset ?? this.lastOffset
    return this.events.saveWith(this.reports.length === 0 ? items : [...this.reports.splice(0), ...items])
  }

  private async next(): Promise<readonly SourceItem[]> {
    if (this.isAwaited !== null) return sleep(COMMIT_CHECK_MS, [], { signal: this.context.signal })
    try {
      this.sql ??= await connect(this.context, 'sql')
      if (!this.isPrepared) return await this.prepare(this.sql)
      if (this.pending !== null) return await this.catchUp(this.pending, this.sql)
      if (this.snapshot !== null) return await this.nextRows(this.snapshot, this.sql)
      if (this.context.config['snapshot.mode'] === 'initial_only') return await this.rest(this.sql)
      return await this.nextChanges(this.sql)
    } catch (error) {
      await this.disconnect()
      throw asLostConnection(withRepair(error, this.context.config))
    }
  }

  committed(positions: readonly SourcePosition[]): void {
    for (const { sourceOffset } of positions) {
      if (this.isAwaited?.(sourceOffset) === true) this.isAwaited = null
      const { lsn_commit: committed, system_id: systemId, timeline } = sourceOffset
      // Ignore offsets from another server or timeline. After a database restore, old positions are meaningless in the
      // new WAL.
      const isOfServer = systemId === this.identity?.systemId && timeline === this.identity?.timeline
      if (isOfServer && typeof committed === 'number') this.safeLsn = Math.max(this.safeLsn, committed)
    }
    this.replication?.acknowledge(this.safeLsn)
  }

  async stop(): Promise<void> {
    await this.disconnect()
  }

  private async prepare(sql: Client): Promise<readonly SourceItem[]> {
    const { context, events, partition, states } = this
    const includes = tableFilter(context.config, events)
    const offsets = await context.offsets()
    states.restore(offsets)
    const listNumbers = (): Promise<NumberedTables> => numberedTables(sql, context.config['slot.name'])
    await events.start({ offsets, listNames: nameLister(sql), includes, listNumbers })
    this.isOnStandby = await isInRecovery(sql)
    await setIdentities(sql, context.config, includes)
    const publications = await preparePublications(sql, context, includes)
    const earlier = {
      last: this.hasRows ? this.position : null,
      offset: this.lastOffset ?? (await context.offset(partition)),
    }
    const start = await prepareStart({ context, events, partition, publications, states, sql, ...earlier })
    if ('gapOffset' in start) return this.recordGap(start.gapOffset)
    const { position, snapshot } = start
    this.publications = publications
    this.identity = position.identity
    this.safeLsn = 0
    this.pending = snapshot
    this.newTables = snapshot?.open.newTables ?? []
    this.position = position
    this.hasRows = snapshot === null
    this.isPrepared = true
    return []
  }

  private recordGap(sourceOffset: SourceMap): readonly SourceItem[] {
    this.hasRows = false
    this.isAwaited = (offset) => offset[AFTER_GAP] === true
    this.context.status('changes are missing: a new snapshot begins after the next offset commit')
    return [{ sourcePartition: this.partition, sourceOffset, endsTransaction: true }]
  }

  /** Returns the changes that are older than the snapshot, and then begins its rows. */
  private async catchUp(pending: PendingSnapshot, sql: Client): Promise<readonly SourceItem[]> {
    const position = this.position as Position
    if (position.committed < pending.open.lsn && this.log?.isAtLimit !== true)
      return (await this.nextChanges(sql)).map((item) => ({ ...item, sourceOffset: pending.mark(item.sourceOffset) }))
    await this.stopStreaming()
    this.snapshot = await pending.begin(position)
    this.pending = null
    const first = this.snapshot.offset
    // A restart must know which tables the topics have rows of. Only the offsets of earlier changes have `lsn_commit`.
    this.isAwaited = (offset) => offset['lsn'] === first['lsn'] && !('lsn_commit' in offset)
    this.context.status('snapshot: the rows follow the next offset commit')
    return [{ sourcePartition: this.partition, sourceOffset: first, endsTransaction: true }]
  }

  private async nextRows(snapshot: Snapshot, sql: Client): Promise<readonly SourceItem[]> {
    const { config } = this.context
    const slot = config['snapshot.mode'] === 'initial_only' ? undefined : await this.watch.check(sql)
    if (slot?.isLost === true) throw slotLostError(config, slot)
    if (slot === null) throw new Error(`The replication slot ${config['slot.name']} was dropped during the snapshot.`)
    if (slot !== undefined) await keepSlot(sql, config['slot.name'])
    const items = await snapshot.next(IDLE_MS)
    // Check that the slot is intact before returning the snapshot's last records. Their offset marks the snapshot as
    // complete, so a restarted task would rely on the slot for all later changes.
    const last = snapshot.isComplete ? await findSlot(sql, config['slot.name']) : null
    if (last?.isLost === true) throw slotLostError(config, last)
    this.context.status(snapshot.status)
    if (items !== null) return items
    this.snapshot = null
    this.position = snapshot.position
    this.hasRows = true
    await snapshot.close()
    return []
  }

  private async rest(sql: Client): Promise<readonly SourceItem[]> {
    this.context.status(`the snapshot is complete${this.states.status}${await this.missing.status(nameLister(sql))}`)
    await sleep(IDLE_MS, undefined, { signal: this.context.signal })
    return []
  }

  private async nextChanges(sql: Client): Promise<readonly SourceItem[]> {
    if (this.replication === null || this.log === null) return this.startStreaming()
    await this.watch.check(sql)
    const { log, replication } = this
    const rows = await this.later?.next(this.safeLsn)
    if (rows) {
      this.position = log.position
      return rows
    }
    const repaired = await this.repair(log)
    if (repaired !== null) return repaired
    if (this.chunks !== null) await readNextChunk(log.snapshot, this.chunks, this.context)
    await this.chunks?.checkWatermarks(log.snapshot, log.position.committed)
    const hasNext = log.hasWaiting || log.isAtLimit
    const chunks = hasNext ? [] : await replication.next(Math.max(MIN_WAIT_MS, this.repairs?.waitMs ?? IDLE_MS))
    // The changes after a promotion belong to a new timeline, which their offsets must name.
    if (this.isOnStandby && !(await isInRecovery(sql))) throw new LostConnection('The standby was promoted.')
    if (!hasNext && chunks.length === 0) await this.checkSilence(replication, sql)
    const items = [...(await log.read(chunks))]
    // Throw a conversion error only after the records before it have been returned.
    if (log.failure !== null && items.length === 0) throw log.failure.error
    if (log.isReplyRequested) replication.sendStatusUpdate()
    log.isReplyRequested = false
    items.push(...(await this.idleItems(log, sql)))
    this.position = log.position
    return items
  }

  /** Runs the next step of a repair. Returns null if it has nothing to write. */
  private async repair(log: ChangeReader): Promise<readonly SourceItem[] | null> {
    const step = log.isBetweenTransactions && this.later?.isReading === false ? await this.repairs?.step() : null
    if (!step) return null
    if (step.reloaded !== undefined) {
      log.tables.topics.release(tableKey(splitName(step.reloaded)))
      log.noteTables()
    }
    this.reports.push(...step.offsets)
    this.position = log.position
    return log.repairItems(step.window)
  }

  /** Returns any due heartbeats, and an offset that moves past changes that produced no records. */
  private async idleItems(log: ChangeReader, sql: Client): Promise<readonly SourceItem[]> {
    const items: SourceItem[] = []
    if (hasElapsed(this.lastIdleMs + IDLE_MS, IDLE_MS)) {
      this.lastIdleMs = Date.now()
      const rows = log.snapshot.table === null ? '' : `, and the rows of ${log.snapshot.table}`
      const more = `${rows}${this.states.status}${this.repairs?.status ?? ''}${this.later?.waiting ?? ''}${await this.missing.status(nameLister(sql))}`
      const activity = this.pending === null ? 'reading changes' : 'snapshot: reading the earlier changes'
      this.context.status(`${activity} at ${formatLsn(log.position.committed)}${more}`)
      const idle = log.idlePosition()
      if (idle !== null) items.push(idle)
    }
    const beats = log.heartbeat()
    if (beats.length > 0) await runHeartbeatQuery(this.context, (query) => awaitResponse(sql.query(query)))
    return [...items, ...beats]
  }

  /**
   * Starts streaming from the slot. After a crash, the server may still reserve the slot for the old connection, so
   * this waits until the slot is free.
   */
  private async startStreaming(): Promise<readonly SourceItem[]> {
    const { context, events, newTables, partition, isPublisher, pending, position: last, publications, states } = this
    if (last === null) throw new Error('There is no WAL position to start streaming from.')
    const sql = this.sql as Client
    const horizon = last.horizon ?? (await slotHorizon(sql, context.config['slot.name']))
    const topics = new TopicTables(last.tables ?? null)
    const estimate = { publications, isPublisher, followed: topics.followed }
    const known = last.known ?? KnownTables.textOf(await tablesBefore(sql, { ...last, horizon }, estimate))
    // Without exactly-once delivery, a topic can have rows of a read that no committed offset knows of.
    const abandoned = (await publications.own?.abandonedReads(sql)) ?? []
    for (const { id, name } of abandoned) topics.addFormer(name, id)
    const position = { ...last, horizon, known, ...(abandoned.length > 0 && { tables: topics.text }) }
    this.replication = await this.openSlot(sql, position)
    if (this.replication === null) return []
    const deps = { context, events, partition, publications, states, sql }
    const chunks = new PostgresChunks({ ...deps, earlier: await committingTransactions(sql) })
    const { log, repairs } = openReader(deps, { position, chunks, readsIncluded: isPublisher || pending !== null })
    this.log = log
    await log.tables.keys.findGone(sql)
    log.stopAt(pending?.open.lsn ?? Infinity)
    if (pending !== null) return []
    const items = await this.nextChanges(sql)
    if (events.signals.path !== null) this.chunks = chunks
    this.later = new AddedTables({ ...deps, log, newTables, startPosition: position })
    this.repairs = repairs
    return items
  }

  /**
   * Starts replication from the slot. Returns null if another client is using the slot or has advanced it. The task
   * then repeats its startup checks, which detect any missing changes.
   */
  private async openSlot(sql: Client, { committed }: Position): Promise<Replication | null> {
    const { context, waitedAt } = this
    const { config } = context
    const client = await connect(context, 'replication')
    const publications = this.publications.names
    const options = { publications, from: committed, acknowledged: this.safeLsn, bufferBytes: batchBytes(context) }
    try {
      const replication = await Replication.start(client, config, options)
      this.waitedAt = null
      const isMoved = waitedAt !== null && (await this.confirmed(sql)) > Math.max(waitedAt, committed)
      if (!isMoved) return replication
      await Promise.all([replication.close(), this.disconnect()])
    } catch (error) {
      await closeClient(client)
      if (!(error instanceof DatabaseError) || error.code !== OBJECT_IN_USE) throw error
      context.status(`waiting for the slot: ${error.message}`)
      this.waitedAt = waitedAt ?? (await this.confirmed(sql))
      await sleep(RETRY_MS, undefined, { signal: context.signal })
    }
    return null
  }

  /** The LSN that the slot's consumers have confirmed. */
  private async confirmed(sql: Client): Promise<number> {
    return (await findSlot(sql, this.context.config['slot.name']))?.confirmed ?? 0
  }

  /** Whether the connector itself adds the captured tables to the publication. */
  private get isPublisher(): boolean {
    return this.publications.own !== null || this.context.config['publication.autocreate.mode'] === 'filtered'
  }

  /**
   * If the server has stopped replying to status updates, checks whether the replication session is still alive. A
   * silent server is either unreachable, or busy decoding a very large transaction.
   */
  private async checkSilence(replication: Replication, sql: Client): Promise<void> {
    if (replication.silenceMs < MAX_MISSED_REPLIES * this.context.config['status.update.interval.ms']) return
    const seconds = Math.round(replication.silenceMs / 1000)
    const { rowCount } = await sql.query(
      queryWithTimeout('SELECT 1 FROM pg_stat_activity WHERE pid = $1', [replication.pid]),
    )
    if (rowCount === 0)
      throw new LostConnection(
        `PostgreSQL ended the replication stream without an error message. Its last message arrived ${seconds} s ago.`,
      )
    this.context.status(`no message from PostgreSQL for ${seconds} s${this.states.status}`)
    this.lastIdleMs = Date.now()
  }

  private async stopStreaming(): Promise<void> {
    const { later, repairs, replication } = this
    this.repairs = null
    this.replication = null
    this.log = null
    this.chunks = null
    this.later = null
    await Promise.all([later?.close(), repairs?.close(), replication?.close()])
  }

  private async disconnect(): Promise<void> {
    const { pending, snapshot, sql } = this
    this.isPrepared = false
    this.pending = null
    this.snapshot = null
    this.sql = null
    await Promise.all([
      this.stopStreaming(),
      snapshot?.close(),
      closeClient(pending?.open.reader ?? null),
      closeClient(sql),
    ])
  }
}

/**
 * Adds advice to a missing-publication error. Simply creating the publication does not help, because PostgreSQL
 * requires it to have existed when each change was made.
 */
function withRepair(error: unknown, config: PostgresConfig): unknown {
  const isMissing =
    error instanceof DatabaseError && error.code === UNDEFINED_OBJECT && error.message.startsWith('publication')
  if (!isMissing) return error
  return new Error(
    `PostgreSQL cannot send the next changes: ${error.message} at their WAL position. If it was created since, run SELECT pg_drop_replication_slot('${config['slot.name']}'), and take a new snapshot with snapshot.mode=when_needed.`,
    { cause: error },
  )
}
