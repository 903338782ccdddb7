import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { deflateRawSync, gzipSync, zstdCompressSync } from 'node:zlib'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { CODEC, deltas, ENCODING, levels, parquetFile, TYPE, withFooter } from './hostile-parquet.ts'

/** The memory and CPU limits for a process that reads all of these files in sequence. */
const MAX_MEGABYTES = 900
const MAX_SECONDS = 60
const LIMITED = `ulimit -t ${MAX_SECONDS} && exec "$0" "$@"`

const PROGRAM = fileURLToPath(new URL('programs/read-files.ts', import.meta.url))

/** Encodes a number as an Avro long. */
function long(value: number): Buffer {
  const bytes: number[] = []
  let rest = BigInt(value) * 2n
  for (; rest > 0x7fn; rest >>= 7n) bytes.push(Number(rest & 0x7fn) | 0x80)
  return Buffer.from([...bytes, Number(rest)])
}

const sized = (content: Buffer | string): Buffer =>
  Buffer.concat([long(Buffer.byteLength(content)), Buffer.from(content)])

function avro(schema: object | string, block: Buffer, { count = 1, codec = 'null' } = {}): Buffer {
  const texts = ['avro.schema', JSON.stringify(schema), 'avro.codec', codec]
  const sync = Buffer.alloc(16, 7)
  return Buffer.concat([
    Buffer.from('Obj\u0001'),
    long(2),
    ...texts.map(sized),
    long(0),
    sync,
    long(count),
    sized(block),
    sync,
  ])
}

const SMALL = 120_000_000
const LARGE = 200_000_000
const HUGE = 2 ** 40
const zeros = (bytes: number): Buffer => Buffer.alloc(bytes)
const FASTEST = { level: 1 }
const gzip = (content: Buffer | string): Buffer => gzipSync(content, FASTEST)
const EMPTY = { type: 'record', name: 'Empty', fields: [] }
const BLOCK = /block has more bytes.* set avro.block.max.bytes/
const GROUP = /a row group needs more bytes of memory.* set parquet.group.max.bytes/
const LONG_RUN = /a run of equal values is longer than its page/

