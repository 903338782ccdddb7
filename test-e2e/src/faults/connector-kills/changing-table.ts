import { setTimeout as sleep } from 'node:timers/promises'
import { connect, type Sql } from '../../harness/databases/connection.ts'
import { withConnection, type Database } from './databases.ts'
import type { Change, CommittedChange } from './judge.ts'

/** The number of rows that change constantly. Their IDs start at 1. */
const BUSY_ROWS = 100
/** Additional rows that never change. They make the snapshot longer. */
const STILL_ROWS = 600
/**
 * A transaction changes up to `pauseMs / CHANGE_MS` rows. Longer pauses thus mean larger transactions, and the overall
 * change rate stays about the same.
 */
const CHANGE_MS = 5
/** How long changes run at full rate. They then slow down, so that connectors on a busy machine can catch up. */
const FULL_RATE_MS = 10_000

export interface Changing {
  readonly chance: () => number
  /** The pause between two transactions. */
  readonly pauseMs: number
}

const STILL: readonly CommittedChange[] = Array.from({ length: STILL_ROWS }, (_, at) => ({
  id: BUSY_ROWS + 1 + at,
  version: 1,
  isDeletion: false,
}))

interface RowState {
  version: number
  exists: boolean
}

/**
 * A table whose rows are changed in transactions. Each change is also recorded in a journal table in the same
 * transaction, so the journal shows what was committed before the database was killed.
 */
export class ChangingTable {
  readonly name: string
  readonly journal: string
  readonly database: Database
  private readonly rows = new Map<number, RowState>()
  private entries = 0

  constructor(database: Database, number: number) {
    this.database = database
    this.name = `${database.name}_${number}`
    this.journal = `${this.name}_journal`
  }

  async create(): Promise<void> {
    const { name, journal, database } = this
    await withConnection(this.database, async (sql) => {
      await sql.query(`CREATE TABLE ${name} (id int PRIMARY KEY, version int NOT NULL)`)
      await sql.query(
        `CREATE TABLE ${journal} (entry int PRIMARY KEY, id int NOT NULL, version int NOT NULL, op char(1) NOT NULL)`,
      )
      // Log the full old row, so that a delete event includes the row's version.
      if (database.name === 'postgres') await sql.query(`ALTER TABLE ${name} REPLICA IDENTITY FULL`)
      await sql.query(`INSERT INTO ${name} VALUES ${STILL.map(({ id, version }) => `(${id}, ${version})`).join()}`)
    })
  }

  /** Changes rows until the signal is aborted, and resumes when the database is back after a kill. */
  async change(changing: Changing, signal: AbortSignal): Promise<void> {
    const begunMs = performance.now()
    while (!signal.aborted) {
      const sql = await connect(this.database.name, this.database.server).catch(() => null)
      if (sql === null) {
        await sleep(50)
        continue
      }
      try {
        await this.readJournal(sql)
        while (!signal.aborted) {
          await sql.query(`BEGIN; ${this.transaction(changing)}; COMMIT`)
          await sleep(changing.pauseMs * Math.max(1, (performance.now() - begunMs) / FULL_RATE_MS))
        }
      } catch {
        // Ignore the error from a killed database. The journal table shows what was committed.
      }
      await sql.close().catch(() => undefined)
    }
  }

  /** Returns the committed changes in order, both for the table (including its initial rows) and for its journal. */
  async committed(): Promise<{
    readonly table: readonly CommittedChange[]
    readonly journal: readonly CommittedChange[]
  }> {
    const entries = await withConnection(this.database, (sql) => this.readJournal(sql))
    const journal = entries.map(({ id, version, op }) => ({ id, version, isDeletion: op === 'd' }))
    return { table: [...STILL, ...journal], journal }
  }

  /** Returns the current version of each row, by ID. */
  async present(): Promise<ReadonlyMap<number, number>> {
    return withConnection(this.database, (sql) => readVersions(sql, this.name))
  }

  async drop(): Promise<void> {
    await withConnection(this.database, (sql) => sql.query(`DROP TABLE ${this.name}; DROP TABLE ${this.journal}`))
  }

  private async readJournal(sql: Sql): Promise<readonly (Change & { readonly op: string })[]> {
    const found = await sql.query(`SELECT entry, id, version, op FROM ${this.journal} ORDER BY entry`)
    const changes = found.map(({ id, version, op }) => ({ id: Number(id), version: Number(version), op: String(op) }))
    this.rows.clear()
    for (const { id, version, op } of changes) this.rows.set(id, { version, exists: op !== 'd' })
    this.entries = Number(found.at(-1)?.['entry'] ?? 0)
    return changes
  }

  private transaction({ chance, pauseMs }: Changing): string {
    const count = 1 + Math.floor((chance() * pauseMs) / CHANGE_MS)
    return Array.from({ length: count }, () => this.nextChange(1 + Math.floor(chance() * BUSY_ROWS), chance())).join(
      '; ',
    )
  }

  private nextChange(id: number, drawn: number): string {
    const row = this.rows.get(id) ?? { version: 0, exists: false }
    const op = row.exists ? (drawn < 0.1 ? 'd' : 'u') : 'c'
    const next = { version: row.version + 1, exists: op !== 'd' }
    this.rows.set(id, next)
    const statements = {
      c: `INSERT INTO ${this.name} VALUES (${id}, ${next.version})`,
      u: `UPDATE ${this.name} SET version = ${next.version} WHERE id = ${id}`,
      d: `DELETE FROM ${this.name} WHERE id = ${id}`,
    }
    return `${statements[op]}; INSERT INTO ${this.journal} VALUES (${++this.entries}, ${id}, ${next.version}, '${op}')`
  }
}

export async function readVersions(sql: Sql, table: string): Promise<ReadonlyMap<number, number>> {
  const rows = await sql.query(`SELECT id, version FROM ${table}`)
  return new Map(rows.map(({ id, version }) => [Number(id), Number(version)]))
}
