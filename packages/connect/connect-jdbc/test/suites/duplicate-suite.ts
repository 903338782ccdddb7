import { type RecordToPut, runSink } from '@millrace/connect'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { jdbcSink } from '../../src/index.ts'
import { Categories, categoriesSql } from './categories.ts'
import { type TestDatabase, sinkWith } from './place.ts'

/** Gives the records consecutive offsets starting at `first`, and the same timestamp. */
function from(first: number, records: readonly RecordToPut[]): readonly RecordToPut[] {
  return records.map((record, at) => ({ ...record, offset: first + at, timestamp: 1_000 }))
}

/** Overrides fields in a change event's `source` block, such as its time or position. */
function withSource(record: RecordToPut | undefined, fields: object): RecordToPut {
  const { value } = record as RecordToPut
  const event = value.value as { readonly source: object }
  return {
    ...(record as RecordToPut),
    value: { ...value, value: { ...event, source: { ...event.source, ...fields } } },
  }
}

function sentBack(record: RecordToPut): RecordToPut {
  return { ...record, headers: [...(record.headers ?? []), { key: 'millrace-sent-back', schema: null, value: 1 }] }
}

/** Tests how the sink distinguishes redelivered records from new ones. */
export function describeDuplicates(open: () => Promise<TestDatabase>): void {
  let database: TestDatabase
  beforeAll(async () => {
    database = await open()
  })
  afterAll(async () => {
    await database?.[Symbol.asyncDispose]()
  })

  const config = (mode = 'upsert') => ({
    'connection.url': database.url,
    'insert.mode': mode,
    'pk.mode': 'record_key',
    'delete.enabled': 'true',
  })
  const create = async (table: string, ids: readonly number[]): Promise<Categories> => {
    // Drop the constraints, which would hide a duplicate by rejecting it.
    await database.query(categoriesSql(table).replaceAll(/ NOT NULL( UNIQUE)?/g, ''))
    const categories = new Categories(table)
    for (const id of ids) categories.insert(id, null)
    return categories
  }
  const rowsOf = (table: string) => database.query(`SELECT * FROM ${table} ORDER BY id`)

  describe('the progress of the sink', () => {
    it('includes a transaction that the former task commits late', async () => {
      const categories = await create('late_commit', [1, 2])
      const [checked, resumed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
      let certainty = async (): Promise<void> => undefined
      await using former = await runSink(sinkWith({ certainty: () => certainty() }), config())
      await former.put(from(0, categories.records.splice(0)))
      categories.delete(1)
      categories.insert(1, null)
      categories.update(2, { parent: 1 })
      certainty = () => (checked.resolve(), resumed.promise)
      const late = former.put(from(2, categories.records))
      await checked.promise
      await using next = await runSink(jdbcSink, config())
      const again = next.put(from(2, categories.records))
      const locks = database.url.startsWith('jdbc:postgresql')
        ? 'SELECT 1 FROM pg_locks WHERE NOT granted'
        : "SELECT 1 FROM information_schema.processlist WHERE info LIKE 'INSERT%millrace_sink_progress%'"
      const waits = async () =>
        database.url.startsWith('jdbc:sqlite') ? next.reports.statuses : await database.query(locks)
      await expect.poll(waits).not.toEqual([])
      resumed.resolve()
      await Promise.all([late, again])
      expect(await rowsOf('late_commit')).toEqual(categories.expected)
    })

    it('goes back with a partition that is truncated, whatever timestamps the new records have', async () => {
      const categories = await create('cut_off', [1, 2, 3, 4, 5])
      await using run = await runSink(jdbcSink, config())
      await run.put(from(0, categories.records.slice(0, 3)))
      await run.put(from(1, categories.records.slice(3)))
      expect(await rowsOf('cut_off')).toEqual(categories.expected)
    })

    it('does not take new records for those that had their offsets before a restore', async () => {
      const { records, expected } = await create('restored', [1, 2, 3, 4, 5])
      const topic = records[0]?.topic ?? ''
      await using before = await runSink(jdbcSink, config(), { topics: { [topic]: { id: 'a', partitions: 1 } } })
      await before.put(from(0, records.slice(0, 3)))
      await using after = await runSink(jdbcSink, config(), {
        topics: { [topic]: { id: 'a', partitions: 1, restores: 1 } },
      })
      await after.put(from(1, records.slice(3)))
      expect(await rowsOf('restored')).toEqual(expected)
    })

    it.each([
      ['migrated', 3],
      ['failed_over', 2],
    ])('is valid for the records that the topic %s shares with its origin', async (table, endOffset) => {
      const { records, expected } = await create(table, [1, 2, 3, 4, 5])
      // Remove the log positions, so that the sink can detect duplicates only by their offsets.
      const all = records.map((record) => withSource(record, { connector: 'other' }))
      await using before = await runSink(jdbcSink, config('insert'))
      await before.put(from(0, all.slice(0, 3)))
      const topic = all[0]?.topic ?? ''
      await using after = await runSink(jdbcSink, config('insert'), {
        topics: { [topic]: { id: 'copy', partitions: 1 } },
        origin: () => ({ id: `id-of-${topic}`, endOffset }),
      })
      await after.put(from(1, [...all.slice(1, endOffset), ...all.slice(3)]))
      expect(after.rejected).toEqual([])
      expect(await rowsOf(table)).toEqual(expected)
    })

    it('forgets a time of the future, so that a restored source can use its positions again', async () => {
      const { records, expected } = await create('clock_ahead', [1, 2, 3])
      await using run = await runSink(jdbcSink, config())
      await run.put([
        withSource(records[0], { pos: 10, ts_ms: Date.now() + 3_600_000 }),
        withSource(records[1], { pos: 20, ts_ms: 2_000 }),
        withSource(records[2], { pos: 5, ts_ms: 3_000 }),
      ])
      expect(await rowsOf('clock_ahead')).toEqual(expected)
    })

    it.each([0, 450])('includes no change that later ones have overtaken, after %i others', async (count) => {
      const { records, expected } = await create(
        `overtaken_${count}`,
        Array.from({ length: count + 20 }, (_, id) => id),
      )
      await using before = await runSink(jdbcSink, config())
      await before.put(from(0, records.toSpliced(count, 1)))
      await using after = await runSink(jdbcSink, config())
      await after.put(from(records.length, records))
      expect(await rowsOf(`overtaken_${count}`)).toEqual(expected)
      expect(after.reports.gauges.get('duplicate_records') ?? 0).toBe(count)
    })

    it.each(['sink', 'converter'])('includes no dead letter that the %s has rejected', async (stage) => {
      const table = `sent_back_${stage}`
      const { records, expected } = await create(table, [1, 2, 3, 4])
      const letter = records[1] as RecordToPut
      await database.query(`INSERT INTO ${table} (id) VALUES (2)`)
      const own = { ...config('insert'), 'errors.deadletterqueue.topic.name': 'dead' }
      await using before = await runSink(jdbcSink, own)
      await before.put(from(0, records).filter((_, at) => stage === 'sink' || at !== 1))
      await before.put(from(4, [sentBack(letter)]))
      expect(before.rejected.map(({ record }) => record.offset)).toEqual(stage === 'sink' ? [1, 4] : [4])
      await database.query(`DELETE FROM ${table} WHERE id = 2`)
      // Deliver the dead letter and an already applied change to two tasks in turn. For the first task, only the
      // already applied change is a duplicate. For the second task, both records are.
      for (const duplicates of [1, 2]) {
        await using run = await runSink(jdbcSink, own)
        await run.put(from(5, [sentBack(letter), records[2] as RecordToPut]))
        expect(await rowsOf(table)).toEqual(expected)
        expect(run.rejected).toEqual([])
        expect(run.reports.gauges.get('duplicate_records')).toBe(duplicates)
      }
    })

    it('includes neither half of a rejected key change, which moves the row when it is sent back', async () => {
      await database.query(categoriesSql('sent_back_move'))
      await database.query("INSERT INTO sent_back_move VALUES (9, NULL, 'taken', 'body')")
      const categories = new Categories('sent_back_move')
      categories.insert(1, null)
      categories.rows.set(1, { id: 1, parent: null, name: 'taken', body: 'body 0' })
      categories.move(1, 2)
      categories.insert(3, null)
      await using run = await runSink(jdbcSink, { ...config(), 'errors.deadletterqueue.topic.name': 'dead' })
      await run.put(from(0, categories.records))
      await database.query('DELETE FROM sent_back_move WHERE id = 9')
      const letters = run.rejected.map(({ record }) => sentBack(record))
      for (const letter of from(5, letters)) await run.put([letter])
      expect(await rowsOf('sent_back_move')).toEqual(categories.expected)
      expect(run.rejected.map(({ record }) => record.offset)).toEqual([1, 3])
    })

    it('includes the dead letters of other consumers, if the sink has no dead letter queue', async () => {
      const categories = await create('foreign_letter', [1])
      categories.update(1, { name: 'newer' })
      await using run = await runSink(jdbcSink, config())
      await run.put([...categories.records, sentBack(categories.records[0] as RecordToPut)])
      expect(await rowsOf('foreign_letter')).toEqual(categories.expected)
    })

    it('continues from a row that an earlier release wrote', async () => {
      const { records, expected } = await create('released', [1, 2, 3, 4])
      await using before = await runSink(jdbcSink, config('insert'))
      await before.put(from(0, records.slice(0, 3)))
      const applied = `{"next":3,"timestamp":1000,"position":{"origin":"undefined,undefined,undefined,undefined,undefined,binlog,","transaction":"000001,undefined","outer":["18446744073709551619"],"inner":"3","ms":1000},"skipsTombstone":false,"topicId":"id-of-released"}`
      await database.query(`UPDATE millrace_sink_progress SET applied = '${applied}' WHERE topic = 'released'`)
      await using after = await runSink(jdbcSink, config('insert'))
      await after.put(from(0, [...records.slice(0, 3), ...records, ...records]))
      expect(after.rejected).toEqual([])
      expect(after.reports.gauges.get('duplicate_records')).toBe(10)
      expect(await rowsOf('released')).toEqual(expected)
    })

    it('inserts the rows of the last change once when the source repeats it', async () => {
      const { records, expected } = await create('last_again', [1, 2, 3, 4])
      const all = records.map((record, at) => withSource(record, { pos: Math.min(at, 1) }))
      await using run = await runSink(jdbcSink, config('insert'))
      await run.put(all.slice(0, 3))
      await run.put(all)
      expect(run.rejected).toEqual([])
      expect(await rowsOf('last_again')).toEqual(expected)
    })

    it('rejects an invalid key among the inserts of one statement', async () => {
      const { records } = await create('invalid_key', [1, 2, 3])
      const all = records.map((record) => withSource(record, { pos: 1 }))
      await using run = await runSink(jdbcSink, config('insert'))
      await run.put(all.with(1, { ...(all[1] as RecordToPut), key: { schema: null, value: { id: 'two' } } }))
      expect(run.rejected.map(({ record }) => record.offset)).toEqual([1])
      expect(await rowsOf('invalid_key')).toMatchObject([{ id: '1' }, { id: '3' }])
    })

    it('skips all tombstones of a repeated delete', async () => {
      const categories = await create('two_tombstones', [1])
      categories.delete(1)
      categories.insert(1, null)
      categories.insert(2, null)
      const headers = [{ key: '__connect.writer', schema: null, value: 'connect/shop' }]
      const records = categories.records
        .flatMap((record) => (record.value.value === null ? [record, record] : [record]))
        .map((record) => ({ ...record, headers }))
      await using run = await runSink(jdbcSink, config('insert'))
      await run.put(from(0, [...records, ...records]))
      expect(await rowsOf('two_tombstones')).toEqual(categories.expected)
    })

    it('skips a tombstone that follows a repeated key change', async () => {
      const categories = await create('late_tombstone', [1])
      categories.move(1, 2)
      const { records } = categories
      records.push({ ...(records[2] as RecordToPut), headers: [] })
      categories.insert(1, null)
      categories.insert(3, null)
      await using run = await runSink(jdbcSink, config())
      await run.put(from(0, [...records, ...records]))
      expect(await rowsOf('late_tombstone')).toEqual(categories.expected)
    })

    it.each(['creation', 'deletion'])('completes a key change whose %s was stored before a crash', async (half) => {
      const table = `only_${half}`
      const categories = await create(table, [1])
      categories.move(1, 2)
      categories.insert(1, null)
      const [first, deletion, tombstone, moved, reused] = from(0, categories.records) as RecordToPut[]
      const event = { ...(moved?.value.value as object), after: categories.rows.get(2) }
      const creation = { ...moved, partition: 1, value: { ...moved?.value, value: event } }
      const others = half === 'creation' ? [deletion, tombstone] : [deletion, tombstone, reused]
      if (half === 'creation') categories.rows.delete(1)
      for (const records of [
        [first, ...(half === 'creation' ? [creation] : others)],
        half === 'creation' ? [...others, creation] : [creation, ...others],
      ]) {
        await using run = await runSink(jdbcSink, config(), { topics: { [table]: { id: 'a', partitions: 2 } } })
        await run.put(records as RecordToPut[])
      }
      expect(await rowsOf(table)).toEqual(categories.expected)
    })
  })
}
