import { type RecordToPut, runSink, type Schema, STRING } from '@millrace/connect'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { jdbcSink } from '../../src/index.ts'
import { change, envelope, INT32, struct, type TestDatabase } from './place.ts'

type Row = Readonly<Record<string, string | number>>

const WRITER = { key: '__connect.writer', schema: STRING, value: 'connect/shop' }

function schemaOf(row: Row, name: string): Schema {
  const fields = Object.entries(row).map(([field, value]) => [field, typeof value === 'number' ? INT32 : STRING])
  return struct(Object.fromEntries(fields), name)
}

/** Builds the records that a connector which repairs its topics writes for a table. */
function eventsOf(topic: string) {
  const record = (key: Row, value: RecordToPut['value']): RecordToPut => ({
    topic,
    key: Object.keys(key).length === 0 ? { schema: null, value: null } : { schema: schemaOf(key, 'Key'), value: key },
    value,
    headers: [WRITER],
    timestamp: 1,
  })
  const eventOf =
    (op: string) =>
    (key: Row, others: Row = {}) => {
      const after = { ...key, ...others }
      return record(key, change(envelope(schemaOf(after, 'Value')), op, { after }))
    }
  return {
    write: eventOf('c'),
    read: eventOf('r'),
    remove: (key: Row): RecordToPut => record(key, { schema: null, value: null }),
  }
}

