import { range } from '../../harness/batches.ts'
import { type Column, type Dialect, type Draw, type Migration, pick, type Table } from './dialect.ts'
import type { Journal } from './journal.ts'
import { Migrations } from './migrations.ts'
import type { Actor, Sessions } from './sessions.ts'
import { changeTree, createTree, FILES, DIRECTORIES, treeTables } from './tree.ts'

/** The exclusive upper bound of row IDs. It is small, so that statements conflict. */
const IDS = 900
/** Tables that the sink does not copy, because no target table could follow their schema changes. */
const WITHOUT_TARGET = ['t0', 't1']
const MIGRATED = [...WITHOUT_TARGET, 't2', 't3']
/**
 * The table that receives large values and large transactions. A snapshot reads this table first and takes a while, so
 * the application has time to migrate the other tables during the snapshot.
 */
export const ARCHIVE = 'archive'
/** Two tables without a primary key. `NOTES` is append-only. */
export const NOTES = 'notes'
const SCRATCH = 'scratch'
/** The text that marks a `NOTES` row whose transaction also emits a matching logical message. */
export const ANNOUNCED = 'announced'
export const CAPTURED = [ARCHIVE, ...MIGRATED, DIRECTORIES, FILES, NOTES, SCRATCH]
export const WITH_TARGET = CAPTURED.filter((name) => ![...WITHOUT_TARGET, NOTES, SCRATCH].includes(name))

/** What an application knows of its connectors. */
export interface ConnectorStatus {
  /**
   * Whether the snapshot has finished. The application writes to tables with foreign keys only after the snapshot,
   * because a snapshot could deliver a child row to the target before its parent.
   */
  readonly isStreaming: boolean
  /**
   * A statistics label for the source connector's state, such as "while the source was stopped or paused". Null during
   * normal streaming.
   */
  readonly situation: string | null
  /** Called after a large transaction is committed. */
  expectLoad(): void
}

export interface ApplicationOptions {
  readonly dialect: Dialect
  readonly sessions: Sessions
  readonly journal: Journal
  readonly connectors: ConnectorStatus
  readonly draw: Draw
  /** A factor of at most 1 that scales the sizes of tables and large transactions. */
  readonly scale: number
}

/**
 * Draws how often this application takes each kind of action, as a percentage of its steps. The mix varies between
 * applications, because a fixed mix would never produce rare combinations, and one bug would keep masking the others.
 */
function drawHabits(draw: Draw) {
  return {
    alter: pick(draw, [0, 5, 15, 30]),
    replace: pick(draw, [0, 0, 2, 6]),
    empty: pick(draw, [0, 0, 1]),
    tree: pick(draw, [0, 10, 30]),
    move: pick(draw, [0, 10, 30]),
    message: pick(draw, [0, 60]),
    large: pick(draw, [0, 1, 2]),
  }
}

/**
 * Two database sessions that randomly write and migrate the same tables, with transactions, savepoints and rollbacks.
 * The seed determines the mix of actions, but lock timing keeps runs from repeating exactly.
 */
export class Application {
  private readonly options: ApplicationOptions
  private readonly sessions: Sessions
  private readonly draw: Draw
  private readonly migrations: Migrations
  private readonly habits: ReturnType<typeof drawHabits>
  /** A counter for numbering notes, temporary tables and large transactions. */
  private serial = 0
  private hasHugeTransaction: boolean

  constructor(options: ApplicationOptions) {
    const { dialect, draw, journal, scale, sessions } = options
    this.options = options
    this.sessions = sessions
    this.draw = draw
    this.migrations = new Migrations(dialect, draw)
    this.habits = drawHabits(draw)
    this.hasHugeTransaction = draw(3) === 0 && scale === 1
    journal.write(`-- habits: ${JSON.stringify(this.habits)}`)
  }

