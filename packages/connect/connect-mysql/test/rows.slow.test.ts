import { expect, it } from 'vitest'
import { Charsets } from '../src/binlog/charsets.ts'
import { EventDecoder } from '../src/binlog/events.ts'
import { compactJson } from '../src/binlog/json.ts'
import { readRows, type RowChange, type RowReader } from '../src/binlog/rows.ts'
import type { TableMap } from '../src/binlog/table-map.ts'
import { shapeFromTableMap, type TableShape } from '../src/tables/shape.ts'
import { rowReader } from '../src/tables/captured-table.ts'
import { decoded, recorded } from './recorded.ts'

const latin1 = new TextDecoder('windows-1252').decode(Buffer.from(Array.from({ length: 256 }, (_, byte) => byte)))
const charsets = new Charsets({
  byCollation: new Map([
    [8, 'latin1'],
    [45, 'utf8mb4'],
    [46, 'utf8mb4'],
    [54, 'utf16'],
    [63, 'binary'],
    [255, 'utf8mb4'],
  ]),
  sizes: new Map([
    ['latin1', 1],
    ['utf8mb4', 4],
    ['utf16', 4],
  ]),
  tables: new Map([['latin1', latin1]]),
  standard: 'utf8mb4',
})

/** These MariaDB types are plain bytes in the binlog, so their real types must come from information_schema. */
const OWN_TYPES: TableShape = {
  columns: ['own uuid', 'address inet6', 'short inet4'].map((column) => {
    const [name = '', type = ''] = column.split(' ')
    return { name, type, charset: null, isOptional: true, default: null }
  }),
  key: [],
}

/** Decodes a table's changes using the column metadata in the binlog. */
async function changesOf(server: Parameters<typeof recorded>[0], name: string): Promise<readonly RowChange[]> {
  const tables = new Map<number, { readonly map: TableMap; readonly reader: RowReader }>()
  const changes: RowChange[] = []
  for (const { data } of await decoded(server)) {
    if (data.kind === 'table') {
      const map = data.read()
      const shape = shapeFromTableMap(map, [OWN_TYPES], charsets)
      if (shape !== null) tables.set(data.id, { map, reader: rowReader(shape, map, charsets) })
    }
    const table = data.kind === 'rows' ? tables.get(data.rows.table) : undefined
    if (data.kind === 'rows' && table?.map.name === name) changes.push(...readRows(data.rows, table.reader))
  }
  return changes
}

const COMMON = [
  4294967295,
  -1,
  65535,
  -8388608,
  18446744073709551615n,
  '-1234567890.0123456789',
  Math.fround(0.1),
  0.1,
  2155,
  19782,
  -(838 * 3600 + 59 * 60 + 58.999) * 1e6,
  253402300799999999n,
  1709210096780000,
  'déjà €',
  'ä🎉',
  'text',
  Buffer.from([1]),
  Buffer.from([0xff, 0]),
  "it's",
  'sweet,hot',
  Buffer.from([2, 1]),
  Buffer.from('000000000101000000000000000000f03f0000000000000040', 'hex'),
]

it('reads the exact values of all types of MySQL', async () => {
  const [first] = await changesOf('mysql-9', 'every_type')
  const doc = '{"a":[1,2.5,null,true,"é"],"b":18446744073709551615,"day":null}'
  expect(first).toEqual({ before: null, after: [...COMMON, doc, null] })
})

it('reads the exact values of all types of MariaDB, also from compressed events', async () => {
  const changes = await changesOf('mariadb-10.11', 'every_type')
  const own = ['{"a": 1}', null, '6ccd780c-baba-1026-9564-5b8c656024db', '::ffff:1.2.3.4', '10.0.0.1']
  const row = [...COMMON, ...own]
  expect(changes).toEqual([
    { before: null, after: row },
    { before: row, after: row.with(15, 'long '.repeat(100)) },
  ])
})

it('reads JSON values of all kinds, partial updates and compressed transactions', async () => {
  const changes = await changesOf('mysql-9', 'documents')
  expect(changes.map(({ before, after }) => [before?.[1], after?.[0], after?.[1]])).toEqual([
    [undefined, 1, '{"a":1,"bb":[1,2.5,"x"]}'],
    [
      undefined,
      2,
      '{"day":"2024-02-29","clock":"-10:11:12.5","large":1e+100,"price":-12.50,"whole":2.0,"moment":"2024-02-29 12:34:56"}',
    ],
    ['{"a":1,"bb":[1,2.5,"x"]}', 1, '{"a":2,"bb":[1,2.5,"x"]}'],
    ['{"a":2,"bb":[1,2.5,"x"]}', 1, '{"bb":[7,1,2.5,"x"]}'],
    ['{"bb":[7,1,2.5,"x"]}', 1, '{"bb":[7,{"c":1},2.5,"x"]}'],
    [undefined, 101, '[1]'],
    [undefined, 102, '[1]'],
    ['{"bb":[7,{"c":1},2.5,"x"]}', undefined, undefined],
  ])
})

it('formats JSON from a query like JSON from the binlog', () => {
  expect(compactJson('{"a b": [1, -2.50, "x, \\"y\\" : \\\\"], "c": {}, "d": null}')).toBe(
    '{"a b":[1,-2.50,"x, \\"y\\" : \\\\"],"c":{},"d":null}',
  )
  expect(compactJson('[1e16, -1.5e300, 0.0000001, 0.00000010, 1000.0, ""]')).toBe(
    '[1e+16,-1.5e+300,1e-7,0.00000010,1000.0,""]',
  )
  const long = JSON.stringify('\n"x'.repeat(10_000_000))
  expect(compactJson(`[${long} , 1]`) === `[${long},1]`).toBe(true)
})

it('reads GTIDs with and without a tag', async () => {
  const gtids = (await decoded('mysql-9')).flatMap(({ data }) => (data.kind === 'gtid' ? [data.gtid] : []))
  expect(gtids.at(-2)).toMatch(/^[\da-f]{8}-[\da-f-]{27}:\d+$/)
  expect(gtids.at(-1)).toMatch(/^[\da-f]{8}-[\da-f-]{27}:blue:\d+$/)
  const ofMariaDb = (await decoded('mariadb-10.11')).flatMap(({ data }) => (data.kind === 'gtid' ? [data.gtid] : []))
  expect(ofMariaDb[0]).toMatch(/^0-1-\d+$/)
})

it('refuses an event with a wrong checksum', () => {
  const decoder = new EventDecoder(true)
  const [first = Buffer.alloc(0), ...others] = recorded('mysql-9')
  decoder.read(first)
  const event = Buffer.from(others.at(-1) ?? [])
  event[25] = (event[25] ?? 0) ^ 1
  expect(() => decoder.read(event)).toThrow(/checksum/)
})
