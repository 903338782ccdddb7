import { readFileSync } from 'node:fs'
import { buffer } from 'node:stream/consumers'
import { gzipSync, zstdCompressSync } from 'node:zlib'
import { type Data, DECIMAL, runSink, runSource, type Schema, STRING } from '@millrace/connect'
import avsc from 'avsc'
import type { SchemaElement } from 'hyparquet'
import { parquetWriteBuffer } from 'hyparquet-writer'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { s3Sink, s3Source } from '../src/index.ts'
import { S3Server, type StoredObject } from '../../../core/s3/test/s3-server.ts'
import { levels, parquetFile } from './hostile-parquet.ts'
import { SAMPLE, SAMPLE_VALUES } from './sample.ts'

let server: S3Server
beforeEach(async () => {
  server = await S3Server.start()
})
afterEach(async () => {
  await server[Symbol.asyncDispose]()
})

const config = (more: Readonly<Record<string, string>> = {}): Readonly<Record<string, string>> => ({
  ...server.config,
  's3.poll.interval.ms': '20',
  ...more,
})
const generic = (regex: string, more: Readonly<Record<string, string>> = {}): Readonly<Record<string, string>> =>
  config({ mode: 'GENERIC', 'topics.dir': 'in', 'topic.regex.list': `orders:${regex}`, ...more })
const values = (records: readonly { readonly value: Data }[]): readonly unknown[] =>
  records.map(({ value: { value } }) => value)

