import { randomBytes } from 'node:crypto'
import { crc32, deflateRawSync } from 'node:zlib'
import { getOrInsert } from '@millrace/base'
import { type AvroSchema, toAvroSchema, type Data, type NullOptions, type Schema, toAvro } from '@millrace/connect'
import { avroTypes } from '@millrace/registry/internal'
import avsc, { type Type } from 'avsc'
import { snappyCompress } from 'hyparquet-writer/src/snappy.js'
import { OFFSETS } from '../object-names.ts'
import { Block } from './block.ts'
import type { Encoder, Format } from './format.ts'

const BLOCK_BYTES = 64 << 10
const MAGIC = Buffer.from('Obj\u0001')

const CODECS: Readonly<Record<string, (block: Buffer) => Buffer>> = {
  null: (block) => block,
  deflate: (block) => deflateRawSync(block),
  snappy: (block) => {
    const sum = Buffer.alloc(4)
    sum.writeUInt32BE(crc32(block))
    return Buffer.concat([snappyCompress(block), sum])
  },
}
export const AVRO_CODECS = ['null', 'deflate', 'snappy'] as const

const LONG = avsc.Type.forSchema('long')
const HEADER = avsc.Type.forSchema({ type: 'map', values: 'bytes' })

/** The Avro representation of a Connect schema. */
interface Layout {
  readonly avro: AvroSchema
  readonly type: Type
  readonly convert: (value: unknown) => unknown
}

/** The format for Avro object container files, which embed their schema. */
export function avroFormat(
  codec: (typeof AVRO_CODECS)[number],
  nullOptions: NullOptions,
  { storesNull }: { readonly storesNull: boolean },
): Format {
  const types = avroTypes(avsc, false)
  const layouts = new WeakMap<Schema, Layout>()
  const buildLayout = (schema: Schema): Layout => {
    const avro = toAvroSchema({ ...schema, optional: storesNull })
    return {
      avro,
      type: types.parse(avro, types.newRegistry()),
      convert: (value) => (value === null ? null : toAvro(schema, value, nullOptions)),
    }
  }
  return {
    extension: '.avro',
    hasSchema: true,
    storesNull,
    encoder(schema) {
      if (schema === null)
        throw new Error(
          'AvroFormat needs records with a schema. Use a converter that has schemas, such as AvroConverter, or format.class=JsonFormat.',
        )
      const layout = getOrInsert(layouts, schema, () => buildLayout(schema))
      return new AvroEncoder(layout, codec)
    },
  }
}

class AvroEncoder implements Encoder {
  readonly blockBytes = BLOCK_BYTES
  readonly storesOffsets = true
  private readonly layout: Layout
  private readonly codec: string
  private readonly sync = randomBytes(16)
  private readonly block = new Block()
  private count = 0

  constructor(layout: Layout, codec: string) {
    this.layout = layout
    this.codec = codec
  }

  get heldBytes(): number {
    return this.block.length
  }

  prepare({ value }: Data): () => void {
    const { block, layout } = this
    const avro = layout.convert(value)
    block.reserve(1)
    let end = layout.type.encode(avro, block.buffer, block.length)
    if (end < 0) {
      // The buffer was too small. A negative result is the number of missing bytes.
      block.reserve(block.buffer.length - end - block.length)
      end = layout.type.encode(avro, block.buffer, block.length)
    }
    return () => {
      block.length = end
      this.count++
    }
  }

  encode(): readonly Uint8Array[] {
    if (this.count === 0) return []
    const block = (CODECS[this.codec] as (block: Buffer) => Buffer)(this.block.take())
    const parts = [LONG.toBuffer(this.count), LONG.toBuffer(block.length), block, this.sync]
    this.count = 0
    return parts
  }

  end(): readonly Uint8Array[] {
    return this.encode()
  }

  head(offsets: string | null): readonly Uint8Array[] {
    const header = {
      'avro.schema': Buffer.from(JSON.stringify(this.layout.avro)),
      'avro.codec': Buffer.from(this.codec),
      ...(offsets !== null && { [OFFSETS]: Buffer.from(offsets) }),
    }
    return [MAGIC, HEADER.toBuffer(header), this.sync]
  }
}