  /** Creates the tables, with rows that a snapshot reads. */
  async prepare(): Promise<void> {
    const { sessions, draw } = this
    const { dialect, scale } = this.options
    const [actor] = sessions.actors
    const keyless = [NOTES, SCRATCH].map((name) => `CREATE TABLE ${name} (entry integer NOT NULL, text varchar(20))`)
    const tree = createTree(dialect, draw)
    await sessions.deploy(actor, tree.target, [...keyless, ...tree.source])
    for (const table of treeTables(dialect)) sessions.tables.set(table.name, table)
    await sessions.migrate(actor, this.createArchive())
    for (const name of MIGRATED) {
      const hasTarget = !WITHOUT_TARGET.includes(name)
      if (hasTarget) await sessions.deploy(actor, [`CREATE TABLE ${name} (id integer PRIMARY KEY, epoch integer)`], [])
      await sessions.migrate(actor, this.migrations.create({ name, hasTarget }))
    }
    for (const name of [ARCHIVE, ...MIGRATED]) {
      const rows = scale * pick(draw, name === ARCHIVE ? [400, 2_000] : [0, 50, 400, 1_000])
      if (rows > 0) await this.insert(actor, this.table(name), range(rows))
    }
  }

  /** Runs one statement, or a few related ones. */
  async step(): Promise<void> {
    const { draw, sessions } = this
    const actor = pick(draw, sessions.actors)
    if (draw(100) < 22) return this.control(actor)
    const isInTree = this.does('tree') && this.options.connectors.isStreaming
    const isLarge = !isInTree && this.does('large')
    const table = this.table(isInTree ? DIRECTORIES : isLarge ? ARCHIVE : pick(draw, [ARCHIVE, ...MIGRATED]))
    if (sessions.isHeldByOther(actor, table.name)) return this.control(actor)
    sessions.hold(actor, table)
    if (isInTree) return this.writeTree(actor)
    if (isLarge) return this.writeMuch(actor, table)
    const migration = table.name === ARCHIVE ? this.drawKeyType(table) : this.drawMigration(table)
    return migration === null ? this.write(actor, table) : this.migrate(actor, migration)
  }

  /** Starts online schema changes. Returns false, and does nothing, if this application does not use them. */
  async beginCopies(): Promise<boolean> {
    if (this.habits.replace === 0) return false
    await this.migrateAll((table) => (table.copy === undefined ? this.migrations.beginCopy(table) : null))
    return true
  }

  cutOver(): Promise<void> {
    return this.migrateAll((table) => this.migrations.cutOver(table))
  }

  /** Commits a row that no later statement changes. */
  async note(): Promise<void> {
    await this.sessions.commitAll()
    await this.sessions.run(this.sessions.actors[0], `INSERT INTO ${NOTES} VALUES (${++this.serial}, 'note')`)
  }

  /** Commits three rows, of which the middle row exceeds the topic's size limit. */
  async writeOversized(): Promise<void> {
    const rows = range(3, ++this.serial * 200_000).map(
      (id, at) => `(${id}, 1, repeat('much', ${at === 1 ? 300_000 : 1}))`,
    )
    await this.sessions.commitAll()
    await this.sessions.run(this.sessions.actors[0], `INSERT INTO ${ARCHIVE} VALUES ${rows.join(', ')}`)
  }

  private does(habit: keyof Application['habits']): boolean {
    return this.draw(100) < this.habits[habit]
  }

  private table(name: string): Table {
    return this.sessions.tables.get(name) as Table
  }

  private createArchive(): Migration {
    const { dialect } = this.options
    const create = `CREATE TABLE ${ARCHIVE} (id integer PRIMARY KEY, epoch integer NOT NULL, body ${dialect.document.sql})`
    // Disable compression. PostgreSQL would compress these repetitive texts so well that none would be stored out of
    // line (TOAST).
    const storage = dialect.hasTransactionalDdl ? [`ALTER TABLE ${ARCHIVE} ALTER body SET STORAGE EXTERNAL`] : []
    const columns = [{ name: 'body', kind: dialect.document, isNullable: true, since: 0 }]
    const next = { name: ARCHIVE, columns, key: ['id'], epoch: 1, hasTarget: true }
    return { kind: 'create a table', target: [create], statements: [create, ...storage], next }
  }

