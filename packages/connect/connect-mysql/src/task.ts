import { randomInt } from 'node:crypto'
import {
  AFTER_GAP,
  ChangeEvents,
  hasElapsed,
  IncrementalSnapshot,
  progressFields,
  readNextChunk,
  Repairs,
  runHeartbeatQuery,
  type SourceItem,
  TableStates,
  wantsRows,
} from '@millrace/cdc'
import { pause, type SourceContext, type SourceMap, type SourceRemoval, type SourceTask } from '@millrace/connect'
import type { Charsets } from './binlog/charsets.ts'
import { filterCommitted, type RereadBinlog } from './binlog/committed.ts'
import { dump, type DumpOptions } from './binlog/dump.ts'
import type { BinlogEvent } from './binlog/events.ts'
import {
  type BinlogPosition,
  FIRST_POSITION,
  gtidSet,
  isWithinSnapshot,
  parsePosition,
  toOffset,
  wholeTransactions,
} from './binlog/position.ts'
import { PreparedTransactions } from './binlog/prepared.ts'
import { withTicks } from './binlog/ticks.ts'
import { ChangeReader, type Items } from './changes/change-reader.ts'
import type { LogCursor } from './changes/cursor.ts'
import { ReplacedTables } from './changes/replaced-tables.ts'
import { MySqlRepairSource } from './changes/repair-source.ts'
import { SchemaChanges } from './changes/schema-changes.ts'
import { type ConnectorName, SourceInfo, SOURCES } from './changes/source-info.ts'
import type { MySqlConfig } from './config.ts'
import { Database } from './server/connection.ts'
import { MissingChanges, UnknownLabel, withAdvice } from './server/errors.ts'
import { ForeignKeys } from './server/foreign-keys.ts'
import { firstPosition, gtidsBefore, readCharsets, usesGtids } from './server/server-state.ts'
import { checkLostTransactions, findUnloggedChanges } from './server/unlogged-changes.ts'
import { MySqlChunks } from './snapshot/chunk-source.ts'
import { afterFirstCommit } from './snapshot/first-commit.ts'
import { Snapshot } from './snapshot/snapshot.ts'
import type { RowsDeps } from './snapshot/table-rows.ts'
import type { Path } from './statements/alter-table.ts'
import { readTables, tableCharset, type CurrentTable } from './tables/catalog.ts'
import { markAtStart } from './tables/included-tables.ts'
import { missingTables, nameLister, tableFilter } from './tables/table-filter.ts'
import { type BinlogCoordinates, toCoordinates } from './tables/schema-history.ts'
import type { TableShape } from './tables/shape.ts'
import { TableVersions } from './tables/versions.ts'

type Context = SourceContext<MySqlConfig>

/** One pass over the binlog, which lasts as long as its connection. */
interface StreamContext {
  readonly charsets: Charsets
  readonly start: BinlogPosition
  readonly repairs: Repairs
  readonly tableNames: () => Promise<readonly string[]>
  readonly foreignKeys: ForeignKeys
  readonly setStatus: (activity: string | null) => Promise<void>
}

/** A snapshot that must be completed before streaming continues. */
interface DueSnapshot {
  readonly withRows: boolean
  /** Where streaming starts after an interrupted snapshot. */
  readonly since: BinlogPosition | null
  /** Whether changes are missing. */
  readonly hasGap: boolean
}

/** Random server IDs start here, because lower ones are assigned to replicas by hand. */
const FIRST_RANDOM_ID = 2 ** 30

/** How often the task checks whether the binlog still gets all changes. */
const SERVER_CHECK_MS = 30_000

const WITHOUT_GTIDS =
  'the server has GTIDs but the offset has none, so the connector cannot follow a failover until it reaches a new binlog file: run FLUSH BINARY LOGS when it has caught up'

/** Takes a snapshot, then streams the binlog. After an error it resumes where it was. */
export class MySqlTask implements SourceTask<MySqlConfig> {
  private readonly connector: ConnectorName
  private context!: Context
  private partition!: SourceMap
  private events!: ChangeEvents
  private source!: SourceInfo
  private includes!: (path: Path) => boolean
  private states!: TableStates
  private charsets!: Charsets
  private queries: Database | null = null
  private versions: TableVersions | null = null
  /** The position to resume streaming from, or null until it is known. */
  private position: BinlogPosition | null = null
  private due: DueSnapshot | null = null
  /** The offset with the include and exclude lists, while it waits for the first position. */
  private lists: (SourceItem | SourceRemoval)[] = []
  private serverCheckMs = 0
  private lastSnapshot: Snapshot | null = null
  /** The offset fields that track an incremental snapshot. */
  private progress: SourceMap = {}
  private items: Items | null = null
  private readonly open = new Set<Database>()
  private readonly rereadBinlog: RereadBinlog = (file, position) => this.dumpFrom(file, position)

