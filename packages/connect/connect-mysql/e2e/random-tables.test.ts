// Many tables are created, changed and dropped at random, while the connector is stopped, interrupted, reconfigured and
// made to lose its position. Each topic must equal its table again by itself, and the connector may repair only
// a table that something harmful has happened to.
import { setTimeout as sleep } from 'node:timers/promises'
import type { Properties, SourcePosition, SourceRecord, SourceRun } from '@millrace/connect'
import { HAS_SERVERS } from '@millrace/test-servers'
import type { Connection, RowDataPacket } from 'mysql2/promise'
import { assert, describe, expect, it, onTestFinished, vi } from 'vitest'
import { valueOf } from '../../cdc/test/records.ts'
import { drawOf } from '../../connect/test/draw.ts'
import { batchSeeds } from '../../connect/test/random-batches.ts'
import { type Flavour, isPosition, type TestDatabase, useDatabase } from './databases.ts'
import { ModelTable, type Row } from './model-table.ts'

const ROUNDS = 10
const TABLES = 20
/** More rows than the harness buffers, so that a snapshot waits before it reaches the other tables. */
const BULK = Array.from({ length: 1_100 }, (_, id) => `(${id})`).join()
/** A round can repair every table, one at a time, and each table with cascades rests five seconds for every other. */
const WAIT = { timeout: 120_000, interval: 10 }

class Scenario {
  private readonly database: TestDatabase
  private readonly sql: Connection
  private readonly draw
  private readonly tables: readonly ModelTable[]
  private readonly settings: Properties
  private offsets: readonly SourcePosition[] = []
  /** The tables that were marked for a repair since the last comparison. */
  private readonly repaired = new Set<ModelTable>()
  private markers = { written: 0, arrived: 0 }

  constructor(database: TestDatabase, sql: Connection, seed: number) {
    const draw = drawOf(seed)
    this.database = database
    this.sql = sql
    this.draw = draw
    this.tables = Array.from({ length: TABLES }, (_, number) => new ModelTable(number, draw, database.topics))
    this.settings = {
      'snapshot.locking.mode': ['minimal', 'none', 'extended'][seed % 3] as string,
      ...(seed % 2 === 0 && { 'skipped.operations': 'none' }),
      'decimal.handling.mode': 'double',
      'signal.data.collection': 'shop.signals',
    }
  }

  async run(): Promise<void> {
    await this.execute([
      'USE shop',
      `SET sql_mode = ${this.oneIn(2) ? 'DEFAULT' : "''"}`,
      'CREATE TABLE signals (id varchar(64) PRIMARY KEY, type varchar(32), data text)',
      ...['bulk', 'markers'].map((name) => `CREATE TABLE ${name} (id int PRIMARY KEY)`),
      `INSERT INTO bulk VALUES ${BULK}`,
      ...this.tables.flatMap((table) => table.setUp()),
    ])
    for (let round = 0; round < ROUNDS; round++) {
      await this.change()
      const takesSnapshot = (await this.loseSomething()) || round === 0
      if (this.oneIn(takesSnapshot ? 2 : 6)) {
        await this.interrupt()
        await this.change()
        if (this.oneIn(2)) this.resetPosition()
      }
      await this.check(takesSnapshot || this.oneIn(3) ? 'while running' : null)
    }
  }

  private oneIn(count: number): boolean {
    return this.draw(1, count) === 1
  }

  private async execute(statements: readonly string[]): Promise<void> {
    for (const statement of statements) await this.sql.query(statement)
  }

  /** Changes the tables and the connector's lists. */
  private async change(): Promise<void> {
    if (this.oneIn(2)) for (const table of this.tables) if (this.oneIn(table.isExcluded ? 2 : 4)) table.toggle()
    await this.execute(this.tables.flatMap((table) => table.change()))
  }

  private harmAll(event: string): void {
    for (const table of this.tables) table.harm(event)
  }

  private resetPosition(): void {
    this.harmAll('position reset')
    this.offsets = this.offsets.filter((offset) => !isPosition(offset))
  }

  /** Sometimes takes offsets or binlog files away. Returns whether the connector then needs a snapshot. */
  private async loseSomething(): Promise<boolean> {
    const choice = this.draw(1, 8)
    if (choice === 1) {
      this.offsets = []
      for (const table of this.tables) table.emptyTopic()
    } else if (choice === 2) {
      this.harmAll('binlog purged')
      await this.execute(['FLUSH BINARY LOGS'])
      await this.database.purgeLogs()
    } else if (choice === 3) {
      if (this.oneIn(2)) this.forgetStates()
      this.resetPosition()
    }
    return choice <= 3
  }

  /** Leaves the offsets as earlier releases wrote them. Those did not remember the topics of excluded tables. */
  private forgetStates(): void {
    this.harmAll('states removed')
    this.offsets = this.offsets.filter(
      ({ sourcePartition: own }) => 'table' in own || 'include_lists' in own || Object.keys(own).length === 1,
    )
    for (const table of this.tables) if (table.wasExcluded || table.isExcluded) table.emptyTopic()
  }

