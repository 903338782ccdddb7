// Tests the sink against a real OpenSearch server. Each test uses its own topics.
import {
  type Data,
  DATE,
  DECIMAL,
  type Properties,
  type RecordToPut,
  runSink,
  type Schema,
  type SinkRun,
  type SinkRunOptions,
  TIMESTAMP,
} from '@millrace/connect'
import { HAS_SERVERS, startServer, type TestServer } from '@millrace/test-servers'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { elasticsearchSink } from '../src/index.ts'
import { describeBatches } from '../test/batch-suite.ts'

interface Hit {
  readonly _id: string
  readonly _source: Readonly<Record<string, unknown>>
}

describe.skipIf(!HAS_SERVERS)('the sink for Elasticsearch', () => {
  let server: TestServer
  beforeAll(async () => {
    server = await startServer('opensearch')
  })
  afterAll(async () => {
    await server?.[Symbol.asyncDispose]()
  })

  const run = (properties: Properties = {}, options: SinkRunOptions = {}): Promise<SinkRun> =>
    runSink(elasticsearchSink, { 'connection.url': server.settings['ENDPOINT'] as string, ...properties }, options)

  async function request(method: string, path: string, body?: object): Promise<unknown> {
    const init =
      body === undefined ? {} : { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } }
    return (await fetch(`${server.settings['ENDPOINT']}${path}`, { method, ...init })).json()
  }

  /** All documents of an index by id. */
  async function documents(index: string): Promise<Readonly<Record<string, unknown>>> {
    await request('POST', `/${index}/_refresh`)
    const { hits } = (await request('GET', `/${index}/_search?size=10000`)) as { hits: { hits: readonly Hit[] } }
    return Object.fromEntries(hits.hits.map(({ _id, _source }) => [_id, _source]))
  }

  const plain = (value: unknown): Data => ({ schema: null, value })
  const record = (topic: string, key: unknown, value: unknown, more: Partial<RecordToPut> = {}): RecordToPut => ({
    topic,
    key: plain(key),
    value: plain(value),
    ...more,
  })

  it('stores the last value of each key, and deletes documents', async () => {
    await using sink = await run({ 'behavior.on.null.values': 'delete' })
    await sink.put([record('Orders', 'a', { n: 1 }), record('Orders', 'b', { n: 1 }), record('Orders', 'a', { n: 2 })])
    expect(await documents('orders')).toEqual({ a: { n: 2 }, b: { n: 1 } })
    await sink.put([record('Orders', 'a', null), record('Orders', 'none', null), record('Orders', 'b', { m: 5 })])
    expect(await documents('orders')).toEqual({ b: { m: 5 } })
  })

  it('stores every keyless record exactly once, even when it is redelivered', async () => {
    const records = [{ n: 1 }, { n: 1 }].map((value) => record('events', null, value))
    await using sink = await run({ 'key.ignore': 'true' })
    await sink.put(records)
    await sink.put(records.map((sent, offset) => ({ ...sent, offset })))
    expect(await documents('events')).toEqual({ 'events+0+0': { n: 1 }, 'events+0+1': { n: 1 } })
  })

  it('replaces only the fields of a record with write.method=upsert', async () => {
    await using sink = await run({ 'write.method': 'upsert', 'behavior.on.null.values': 'delete' })
    await sink.put([record('partial', 'a', { n: 1, in: { x: 1 } }), record('partial', 'a', { m: 2, in: { y: 2 } })])
    await sink.put([record('partial', 'a', { n: 3, in: { x: 3 } })])
    expect(await documents('partial')).toEqual({ a: { n: 3, m: 2, in: { x: 3, y: 2 } } })
    await sink.put([record('partial', 'a', null), record('partial', 'a', { k: 4 })])
    expect(await documents('partial')).toEqual({ a: { k: 4 } })
  })

  describeBatches(async (name, mappings) => {
    await request('PUT', `/${name}`, { mappings })
    return {
      url: server.settings['ENDPOINT'] as string,
      documents: () => documents(name),
      [Symbol.asyncDispose]: async () => void (await request('DELETE', `/${name}`)),
    }
  }, 6)

  describe('versions', () => {
    it('let the newest value win after partitions were added', async () => {
      await using first = await run({}, { topics: { moved: { id: 'one', partitions: 1 } } })
      await first.put([record('moved', 'k', { n: 'old' }, { offset: 5_000, timestamp: 1_000_000 })])
      await using second = await run({}, { topics: { moved: { id: 'one', partitions: 4 } } })
      await second.put([record('moved', 'k', { n: 'new' }, { partition: 3, offset: 200, timestamp: 2_000_000 })])
      expect(await documents('moved')).toEqual({ k: { n: 'new' } })
      // A lagging task reads this record from the old partition only after the newer value was stored.
      await second.put([record('moved', 'k', { n: 'late' }, { offset: 5_001, timestamp: 1_500_000 })])
      expect(await documents('moved')).toEqual({ k: { n: 'new' } })
      await second.put([
        record('moved', 'k', { n: 'newer' }, { partition: 3, offset: 201, timestamp: 3_000_000 }),
        record('moved', 'k', { n: 'late' }, { offset: 5_002, timestamp: 1_600_000 }),
      ])
      expect(await documents('moved')).toEqual({ k: { n: 'newer' } })
      expect(second.reports.gauges.get('outdated_records')).toBe(2)
    })

    it('let the newest value win after the topic was deleted and created again, also while the task runs', async () => {
      const topics = { again: { id: 'one', partitions: 1 } }
      await using sink = await run({}, { topics })
      await sink.put([record('again', 'k', { n: 'old' }, { offset: 5_000 })])
      topics.again = { id: 'two', partitions: 1 }
      await sink.put([record('again', 'k', { n: 'new' }, { offset: 0 })])
      expect(await documents('again')).toEqual({ k: { n: 'new' } })
      expect(sink.reports.gauges.size).toBe(0)
    })

    it('keep the newer value when records are read again, and count them', async () => {
      await using sink = await run()
      // Create the index up front, marked as using offsets for document versions. The sink could set this mark itself,
      // but it falls back to timestamps if the server responds too slowly.
      await request('PUT', '/replayed', {
        mappings: { _meta: { document_versions: 'offsets of topic id-of-replayed with 1 partitions' } },
      })
      const first = record('replayed', 'k', { n: 1 }, { offset: 0, timestamp: 1_000 })
      await sink.put([first, record('replayed', 'k', { n: 2 }, { timestamp: 2_000 })])
      // Close the sink first: records are redelivered only after their partition was revoked.
      await sink.close()
      await sink.put([first])
      expect(await documents('replayed')).toEqual({ k: { n: 2 } })
      expect(sink.reports.gauges.get('outdated_records')).toBe(1)
    })

    it('come from a header if there is one', async () => {
      const at = (version: unknown) => ({ headers: [{ key: 'v', schema: null, value: version }] })
      await using sink = await run({ 'external.version.header': 'v' })
      await sink.put([record('headers', 'k', { n: 'new' }, at('10'))])
      await sink.put([record('headers', 'k', { n: 'old' }, at(9)), record('headers', 'j', {}, at('x'))])
      expect(await documents('headers')).toEqual({ k: { n: 'new' } })
      expect(sink.rejected.map(({ error }) => error.message)).toEqual([expect.stringContaining('not an integer')])
    })
  })

  it('treats documents that are already in a data stream as stored', async () => {
    const config = { 'data.stream.type': 'logs', 'data.stream.dataset': 'web' }
    const records = Array.from({ length: 100 }, (_, n) =>
      record('Hits', 'same key', { n }, { timestamp: n, offset: n }),
    )
    await using first = await run(config)
    await first.put(records)
    await using second = await run(config)
    await second.put(records)
    const all = await documents('logs-web-hits')
    expect(Object.keys(all)).toHaveLength(100)
    expect(all['Hits+0+7']).toEqual({ n: 7, '@timestamp': 7 })
  })

  it('stores the records of a topic that was created again in its data stream, also after a rollover', async () => {
    const store = async (id: string): Promise<void> => {
      const config = { 'data.stream.type': 'logs', 'data.stream.dataset': 'again' }
      await using sink = await run(config, { topics: { 'shop.events': { id, partitions: 1 } } })
      await sink.put([record('shop.events', null, { id })])
    }
    for (const id of ['first', 'second', 'second']) await store(id)
    const stream = 'logs-again-shop.events'
    expect(Object.keys(await documents(stream)).toSorted()).toEqual(['shop.events+0+0', 'shop.events+0+0+second'])
    await request('POST', `/${stream}/_rollover`)
    await store('third')
    const noted = { mappings: { _meta: { topic_ids: { 'shop.events': 'first' } } } }
    expect(Object.values((await request('GET', `/${stream}/_mapping`)) as object)).toMatchObject([noted, noted])
  })

  it('stores new values in an index that was filled with timestamps as versions', async () => {
    await request('PUT', '/filled/_doc/a?version=1700000000000&version_type=external', { n: 1 })
    await using sink = await run()
    await sink.put([record('filled', 'a', { n: 2 })])
    expect(await documents('filled')).toEqual({ a: { n: 2 } })
  })

  it('handles the records of a rejected request individually', async () => {
    await using sink = await run()
    await sink.put([record('mixed', 'first', { n: 1 }), record('mixed', 'e', { n: 1 })])
    await sink.put([
      record('mixed', 'a', { n: 2 }),
      record('mixed', 'a', { n: 'text' }),
      record('mixed', 'b', { n: 'text' }),
      record('mixed', 'b', { n: 3 }),
      record('mixed', 'c', { n: 'text' }),
      record('mixed', 'x'.repeat(600), { n: 4 }),
      record('mixed', null, { n: 5 }),
      record('mixed', 'd', 'text'),
      record('mixed', 'e', null),
      record('mixed', 'f', { n: 6 }),
    ])
    expect(await documents('mixed')).toEqual({ first: { n: 1 }, a: { n: 2 }, b: { n: 3 }, f: { n: 6 } })
    expect(sink.rejected.map(({ record: { offset }, error }) => [offset, error.name])).toEqual([
      [7, 'InvalidRecordError'],
      [8, 'InvalidRecordError'],
      [9, 'InvalidRecordError'],
      [6, 'Error'],
      [3, 'Error'],
    ])
  })

  describe('with schemas', () => {
    const struct = (fields: Readonly<Record<string, Schema>>): Schema => ({
      type: 'struct',
      fields: Object.entries(fields).map(([name, schema]) => ({ name, schema })),
    })
    const typesOf = async (index: string): Promise<Readonly<Record<string, string>>> => {
      const mapping = await request('GET', `/${index}/_mapping`)
      const { properties } = (
        mapping as Record<string, { mappings: { properties: Record<string, { type: string }> } }>
      )[index]?.mappings ?? { properties: {} }
      return Object.fromEntries(Object.entries(properties).map(([name, { type }]) => [name, type]))
    }
    const before: Readonly<Record<string, Schema>> = {
      name: { type: 'string' },
      price: { type: 'bytes', name: DECIMAL, parameters: { scale: '2' } },
      day: { type: 'int32', name: DATE },
    }

    it('maps the fields, including later additions, and leaves other fields alone', async () => {
      await request('PUT', '/typed', { mappings: { properties: { name: { type: 'keyword' } } } })
      await using sink = await run({ 'key.ignore': 'true' })
      const value = { name: 'pen', price: '12.50', day: 19_765 }
      const later = struct({ ...before, at: { type: 'int64', name: TIMESTAMP } })
      await sink.put([
        { topic: 'typed', value: { schema: struct(before), value } },
        { topic: 'typed', value: { schema: later, value: { ...value, at: 0 } } },
      ])
      expect(await typesOf('typed')).toEqual({ name: 'keyword', price: 'double', day: 'date', at: 'date' })
      expect(await documents('typed')).toEqual({
        'typed+0+0': { name: 'pen', price: 12.5, day: '2024-02-12' },
        'typed+0+1': { name: 'pen', price: 12.5, day: '2024-02-12', at: '1970-01-01T00:00:00.000Z' },
      })
    })
  })

  it('keeps large columns that an update has not changed', async () => {
    const unchanged = '__debezium_unavailable_value'
    await using sink = await run()
    await sink.put([
      record('toast', 'a', { n: 1, text: 'long a', big: 9007199254740993n }),
      record('toast', 'b', { n: 1, text: 'long b' }),
    ])
    await sink.put([
      record('toast', 'a', { n: 2, text: unchanged, big: unchanged }),
      record('toast', 'b', { n: 2, text: 'longer b' }),
      record('toast', 'b', { n: 3, text: unchanged }),
      record('toast', 'c', { n: 3, text: unchanged }),
    ])
    await request('POST', '/toast/_refresh')
    const found = await fetch(`${server.settings['ENDPOINT']}/toast/_source/a`)
    expect(await found.text()).toContain('"big":9007199254740993')
    expect(await documents('toast')).toMatchObject({
      a: { n: 2, text: 'long a' },
      b: { n: 3, text: 'longer b' },
      c: { n: 3 },
    })
  })

  it('waits while an index is closed, without treating its documents as malformed', async () => {
    await using sink = await run({ 'behavior.on.malformed.documents': 'warn' })
    await sink.put([record('closed', 'a', { n: 1 })])
    await request('POST', '/closed/_close')
    const putting = sink.put([record('closed', 'b', { n: 2 })])
    await expect.poll(() => sink.reports.statuses.join()).toContain('index_closed_exception')
    await request('POST', '/closed/_open')
    await putting
    expect(await documents('closed')).toEqual({ a: { n: 1 }, b: { n: 2 } })
  })

  it('waits while an alias has no write index, without treating its documents as malformed', async () => {
    for (const index of ['blue', 'green']) await request('PUT', `/${index}`, { aliases: { colors: {} } })
    await using sink = await run({ 'behavior.on.malformed.documents': 'warn' })
    const putting = sink.put([record('colors', 'a', { n: 1 })])
    await expect.poll(() => sink.reports.statuses.join()).toContain('no write index')
    await request('DELETE', '/blue')
    await putting
    expect(await documents('green')).toEqual({ a: { n: 1 } })
  })

  it("waits while an index's pipeline is missing, without treating its documents as malformed", async () => {
    await request('PUT', '/piped', { settings: { default_pipeline: 'later' } })
    await using sink = await run({ 'behavior.on.malformed.documents': 'warn' })
    const putting = sink.put([record('piped', 'a', { n: 1 })])
    await expect.poll(() => sink.reports.statuses.join()).toContain('pipeline with id')
    await request('PUT', '/_ingest/pipeline/later', { processors: [] })
    await putting
    expect(await documents('piped')).toEqual({ a: { n: 1 } })
  })

  it('defines the fields of a schema that came while the index was read-only', async () => {
    await request('PUT', '/frozen')
    await request('PUT', '/frozen/_settings', { 'index.blocks.read_only': true })
    await using sink = await run()
    const schema: Schema = { type: 'struct', fields: [{ name: 'price', schema: { type: 'float64' } }] }
    const putting = sink.put([{ topic: 'frozen', key: plain('a'), value: { schema, value: { price: 1 } } }])
    await expect.poll(() => sink.reports.statuses.join()).toContain('cluster_block_exception')
    await request('PUT', '/frozen/_settings', { 'index.blocks.read_only': false })
    await putting
    expect(await request('GET', '/frozen/_mapping')).toMatchObject({
      frozen: { mappings: { properties: { price: { type: 'double' } } } },
    })
  })

  it('writes to an alias whose older index is read-only', async () => {
    await request('PUT', '/aged-1', { aliases: { aged: {} } })
    await request('PUT', '/aged-2', { aliases: { aged: { is_write_index: true } } })
    await request('PUT', '/aged-1/_settings', { 'index.blocks.read_only': true })
    await using sink = await run({ 'key.ignore': 'true' })
    const schema: Schema = { type: 'struct', fields: [{ name: 'price', schema: { type: 'float64' } }] }
    for (const price of [1, 2]) await sink.put([{ topic: 'aged', value: { schema, value: { price } } }])
    expect(await documents('aged-2')).toEqual({ 'aged+0+0': { price: 1 }, 'aged+0+1': { price: 2 } })
    expect(await request('GET', '/aged-2/_mapping')).toMatchObject({
      'aged-2': { mappings: { properties: { price: { type: 'double' } } } },
    })
    await using next = await run({ 'key.ignore': 'true' }, { topics: { aged: { id: 'recreated', partitions: 1 } } })
    await next.put([{ topic: 'aged', value: { schema, value: { price: 3 } } }])
    expect(await documents('aged-2')).toMatchObject({ 'aged+0+0': { price: 1 }, 'aged+0+0+recreated': { price: 3 } })
  })
})