/** Tests the sink with source tables that get another key. */
export function describeKeys(open: () => Promise<TestDatabase>): void {
  let database: TestDatabase
  beforeAll(async () => {
    database = await open()
  })
  afterAll(async () => {
    await database?.[Symbol.asyncDispose]()
  })

  async function put(records: readonly RecordToPut[], { partitions = 1, settings = {} } = {}) {
    const config = { 'connection.url': database.url, 'auto.create': 'true', 'auto.evolve': 'true', ...settings }
    await using run = await runSink(jdbcSink, config, {
      topics: { [records[0]?.topic ?? '']: { id: 'a', partitions } },
    })
    await run.put(records)
    expect(run.rejected).toEqual([])
  }
  const select = async (columns: string, table: string): Promise<readonly string[]> =>
    (await database.query(`SELECT ${columns} FROM ${table}`)).map((row) => Object.values(row).join()).toSorted()

  describe.each(['1', '3', '100'])('the copy of a table, in batches of %s', (size) => {
    /** Stores the records, and then again as after crashes. Resolves with each distinct result. */
    async function copies(records: readonly RecordToPut[], columns: string): Promise<readonly string[]> {
      const all = records.map((record, offset) => ({ ...record, offset }))
      const results = new Set<string>()
      for (const from of [0, 1, 4]) {
        await put(all.slice(from), { settings: { 'batch.size': size } })
        results.add((await select(columns, all[0]?.topic ?? '')).join('; '))
      }
      return [...results]
    }

    it('follows a key that gets another column', async () => {
      const { write, remove } = eventsOf(`wider_${size}`)
      const records = [
        ...[1, 2, 3].map((id) => write({ id }, { name: 'old' })),
        write({ shop: 'a', id: 1 }, { name: 'new' }),
        write({ shop: 'b', id: 1 }, { name: 'other' }),
        remove({ shop: 'a', id: 3 }),
        ...[1, 2, 3].map((id) => remove({ id })),
        write({ shop: 'a', id: 1 }, { name: 'new' }),
        write({ shop: 'a', id: 2 }, { name: 'old' }),
        write({ shop: 'b', id: 1 }, { name: 'other' }),
        write({ shop: 'b', id: 1 }, { name: 'last' }),
      ]
      expect(await copies(records, 'shop, id, name')).toEqual(['a,1,new; a,2,old; b,1,last'])
    })

    it('keeps the rows that a snapshot has written before the former keys are deleted', async () => {
      const { write, remove } = eventsOf(`snapshot_${size}`)
      const records = [
        ...[1, 2, 3].map((id) => write({ id }, { email: `${id}@`, name: 'old' })),
        ...[1, 2].map((id) => write({ email: `${id}@` }, { id, name: 'new' })),
        ...[1, 2, 3].map((id) => remove({ id })),
        write({ email: '4@' }, { id: 4, name: 'new' }),
        remove({ email: '1@' }),
        write({ id: 2 }, { email: '2@', name: 'back' }),
        ...['2@', '4@'].map((email) => remove({ email })),
      ]
      expect(await copies(records, 'id, name')).toEqual(['2,back'])
    })

    it('follows key columns that are renamed twice', async () => {
      const { write, remove } = eventsOf(`renamed_${size}`)
      const records = [
        ...[1, 2, 3, 4].map((id) => write({ shop: 'a', id }, { name: 'old' })),
        remove({ shop: 'a', code: 1 }),
        write({ shop: 'a', code: 2 }, { name: 'new' }),
        write({ site: 'a', place: 3 }, { name: 'last' }),
        remove({ shop: 'a', id: 1 }),
      ]
      expect(await copies(records, 'site, place, name')).toEqual(['a,2,new; a,3,last; a,4,old'])
    })

    it('keeps the rows that were written under a renamed key before the former keys are deleted', async () => {
      const { write, remove } = eventsOf(`renamed_early_${size}`)
      const records = [
        ...[1, 2, 3].map((id) => write({ id }, { name: 'old' })),
        ...[1, 2].map((code) => write({ code }, { name: 'new' })),
        ...[1, 2, 3].map((id) => remove({ id })),
      ]
      expect(await copies(records, 'code, name')).toEqual(['1,new; 2,new'])
    })

    it('has one row for a new key that several former rows had', async () => {
      const { write, read, remove } = eventsOf(`merged_${size}`)
      const records = [
        ...[1, 2].map((id) => write({ id }, { email: 'a@' })),
        read({ email: 'a@' }, { id: 1 }),
        ...[1, 2].map((id) => remove({ id })),
      ]
      expect(await copies(records, 'id, email')).toEqual(['1,a@'])
    })

    it('follows a key that is replaced by a column of another type, which is then renamed', async () => {
      const { write, remove } = eventsOf(`replaced_${size}`)
      const records = [
        ...[1, 2].map((id) => write({ id }, { name: `row ${id}` })),
        write({ code: 'c' }, { name: 'row 3' }),
        ...[1, 2].map((id) => remove({ id })),
        ...['a', 'b', 'c'].map((code, at) => write({ code }, { name: `row ${at + 1}` })),
        write({ sku: 'a' }, { name: 'last' }),
      ]
      expect(await copies(records, 'sku, name')).toEqual(['a,last; b,row 2; c,row 3'])
    })

    it('follows a table that gets its first key', async () => {
      const { write, remove } = eventsOf(`first_${size}`)
      const rows = [1, 2, 3].map((id) => write({}, { id, name: 'old' }))
      expect(await copies([...rows, write({ id: 1 }, { name: 'new' }), remove({ id: 2 })], 'id, name')).toEqual([
        '1,new; 3,old',
      ])
    })
  })

  describe('the key of a table stays as it is', () => {
    it('if the topic has several partitions, whose records have no order', async () => {
      const { write } = eventsOf('unordered')
      await put([write({ id: 1 })], { partitions: 2 })
      await expect(put([write({ code: 1 })], { partitions: 2 })).rejects.toThrow(/has the key code, .* 2 partitions/)
      expect(await database.query('SELECT * FROM unordered')).toEqual([{ id: '1' }])
    })

    it('if the new key does not tell rows apart that no event can delete', async () => {
      const { write } = eventsOf('unnumbered')
      await put([write({}, { name: 'a' })])
      await expect(put([{ ...write({ id: 1 }, { name: 'a' }), offset: 1 }])).rejects.toThrow(/null or repeated values/)
    })

    it('if the source does not repair its topics', async () => {
      const { write } = eventsOf('unrepaired')
      await put([write({ id: 1 })])
      await expect(put([{ ...write({ id: 1, shop: 'a' }), headers: [] }])).rejects.toThrow(/unique/i)
      await expect(database.query('INSERT INTO unrepaired (id) VALUES (1)')).rejects.toThrow(/unique|duplicate/i)
    })

    it('if an earlier task has written another topic to the table', async () => {
      const settings = { 'table.name.format': 'shared_key' }
      await put([eventsOf('key_east').write({ id: 1 })], { settings })
      await expect(put([eventsOf('key_west').write({ code: 'a' })], { settings })).rejects.toThrow(/rows of key_east/)
    })

    it('if the database generates it', async () => {
      await database.query('CREATE TABLE own_key (id INTEGER DEFAULT 1 PRIMARY KEY)')
      await expect(put([eventsOf('own_key').write({ code: 1 })])).rejects.toThrow(/unique/i)
      expect(await select('id', 'own_key')).toEqual([])
    })

    it('if a foreign key refers to it', async () => {
      const { write } = eventsOf('referred')
      await put([write({ id: 1 })])
      await database.query('CREATE TABLE refers (id INTEGER, FOREIGN KEY (id) REFERENCES referred (id))')
      await expect(put([write({ id: 1, shop: 'a' })])).rejects.toThrow(/foreign key of refers/)
    })
  })
}
