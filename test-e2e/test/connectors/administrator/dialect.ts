import type { TestServer } from '@millrace/test-servers'
import type {
  Properties,
  SourcePosition,
  SourceRun,
  SourceRunOptions,
} from '../../../../packages/connect/connect/src/index.ts'
import type { InstalledName } from '../../../src/harness/every-column/installed-server.ts'
import type { Started } from '../../../src/harness/every-column/servers.ts'
import type { Column, Model, Table } from './model.ts'

export type Row = Readonly<Record<string, unknown>>

/** Waits for the running connector. A wait that outlasts the patience throws. */
export interface Waits {
  /** Repeats a statement until the database accepts it. */
  untilAccepted(statement: string): Promise<void>
  /** Waits until a change that is written now has arrived. */
  catchUp(): Promise<void>
  /** Waits until the topics equal these tables, and writes nothing. */
  untilCopied(names: readonly string[]): Promise<void>
}

/** What a step can work with. */
export interface Session {
  readonly model: Model
  readonly database: Database
  readonly settings: Properties
  readonly oracle: Waits
  /** Whether the user has asked for no existing rows, with `snapshot.mode=no_data`. */
  readonly readsNoRows: boolean
  /** Adds a line to the steps that a failure prints. */
  note(line: string): void
  /** Stops the connector. With `forgetsPosition`, it also deletes the position, and keeps all other offsets. */
  stop(options?: { readonly forgetsPosition: boolean }): Promise<void>
  /** Replaces the offsets of the stopped connector, and keeps the topics. */
  editOffsets(edit: (offsets: readonly SourcePosition[]) => readonly SourcePosition[]): void
  /** Declares that these tables have no unfinished first read, so that an interruption justifies no reread. */
  settle(names: readonly string[]): void
  /** Starts the connector, and kills it after a few records. If `operation` is given, only such records count. */
  startAndKill(operation?: string): Promise<void>
  /** Starts over with empty topics, and kills the connector during its first snapshot. */
  interruptFirstSnapshot(): Promise<void>
  /** Lets the stopped connector run until it has acted on the catalog, and kills it before it commits an offset. */
  startAndCrash(): Promise<void>
  /** Waits until each topic equals its table. */
  check(): Promise<void>
  /** Requests an incremental snapshot under settings that make it fail, and stops the connector and the snapshot. */
  failSnapshot(name: string, settings: Properties): Promise<void>
  /** Runs statements one after the other. */
  run(...statements: readonly string[]): Promise<void>
  /** Runs statements as a migration tool might: in one transaction, in quick succession, or with pauses. */
  migrate(...statements: readonly string[]): Promise<void>
}

/** A kind of change to one table. */
export interface Step {
  readonly name: string
  /** Whether the step can entitle the connector to a repair or a reread. Fewer seeds use such a step. */
  readonly isHarmful: boolean
  /** Whether the step is possible. Default: always. */
  fits?(table: Table, session: Session): boolean
  run(table: Table, session: Session): Promise<void>
}

/** The server that takes over in a failover. */
export interface Replica {
  /** Gives the replica all transactions so far, and no later ones. */
  catchUp(): Promise<void>
  /** Kills the primary, and moves the sessions to the replica. Returns whether that has the connector's log. */
  promote(): Promise<boolean>
}

/** The database of one seed, and the SQL that differs between servers. */
export interface Database extends AsyncDisposable {
  /** The first part of a qualified table name. */
  readonly schema: string
  /** The server's major version, if steps depend on it. */
  readonly version?: number
  /** The drawn settings of the server. */
  readonly description: string
  /** The connection, and the drawn settings that only this connector has. */
  readonly settings: Properties
  readonly hasTransactionalDdl: boolean
  /** Whether the connector finds new tables only when it starts. */
  readonly needsRestartForNewTables: boolean
  /** Whether the connector can tell that a table was still empty when it was altered. */
  readonly knowsEmptyTables: boolean
  /** Whether records have the values of generated columns. */
  readonly logsGeneratedColumns: boolean
  /** Null if the seed has no failover. */
  readonly replica: Replica | null
  query(statement: string): Promise<readonly Row[]>
  /** Runs a statement on a second connection, in a transaction that lasts until the result is disposed. */
  begin(statement: string): Promise<AsyncDisposable>
  runSource(settings: Properties, options: SourceRunOptions): Promise<SourceRun>
  /** The names under which a table's rows are captured: its own, or those of its partitions. */
  namesOf(table: Table): readonly string[]
  create(table: Table): readonly string[]
  /** The statements that let the connector read a new table. */
  publish(name: string): readonly string[]
  rename(...pairs: readonly (readonly [string, string])[]): readonly string[]
  /** The clause that drops a table's primary key. */
  dropKey(name: string): Promise<string>
  /** The clause that turns an `INSERT` into an update if the key exists. */
  onConflict(assignments: string): string
  /** Ends the connector's sessions on the server. */
  disconnect(): Promise<void>
  /** Discards the log that a stopped connector would continue from. */
  loseLog(): Promise<void>
  /** Describes what the offsets still store about dropped tables, so that they would grow without bound. */
  findLeftover?(offsets: readonly SourcePosition[]): Promise<string | undefined>
}

export interface Dialect {
  /** How many seeds can share a server at a time. */
  readonly concurrency: number
  /** How long the connector must stay silent before the administrator believes that nothing more will come. */
  readonly quietMs: number
  readonly steps: readonly Step[]
  /** Returns the server on which a seed runs, or undefined for that of `@millrace/test-servers`. */
  versionOf?(seed: number): InstalledName | undefined
  createDatabase(server: SeedServer, name: string, model: Model): Promise<Database>
}

export interface SeedServer extends Pick<Started, 'settings'> {
  /** The same server, if the seed has it to itself, and so may fail over. */
  readonly own: TestServer | null
}

/** Returns the tables and partitions that have a topic. */
export function topicNames({ model, database }: Pick<Session, 'model' | 'database'>): readonly string[] {
  return model.tables.flatMap((table) => database.namesOf(table)).filter((name) => model.isCaptured(name))
}

export function definition({ name, kind }: Column): string {
  return `${name} ${kind === 'number' ? 'integer' : 'varchar(40)'}`
}

export function columnList({ columns }: Table): string {
  return ['id', ...columns.map(({ name }) => name)].join(', ')
}

export function insert(model: Model, table: Table, ids: readonly number[]): string {
  const rows = ids.map((id) => `(${[id, ...table.columns.map((column) => model.newValue(column))].join(', ')})`)
  return `INSERT INTO ${table.name} (${columnList(table)}) VALUES ${rows.join(', ')}`
}

export function upsert({ model, database }: Session, table: Table): string {
  const column = model.pick(table.columns) as Column
  const update = database.onConflict(`${column.name} = ${model.newValue(column)}`)
  return `${insert(model, table, [model.drawId(table)])} ${update}`
}

/** Returns a column of a kind. The first two columns of a table are a number and a text, and are never dropped. */
export function columnOf(model: Model, { columns }: Table, kind: Column['kind']): string {
  return (model.pick(columns.filter((column) => column.kind === kind)) as Column).name
}

export const isPartitioned = ({ partitions }: Table): boolean => partitions.length > 0
export const isPlain = (table: Table): boolean => !isPartitioned(table)
export const hasOldPartition = ({ partitions }: Table): boolean => partitions.length > 1

export function addPartition({ partitions }: Table): number {
  const partition = (partitions.at(-1) ?? 0) + 1
  partitions.push(partition)
  return partition
}