  constructor(connector: ConnectorName) {
    this.connector = connector
  }

  start(context: Context): void {
    const { config, properties, log, signal } = context
    this.context = context
    this.partition = { server: config['topic.prefix'] }
    const states = new TableStates(context)
    this.states = states
    this.events = new ChangeEvents({ config, properties, source: SOURCES[this.connector], log, context, states })
    this.source = new SourceInfo(this.connector, config['topic.prefix'])
    this.includes = tableFilter(config, this.events)
    // Closing a connection aborts its pending operations.
    signal.addEventListener('abort', () => this.close(), { once: true })
  }

  async poll(): Promise<readonly (SourceItem | SourceRemoval)[]> {
    this.items ??= this.read()
    try {
      const { value, done } = await this.items.next()
      if (done !== true)
        return this.events.saveWith(this.lists.length === 0 ? value : [...value, ...this.lists.splice(0)])
      await pause(Infinity, { signal: this.context.signal, ref: false })
      return []
    } catch (error) {
      this.items = null
      this.close()
      throw error
    }
  }

  async stop(): Promise<void> {
    this.close()
    await this.items?.return().catch(() => undefined)
  }

  private close(): void {
    for (const database of this.open) database.destroy()
    this.open.clear()
  }

  private async connect(): Promise<Database> {
    const database = await Database.connect(this.context.config, this.context.properties)
    for (const opened of this.open) if (opened.isClosed) this.open.delete(opened)
    this.open.add(database)
    if (this.context.signal.aborted) this.close()
    return database
  }

  private async *dumpFrom(file: string, position: number): AsyncGenerator<readonly BinlogEvent[]> {
    yield* dump(
      await this.connect(),
      { file, position, gtids: null },
      dumpOptions(this.context.config, this.charsets, null),
    )
  }

  private async *read(): Items {
    const { config, log } = this.context
    const database = await this.connect()
    const charsets = await readCharsets(database)
    this.charsets = charsets
    this.queries = database
    if (this.position === null && this.due === null) yield* this.begin(database)
    for (;;) {
      if (this.due !== null) yield* this.snapshot(this.due)
      if (config['snapshot.mode'] === 'initial_only')
        return this.context.status(`the snapshot is complete${this.states.status}`)
      try {
        yield* this.changes(database, charsets)
      } catch (error) {
        if (!(error instanceof MissingChanges)) throw error
        if (error instanceof UnknownLabel && (await this.appendLabels(database))) continue
        if (config['snapshot.mode'] !== 'when_needed') throw withAdvice(error)
        log.warn({ reason: error.message }, 'the next changes are missing: starting a new snapshot')
        this.states.onGap(error.message)
        this.due = { withRows: true, since: null, hasGap: true }
      }
    }
  }

  /** Looks up the labels that were appended without the binlog. Returns whether there are any. */
  private async appendLabels(database: Database): Promise<boolean> {
    const tables = (await readTables(database)).filter(({ path }) => this.includes(path))
    return tables.map(({ path, shape }) => this.versions?.appendLabels(path, shape)).includes(true)
  }

  /** Restores the stored state, and decides whether to begin with a snapshot or at a position. */
  private async *begin(database: Database): Items {
    const { context, states, charsets, includes, partition } = this
    const mode = context.config['snapshot.mode']
    const [offsets, offset] = [await context.offsets(), await context.offset(partition)]
    const current = async (path: Path): Promise<TableShape | null> =>
      (await readTables(this.queries as Database, path))[0]?.shape ?? null
    const versions = (this.versions ??= new TableVersions({ charsets, includes, current, partition, offsets }))
    states.restore(offsets)
    await this.events.start({ offsets, listNames: nameLister(database), includes })
    const position = offset && parsePosition(offset)
    const deps = { ...this.rowsDeps(), versions }
    const lists = await markAtStart(deps, offsets, position && toCoordinates(position))
    // A worker commits only the first batch at once, so that batch must have the first position.
    if (offset === null) this.lists = [...lists]
    else if (lists.length > 0) yield lists
    if (offset === null || position === null || isWithinSnapshot(offset) || mode === 'always') {
      const since = position && wholeTransactions(position)
      // If only the position was reset, the other offsets show that the topics may have rows from before.
      const hasGap = offset === null ? states.tables.length > 0 || versions.hasHistory : offset[AFTER_GAP] === true
      if (mode === 'never') this.position = await firstPosition(database)
      else this.due = { withRows: wantsRows(context.config), since, hasGap }
      return
    }
    const tables = async (): Promise<readonly CurrentTable[]> =>
      (await readTables(database)).filter(({ path }) => this.includes(path))
    // The recovery modes replace a lost or wrong schema history with the current table structures.
    if (mode === 'recovery' || mode === 'schema_only_recovery')
      for (const { path, shape } of await tables()) {
        this.events.protectedColumns.check({ path, columns: shape.columns })
        versions.add(path, shape, position)
      }
    else await versions.takeOver(async () => (await tables()).map(({ path }) => path), position)
    this.position = position
    this.progress = progressFields(offset)
    // Earlier releases listed the replaced tables that they had not finished reading.
    const unread = JSON.parse(String(offset['replaced_tables'] ?? '{}')) as SourceMap
    for (const name of new IncrementalSnapshot(unread, context.log).tables) states.mark(name, 'unread')
  }

