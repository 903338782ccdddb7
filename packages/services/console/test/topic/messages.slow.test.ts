import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { PageView } from '../../src/pages/page.ts'
import { messagesPage } from '../../src/pages/topic/messages/messages-page.ts'
import { Visitor } from '../../src/visitors/visitor.ts'
import { requestFor, textOf } from '../pages.ts'
import { partition, snapshot, topic } from '../snapshot.ts'

const MARKUP = '<img src=x onerror=alert(1)>'
const DAY_MS = Date.UTC(2026, 11, 22)
const NOW_MS = DAY_MS + 86_400_000 + 3_600_000

let cluster: TestCluster

beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 1 })
  const { admin } = cluster.client
  await admin.createTopics([{ name: 'orders', partitions: 3 }, { name: 'strange' }, { name: 'empty' }])
  const producer = cluster.client.producer()
  await producer.sendAll(
    Array.from({ length: 90 }, (_, at) => ({
      topic: 'orders',
      partition: at % 3,
      key: `k${at}`,
      value: JSON.stringify({ order: at, total: at / 2 }),
      timestamp: DAY_MS + at * 1_000,
    })),
  )
  await producer.sendAll([
    { topic: 'strange', key: 'gone', value: null, timestamp: DAY_MS },
    { topic: 'strange', key: MARKUP, value: MARKUP, timestamp: DAY_MS, headers: { [MARKUP]: MARKUP } },
    { topic: 'strange', key: 'a', value: Uint8Array.of(0, 0, 0, 3, 44, 7), timestamp: DAY_MS },
    {
      topic: 'strange',
      key: 'b',
      value: JSON.stringify({ id: 1, parts: Array.from({ length: 300 }, (_, at) => at) }).replace(
        '1',
        '9007199254740993',
      ),
      headers: [
        { key: 'trace', value: 'one' },
        { key: 'trace', value: 'two' },
      ],
      timestamp: DAY_MS,
    },
  ])
})
afterAll(() => cluster.close())

async function open(name: string, query: Readonly<Record<string, string>> = {}): Promise<PageView> {
  const { client } = cluster
  const seen = snapshot({ topics: [topic(name, { partitions: [partition(0, { bytes: null })] })] })
  const visitor = new Visitor({ name: null, client, mayChange: true })
  return messagesPage.show(requestFor(seen, { params: { topic: name }, query, visitor, nowMs: NOW_MS }))
}

/** Returns the numbers of the orders that the page lists. */
async function ordersOf(query: Readonly<Record<string, string>>): Promise<readonly number[]> {
  const { data } = await open('orders', query)
  const { records } = data as { readonly records: readonly { readonly key: { readonly text: string } }[] }
  return records.map(({ key }) => Number(key.text.slice(1)))
}