  /** Begins or ends a transaction, or uses a savepoint. */
  private control(actor: Actor): Promise<void> {
    const { draw, sessions } = this
    if (!actor.isOpen) return sessions.begin(actor)
    const what = draw(10)
    if (what < 4) return this.commit(actor)
    return what < 6 ? sessions.close(actor, 'ROLLBACK') : sessions.useSavepoint(actor, draw)
  }

  private async commit(actor: Actor): Promise<void> {
    const { message } = this.options.dialect
    if (message !== undefined && this.does('message')) {
      const entry = String(++this.serial)
      const announced = `INSERT INTO ${NOTES} VALUES (${entry}, '${ANNOUNCED}'); ${message(entry, 'transactional')}`
      await this.sessions.run(actor, this.draw(3) === 0 ? announced : message(entry, 'immediate'))
      this.options.journal.counts.add('logical messages')
    }
    await this.sessions.close(actor, 'COMMIT')
  }

  private drawKeyType(table: Table): Migration | null {
    return this.does('alter') && this.draw(4) === 0 ? this.migrations.widenKey(table, table.epoch) : null
  }

  private drawMigration(table: Table): Migration | null {
    const { draw, migrations } = this
    // Like the real tools, run no other migration on a table during an online schema change.
    if (table.copy !== undefined) return draw(5) === 0 ? migrations.cutOver(table) : null
    if (this.does('replace')) return migrations.replace(table)
    if (this.does('alter')) return migrations.alter(table)
    if (!this.does('empty')) return null
    if (!table.hasTarget && draw(2) === 0) return migrations.changeKey(table)
    return { kind: 'truncate', statements: [`TRUNCATE TABLE ${table.name}`], next: table }
  }

  private async migrate(actor: Actor, migration: Migration): Promise<void> {
    const { journal, connectors } = this.options
    const { situation } = connectors
    if (!(await this.sessions.migrate(actor, migration))) return
    journal.event(`migrations: ${migration.kind}`)
    if (situation !== null) journal.event(`migrations ${situation}`)
  }

  private async migrateAll(drawMigration: (table: Table) => Migration | null): Promise<void> {
    await this.sessions.commitAll()
    for (const name of MIGRATED) {
      const migration = drawMigration(this.table(name))
      if (migration !== null) await this.migrate(this.sessions.actors[0], migration)
    }
  }

  private async write(actor: Actor, table: Table): Promise<void> {
    const { draw } = this
    const what = draw(75)
    const someIds = (): number[] =>
      Array.from({ length: draw(16) === 0 ? 300 : 1 + draw(12) }, () => draw(pick(draw, [12, IDS, IDS])))
    if (what < 25) await this.insert(actor, table, someIds())
    else if (what < 55) await this.update(actor, table)
    else if (what < 65) await this.sessions.run(actor, `DELETE FROM ${table.name} WHERE ${this.some()}`)
    else if (what < 69) await this.useTemporary(actor, table)
    else await this.writeWithoutKey(actor)
  }

  private some(): string {
    const { draw } = this
    // Update a few hot rows constantly, so that out-of-order writes become visible.
    if (draw(2) === 0) return pick(draw, [`id = ${draw(IDS)}`, `id < ${draw(12)}`])
    const by = 10 + draw(90)
    return `id < ${IDS} AND id % ${by} = ${draw(by)}`
  }

  private value({ kind, isNullable }: Column): string {
    return isNullable && this.draw(6) === 0 ? 'NULL' : kind.literal(this.draw)
  }