  private rowsDeps(): RowsDeps {
    const { context, events, states } = this
    return { context, events, states, catalog: this.queries as Database, connect: () => this.connect() }
  }

  private async *snapshot({ withRows, since, hasGap }: DueSnapshot): Items {
    const { context, source, partition, includes, rereadBinlog } = this
    const versions = this.versions as TableVersions
    await pause(context.config['snapshot.delay.ms'], { signal: context.signal })
    context.signal.throwIfAborted()
    const schemaChanges = this.schemaChanges()
    const deps = { ...this.rowsDeps(), source, schemaChanges, versions, partition, includes, since, rereadBinlog }
    const snapshot = new Snapshot({ ...deps, hasGap })
    try {
      const batches = snapshot.read({ withRows })
      yield* withRows && !hasGap ? afterFirstCommit(batches, context, partition) : batches
    } catch (error) {
      this.due = { withRows, since: snapshot.position ?? since, hasGap: snapshot.hasGap }
      throw error
    }
    this.due = null
    this.lastSnapshot = snapshot
    this.position = snapshot.position
    this.progress = {}
  }

  private async *changes(database: Database, charsets: Charsets): Items {
    const { context, events, states } = this
    const { config } = context
    const start = this.position as BinlogPosition
    const hasGtids = await usesGtids(database)
    if (hasGtids && start.gtids === null) context.log.warn({ file: start.file }, WITHOUT_GTIDS)
    if (hasGtids) await checkLostTransactions(database, start)
    yield* this.checkServer(database)
    const missing = missingTables(config)
    const reading = `reading changes since position ${start.pos} of ${start.file}`
    const tableNames = async (): Promise<readonly string[]> =>
      (await readTables(database))
        .filter(({ path }) => this.includes(path) && !events.signals.has(path))
        .map(({ path }) => path.join('.'))
    const position = (): BinlogPosition => reader.reached.position
    const repairs = new Repairs({
      context,
      states,
      source: new MySqlRepairSource({ context, events, database, tableNames, position }),
    })
    await using _ = { [Symbol.asyncDispose]: () => repairs.close() }
    // A read that a restart has interrupted is finished by a repair.
    for (const name of states.reading) states.abandonRead(name)
    let shown = { version: 0, progress: '' }
    const setStatus = async (activity: string | null = null): Promise<void> => {
      shown = { version: states.version, progress: repairs.status }
      context.status(
        `${activity ?? reading}${await missing.status(nameLister(database))}${states.status}${repairs.status}`,
      )
    }
    const foreignKeys = await new ForeignKeys(database, this.includes).load()
    const reader = this.changeReader(database, { charsets, start, repairs, tableNames, foreignKeys, setStatus })
    const chunks = events.signals.path === null ? null : new MySqlChunks({ context, events, database })
    const readRows = async (): Promise<void> => {
      if (chunks !== null) await readNextChunk(reader.snapshot, chunks, context)
    }
    await setStatus()
    await readRows()
    const prepared = new PreparedTransactions({
      start,
      includes: (path) => this.includes(path) || foreignKeys.to(path).length > 0,
      reread: (from) => this.transactionsFrom(from, { hasGtids, serverId: null }),
      onUnknownCommit: () => this.lastSnapshot?.onUnknownCommit(start),
      onOverflow: (path) => (this.includes(path) ? states.mark(path.join('.'), 'uncommitted') : undefined),
    })
    const batches = prepared.defer(this.transactionsFrom(start, { hasGtids, serverId: config['database.server.id'] }))
    for await (const batch of withTicks(batches, () =>
      Math.min(repairs.waitMs, (chunks && chunkWaitMs(reader)) ?? Infinity),
    )) {
      const { heartbeats } = reader
      for await (const items of reader.read(batch)) {
        this.position = reader.reached.position
        this.progress = reader.reached.progress
        if (states.version !== shown.version) await setStatus()
        yield items
      }
      if (reader.heartbeats > heartbeats) await runHeartbeatQuery(context, (query) => database.run(query))
      if (hasElapsed(this.serverCheckMs, SERVER_CHECK_MS)) yield* this.checkServer(database)
      if (missing.isDue || repairs.status !== shown.progress || states.version !== shown.version) await setStatus()
      await readRows()
    }
  }

