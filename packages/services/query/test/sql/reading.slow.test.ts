import type { ConsumedRecord } from '@millrace/client'
import { schemaRegistry } from '@millrace/registry'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { estimateQuery, type QueryOptions, type QueryResult, RecordDecoder, runQuery } from '../../src/index.ts'

let cluster: TestCluster

beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 1, registry: true, topics: { avro: {}, money: {}, busy: {}, long: {} } })
})
afterAll(() => cluster.close())

function query(sql: string, options: Partial<QueryOptions> = {}): Promise<QueryResult> {
  return runQuery(cluster.client, sql, { decode: new RecordDecoder(), ...options })
}

describe('what a query reads', () => {
  it('is little if it asks for the last minute of a long topic', async () => {
    const producer = cluster.client.producer()
    const value = 'x'.repeat(1_000)
    const hourAgo = Date.now() - 3_600_000
    for (let batch = 0; batch < 200; batch++)
      await producer.sendAll(Array.from({ length: 20 }, () => ({ topic: 'long', value, timestamp: hourAgo })))
    await producer.sendAll([1, 2, 3].map((at) => ({ topic: 'long', value: String(at) })))
    const [estimate] = await estimateQuery(cluster.client, 'select value from long', { sinceMs: 60_000 })
    expect(estimate).toMatchObject({ topic: 'long', records: 3, ofRecords: 4_003 })
    expect(estimate?.ofBytes).toBeGreaterThan(0)
    expect(await estimateQuery(cluster.client, 'select 1 from long', { bytesOf: () => 4_003 })).toMatchObject([
      { records: 4_003, bytes: 4_003 },
    ])
    const before = cluster.client.metrics().bytesRead
    const { rows, seen } = await query('select value from long', { sinceMs: 60_000 })
    expect(rows).toEqual([['1'], ['2'], ['3']])
    expect(seen).toMatchObject([{ records: 3, ofRecords: 4_003 }])
    expect(cluster.client.metrics().bytesRead - before).toBeLessThan(0.02 * 4_000_000)
  })

  it('are estimated for the partitions that it names', async () => {
    await cluster.client.admin.createTopic({ name: 'wide', partitions: 4 })
    await using producer = cluster.client.producer()
    await producer.sendAll([0, 1, 2, 3].map((partition) => ({ topic: 'wide', partition, value: 'tea' })))
    const sql = 'select 1 from wide where partition = 2'
    expect(await estimateQuery(cluster.client, sql, { bytesOf: () => 400 })).toMatchObject([{ records: 1, bytes: 100 }])
  })

  it('are the records that were there at its start', async () => {
    const producer = cluster.client.producer()
    await producer.send({ topic: 'busy', value: 'early' })
    class Writing extends RecordDecoder {
      override async prepare(): Promise<void> {
        await producer.send({ topic: 'busy', value: 'late' })
      }
    }
    expect((await query('select value from busy', { decode: new Writing() })).rows).toEqual([['early']])
  })

  it('are the last ones, also if they are too large to be kept until these are known', async () => {
    await cluster.client.admin.createTopic({ name: 'large', partitions: 2 })
    const producer = cluster.client.producer()
    const padding = 'x'.repeat(900_000)
    for (let id = 0; id < 26; id++)
      await producer.send({
        topic: 'large',
        partition: id % 2,
        value: JSON.stringify({ id, padding }),
        timestamp: 1e12 + id,
      })
    const sql = "select count(*), min(value->>'id'), max(value->>'id') from large"
    const last = await query(sql, { maxRecords: 24 })
    expect(last.rows).toEqual([[24, 2, 25]])
    expect(last.seen).toMatchObject([{ records: 24, isCut: true }])
    expect((await query(sql, { maxRecords: 24, from: 'earliest' })).rows).toEqual([[24, 0, 23]])
    await expect(query(sql, { maxRecords: 24, maxBytes: 10e6 })).rejects.toThrow('more than 10 MB of topic large')
  })

  it('is decoded in pieces of few bytes, and a row larger than the result is left out', async () => {
    await cluster.client.admin.createTopic({ name: 'scans' })
    const value = 'x'.repeat(500_000)
    await using producer = cluster.client.producer({ compression: 'gzip' })
    for (let at = 0; at < 24; at++) await producer.send({ topic: 'scans', value })
    const pieces: number[] = []
    class Measuring extends RecordDecoder {
      override prepare(records: readonly ConsumedRecord[]): undefined {
        pieces.push(records.length)
      }
    }
    const sql = "select 'small' union all select group_concat(value) from scans"
    const result = await runQuery(cluster.client, sql, { decode: new Measuring(), maxResultBytes: 5e6 })
    expect(pieces).toEqual([9, 9, 6])
    expect(result).toMatchObject({ rows: [['small']], isCut: true, notes: [{ kind: 'row-limit' }] })
  })

  it('are committed records only', async () => {
    const producer = cluster.client.producer({ transactionalId: 'money' })
    const send = (value: string, fails: boolean) =>
      producer.transaction(async (transaction) => {
        await transaction.sendAll([1, 2, 3].map(() => ({ topic: 'money', value })))
        if (fails) throw new Error('no')
      })
    await send('aborted', true).catch(() => {})
    await send('committed', false)
    expect((await query('select value, count(*) from money')).rows).toEqual([['committed', 3]])
  })

  it('spans versions of a schema, tombstones, transactions and added partitions', async () => {
    const [topic, { client }] = ['stock', cluster]
    const registry = schemaRegistry({ url: cluster.registry })
    const item = (...fields: object[]) =>
      registry.avro<object>({ schema: JSON.stringify({ type: 'record', name: 'Item', fields }) })
    await client.admin.createTopic({ name: topic, partitions: 1 })
    await using old = client.producer({ value: item({ name: 'n', type: 'int' }) })
    await old.sendAll(['a', 'b', 'c'].map((key) => ({ topic, key, value: { n: 1 }, timestamp: Date.now() - 60_000 })))
    await client.admin.createPartitions(topic, 2)
    const tags = { name: 'tags', type: ['null', { type: 'array', items: 'string' }], default: null }
    await using producer = client.producer({ transactionalId: topic, value: item({ name: 'n', type: 'double' }, tags) })
    const changes = Object.entries({ a: { n: 2.25, tags: ['x', 'y'] }, b: null, d: { n: 4 } })
    await producer.transaction((transaction) =>
      transaction.sendAll(changes.map(([key, value]) => ({ topic, partition: 1, key, value }))),
    )
    const aborted = producer.transaction(async (transaction) => {
      await transaction.sendAll([{ topic, partition: 1, key: 'c', value: null }])
      throw new Error('cancelled')
    })
    await expect(aborted).rejects.toThrow('cancelled')
    const sql = `
      select key, round(value->>'n', 1), (select count(*) from json_each(value->'tags'))
      from (select *, row_number() over (partition by key order by time desc) as age from stock)
      where age = 1 and value is not null order by key`
    const { rows } = await query(sql, { decode: new RecordDecoder({ registry }) })
    expect(rows.map(String)).toEqual(['a,2.3,2', 'c,1,0', 'd,4,0'])
  })

  it('can be Avro, JSON, text and a damaged record in one topic', async () => {
    const registry = schemaRegistry({ url: cluster.registry })
    const schema = { type: 'record', name: 'Order', fields: [{ name: 'id', type: 'long' }] } as const
    await using avro = cluster.client.producer({ value: registry.avro({ schema }) })
    await avro.send({ topic: 'avro', value: { id: 1 } })
    await cluster.client
      .producer()
      .sendAll(['{"id":2}', 'tea', Buffer.from([0, 0, 0, 0, 1, 0xff])].map((value) => ({ topic: 'avro', value })))
    const sql = "select offset, value->>'id', error from avro order by offset"
    const { rows, seen } = await query(sql, { decode: new RecordDecoder({ registry }) })
    expect(rows).toEqual([
      [0, 1, null],
      [1, 2, null],
      [2, null, null],
      [3, null, expect.stringMatching(/^value: .*Avro schema/) as string],
    ])
    expect(seen).toMatchObject([
      { undecoded: 1, firstError: expect.stringMatching(/^partition 0 offset 3: /) as string },
    ])
  })
})
