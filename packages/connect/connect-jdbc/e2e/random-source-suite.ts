// A partitioned table is changed in a random order, and the source restarts after each change. It must return exactly
// the rows that it has not returned before.
import { hash } from 'node:crypto'
import { setTimeout } from 'node:timers/promises'
import { runSource, type SourceRun } from '@millrace/connect'
import { expect, it } from 'vitest'
import { jdbcSource } from '../src/index.ts'
import type { TestDatabase } from '../test/suites/place.ts'

const WIDTH = 100
const STEPS = ['insert', 'update', 'rotate', 'rotate', 'truncate', 'reload', 'recreate'] as const
const CASES = [1, 2].flatMap((seed) => [
  { seed, user: 'administrator' },
  { seed, user: 'reader' },
])

/** A table with range partitions, of which the last is empty, and the model of its rows. */
class ModelTable {
  ids: readonly number[] = []
  /** The rows up to this ID have been returned. */
  lastRead = 0
  private ends = [WIDTH, 2 * WIDTH]
  private nextId = 1
  private version = 0
  private readonly database: TestDatabase
  private readonly name: string
  private readonly isPostgres: boolean

  constructor(database: TestDatabase, name: string, isPostgres: boolean) {
    this.database = database
    this.name = name
    this.isPostgres = isPostgres
  }

  async create(): Promise<void> {
    const { database, name, isPostgres, ends } = this
    const partitions = isPostgres ? '' : `(${ends.map((end) => `PARTITION p${end} VALUES LESS THAN (${end})`).join()})`
    await database.query(`DROP TABLE IF EXISTS ${name}`)
    await database.query(`CREATE TABLE ${name} (id INT PRIMARY KEY, n INT) PARTITION BY RANGE (id) ${partitions}`)
    if (isPostgres) for (const end of ends) await this.add(end)
    await database.query(`GRANT SELECT ON ${name} TO ${name}`)
  }

  async insert(): Promise<void> {
    const ids = [this.nextId++, this.nextId++]
    this.ids = [...this.ids, ...ids]
    await this.write(ids)
  }

  async update(): Promise<void> {
    await this.database.query(`UPDATE ${this.name} SET n = ${++this.version}`)
  }

  /** Adds a partition, and drops the oldest one unless it has the last row. */
  async rotate(): Promise<void> {
    const [oldest = 0] = this.ends
    this.nextId = (await this.extend()) - WIDTH
    if (this.lastRead < oldest) return
    await this.drop(oldest)
    this.ends.shift()
    this.ids = this.ids.filter((id) => id >= oldest)
  }

  /** Replaces all partitions but the empty one. In MySQL, that one takes over their ranges. */
  async dropFilled(): Promise<void> {
    const filled = this.ends.slice(0, -1)
    for (const end of filled) await this.drop(end)
    if (this.isPostgres) for (const end of filled) await this.add(end)
    else {
      this.ends = this.ends.slice(-1)
      await this.extend()
    }
  }

  /** Writes other rows with the same IDs into the emptied table. */
  async refill(): Promise<void> {
    this.version++
    this.lastRead = 0
    await this.write(this.ids)
  }

  private async write(ids: readonly number[]): Promise<void> {
    await this.database.query(`INSERT INTO ${this.name} VALUES ${ids.map((id) => `(${id}, ${this.version})`).join()}`)
  }

  /** Adds a partition at the end, and returns its first ID. */
  private async extend(): Promise<number> {
    const start = Math.max(...this.ends)
    this.ends.push(start + WIDTH)
    await this.add(start + WIDTH)
    return start
  }

  private async add(end: number): Promise<void> {
    const { name } = this
    await this.database.query(
      this.isPostgres
        ? `CREATE TABLE ${name}_${end} PARTITION OF ${name} FOR VALUES FROM (${end - WIDTH}) TO (${end})`
        : `ALTER TABLE ${name} ADD PARTITION (PARTITION p${end} VALUES LESS THAN (${end}))`,
    )
  }

  private async drop(end: number): Promise<void> {
    const { name } = this
    await this.database.query(
      this.isPostgres ? `DROP TABLE ${name}_${end}` : `ALTER TABLE ${name} DROP PARTITION p${end}`,
    )
  }
}

export function describeRandomSource(database: TestDatabase, isPostgres: boolean): void {
  it.each(CASES)('polls each row once through random changes (seed $seed, $user)', async ({ seed, user }) => {
    const name = `random_${user}_${seed}`
    // Without the PROCESS privilege, MySQL shows only the second in which a table was created.
    const seesFiles = isPostgres || user === 'administrator'
    const table = new ModelTable(database, name, isPostgres)
    const settings = {
      'connection.url': user === 'reader' ? database.url.replace(/user=.*/, `user=${name}&password=p`) : database.url,
      'table.whitelist': name,
      mode: 'incrementing',
      'incrementing.column.name': 'id',
      'open.transactions.wait': 'false',
      'topic.prefix': 'db-',
    }
    let offsets: SourceRun['offsets'] = []
    const history: string[] = []
    const check = async (): Promise<void> => {
      await table.insert()
      const expected = table.ids.filter((id) => id > table.lastRead)
      await using run = await runSource(jdbcSource, settings, { offsets })
      const found: number[] = []
      while (found.at(-1) !== expected.at(-1))
        for (const { value } of await run.take(1)) found.push((value.value as { readonly id: number }).id)
      expect({ history, found }).toEqual({ history, found: expected })
      await run.commit()
      offsets = run.offsets
      table.lastRead = Math.max(...found)
    }
    const pollEmptyTable = async (): Promise<void> => {
      await using run = await runSource(jdbcSource, settings, { offsets })
      const committed = () => run.commit().then(() => run.offsets.some((one) => 'incrementing' in one.sourceOffset))
      await expect.poll(committed, { timeout: 30_000 }).toBe(false)
      offsets = run.offsets
    }
    await database.query(`CREATE USER ${name} ${isPostgres ? 'PASSWORD' : 'IDENTIFIED BY'} 'p'`)
    await table.create()
    await check()
    const drawn = [...STEPS, ...STEPS].map((step, at) => ({ step, rank: hash('sha256', `${seed} ${at}`) }))
    for (const { step } of drawn.toSorted((one, other) => one.rank.localeCompare(other.rank))) {
      history.push(step)
      // The update changes all landmarks, so that only the identity shows that the table is the same.
      if (step === 'update' || (step === 'rotate' && seesFiles)) await table.update()
      if (step === 'rotate') await table.rotate()
      if (step === 'truncate') await database.query(`TRUNCATE ${name}`)
      if (step === 'reload') await table.dropFilled()
      if (step === 'recreate') await setTimeout(seesFiles ? 0 : 1_100).then(() => table.create())
      if ((step === 'truncate' || step === 'reload') && !seesFiles) await pollEmptyTable()
      if (step === 'truncate' || step === 'reload' || step === 'recreate') await table.refill()
      await check()
    }
  })
}
