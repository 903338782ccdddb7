import { type RecordToPut, runSink } from '@millrace/connect'
import { afterAll, beforeAll, describe, expect, inject, it } from 'vitest'
import { type Draw, drawOf } from '../../../connect/test/draw.ts'
import { jdbcSink } from '../../src/index.ts'
import { Categories, categoriesSql } from './categories.ts'
import { keyed, type TestDatabase, sinkWith, struct, TEXT } from './place.ts'

const FIRST_SEED = Number(process.env['MILLRACE_SEED'] ?? 1)

/** Assigns fixed offsets and timestamps, so that redelivered records look the same, as they would in a topic. */
function inTopic(records: readonly RecordToPut[]): readonly RecordToPut[] {
  return records.map((record, offset) => ({ ...record, offset, timestamp: 1_000 + offset }))
}

/** Returns the records of a source that crashes at random and resumes at an earlier change. */
function withRepeats(categories: Categories, starts: readonly number[], draw: Draw): readonly RecordToPut[] {
  const written: RecordToPut[] = []
  let reached = 0
  for (let at = 0; at < categories.records.length;) {
    written.push(categories.records[at++] as RecordToPut)
    if (at <= reached) continue
    reached = at
    if (draw(1, 25) === 1) at = starts.findLast((start) => start <= reached - draw(1, 20)) ?? 0
  }
  return written
}