  private start(): Promise<SourceRun> {
    const excluded = this.tables.filter(({ isExcluded }) => isExcluded).map(({ name }) => `shop.${name}`)
    const settings = { ...this.settings, 'table.exclude.list': ['shop.parent_.*', ...excluded].join() }
    return this.database.source('shop', settings, { offsets: this.offsets })
  }

  /** Writes the next record to its topic. Returns null if none arrives in time. */
  private async writeNext(run: SourceRun, timeoutMs: number): Promise<SourceRecord | null> {
    const [record = null] = await run.take(1, timeoutMs).catch((error: Error) => {
      if (!error.message.startsWith('only 0 of')) throw error
      return []
    })
    const [name, change] = [record?.topic.split('.')[2], valueOf(record ?? undefined)]
    if (name === 'markers' && change?.op === 'c') this.markers.arrived = Number(change.after?.['id'])
    if (change !== null)
      this.tables.find((table) => table.name === name)?.apply(change, record?.key?.value as Row | null)
    return record
  }

  /** Stops the connector after a few records. At its first start, it may also die before it commits an offset. */
  private async interrupt(): Promise<void> {
    const commits = this.offsets.length > 0 || this.oneIn(2)
    this.harmAll(commits ? 'interrupted' : 'killed before the first commit')
    await using run = await this.start()
    if (!commits) run.commit = () => sleep(0)
    for (let left = this.draw(1, 16); left > 0;) {
      const record = await this.writeNext(run, 1_000)
      if (record === null) break
      if (!record.topic.endsWith('.bulk')) left--
    }
    await run.commit()
    this.offsets = run.offsets
  }

  /** Runs statements and writes records, until the connector has passed the statements and finished all its reads. */
  private async catchUp(run: SourceRun, statements: readonly string[]): Promise<void> {
    const { markers } = this
    const reading = { isDone: false }
    const executing = this.execute(statements)
    const read = async (): Promise<void> => {
      // The statements get ahead of a snapshot, unless its locks block them.
      await Promise.race([executing, sleep(2_000, undefined, { ref: false })])
      while (!reading.isDone) await this.writeNext(run, 10)
    }
    const pass = async (): Promise<void> => {
      await executing
      const first = markers.written + 1
      const isReading = ({ sourcePartition: { stale_table: marked }, sourceOffset }: SourcePosition): boolean => {
        const table = this.tables.find(({ name, isExcluded }) => !isExcluded && marked === `shop.${name}`)
        if (table !== undefined) this.repaired.add(table)
        return table !== undefined || 'reading' in sourceOffset || 'incremental_snapshot_collections' in sourceOffset
      }
      while (!reading.isDone && (run.offsets.filter(isReading).length > 0 || markers.arrived < first)) {
        await this.execute([`INSERT INTO markers VALUES (${++markers.written})`])
        await sleep(30)
      }
      reading.isDone = true
    }
    const hasCaughtUp = (): void => expect(reading.isDone, `stall: ${run.reports.statuses[0]}`).toBe(true)
    await Promise.all([read(), pass(), vi.waitFor(hasCaughtUp, WAIT)]).finally(() => (reading.isDone = true))
    await run.commit()
  }

  private async compare(run: SourceRun): Promise<void> {
    assert.notInclude(run.reports.statuses[0] ?? '', 'warning')
    for (const table of this.tables)
      if (!table.isExcluded) table.judge(await this.rowsOf(table), this.repaired.has(table))
  }

  private async rowsOf({ name, exists }: ModelTable): Promise<readonly RowDataPacket[]> {
    return exists ? (await this.sql.query<RowDataPacket[]>(`SELECT * FROM ${name}`))[0] : []
  }

  /** Lets the connector catch up. Some tables then get an incremental snapshot, which must keep them equal. */
  private async check(changes: 'while running' | null): Promise<void> {
    await this.execute([`INSERT INTO markers VALUES (${++this.markers.written})`])
    await using run = await this.start()
    await this.writeNext(run, WAIT.timeout)
    await this.catchUp(run, changes === null ? [] : this.tables.flatMap((table) => table.change(changes)))
    await this.compare(run)
    const keyed = this.tables.filter(
      ({ hasKey, exists, isExcluded }) => this.oneIn(8) && hasKey && exists && !isExcluded,
    )
    const data = JSON.stringify({ 'data-collections': keyed.map(({ name }) => `shop.${name}`) })
    for (const table of keyed) table.harm('incremental snapshot')
    if (keyed.length > 0)
      await this.catchUp(run, [`INSERT INTO signals VALUES (UUID(), 'execute-snapshot', '${data}')`])
    await this.compare(run)
    for (const table of this.tables) table.settle()
    this.repaired.clear()
    this.offsets = run.offsets
  }
}

describe.skipIf(!HAS_SERVERS).each<Flavour>(['mysql', 'mariadb'])('%s', (flavour) => {
  const database = useDatabase(flavour)

  it.each(batchSeeds(3))('each topic equals its table (seed %i)', async (seed) => {
    expect.hasAssertions()
    await database.empty('shop')
    const sql = await database.connect()
    onTestFinished(() => sql.destroy())
    await new Scenario(database, sql, seed).run()
  })
})
