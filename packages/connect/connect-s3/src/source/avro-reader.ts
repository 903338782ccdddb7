import { inflateRawSync, zstdDecompressSync } from 'node:zlib'
import { type AvroSchema, fromAvro, parseExactly, type Schema, fromAvroSchema } from '@millrace/connect'
import { avroTypes } from '@millrace/registry/internal'
import avsc, { type Type } from 'avsc'
import { snappyUncompress } from 'hyparquet'
import { OFFSETS } from '../object-names.ts'
import { checkLimit, type Limits } from './limits.ts'
import type { Reader } from './reader.ts'
import { readContent } from './text-content.ts'

const MAGIC = 'Obj\u0001'
const SYNC_BYTES = 16
const CHECKSUM_BYTES = 4

const types = avroTypes(avsc, false)

const CODECS: Readonly<Record<string, (block: Buffer, maxBytes: number) => Buffer>> = {
  null: (block) => block,
  deflate: (block, maxOutputLength) => inflateRawSync(block, { maxOutputLength }),
  zstandard: (block, maxOutputLength) => zstdDecompressSync(block, { maxOutputLength }),
  snappy(block, maxBytes) {
    const length = lengthOfSnappy(block)
    if (length > maxBytes) throw Object.assign(new Error('too long'), { code: TOO_LARGE })
    const output = Buffer.alloc(length)
    snappyUncompress(block.subarray(0, -CHECKSUM_BYTES), output)
    return output
  },
}
/** Node's error when the output exceeds `maxOutputLength`. */
const TOO_LARGE = 'ERR_BUFFER_TOO_LARGE'

/** Reads Avro object container files. */
export const readAvro: Reader = async function* (file) {
  const bytes = new ByteStream(await readContent(file), file.limits)
  if ((await bytes.take(MAGIC.length)).toString('latin1') !== MAGIC) throw new Error('it is not an Avro file')
  const header = await bytes.map()
  const offsets = header.get(OFFSETS)
  if (offsets !== undefined) file.reportOffsets(offsets.toString())
  const sync = Buffer.from(await bytes.take(SYNC_BYTES))
  const codec = header.get('avro.codec')?.toString() ?? 'null'
  const decompressed = CODECS[codec]
  if (decompressed === undefined) throw new Error(`its compression, ${codec}, is not supported`)
  const avro = header.get('avro.schema')?.toString() ?? ''
  const [stored, type] = [
    fromAvroSchema(parseExactly(avro) as AvroSchema),
    types.parse(JSON.parse(avro), types.newRegistry()),
  ]
  // The sink made the schema optional in order to store tombstones and missing keys. Make it required again, so that
  // restored records keep their registry schema.
  const schema = file.isOfSink && stored.optional === true ? { ...stored, optional: false } : stored
  while (await bytes.hasMore()) {
    const count = await bytes.long()
    const block = decompressBlock(await bytes.take(await bytes.long()), decompressed, file.limits)
    yield* decodeBlock({ block, count, schema, type, limits: file.limits })
    if (!sync.equals(await bytes.take(SYNC_BYTES))) throw new Error('the sync marker after a block is missing')
  }
}

function decompressBlock(block: Buffer, decompressed: (typeof CODECS)[string], limits: Limits): Buffer {
  const name = 'avro.block.max.bytes'
  try {
    return decompressed(block, limits[name])
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === TOO_LARGE)
      checkLimit(limits, name, Infinity, 'a decompressed block has more bytes than')
    throw error
  }
}

interface Block {
  readonly block: Buffer
  readonly count: number
  readonly schema: Schema
  readonly type: Type
  readonly limits: Limits
}

function* decodeBlock({ block, count, schema, type, limits }: Block) {
  let position = 0
  for (let at = 0; at < count; at++) {
    const { value, offset } = type.decode(block, position) as { readonly value: unknown; readonly offset: number }
    if (offset < 0) throw new Error('a block ends in the middle of a record')
    // Limit the number of zero-byte records, such as those of the type `null`. A tiny block could otherwise claim to
    // hold any number of them.
    if (offset === position)
      checkLimit(limits, 'record.max.elements', count, 'a block has more records without any bytes than')
    position = offset
    yield () => ({ schema, value: fromAvro(schema, value) })
  }
}

/** Reads a file's content in pieces of exactly the requested sizes. */
class ByteStream {
  private readonly chunks: AsyncIterator<Buffer>
  private readonly limits: Limits
  private buffer: Buffer = Buffer.alloc(0)

  constructor(content: AsyncIterable<Buffer>, limits: Limits) {
    this.chunks = content[Symbol.asyncIterator]()
    this.limits = limits
  }

  async hasMore(): Promise<boolean> {
    while (this.buffer.length === 0) {
      const { value, done } = await this.chunks.next()
      if (done === true) return false
      this.buffer = value
    }
    return true
  }

  async take(length: number): Promise<Buffer> {
    if (length < 0) throw new Error('a length is negative')
    checkLimit(this.limits, 'avro.block.max.bytes', length, 'a block has more bytes than')
    const parts: Buffer[] = []
    for (let missing = length; missing > 0;) {
      if (!(await this.hasMore())) throw new Error('the file is truncated')
      const part = this.buffer.subarray(0, missing)
      this.buffer = this.buffer.subarray(part.length)
      missing -= part.length
      parts.push(part)
    }
    return parts.length === 1 ? (parts[0] as Buffer) : Buffer.concat(parts)
  }

  /** A zigzag-encoded variable-length integer. */
  async long(): Promise<number> {
    let value = 0n
    for (let shift = 0n; shift < 70n; shift += 7n) {
      const [byte = 0] = await this.take(1)
      value |= BigInt(byte & 0x7f) << shift
      if (byte < 0x80) return Number((value >> 1n) ^ -(value & 1n))
    }
    throw new Error('a number has too many bytes')
  }

  /** A map of strings to bytes. */
  async map(): Promise<ReadonlyMap<string, Buffer>> {
    const map = new Map<string, Buffer>()
    for (let count = await this.long(); count !== 0; count = await this.long()) {
      // A negative count is followed by the size of the entries.
      if (count < 0) await this.long()
      for (let left = Math.abs(count); left > 0; left--) {
        const key = (await this.take(await this.long())).toString()
        map.set(key, await this.take(await this.long()))
      }
    }
    return map
  }
}

/** Reads the uncompressed length, a varint at the start of a Snappy block. */
function lengthOfSnappy(block: Buffer): number {
  let length = 0
  for (let at = 0; ; at++) {
    const byte = block[at] ?? 0
    length += (byte & 0x7f) * 2 ** (7 * at)
    if (byte < 0x80) return length
  }
}
