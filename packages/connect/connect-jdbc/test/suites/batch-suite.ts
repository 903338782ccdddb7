import { type RecordToPut, runSink, type SinkRun } from '@millrace/connect'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { drawOf } from '../../../connect/test/draw.ts'
import { batchSeeds, putInRandomBatches } from '../../../connect/test/random-batches.ts'
import { RandomData } from '../../../connect/test/round-trips/random-data.ts'
import { jdbcSink } from '../../src/index.ts'
import { UNAVAILABLE } from './categories.ts'
import { keyed, struct, type TestDatabase } from './place.ts'
import { Shop, SHOP_TABLES } from './shop.ts'

function asText(rows: ReadonlyMap<number, object>): readonly object[] {
  return [...rows]
    .toSorted(([one], [other]) => one - other)
    .map(([, row]) =>
      Object.fromEntries(Object.entries(row).map(([name, value]) => [name, value === null ? null : String(value)])),
    )
}

export function describeBatches(open: () => Promise<TestDatabase>, seeds: number): void {
  let database: TestDatabase
  beforeAll(async () => {
    database = await open()
  })
  afterAll(async () => {
    await database?.[Symbol.asyncDispose]()
  })

  const start = (more = {}): Promise<SinkRun> =>
    runSink(jdbcSink, {
      'connection.url': database.url,
      'insert.mode': 'upsert',
      'pk.mode': 'record_key',
      'delete.enabled': 'true',
      ...more,
    })
  const takeRows = async (table: string): Promise<readonly object[]> => {
    const rows = await database.query(`SELECT * FROM ${table} ORDER BY id`)
    await database.query(`DROP TABLE ${table}`)
    return rows
  }

  it('an invalid record for a missing row does not take the next record of that row with it', async () => {
    await database.query(
      'CREATE TABLE spoiled (id INTEGER PRIMARY KEY, n INTEGER NOT NULL DEFAULT 0, body VARCHAR(40))',
    )
    await using run = await start()
    await run.put(
      [{ n: null, body: UNAVAILABLE }, { body: 'valid' }].map((value) => keyed('spoiled', 1, { schema: null, value })),
    )
    expect(run.rejected.map(({ record }) => record.offset)).toEqual([0])
    expect(await takeRows('spoiled')).toEqual([{ id: '1', n: '0', body: 'valid' }])
  })

  it.each([
    ['invalid', { code: 2, n: null }, [1, 2], []],
    ['sparse', { n: 7 }, [1], [{ id: '2', code: null, n: '7' }]],
  ])(
    'reports a conflicting record whose successor is %s, as separate batches do',
    async (name, next, offsets, rows) => {
      const table = `conflict_${name}`
      await database.query(`CREATE TABLE ${table} (id INTEGER PRIMARY KEY, code INTEGER UNIQUE, n INTEGER NOT NULL)`)
      await using run = await start()
      const values = [{ code: 1, n: 0 }, { code: 1, n: 0 }, next]
      await run.put(values.map((value, at) => keyed(table, at === 0 ? 1 : 2, { schema: null, value })))
      expect(run.rejected.map(({ record }) => record.offset)).toEqual(offsets)
      expect(await takeRows(table)).toEqual([{ id: '1', code: '1', n: '0' }, ...rows])
    },
  )

  describe.each(batchSeeds(seeds))('any batches and restarts (seed %i)', (seed) => {
    it('give the same tables under foreign keys and unique indexes', async () => {
      const draw = drawOf(seed)
      const shop = new Shop(`shop_${seed}_`)
      for (const sql of shop.definitions) await database.query(sql)
      for (let step = 0; step < 150; step++) shop.change(draw)
      await putInRandomBatches(shop.records, draw, start)
      for (const table of SHOP_TABLES.toReversed())
        expect(await takeRows(`shop_${seed}_${table}`)).toEqual(asText(shop.rows[table]))
    })

    it('lose no record to a new column of any type and with any default', async () => {
      const [random, topic] = [new RandomData(seed), `growing_${seed}`]
      const records = Array.from({ length: 30 }, (_, id) => {
        const { schema, value } = random.primitive()
        const column = { ...schema, optional: true, default: value() }
        return keyed(topic, id, { schema: struct({ [`c${id}`]: column }), value: { [`c${id}`]: null } })
      })
      await using run = await start({ 'auto.create': 'true', 'auto.evolve': 'true' })
      for (const record of records) await run.put([record])
      expect(run.rejected.map(({ error }) => error.message)).toEqual([])
      expect(await takeRows(topic)).toHaveLength(records.length)
    })

    it('give the same table when records lack columns, and the database rejects some', async () => {
      const draw = drawOf(seed)
      const table = `sparse_${seed}`
      await database.query(
        `CREATE TABLE ${table} (id INTEGER PRIMARY KEY, a INTEGER ${seed % 2 === 0 ? 'UNIQUE' : ''}, b INTEGER NOT NULL DEFAULT 0, body VARCHAR(40))`,
      )
      const rows = new Map<number, object>()
      const records = Array.from({ length: 50 }, (_, step): RecordToPut => {
        const id = draw(1, 6)
        if (draw(1, 8) === 1) {
          rows.delete(id)
          return keyed(table, id)
        }
        const b = draw(1, 4) === 1 ? null : step
        const fields = Object.fromEntries(
          Object.entries({ a: step, b, body: `body ${step}` }).filter(() => draw(1, 3) > 1),
        )
        if (fields['b'] !== null) rows.set(id, { id, a: null, b: 0, body: null, ...rows.get(id), ...fields })
        return keyed(table, id, { schema: null, value: { body: UNAVAILABLE, ...fields } })
      })
      await putInRandomBatches(records, draw, start)
      expect(await takeRows(table)).toEqual(asText(rows))
    })
  })
}