describe('the messages of a topic', () => {
  it('begin with the newest of all partitions, below the day on which they were written', async () => {
    expect((await ordersOf({})).slice(0, 3)).toEqual([89, 88, 87])
    expect(await ordersOf({})).toHaveLength(50)
    expect(textOf(await open('orders'))).toMatch(
      /Tuesday, 22 December 2026 00:01:29\.000 2 29 k89 order 89 total 44\.5 00:01:28\.000/,
    )
  })

  it('can begin with the oldest, at a time, or in one partition, and get more at the end', async () => {
    expect((await ordersOf({ at: 'oldest' })).slice(0, 3)).toEqual([0, 1, 2])
    expect((await ordersOf({ at: '2026-12-22 00:01' })).slice(0, 3)).toEqual([60, 61, 62])
    expect((await ordersOf({ partition: '1' })).slice(0, 3)).toEqual([88, 85, 82])
    expect(await ordersOf({ rows: '100' })).toHaveLength(90)
  })

  it('do not shift while the user browses them', async () => {
    const link = /href="([^"]*open=0%3A28[^"]*)"/.exec((await open('orders')).main.text)?.[1]?.replaceAll('&amp;', '&')
    const query = Object.fromEntries(new URL(link ?? '', 'http://console').searchParams)
    expect(query['until']).toBe('2026-12-22T00:01:29.000Z')
    const before = await ordersOf(query)
    await cluster.client.producer().send({ topic: 'orders', key: 'k90', value: 'new', timestamp: DAY_MS + 90_000 })
    expect(await ordersOf(query)).toEqual(before)
    expect((await ordersOf({}))[0]).toBe(90)
  })

  it('appear as they are written in a live list, also after the topic was created again', async () => {
    const { client } = cluster
    const live = async (): Promise<string> => textOf(await open('live', { at: 'live' }))
    await client.admin.createTopic({ name: 'live' })
    expect(await live()).toContain('Topic live has no records now.')
    await client.producer().send({ topic: 'live', value: 'first' })
    expect(await live()).toContain('first')
    await client.producer().send({ topic: 'live', value: 'second' })
    expect(await live()).toMatch(/second .* first/)
    await client.admin.deleteTopic('live')
    await client.admin.createTopic({ name: 'live' })
    await client.producer().send({ topic: 'live', value: 'another' })
    const page = await live()
    expect(page).toContain('another')
    expect(page).not.toContain('first')
  })

  it('leave a live list when they are deleted', async () => {
    const { client } = cluster
    const live = async (): Promise<string> => textOf(await open('purged', { at: 'live' }))
    await client.admin.createTopic({ name: 'purged' })
    await cluster.send('purged', [{ value: 'mistake' }, { value: 'correction' }])
    expect(await live()).toContain('mistake')
    await client.admin.deleteRecords('purged', 0, 1)
    const page = await live()
    expect(page).toContain('correction')
    expect(page).not.toContain('mistake')
  })

  it('explain tombstones, and show decoding errors in their rows', async () => {
    const page = textOf(await open('strange'))
    expect(page).toContain('null (tombstone)')
    expect(page).toContain('Not decoded: it was written with schema 812, and no schema registry is configured. 6 B')
  })

  it('of eight arbitrary bytes are shown without an error of JavaScript', async () => {
    await cluster.client.admin.createTopic({ name: 'longs' })
    await cluster.send('longs', [{ value: Buffer.from('0000000000000007', 'hex') }, { value: Buffer.alloc(8, 0xfe) }])
    for (const offset of [0, 1]) {
      const page = textOf(await open('longs', { open: `0:${offset}` }))
      expect(page).toContain('Value 8 B')
      expect(page).not.toMatch(/Error|undefined|out of range|Cannot /)
    }
  })

  it('have links with the absolute time for a relative one', async () => {
    const { main } = await open('orders', { at: '25 h ago', open: '0:0' })
    const [, address = ''] = /data-copy-address="([^"]*)"/.exec(main.text) ?? []
    expect(decodeURIComponent(address)).toContain(`at=${new Date(DAY_MS).toISOString()}`)
  })

  it('are escaped, whatever they contain', async () => {
    const { main } = await open('strange', { open: '0:1' })
    expect(main.text).toContain('&lt;img src=x onerror=alert(1)&gt;')
    expect(main.text).not.toContain('<img')
  })

  it('open beside the list with all their digits and all headers, and long parts on request', async () => {
    const page = textOf(await open('strange', { open: '0:3' }))
    expect(page).toContain('Partition 0, offset 3')
    expect(page).toContain(
      '"id": 9007199254740993, "parts": [ 300 entries, 1,390 characters ]'.replaceAll('"', '&quot;'),
    )
    expect(page).toContain('trace one trace two')
    expect(page).toContain('kcat')
    expect(textOf(await open('strange', { open: '0:3', whole: '1' }))).toContain('299')
  })

  it('show and copy the digits of decimals and the bytes of headers', async () => {
    await cluster.client.admin.createTopic({ name: 'exact' })
    await cluster.client.producer().send({
      topic: 'exact',
      key: Buffer.of(0xfc),
      value: '{"amount":1234.567890123456789012,"price":10.50,"a":null,"b":"null"}',
      headers: { offset: Buffer.of(0, 0xc8) },
    })
    const view = await open('exact', { open: '0:0', copy: 'json' })
    const page = textOf(view).replaceAll('&quot;', '"')
    expect(page).toContain('amount 1234.567890123456789012 price 10.50 a null b "null"')
    expect(page).toContain(
      '{ "amount": 1234.567890123456789012, "price": 10.50, "a": null, "b": "null" } Headers 1 offset 00c8 bytes',
    )
    expect(page).toMatch(
      /"key": \{"base64":"\/A=="\}, "value": \{ "amount": 1234\.567890123456789012, .*"value": \{"base64":"AMg="\}/,
    )
    expect(view.data).toMatchObject({ records: [{ headers: [{ key: 'offset', value: '00c8', decoder: 'hex' }] }] })
  })

  it('mark the fields that were searched for', async () => {
    const { main } = await open('orders', { open: '0:5', filter: 'value.total > 7' })
    expect(main.text).toContain('<mark>&quot;total&quot;: 7.5</mark>')
  })

  it('can be read with another decoder, which is in the address', async () => {
    const page = await open('strange', { open: '0:2', value: 'hex' })
    expect(textOf(page)).toContain('000000032c07')
    expect(page.main.text).toContain('value=hex')
  })

  it('of any depth and size are shown', async () => {
    const { client } = cluster
    await client.admin.createTopic({ name: 'deep' })
    const deep = '['.repeat(100_000) + ']'.repeat(100_000)
    await client.producer().send({ topic: 'deep', value: deep })
    await client.producer().send({ topic: 'deep', value: JSON.stringify({ text: 'x'.repeat(900_000) }) })
    for (const record of ['0:0', '0:1'])
      for (const more of [{}, { whole: '1' }, { copy: 'json' }])
        expect((await open('deep', { open: record, ...more })).status).toBeUndefined()
  })

  it('are fewer on a page if they are large, however well they compress', async () => {
    await cluster.client.admin.createTopic({ name: 'scans' })
    await using producer = cluster.client.producer({ compression: 'gzip' })
    for (let at = 0; at < 12; at++) await producer.send({ topic: 'scans', value: 'x'.repeat(900_000) })
    const page = await open('scans')
    expect((page.data as { readonly records: readonly unknown[] }).records).toHaveLength(9)
    expect(textOf(page)).toContain('No more of these large records fit on a page.')
  })

  it('lead from an offset without a record to the next one', async () => {
    expect(textOf(await open('strange', { open: '0:77' }))).toContain('There is no record at this offset')
  })

  it('report invalid URL parameters', async () => {
    const page = await open('orders', { at: 'noon', value: 'xml' })
    expect(page.status).toBe(400)
    expect(textOf(page)).toContain('“noon” is not a valid time.')
    expect(textOf(page)).toContain('“xml” is not a decoder.')
  })
})