  private async insert(actor: Actor, { name, columns, key, epoch }: Table, ids: readonly number[]): Promise<void> {
    const names = ['id', 'epoch', ...columns.map((column) => column.name)]
    // The rows of one statement must differ in their keys.
    const rows = [...new Set(ids)].map(
      (id) => `(${[id, epoch, ...columns.map((column) => this.value(column))].join(', ')})`,
    )
    const upsert = this.options.dialect.upsert(key, `epoch = ${epoch}`)
    await this.sessions.run(actor, `INSERT INTO ${name} (${names.join(', ')}) VALUES ${rows.join(', ')} ${upsert}`)
  }

  private async update(actor: Actor, { name, columns, epoch }: Table): Promise<void> {
    const { draw } = this
    const chosen = columns.filter(() => draw(2) === 0)
    const set = [`epoch = ${epoch}`, ...chosen.map((column) => `${column.name} = ${this.value(column)}`)]
    const isMove = this.does('move')
    if (isMove) set.push(`id = id + ${2_000 * (1 + draw(50))}`)
    const isDone = await this.sessions.run(actor, `UPDATE ${name} SET ${set.join(', ')} WHERE ${this.some()}`)
    if (isDone && isMove) this.options.journal.counts.add('updates of keys')
  }

  private async writeTree(actor: Actor): Promise<void> {
    const { dialect, journal } = this.options
    for (const sql of changeTree(dialect, this.draw)) {
      if (!(await this.sessions.run(actor, sql))) return
      journal.counts.add('statements under foreign keys')
    }
  }

  /**
   * Commits a transaction with thousands of rows. At most once per run, the transaction has 90 huge rows instead, to
   * exceed the 32 MB that the MySQL source connector buffers in memory.
   */
  private async writeMuch(actor: Actor, table: Table): Promise<void> {
    const { journal, scale, connectors } = this.options
    const isHuge = this.hasHugeTransaction && connectors.isStreaming
    if (isHuge) this.hasHugeTransaction = false
    const [count, repeats] = isHuge ? [90, 100_000] : [2_000 * scale, 1]
    const rows = range(count, ++this.serial * 200_000).map((id) => `(${id}, 1, repeat('much', ${repeats}))`)
    await this.sessions.begin(actor)
    if (!(await this.sessions.run(actor, `INSERT INTO ${table.name} VALUES ${rows.join(', ')}`))) return
    await this.commit(actor)
    journal.event(isHuge ? 'transactions of 36 MB' : 'transactions with many rows')
    connectors.expectLoad()
  }

  private async useTemporary(actor: Actor, { name }: Table): Promise<void> {
    const { draw, sessions } = this
    const own = `own${++this.serial}`
    const drop = this.options.dialect.hasTransactionalDdl ? 'DROP TABLE' : 'DROP TEMPORARY TABLE'
    await sessions.run(actor, `CREATE TEMPORARY TABLE ${own} (id integer PRIMARY KEY, note text)`)
    await sessions.run(actor, `INSERT INTO ${own} VALUES (${draw(IDS)}, 'x'), (${IDS}, 'y')`)
    if (draw(2) === 0) await sessions.run(actor, `DELETE FROM ${name} WHERE id IN (SELECT id FROM ${own})`)
    if (draw(3) > 0) await sessions.run(actor, `${drop} ${own}`)
  }

  private async writeWithoutKey(actor: Actor): Promise<void> {
    const { draw, sessions } = this
    const statements = [`INSERT INTO ${NOTES} VALUES (${++this.serial}, 'note')`]
    if (!sessions.isHeldByOther(actor, SCRATCH)) {
      if (actor.isOpen) actor.held.add(SCRATCH)
      const insert = `INSERT INTO ${SCRATCH} (entry) VALUES (${draw(9)}), (${draw(9)})`
      statements.push(insert, `UPDATE ${SCRATCH} SET entry = 1`, `DELETE FROM ${SCRATCH}`)
    }
    await sessions.run(actor, pick(draw, statements))
  }
}