const FILES: readonly (readonly [what: string, name: string, content: () => Buffer, error: RegExp])[] = [
  ['a line without an end', 'json.gz', () => gzip(zeros(SMALL)), /a line has more bytes.* set record.max.bytes/],
  ['a line without an end, with zstd', 'json.zst', () => zstdCompressSync(zeros(SMALL)), /set record.max.bytes/],
  ['bytes without a line', 'txt.gz', () => gzip(zeros(SMALL)), /set record.max.bytes/],
  ['very many lists in a line', 'json', () => Buffer.from(`[${'[],'.repeat(5e6)}[]]`), /set record.max.elements/],
  ['a row without an end', 'csv.gz', () => gzip(Buffer.alloc(SMALL, 'a,')), /set record.max.elements/],
  ['lines in quotes without an end', 'csv', () => Buffer.from(`a\n"${'aa\n'.repeat(4e7)}`), /set record.max.bytes/],
  ['very many fields', 'csv.gz', () => gzip(`a\n${','.repeat(9e7)}\n`), /a row has more fields.*record.max.elements/],
  ['very many columns', 'csv', () => Buffer.from(`${'a,'.repeat(2e6)}a\n1\n`), /set record.max.elements/],
  ['records without bytes', 'avro', () => avro(EMPTY, zeros(0), { count: HUGE }), /set record.max.elements/],
  [
    'elements without bytes',
    'avro',
    () => avro({ type: 'array', items: EMPTY }, Buffer.concat([long(HUGE), zeros(99)])),
    /more than 10000 zero-length elements/,
  ],
  [
    'a block that grows',
    'avro',
    () => avro('bytes', deflateRawSync(zeros(LARGE), FASTEST), { codec: 'deflate' }),
    BLOCK,
  ],
  ['a zstd block', 'avro', () => avro('bytes', zstdCompressSync(zeros(LARGE)), { codec: 'zstandard' }), BLOCK],
  ['a snappy block', 'avro', () => avro('bytes', Buffer.from('ffffffff0f00000000', 'hex'), { codec: 'snappy' }), BLOCK],
  [
    'a block that claims to be large',
    'avro',
    () => Buffer.concat([avro('bytes', zeros(0)).subarray(0, -17), long(HUGE), zeros(99)]),
    BLOCK,
  ],
  [
    'entries without an end',
    'avro',
    () => Buffer.concat([Buffer.from('Obj\u0001'), long(HUGE), zeros(99)]),
    /truncated/,
  ],
  ['very many nulls', 'parquet', () => parquetFile({ values: 2 ** 30, content: levels(2 ** 30, 0) }), GROUP],
  ['very many rows', 'parquet', () => parquetFile({ values: 9, content: levels(9, 0) }, { rows: HUGE }), GROUP],
  ['a run beyond its page', 'parquet', () => parquetFile({ values: 9, content: levels(2 ** 30, 0) }), LONG_RUN],
  [
    'a run of places in a dictionary beyond its page',
    'parquet',
    () => {
      const indexes = Buffer.from([1, 0xfe, 0xff, 0xff, 0xff, 0x07, 0])
      return parquetFile({ values: 9, content: Buffer.concat([levels(9, 1), indexes]), encoding: ENCODING.dictionary })
    },
    LONG_RUN,
  ],
  [
    'a page that claims to grow',
    'parquet',
    () => parquetFile({ values: 9, content: zeros(9), bytes: 2 ** 31 - 1 }, { codec: CODEC.snappy }),
    GROUP,
  ],
  ...(['gzip', 'zstd'] as const).map((codec) => {
    const compress = codec === 'gzip' ? gzip : zstdCompressSync
    const file = () => parquetFile({ values: 9, content: compress(zeros(LARGE)), bytes: 99 }, { codec: CODEC[codec] })
    return [
      `a page that grows more than it claims, with ${codec}`,
      'parquet',
      file,
      /a decompressed page has more bytes than its header declares/,
    ] as const
  }),
  [
    'texts that begin as the one before them',
    'parquet',
    () => {
      const content = Buffer.concat([levels(1e5, 1), deltas(1e5, 0, 1), deltas(1e5, 1, 0), zeros(1e5)])
      return parquetFile({ values: 1e5, content, encoding: ENCODING.deltas }, { type: TYPE.bytes })
    },
    GROUP,
  ],
  [
    'metadata that claim many elements',
    'parquet',
    () => withFooter(zeros(0), Buffer.from(`29${'f9ffffff0f'.repeat(50)}`, 'hex')),
    /metadata are corrupt/,
  ],
]

interface Outcome {
  readonly records: number
  readonly error: string | null
  readonly megabytes: number
}

const directory = mkdtempSync(join(tmpdir(), 'hostile-files-'))
let outcomes: readonly Outcome[] = []

beforeAll(async () => {
  const paths = FILES.map(([, name, content], at) => {
    const path = join(directory, `${at}.${name}`)
    writeFileSync(path, content())
    return path
  })
  const command = [process.execPath, '--max-old-space-size=1024', PROGRAM, ...paths]
  const { stdout } = await promisify(execFile)('sh', ['-c', LIMITED, ...command])
  outcomes = stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as Outcome)
}, 300_000)
afterAll(() => rmSync(directory, { recursive: true }))

it.each(FILES.map(([what, name, , error], at) => [name, what, at, error] as const))(
  'a .%s file with %s is refused',
  (_name, _what, at, error) => {
    expect(outcomes[at]).toMatchObject({ error: expect.stringMatching(error) as string })
    expect(outcomes[at]?.megabytes).toBeLessThan(MAX_MEGABYTES)
  },
)
