// The ways in which a producer's compression library may frame the same records.
import { constants, gzipSync, zstdCompressSync } from 'node:zlib'
import type { Codec } from '@millrace/base'
import { parseFrame } from '../src/compression/lz4.ts'
import { xxhash32 } from '../src/compression/xxhash.ts'
import { assembleBatch, compress, encodeBatch, recordsSection } from '../src/index.ts'

export interface Framing {
  readonly codec: Codec
  readonly name: string
  /** Whether a broker can store the batch as it is. */
  readonly isPortable: boolean
  readonly pack: (section: Uint8Array) => Uint8Array
}

const join = (...parts: (Uint8Array | number[])[]) => Buffer.concat(parts.map((part) => Uint8Array.from(part)))
const uint32 = (value: number) => new Uint8Array(Uint32Array.of(value).buffer)
const inTwo = (codec: Codec) => (bytes: Uint8Array) =>
  join(compress(codec, bytes.subarray(0, 9)), compress(codec, bytes.subarray(9)))
const snappyHeader = () => compress('snappy', new Uint8Array())
const snappyChunks = (bytes: Uint8Array) => compress('snappy', bytes).subarray(16)
const SKIPPABLE = join(uint32(0x184d2a50), uint32(2), [1, 2])

function lz4Block(bytes: Uint8Array): Uint8Array {
  const frame = compress('lz4', bytes)
  const { from, end } = parseFrame(frame).blocks[0] ?? { from: 0, end: 0 }
  return frame.subarray(from, end)
}

function lz4Frame(bytes: Uint8Array, flags: number, blocks = [lz4Block(bytes)], blockSize = 0x40): Uint8Array {
  const optional = (flag: number, field: Uint8Array) => ((flags & flag) === 0 ? [] : field)
  const descriptor = join([flags, blockSize], optional(0x08, join(uint32(bytes.length), uint32(0))))
  return join(
    uint32(0x184d2204),
    descriptor,
    [(xxhash32(descriptor) >>> 8) & 0xff],
    ...blocks.map((block) => join(uint32(block.length), block, optional(0x10, uint32(xxhash32(block))))),
    uint32(0),
    optional(0x04, uint32(xxhash32(bytes))),
  )
}

/** The format requires five literals at the end of a block. This block has a match of four bytes, and then one. */
function lz4LateMatch(bytes: Uint8Array): Uint8Array {
  return join([0xf0, bytes.length - 5 - 15], bytes.subarray(0, -5), [1, 0, 0x10], bytes.subarray(-1))
}

const framings = (codec: Codec, isPortable: boolean, packs: Record<string, Framing['pack']>): Framing[] =>
  Object.entries(packs).map(([name, pack]) => ({ codec, name: `${codec} ${name}`, isPortable, pack }))

export const FRAMINGS: readonly Framing[] = [
  ...framings('gzip', true, {
    'as usual': (bytes) => gzipSync(bytes),
    'with a file name': (bytes) => join([0x1f, 0x8b, 8, 8, 0, 0, 0, 0, 0, 3, 97, 0], gzipSync(bytes).subarray(10)),
  }),
  ...framings('gzip', false, {
    'in two members': inTwo('gzip'),
    'with padding': (bytes) => join(gzipSync(bytes), uint32(0)),
  }),
  ...framings('snappy', true, {
    'as a stream': (bytes) => compress('snappy', bytes),
    'as a raw block': (bytes) => snappyChunks(bytes).subarray(4),
  }),
  ...framings('snappy', false, {
    'with version 0': (bytes) => compress('snappy', bytes).fill(0, 8, 16),
    'with an empty chunk': (bytes) => join(snappyHeader(), [0, 0, 0, 1, 0], snappyChunks(bytes)),
  }),
  ...framings('lz4', true, {
    'as usual': (bytes) => compress('lz4', bytes),
    'with its size and checksums': (bytes) => lz4Frame(bytes, 0x7c),
    'with blocks of 4 MiB': (bytes) => lz4Frame(bytes, 0x60, undefined, 0x70),
  }),
  ...framings('lz4', false, {
    'with linked blocks': (bytes) => lz4Frame(bytes, 0x40),
    'with padding': (bytes) => join(compress('lz4', bytes), uint32(0)),
    'with an empty last block': (bytes) => lz4Frame(bytes, 0x60, [lz4Block(bytes), Uint8Array.of(0)]),
    'with a late match': (bytes) => lz4Frame(bytes, 0x60, [lz4LateMatch(bytes)]),
  }),
  ...framings('zstd', true, {
    'as usual': (bytes) => compress('zstd', bytes),
    'with a checksum and no size': (bytes) =>
      zstdCompressSync(bytes, {
        params: { [constants.ZSTD_c_checksumFlag]: 1, [constants.ZSTD_c_contentSizeFlag]: 0 },
      }),
  }),
  ...framings('zstd', false, {
    'in two frames': inTwo('zstd'),
    'after a skippable frame': (bytes) => join(SKIPPABLE, compress('zstd', bytes)),
  }),
]

export const FRAMED_VALUE = 'x'.repeat(100)

/** Returns a batch with one record, whose key is the name of the framing. */
export function framedBatch({ codec, name, pack }: Framing): Uint8Array {
  const timestamp = Date.now()
  const section = recordsSection(
    encodeBatch([{ timestamp, key: Buffer.from(name), value: Buffer.from(FRAMED_VALUE) }]),
    0,
  )
  const encoded = { section, recordCount: 1, lastOffsetDelta: 0, baseTimestamp: timestamp, maxTimestamp: timestamp }
  return assembleBatch(encoded, pack(section), { codec })
}
