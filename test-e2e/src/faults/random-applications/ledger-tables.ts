import { setTimeout as sleep } from 'node:timers/promises'
import { range } from '../../harness/batches.ts'
import type { Sql } from '../../harness/databases/connection.ts'
import type { Draw, World } from './dialect.ts'
import type { CommittedChange } from './judge.ts'

/** Each transaction changes `counters`, and appends a row for each change to `entries`. */
export const TABLES = {
  counters: 'id integer PRIMARY KEY, version integer NOT NULL',
  entries: 'entry integer PRIMARY KEY, id integer NOT NULL, version integer NOT NULL, flags bit(12)',
}
export type TableName = keyof typeof TABLES

/** The number of counters that change constantly. Their IDs start at 1. */
const BUSY_ROWS = 100
/** Additional counters that never change. They make the snapshot longer. */
const STILL = range(600, BUSY_ROWS + 1).map((id) => ({ id, version: 1, isDeletion: false }))
/**
 * A transaction changes up to `pauseMs / CHANGE_MS` rows. Longer pauses thus mean larger transactions, and the overall
 * change rate stays about the same.
 */
const CHANGE_MS = 5
/** How long changes run at full rate. They then slow down, so that connectors on a busy machine can catch up. */
const FULL_RATE_MS = 10_000

export interface TablesOptions {
  readonly world: World
  readonly draw: Draw
  /** The pause between two transactions. */
  readonly pauseMs: number
}

/** Writes tables whose committed changes are known, even if the database is killed during a commit. */
export class LedgerTables {
  private readonly options: TablesOptions
  /** The changes that were sent to the database. The number of entries tells how many of them are committed. */
  private readonly changes: CommittedChange[] = []
  private writing: { readonly ending: AbortController; readonly ended: Promise<void> } | null = null

  constructor(options: TablesOptions) {
    this.options = options
  }

  async create(): Promise<void> {
    const { world } = this.options
    await using source = await world.connect('source')
    await using target = await world.connect('target')
    for (const [name, columns] of Object.entries(TABLES))
      for (const sql of [source, target]) await sql.query(`CREATE TABLE ${name} (${columns})`)
    // Log the full old row, so that a delete event includes the row's version.
    for (const statement of world.dialect.logOldRows('counters')) await source.query(statement)
    await source.query(`INSERT INTO counters VALUES ${STILL.map(({ id, version }) => `(${id}, ${version})`).join()}`)
  }

  /** Changes rows until `stop`, and resumes when the database is back after a kill. */
  start(): void {
    const [ending, begunMs] = [new AbortController(), performance.now()]
    const write = async (): Promise<void> => {
      while (!ending.signal.aborted) await this.write(ending.signal, begunMs).catch(() => sleep(50))
    }
    this.writing ??= { ending, ended: write() }
  }

  async stop(): Promise<void> {
    this.writing?.ending.abort()
    await this.writing?.ended
    this.writing = null
  }

  /** Stops writing, and returns the committed changes of each table in order. */
  async committed(): Promise<Record<TableName, readonly CommittedChange[]>> {
    await this.stop()
    await using sql = await this.options.world.connect('source')
    await this.forgetUncommitted(sql)
    return { counters: [...STILL, ...this.changes], entries: this.changes }
  }

  private async write(signal: AbortSignal, begunMs: number): Promise<void> {
    const { world, draw, pauseMs } = this.options
    await using sql = await world.connect('source')
    await this.forgetUncommitted(sql)
    while (!signal.aborted) {
      const statements = range(1 + draw(pauseMs / CHANGE_MS)).flatMap(() => this.change(1 + draw(BUSY_ROWS)))
      await sql.query(`BEGIN; ${statements.join('; ')}; COMMIT`)
      await sleep(pauseMs * Math.max(1, (performance.now() - begunMs) / FULL_RATE_MS))
    }
  }

  private async forgetUncommitted(sql: Sql): Promise<void> {
    this.changes.length = Number((await sql.query('SELECT COUNT(*) AS count FROM entries'))[0]?.['count'])
  }

  private change(id: number): readonly string[] {
    const { draw } = this.options
    const last = this.changes.findLast((change) => change.id === id) ?? { version: 0, isDeletion: true }
    const [version, isDeletion] = [last.version + 1, !last.isDeletion && draw(10) === 0]
    const entry = this.changes.push({ id, version, isDeletion })
    const write = last.isDeletion
      ? `INSERT INTO counters VALUES (${id}, ${version})`
      : `UPDATE counters SET version = ${version} WHERE id = ${id}`
    const flags = draw(4_096).toString(2).padStart(12, '0')
    return [
      isDeletion ? `DELETE FROM counters WHERE id = ${id}` : write,
      `INSERT INTO entries VALUES (${entry}, ${id}, ${version}, b'${flags}')`,
    ]
  }
}