  /** Streams the binlog without the rows that were rolled back. Without a `serverId`, it uses a random one. */
  private async *transactionsFrom(
    { file, pos, gtids }: BinlogCoordinates,
    { hasGtids, serverId }: { readonly hasGtids: boolean; readonly serverId: number | null },
  ): AsyncGenerator<readonly BinlogEvent[]> {
    const database = await this.connect()
    const { isMariaDb } = database
    const start = { file, position: pos, gtids: gtids && hasGtids ? gtidSet(gtids, isMariaDb) : null }
    const binlog = dump(database, start, dumpOptions(this.context.config, this.charsets, serverId))
    yield* filterCommitted(binlog, { isMariaDb, file, rereadBinlog: this.rereadBinlog })
  }

  /**
   * Repeats a check of the validation, because a failover can lead to a server with other settings. The tables are
   * marked before the task fails, so that they are repaired once the server logs their changes again.
   */
  private async *checkServer(database: Database): Items {
    this.serverCheckMs = Date.now() + SERVER_CHECK_MS
    const unlogged = await findUnloggedChanges(database, this.context.config, this.includes)
    if (unlogged === null) return
    for (const { path } of await readTables(database))
      if (unlogged.affects(path)) this.states.mark(path.join('.'), 'missed', unlogged.message)
    const origin = { serverId: 0, seconds: Math.floor(Date.now() / 1000) }
    const sourceOffset = { ...toOffset(this.position as BinlogPosition, origin), ...this.progress }
    yield [{ sourcePartition: this.partition, sourceOffset, endsTransaction: true }]
    throw new Error(unlogged.message)
  }

  private async gainGtids(cursor: LogCursor): Promise<void> {
    const gtids = await gtidsBefore(this.queries as Database, cursor.file)
    if (gtids === null) return
    cursor.trackGtids(gtids)
    this.versions?.beginGtids({ file: cursor.file, pos: FIRST_POSITION, gtids: null })
  }

  private schemaChanges(): SchemaChanges | null {
    const { connector, includes } = this
    const { config } = this.context
    const versions = this.versions as TableVersions
    const charsetOf = (path: Path): Promise<string> => tableCharset(this.queries as Database, path)
    const deps = { connector, config, versions, includes, charsetOf }
    return config['include.schema.changes'] ? new SchemaChanges(deps) : null
  }

  private changeReader(
    database: Database,
    { charsets, start, foreignKeys, repairs, tableNames, setStatus }: StreamContext,
  ): ChangeReader {
    const { context, events, source, partition, includes, progress, states } = this
    const { config, log } = context
    const { isMariaDb, runsComment, hasLowercaseNames } = database
    const versions = this.versions as TableVersions
    const tables = { config, events, charsets, versions, includes, tableNames, schemaChanges: this.schemaChanges() }
    const dialect = { runsComment, hasLowercaseNames }
    const isMissedBySnapshot = (path: Path, coordinates: BinlogCoordinates): boolean =>
      this.lastSnapshot?.hasMissed(path, coordinates) === true
    const replaced = new ReplacedTables({
      ...this.rowsDeps(),
      ...dialect,
      setStatus,
      rereadBinlog: this.rereadBinlog,
      versions,
      isMissedBySnapshot,
    })
    return new ChangeReader(
      {
        ...tables,
        ...dialect,
        source,
        partition,
        isMariaDb,
        states,
        foreignKeys,
        replaced,
        repairs,
        progress,
        log,
        gainGtids: (cursor) => this.gainGtids(cursor),
      },
      start,
    )
  }
}

function dumpOptions(config: MySqlConfig, charsets: Charsets, serverId: number | null): DumpOptions {
  return {
    serverId: serverId ?? randomInt(FIRST_RANDOM_ID, 2 ** 32 - 1),
    heartbeatMs: Math.min(config['connect.keep.alive.interval.ms'], config['heartbeat.interval.ms'] || Infinity),
    withStatements: config['include.query'],
    charsets,
  }
}

/**
 * The time until the next incremental snapshot chunk may be read, for example after a lock timeout. Null if no chunk is
 * pending.
 */
function chunkWaitMs({ snapshot }: ChangeReader): number | null {
  return snapshot.request === null ? null : Math.max(0, snapshot.notBefore - performance.now())
}