/** Tests the sink with order-sensitive tables and redelivered records. */
export function describeOrder(open: () => Promise<TestDatabase>, seeds: number): void {
  let database: TestDatabase
  beforeAll(async () => {
    database = await open()
  })
  afterAll(async () => {
    await database?.[Symbol.asyncDispose]()
  })

  const config = (more: Readonly<Record<string, string>> = {}): Readonly<Record<string, string>> => ({
    'connection.url': database.url,
    'insert.mode': 'upsert',
    'pk.mode': 'record_key',
    'delete.enabled': 'true',
    'truncate.enabled': 'true',
    ...more,
  })
  const create = async (table: string): Promise<Categories> => {
    await database.query(categoriesSql(table))
    return new Categories(table)
  }
  const rowsOf = (table: string) => database.query(`SELECT * FROM ${table} ORDER BY id`)

  describe('the order of the sink', () => {
    const all = Array.from({ length: seeds * inject('depth') }, (_, at) => FIRST_SEED + at)
    it.each(all)('gives the table of the source, whatever comes again after crashes (seed %i)', async (seed) => {
      const draw = drawOf(seed)
      const categories = await create(`random_${seed}`)
      const tables = new Map<RecordToPut | undefined, readonly object[]>()
      const starts = Array.from({ length: 200 }, () => {
        const start = categories.records.length
        categories.change(draw, { movesParents: !database.url.startsWith('jdbc:m') })
        tables.set(categories.records.at(-1), categories.expected)
        return start
      })
      const written = withRepeats(categories, starts, draw)
      const records = inTopic(written)
      const compare = async (last: RecordToPut | undefined): Promise<void> =>
        expect(await rowsOf(`random_${seed}`)).toEqual(tables.get(last))
      let furthest = 0
      for (let committed = 0, at = 0; at < records.length;) {
        const run = await runSink(jdbcSink, config({ 'batch.size': String(draw(1, 60)) }))
        for (at = committed; at < records.length && draw(1, 6) > 1;) {
          await run.put(records.slice(at, (at += draw(1, 50))))
          // Compare the table after each new change, because later changes could hide an error.
          const last = written[at - 1]
          if (at > furthest && tables.has(last) && written.indexOf(last as RecordToPut) === at - 1) await compare(last)
          furthest = Math.max(furthest, at)
          if (draw(1, 3) === 1) committed = (await run.flush())[0]?.offset ?? committed
        }
        await run.stop()
        expect(run.rejected.map(({ error }) => error.message)).toEqual([])
      }
      expect(await rowsOf(`random_${seed}`)).toEqual(categories.expected)
    })

    it('keeps the rows below one that was moved before its parent was deleted', async () => {
      const categories = await create('moved_first')
      for (const [id, parent] of [null, null, 0, 2, 3].entries()) categories.insert(id, parent)
      await using run = await runSink(jdbcSink, config())
      await run.put(categories.records.splice(0))
      categories.update(2, { parent: 1 })
      categories.delete(0)
      await run.put(categories.records)
      expect(await rowsOf('moved_first')).toEqual(categories.expected)
    })

    it('passes over a repeated record that a later one replaces, also without a progress table', async () => {
      const categories = await create('unnoted')
      categories.insert(1, null)
      categories.insert(2, 1)
      categories.update(2, { name: 'taken' })
      categories.move(2, 3)
      categories.delete(3)
      categories.delete(1)
      categories.insert(4, null, 'taken')
      await using run = await runSink(jdbcSink, config({ 'progress.table': '' }))
      for (const from of [0, 1, 2, 3]) await run.put(categories.records.slice(from))
      expect(run.rejected).toEqual([])
      expect(await rowsOf('unnoted')).toEqual(categories.expected)
    })

    it('stores rows that come before their parents in a batch, and rejects one that has none', async () => {
      const categories = await create('backwards')
      for (const id of [4, 3, 2]) categories.insert(id, id - 1)
      categories.insert(9, 8)
      categories.insert(1, null)
      categories.rows.delete(9)
      await using run = await runSink(jdbcSink, config())
      await run.put(categories.records)
      expect(run.rejected.map(({ record }) => record.offset)).toEqual([3])
      expect(await rowsOf('backwards')).toEqual(categories.expected)
    })

    it('writes everything again when a user has reset its offsets', async () => {
      const categories = await create('reset_by_user')
      for (const id of [1, 2]) categories.insert(id, null)
      for (let round = 0; round < 2; round++) {
        await database.query('DELETE FROM reset_by_user')
        await using run = await runSink(jdbcSink, config())
        await run.put(inTopic(categories.records))
        await run.flush()
        expect(await rowsOf('reset_by_user')).toEqual(categories.expected)
      }
    })

    it.each([0, 1])('writes everything again after a kill and a reset, with %i regular commits', async (commits) => {
      const table = `killed_after_${commits}`
      const categories = await create(table)
      for (const id of [1, 2]) categories.insert(id, null)
      let requests = commits
      // Simulate a kill by leaving this task running. A clean stop would save its progress.
      await using killed = await runSink(sinkWith({ requestCommit: () => void requests++ }), config())
      await killed.put(inTopic(categories.records))
      for (; requests > 0; requests--) await killed.flush()
      await database.query(`DELETE FROM ${table}`)
      await using run = await runSink(jdbcSink, config())
      await run.put(inTopic(categories.records))
      expect(await rowsOf(table)).toEqual(categories.expected)
    })

    it('inserts a record once that comes again after a crash', async () => {
      const categories = await create('inserted_once')
      for (const id of [1, 2]) categories.insert(id, null)
      for (const count of [1, 2]) {
        await using run = await runSink(jdbcSink, config({ 'insert.mode': 'insert' }))
        await run.put(inTopic(categories.records.slice(0, count)))
        expect(run.rejected).toEqual([])
      }
      expect(await rowsOf('inserted_once')).toEqual(categories.expected)
    })

    it('commits no offset within a key change', async () => {
      const categories = await create('half_moved')
      categories.insert(1, null)
      categories.move(1, 2)
      await using run = await runSink(jdbcSink, config())
      await run.put(categories.records.slice(0, 3))
      expect(await run.flush()).toMatchObject([{ offset: 1 }])
      await run.put(categories.records.slice(3))
      expect(await run.flush()).toMatchObject([{ offset: 4 }])
      expect(await rowsOf('half_moved')).toEqual(categories.expected)
    })

    it('keeps a row when the source breaks its key change off, and resumes at an earlier one', async () => {
      const categories = await create('broken_off')
      for (const id of [1, 2]) categories.insert(id, null)
      categories.move(1, 3)
      categories.move(2, 4)
      await using run = await runSink(jdbcSink, config())
      for (const record of [...categories.records.slice(0, -1), ...categories.records.slice(2)]) await run.put([record])
      expect(run.rejected).toEqual([])
      expect(await rowsOf('broken_off')).toEqual(categories.expected)
    })

    it.each([
      ['deletion_first', [0, 1, 2]],
      ['creation_first', [2, 0, 1]],
    ])('moves a row whose keys are in two partitions of a batch: %s', async (table, order) => {
      const categories = await create(table)
      categories.insert(1, null)
      await using run = await runSink(jdbcSink, config(), { topics: { [table]: { id: 'a', partitions: 2 } } })
      await run.put(categories.records.splice(0))
      categories.move(1, 2)
      await run.put(order.map((at) => ({ ...(categories.records[at] as RecordToPut), partition: at === 2 ? 1 : 0 })))
      expect(await rowsOf(table)).toEqual(categories.expected)
    })

    it('refuses what several partitions cannot determine: the position of a truncation, and the value of a moved row', async () => {
      const categories = await create('spread')
      for (const id of [1, 2]) categories.insert(id, null)
      categories.move(2, 3)
      categories.truncate()
      await using run = await runSink(jdbcSink, config(), { topics: { spread: { id: 'a', partitions: 2 } } })
      for (const [at, record] of categories.records.entries())
        await run.put([{ ...record, partition: at === 4 ? 1 : 0 }])
      expect(run.rejected.map(({ error }) => error.message)).toEqual([
        expect.stringContaining('neither the record nor the table has its value of body'),
        expect.stringContaining('the topic spread has 2 partitions'),
      ])
      expect(await rowsOf('spread')).toMatchObject([{ id: '1' }])
    })

    it('commits nothing when another task has got its partitions meanwhile', async () => {
      await database.query('CREATE TABLE taken_over (id INTEGER PRIMARY KEY, name VARCHAR(20))')
      await using run = await runSink(sinkWith({ certainty: () => Promise.reject(new Error('excluded')) }), config())
      const value = { schema: struct({ name: TEXT }), value: { name: 'old' } }
      await expect(run.put([keyed('taken_over', 1, value)])).rejects.toThrow('excluded')
      expect(await rowsOf('taken_over')).toEqual([])
    })
  })
}