describe('the S3 source', () => {
  it.each([
    // Compare only some fields for JSON, which has no types for bytes or times.
    [
      'Json',
      [
        { id: 9_223_372_036_854_775_807n, note: 'Grüße, 世界 🎉' },
        { id: -5, note: null },
      ],
    ],
    ['Avro', SAMPLE_VALUES],
    ['Parquet', SAMPLE_VALUES],
  ])('reads back what the sink wrote: %s', async (format, expected) => {
    {
      await using sink = await runSink(s3Sink, {
        ...server.config,
        'format.class': `${format}Format`,
        'flush.size': '2',
      })
      await sink.put(SAMPLE.map((value) => ({ topic: 'orders', partition: 3, value })))
      await expect.poll(() => server.keys).toHaveLength(1)
    }
    await using run = await runSource(s3Source, config())
    const records = await run.take(2)
    expect(records).toMatchObject([
      { topic: 'orders', partition: 3 },
      { topic: 'orders', partition: 3 },
    ])
    expect(values(records)).toMatchObject(expected)
  })

  it.each([
    ['Avro', 'unit_price'],
    ['Parquet', 'unit price'],
  ])('reads back names with spaces and decimals that end with zeros: %s', async (format, name) => {
    const schema: Schema = {
      type: 'struct',
      fields: [
        { name: 'unit price', schema: { type: 'int32' } },
        { name: 'total', schema: { type: 'bytes', name: DECIMAL, parameters: { scale: '-2' } } },
      ],
    }
    await using sink = await runSink(s3Sink, { ...server.config, 'format.class': `${format}Format`, 'flush.size': '1' })
    await sink.put([{ topic: 'orders', value: { schema, value: { 'unit price': 4, total: '1200' } } }])
    await using run = await runSource(s3Source, config())
    expect(values(await run.take(1))).toEqual([{ [name]: 4, total: '1200' }])
  })

  it.each(['Json', 'Avro', 'Parquet', 'ByteArray'])('reads keys and headers back: %s', async (format) => {
    const bytes = format === 'ByteArray'
    const own = {
      ...server.config,
      'format.class': 'JsonFormat',
      'flush.size': '3',
      'store.kafka.keys': 'true',
      'keys.format.class': `${format}Format`,
      'store.kafka.headers': 'true',
      'headers.format.class': bytes ? 'AvroFormat' : `${format}Format`,
    }
    const headers = [
      { key: 'a', schema: STRING, value: 'one' },
      { key: 'a', schema: null, value: null },
    ]
    {
      await using sink = await runSink(s3Sink, own)
      const record = (id: number) => ({
        topic: 'orders',
        key: { schema: STRING, value: `key ${id}` },
        value: { schema: null, value: { id } },
        headers: id === 1 ? headers : [],
      })
      await sink.put([0, 1, 2].map(record))
      await expect.poll(() => server.keys).toHaveLength(3)
    }
    await using run = await runSource(s3Source, config())
    const read = await run.take(3)
    expect(values(read)).toEqual([{ id: 0 }, { id: 1 }, { id: 2 }])
    expect(read.map(({ key }) => String(key?.value))).toEqual(['key 0', 'key 1', 'key 2'])
    expect(read.map((record) => record.headers?.map(({ key, value }) => [key, value]))).toEqual([
      [],
      [
        ['a', 'one'],
        ['a', null],
      ],
      [],
    ])
  })

  it('reads the objects of a partition in the order of their offsets, and resumes after a restart', async () => {
    const directory = 'topics/orders'
    server.put(`${directory}/hour=2/orders+0+0000000000.json`, '{"id":0}\n{"id":1}\n')
    server.put(`${directory}/hour=1/orders+0+0000000002.json`, '{"id":2}\n{"id":3}\n')
    // This object's name sorts between the two objects of partition 0.
    server.put(`${directory}/hour=1/orders+1+0000000000.json`, '{"id":10}\n')
    const first = await runSource(s3Source, config())
    expect(values(await first.take(3))).toEqual([{ id: 0 }, { id: 1 }, { id: 2 }])
    await first.commit()
    await first.stop()
    await using second = await runSource(s3Source, config(), { offsets: first.offsets })
    server.put(`${directory}/hour=0/orders+0+0000000004.json`, '{"id":4}\n')
    const rest = Map.groupBy(await second.take(3), ({ partition }) => partition)
    expect(values(rest.get(0) ?? [])).toEqual([{ id: 3 }, { id: 4 }])
    expect(values(rest.get(1) ?? [])).toEqual([{ id: 10 }])
  })

  it.each([
    ['Avro', {}],
    ['Parquet', {}],
    ['Json', {}],
    ['Json', { 'partitioner.class': 'FieldPartitioner', 'partition.field.name': 'shop' }],
  ])('restores the order of a partition whose records are interleaved in %s files with %j', async (format, more) => {
    const field = (name: string, type: 'string' | 'int32') => ({ name, schema: { type, optional: true } })
    const older: Schema = { type: 'struct', version: 1, fields: [field('id', 'int32'), field('shop', 'string')] }
    const newer: Schema = { ...older, version: 2, fields: [...(older.fields ?? []), field('note', 'string')] }
    const ids = Array.from({ length: 60 }, (_, id) => id)
    {
      const own = { ...server.config, 'format.class': `${format}Format`, 'flush.size': '25', ...more }
      await using sink = await runSink(s3Sink, own)
      const record = (id: number) => {
        const schema = (id * id) % 7 < 3 ? older : newer
        return { topic: 'orders', value: { schema, value: { id, shop: `shop ${id % 3}` } } }
      }
      await sink.put(ids.map(record))
      await expect.poll(() => sink.flush()).toEqual([{ topic: 'orders', partition: 0, offset: 25 }])
      await expect.poll(() => sink.flush()).toEqual([{ topic: 'orders', partition: 0, offset: 50 }])
    }
    expect(server.keys.length).toBeGreaterThan(3)
    const idsOf = (records: readonly { readonly value: Data }[]): readonly unknown[] =>
      values(records).map((value) => (value as { readonly id: number }).id)
    const first = await runSource(s3Source, config())
    const before = idsOf(await first.take(17))
    await first.commit()
    await first.stop()
    await using second = await runSource(s3Source, config(), { offsets: first.offsets })
    expect([...before, ...idsOf(await second.take(43))]).toEqual(ids)
  })

  it('restores a recreated topic after its predecessor', async () => {
    for (const [id, text] of [
      ['first', 'old'],
      ['second', 'new'],
    ] as const) {
      const own = { ...server.config, 'format.class': 'JsonFormat', 'flush.size': '1' }
      await using sink = await runSink(s3Sink, own, { topics: { orders: { id, partitions: 1 } } })
      await sink.put([0, 1].map((at) => ({ topic: 'orders', value: { schema: null, value: `${text} ${at}` } })))
      await expect.poll(() => sink.flush()).toMatchObject([{ offset: 1 }])
      await expect.poll(() => sink.flush()).toMatchObject([{ offset: 2 }])
      // Backdate the objects, because S3 reports modification times only in seconds.
      for (const object of server.objects.values()) object.modified.setSeconds(object.modified.getSeconds() - 10)
    }
    await using run = await runSource(s3Source, config())
    expect(values(await run.take(4))).toEqual(['old 0', 'old 1', 'new 0', 'new 1'])
  })

  it('forgets the offsets of objects that are gone from the bucket, and only those', async () => {
    const other = {
      sourcePartition: { bucket: 'other', key: 'in/0.json' },
      sourceOffset: { etag: '', record: 1, complete: true },
    }
    await using run = await runSource(s3Source, generic('.*[.]json'), { offsets: [other] })
    server.put('in/kept.json', '{"day":0}\n')
    for (let day = 1; day <= 3; day++) {
      server.put(`in/${day}.json`, `{"day":${day}}\n`)
      await run.take(day === 1 ? 2 : 1)
      // Delete the old object, as a lifecycle rule would.
      server.objects.delete(`in/${day - 1}.json`)
    }
    const keys = async (): Promise<readonly unknown[]> => {
      await run.take(0)
      await run.take(1, 50).catch(() => undefined)
      return run.offsets.map(({ sourcePartition }) => String(sourcePartition['key'])).toSorted()
    }
    await expect.poll(keys).toEqual(['in/0.json', 'in/3.json', 'in/kept.json'])
  })

  it('searches the bucket once when s3.poll.interval.ms is a month', async () => {
    let searches = 0
    server.intercept = (_method, url) => {
      if (url.searchParams.has('list-type')) searches++
      return null
    }
    await using run = await runSource(s3Source, generic('.*', { 's3.poll.interval.ms': '2592000000' }))
    await expect.poll(() => run.reports.statuses[0]).toMatch(/^waiting for new objects/)
    await run.take(1, 200).catch(() => undefined)
    expect(searches).toBe(1)
  })

  it('finds new objects whose names come before those that it has read', async () => {
    server.put('in/z.json', '{"id":1}\n')
    await using run = await runSource(s3Source, generic('.*'))
    expect(values(await run.take(1))).toEqual([{ id: 1 }])
    server.put('in/a.json', '{"id":2}')
    expect(values(await run.take(1))).toEqual([{ id: 2 }])
  })

  it('reads a replaced file again, but only the new records of a replaced object of the sink', async () => {
    server.put('in/a.json', '{"id":1}\n')
    server.put('topics/orders/partition=0/orders+0+0000000000.json', '{"id":1}\n')
    await using files = await runSource(s3Source, generic('.*'))
    await using restored = await runSource(s3Source, config())
    expect(values([...(await files.take(1)), ...(await restored.take(1))])).toEqual([{ id: 1 }, { id: 1 }])
    server.put('in/a.json', '{"id":1}\n{"id":2}\n')
    server.put('topics/orders/partition=0/orders+0+0000000000.json', '{"id":1}\n{"id":2}\n')
    expect(values(await files.take(2))).toEqual([{ id: 1 }, { id: 2 }])
    expect(values(await restored.take(1))).toEqual([{ id: 2 }])
  })

  it('reads compressed JSON and CSV with a header', async () => {
    server.put('in/a.json.gz', gzipSync('{"id":9007199254740993}\n'))
    server.put('in/b.csv', '\u{feff}id,"the note"\r\n1,"two\nlines, ""quoted"""\r\n2,\r\n')
    await using run = await runSource(s3Source, generic('.*'))
    expect(values(await run.take(3))).toEqual([
      { id: 9_007_199_254_740_993n },
      { id: '1', 'the note': 'two\nlines, "quoted"' },
      { id: '2', 'the note': '' },
    ])
  })

  it('reads Avro files with unions of several types', async () => {
    const schema = { type: 'record', name: 'O', fields: [{ name: 'ref', type: ['null', 'long', 'string'] }] } as const
    const encoder = new avsc.streams.BlockEncoder(schema as unknown as avsc.Schema)
    for (const ref of [5, 'a', null]) encoder.write({ ref })
    encoder.end()
    server.put('in/a.avro', await buffer(encoder))
    await using run = await runSource(s3Source, generic('.*'))
    expect(values(await run.take(3))).toEqual([
      { ref: { long: 5, string: null } },
      { ref: { long: null, string: 'a' } },
      { ref: null },
    ])
  })

  it('reads enums, JSON and unsigned numbers of Parquet as values that fit their schemas', async () => {
    const column = { repetition_type: 'REQUIRED', type: 'BYTE_ARRAY' } as const
    const schema: SchemaElement[] = [
      { name: 'schema', num_children: 3 },
      { name: 'state', ...column, converted_type: 'ENUM' },
      { name: 'extra', ...column, converted_type: 'JSON' },
      { name: 'count', ...column, type: 'INT32', converted_type: 'UINT_32' },
    ]
    const columnData = [
      { name: 'state', data: [Buffer.from('PAID')] },
      { name: 'extra', data: [{ a: 1 }] },
      { name: 'count', data: [4_000_000_000] },
    ]
    server.put('in/a.parquet', Buffer.from(parquetWriteBuffer({ schema, columnData })))
    await using run = await runSource(s3Source, generic('.*'))
    const records = await run.take(1)
    expect(values(records)).toEqual([{ state: 'PAID', extra: '{"a":1}', count: 4_000_000_000 }])
    expect(records[0]?.value.schema?.fields?.map((field) => field.schema.type)).toEqual(['string', 'string', 'int64'])
  })

  it('reads the legacy list layouts of older Parquet writers', async () => {
    const list = { repetition_type: 'OPTIONAL', converted_type: 'LIST', num_children: 1 } as const
    const number = (name: string) => ({ name, type: 'INT32', repetition_type: 'REQUIRED' }) as const
    const schema: SchemaElement[] = [
      { name: 'schema', num_children: 3 },
      { name: 'lines', ...list },
      { name: 'array', repetition_type: 'REPEATED', num_children: 1 },
      number('n'),
      { name: 'pairs', ...list },
      { name: 'bag', repetition_type: 'REPEATED', num_children: 2 },
      number('a'),
      number('b'),
      { name: 'unmarked', repetition_type: 'OPTIONAL', num_children: 1 },
      { name: 'list', repetition_type: 'REPEATED', num_children: 1 },
      number('element'),
    ]
    // The writer library gives all fields of a repeated group the same value.
    const columnData = [
      { name: 'lines', data: [[3, 4], []] },
      { name: 'pairs', data: [{ bag: [5, 6] }, { bag: [] }] },
      { name: 'unmarked', data: [{ list: [9] }, null] },
    ]
    server.put('in/a.parquet', Buffer.from(parquetWriteBuffer({ schema, columnData })))
    await using run = await runSource(s3Source, generic('.*'))
    expect(values(await run.take(2))).toEqual([
      {
        lines: [{ n: 3 }, { n: 4 }],
        pairs: [
          { a: 5, b: 5 },
          { a: 6, b: 6 },
        ],
        unmarked: { list: [{ element: 9 }] },
      },
      { lines: [], pairs: [], unmarked: null },
    ])
  })

  it.each([
    [
      'old_list_structure',
      [
        {
          a: [
            [1, 2],
            [3, 4],
          ],
        },
      ],
    ],
    [
      'repeated_primitive_no_list',
      [
        { Int32_list: [0, 1, 2, 3], group_of_lists: { String_list_in_group: ['foo', 'zero', 'one', 'two'] } },
        { Int32_list: [], group_of_lists: { String_list_in_group: ['three'] } },
      ],
    ],
  ])("reads a file of Apache's parquet-testing: %s", async (name, expected) => {
    server.put('in/a.parquet', readFileSync(new URL(`golden/${name}.parquet`, import.meta.url)))
    await using run = await runSource(s3Source, generic('.*'))
    expect(values(await run.take(expected.length))).toMatchObject(expected)
  })

  const CSV = 'id,name\n1,Pen\n2,Ink\n'
  const PENS = [
    { id: '1', name: 'Pen' },
    { id: '2', name: 'Ink' },
  ]
  it.each<[string, string | Buffer, string, Readonly<Record<string, string>>?]>([
    ['compressed, without .gz in the name', gzipSync(CSV), 'a.csv'],
    ['compressed, with another .GZ', gzipSync(CSV), 'a.CSV.GZ'],
    ['compressed, with a format', gzipSync(CSV), 'a.GZ', { 'format.class': 'CsvFormat' }],
    ['compressed with zstd', zstdCompressSync(CSV), 'a.csv'],
    ['compressed twice', gzipSync(gzipSync(CSV)), 'a.csv.gz'],
    ['compressed in two parts', Buffer.concat([gzipSync(CSV.slice(0, 9)), gzipSync(CSV.slice(9))]), 'a.csv.gz'],
    ['not compressed, with .gz in the name', CSV, 'a.csv.gz'],
    ['separated by semicolons', CSV.replaceAll(',', ';'), 'a.csv'],
    ['separated by tabs', CSV.replaceAll(',', '\t'), 'a.csv'],
    ['separated as Excel says in the first line', `sep=;\r\n${CSV.replaceAll(',', ';')}`, 'a.csv'],
    ['separated as the settings say', CSV.replaceAll(',', '!'), 'a.csv', { 'csv.separator.char': '33' }],
    ['with LF, then CR LF', 'id,name\n1,Pen\r\n2,Ink\r\n', 'a.csv'],
    ['with CR LF, then LF', 'id,name\r\n1,Pen\n2,Ink\r\n', 'a.csv'],
    ['with CR', CSV.replaceAll('\n', '\r'), 'a.csv'],
    ['in UTF-16', Buffer.from(`\uFEFF${CSV}`, 'utf16le'), 'a.csv'],
    ['in UTF-16 without a byte order mark', Buffer.from(CSV, 'utf16le'), 'a.csv', { 'file.charset': 'utf-16le' }],
    ['written with a space after each comma', 'id, name\n1, Pen\n2, "Ink"\n', 'a.csv'],
    ['written with spaces around its names', ' id ,name \n1,Pen\n2,Ink\n', 'a.csv'],
    ['written with an empty column at the end', CSV.replaceAll('\n', ',\n'), 'a.csv'],
    ['written with empty rows', 'id,name\n1,Pen\n   \n,\n2,Ink\n,\n', 'a.csv'],
    ['written with empty lines above the names', `\n \n${CSV.replaceAll(',', ';')}`, 'a.csv'],
  ])('reads CSV that is %s', async (_what, content, name, more) => {
    server.put(`in/${name}`, content)
    await using run = await runSource(s3Source, generic('.*', more))
    expect(values(await run.take(2))).toEqual(PENS)
  })

  it.each([
    ['id;name, first;price\n1;Ann;2,5\n', { id: '1', 'name, first': 'Ann', price: '2,5' }],
    ['"a;b","c\n;d"\n1,2\n', { 'a;b': '1', 'c\n;d': '2' }],
    ['id,a;b\n1,x\n', { id: '1', 'a;b': 'x' }],
    ['\tname\n0\tPen\n', { '': '0', name: 'Pen' }],
    ['name\n"Pen, black"\n', { name: 'Pen, black' }],
  ])('finds the separator of %j', async (content, expected) => {
    server.put('in/a.csv', content)
    await using run = await runSource(s3Source, generic('.*'))
    expect(values(await run.take(1))).toEqual([expected])
  })

  it.each([
    ['Stock,,\n,,\nid,name,price\n1,Pen,2\n', /record 2 of in\/a.csv .* line 3 has values in columns without a name/],
    ['id,name\n1,Pen\n2,Ink,blue\n', /record 2 of in\/a.csv .* line 3 has 3 fields, but the header has 2/],
    ['Stock\nid,name\n1,Pen\n', /line 2 has 2 fields, .* If the first line is a title, remove it/],
    ['sep=;\nid;name\n1\n', /record 1 of in\/a.csv .* line 3 has 1 field, /],
  ])('names the line of %j that does not fit', async (content, message) => {
    server.put('in/a.csv', content)
    const run = await runSource(s3Source, generic('.*'))
    await expect(run.take(5)).rejects.toThrow(message)
    await run.stop().catch(() => undefined)
  })

  it('leaves out only the damaged row of a CSV file, and resumes past it after a restart', async () => {
    server.put('in/a.csv', 'id,name\n1,Pen\n2\n,\n3,Ink\n4,Cap\n')
    const own = generic('.*', { 'behavior.on.error': 'log' })
    const first = await runSource(s3Source, own)
    expect(values(await first.take(2))).toMatchObject([{ id: '1' }, { id: '3' }])
    await first.commit()
    await first.stop()
    await using second = await runSource(s3Source, own, { offsets: first.offsets })
    expect(values(await second.take(1))).toMatchObject([{ id: '4' }])
  })

  it('warns of a list in one line, and refuses JSON that goes over several lines', async () => {
    const warnings: string[] = []
    server.put('in/a.json', '[{"id":1},{"id":2}]')
    server.put('in/b.json', '[\n  {\n    "id": 1\n  }\n]\n')
    const run = await runSource(s3Source, generic('.*'), { log: (_level, event) => void warnings.push(event) })
    expect(values(await run.take(1))).toEqual([[{ id: 1 }, { id: 2 }]])
    expect(warnings).toContainEqual(expect.stringContaining('the first line is a list, which becomes one record'))
    await expect(run.take(1)).rejects.toThrow(/record 1 of in\/b.json .* Each record must be in one line/)
    await run.stop().catch(() => undefined)
  })

  it.each([{}, { 'file.charset': 'utf-8' }])(
    'refuses text that is not in UTF-8 with the settings %j',
    async (settings) => {
      server.put('in/a.csv', Buffer.from('id,name\n1,M\xfcller\n', 'latin1'))
      const run = await runSource(s3Source, generic('.*', settings))
      await expect(run.take(1)).rejects.toThrow('in/a.csv cannot be read: it is not text in UTF-8')
      await run.stop().catch(() => undefined)
    },
  )

  it('gives each column a name of its own', async () => {
    server.put('in/a.csv', 'id,name,name,name_1\n1,Ann,Lee,x\n')
    await using run = await runSource(s3Source, generic('.*'))
    expect(values(await run.take(1))).toEqual([{ id: '1', name: 'Ann', name_2: 'Lee', name_1: 'x' }])
  })

  it('reads text in the encoding of its byte order mark, or else of the settings', async () => {
    const rows = (name: string): Buffer => Buffer.from(`id,name\r\n1,${name}\r\n`, 'latin1')
    server.put('in/a.csv', rows('M\xfcller'))
    server.put('in/b.json', Buffer.from('{"name":"M\xfcller"}\n', 'latin1'))
    server.put('in/c.json', '\uFEFF{"name":"Müller"}\n')
    await using run = await runSource(s3Source, generic('.*', { 'file.charset': 'windows-1252' }))
    expect(values(await run.take(3))).toMatchObject([{ name: 'Müller' }, { name: 'Müller' }, { name: 'Müller' }])
    server.put('in/a.csv', rows('\xcf\xe5\xf0\xee'))
    await using other = await runSource(s3Source, generic('.*a.csv', { 'file.charset': 'windows-1251' }))
    expect(values(await other.take(1))).toEqual([{ id: '1', name: 'Перо' }])
  })

  it('skips an archived object until it is restored, or fails with its name', async () => {
    for (const id of [1, 2, 3]) server.put(`in/${id}.json`, `{"id":${id}}\n`)
    const archived = server.objects.get('in/2.json') as StoredObject
    archived.isArchived = true
    const failing = await runSource(s3Source, generic('.*'))
    await expect(failing.take(3)).rejects.toThrow(/in\/2.json is in an archival storage class/)
    await failing.stop().catch(() => undefined)
    const own = generic('.*', { 'behavior.on.error': 'ignore' })
    const first = await runSource(s3Source, own)
    expect(values(await first.take(2))).toEqual([{ id: 1 }, { id: 3 }])
    await first.commit()
    await first.stop()
    archived.isArchived = false
    await using second = await runSource(s3Source, own, { offsets: first.offsets })
    expect(values(await second.take(1))).toEqual([{ id: 2 }])
  })

  it('refuses a small file that becomes very large, unless the settings allow it', async () => {
    server.put('in/a.json.gz', gzipSync(`${' '.repeat(5_000_000)}{"id":1}\n`))
    const failing = await runSource(s3Source, generic('.*', { 'unpacked.max.bytes': '4000000' }))
    await expect(failing.take(1)).rejects.toThrow(/more bytes than 4000000.* set unpacked.max.bytes/)
    await failing.stop().catch(() => undefined)
    await using run = await runSource(s3Source, generic('.*'))
    expect(values(await run.take(1))).toEqual([{ id: 1 }])
  })

  it('names the kind of a file that it cannot unpack', async () => {
    server.put('in/a.csv', Buffer.from('504b030414000600', 'hex'))
    const run = await runSource(s3Source, generic('.*'))
    await expect(run.take(1)).rejects.toThrow('in/a.csv cannot be read: it is a ZIP file')
    await run.stop().catch(() => undefined)
  })

  it('divides the objects among the tasks', async () => {
    const ids = Array.from({ length: 20 }, (_, id) => id)
    for (const id of ids) server.put(`in/${id}.json`, `{"id":${id}}\n`)
    await using run = await runSource(s3Source, generic('.*'), { tasksMax: 3 })
    const read = values(await run.take(20)).map((value) => (value as { readonly id: number }).id)
    expect(read.toSorted((one, other) => one - other)).toEqual(ids)
    expect(run.reports.statuses.filter(Boolean)).toHaveLength(3)
  })

  it('waits while S3 does not answer', async () => {
    server.put('in/a.json', '{"id":1}\n')
    let answers = 0
    server.intercept = (method, url) =>
      method === 'GET' && url.pathname === '/test/in/a.json' && answers++ < 5 ? 503 : null
    await using run = await runSource(s3Source, generic('.*', { 's3.part.retries': '0' }))
    expect(values(await run.take(1))).toEqual([{ id: 1 }])
  })

  it.each([
    ['a.json', (ids: readonly string[]) => ids.map((id) => `{"id":"${id}"}\n`).join('')],
    ['a.csv', (ids: readonly string[]) => `id\n${ids.map((id) => `"${id}"\n`).join('')}`],
    ['a.csv.gz', (ids: readonly string[]) => gzipSync(`id\n${ids.join('\n')}`, { level: 0 })],
  ])('goes on where it was when the connection ends in the middle of %s', async (name, content) => {
    const ids = Array.from({ length: 20_000 }, (_, id) => String(id))
    server.put(`in/${name}`, content(ids))
    const cuts = [0, 3, 1_000, 70_001, 100_002]
    server.cut = ({ pathname }) => (pathname === `/test/in/${name}` ? (cuts.shift() ?? null) : null)
    // A dropped connection must not count as a corrupt object, which this setting would skip.
    const own = generic('.*', { 's3.part.retries': '0', 'behavior.on.error': 'log' })
    await using run = await runSource(s3Source, own)
    expect(values(await run.take(20_000))).toEqual(ids.map((id) => ({ id })))
    expect(cuts).toEqual([])
  })

  it.each([{ columnAt: 9999 }, { columnBytes: 0 }])('skips a Parquet file whose metadata have %j', async (claims) => {
    server.put('in/a.parquet', parquetFile({ values: 9, content: levels(9, 0) }, claims))
    server.put('in/b.json', '{"id":1}\n')
    await using run = await runSource(s3Source, generic('.*', { 'behavior.on.error': 'log' }))
    expect(values(await run.take(1))).toEqual([{ id: 1 }])
  })

  it('fails on a damaged record and names it, or leaves it out', async () => {
    server.put('in/a.json', '{"id":1}\n{oops\n{"id":3}\n')
    const failing = await runSource(s3Source, generic('.*'))
    await expect(failing.take(3)).rejects.toThrow(/record 2 of in\/a.json cannot be read: a line is not JSON/)
    await failing.stop().catch(() => undefined)
    await using run = await runSource(s3Source, generic('.*', { 'behavior.on.error': 'log' }))
    expect(values(await run.take(2))).toEqual([{ id: 1 }, { id: 3 }])
  })

  it.each([
    [{ mode: 'GENERIC' }, /needs topic.regex.list/],
    [{ mode: 'GENERIC', 'topic.regex.list': '.*' }, /pairs TOPIC:REGEX/],
    [{ 'format.class': 'XmlFormat' }, /There is no format XmlFormat/],
    [{ 'csv.separator.char': '||' }, /must be one character/],
    [{ 'file.charset': 'latin-99' }, /There is no encoding latin-99/],
    [{ 'store.url': 'localhost:9000' }, /store.url must be a URL/],
  ])('refuses %j', async (more, message) => {
    await expect(runSource(s3Source, config(more as unknown as Record<string, string>))).rejects.toThrow(message)
  })
})
