import { brotliCompressSync, constants, gzipSync, zstdCompressSync } from 'node:zlib'
import { getOrInsert } from '@millrace/base'
import { toAvroSchema, type Data, type NullOptions, type Schema } from '@millrace/connect'
import type { CompressionCodec, SchemaElement } from 'hyparquet'
import { ByteWriter, ParquetWriter } from 'hyparquet-writer'
import { OFFSETS } from '../object-names.ts'
import type { Encoder, Format } from './format.ts'
import { toSchemaElements, type ToParquet, toParquet } from './parquet-columns.ts'

/** The size of a row group. Larger groups are faster to read, but need more memory. */
const GROUP_BYTES = 16 << 20

const CODECS = {
  none: { codec: 'UNCOMPRESSED', extension: '' },
  snappy: { codec: 'SNAPPY', extension: '.snappy' },
  gzip: { codec: 'GZIP', extension: '.gz' },
  brotli: { codec: 'BROTLI', extension: '.br' },
  zstd: { codec: 'ZSTD', extension: '.zstd' },
} as const satisfies Record<string, { readonly codec: CompressionCodec; readonly extension: string }>
export type ParquetCodec = keyof typeof CODECS
export const PARQUET_CODECS = ['none', 'snappy', 'gzip', 'brotli', 'zstd'] as const satisfies readonly ParquetCodec[]

const COMPRESSORS = {
  GZIP: (bytes: Uint8Array) => gzipSync(bytes),
  ZSTD: (bytes: Uint8Array) => zstdCompressSync(bytes),
  BROTLI: (bytes: Uint8Array) => brotliCompressSync(bytes, { params: { [constants.BROTLI_PARAM_QUALITY]: 5 } }),
}

interface Layout {
  readonly elements: SchemaElement[]
  readonly columns: readonly string[]
  readonly row: ToParquet
  /**
   * The Avro schema to store in the file's metadata. Avro-aware readers and the S3 source use it to recover the full
   * schema of the records.
   */
  readonly avro: string
}

export function parquetFormat(codec: ParquetCodec, nullOptions: NullOptions): Format {
  const layouts = new WeakMap<Schema, Layout>()
  return {
    extension: `${CODECS[codec].extension}.parquet`,
    hasSchema: true,
    needsStructs: true,
    encoder(schema) {
      if (schema?.type !== 'struct')
        throw new Error(
          'ParquetFormat needs records that are structs with a schema. Use a converter that has schemas, such as AvroConverter, or format.class=JsonFormat.',
        )
      const layout = getOrInsert(layouts, schema, () => buildLayout(schema, nullOptions))
      return new ParquetEncoder(layout, CODECS[codec].codec)
    },
  }
}

function buildLayout(schema: Schema, nullOptions: NullOptions): Layout {
  return {
    elements: [...toSchemaElements('schema', { ...schema, optional: false })],
    columns: (schema.fields ?? []).map(({ name }) => name),
    row: toParquet({ ...schema, optional: false }, nullOptions),
    avro: JSON.stringify(toAvroSchema({ ...schema, optional: false }, { keepsNames: true })),
  }
}

type Row = Readonly<Record<string, unknown>>

class ParquetEncoder implements Encoder {
  readonly blockBytes = GROUP_BYTES
  readonly storesOffsets = true
  heldBytes = 0
  private readonly layout: Layout
  private readonly bytes = new ByteWriter()
  /** Null after the end. The file may wait long for its upload, and the column statistics can outweigh its rows. */
  private writer: ParquetWriter | null
  private readonly metadata: { readonly key: string; readonly value: string }[]
  private rows: Row[] = []

  constructor(layout: Layout, codec: CompressionCodec) {
    this.layout = layout
    this.metadata = [{ key: 'parquet.avro.schema', value: layout.avro }]
    this.writer = new ParquetWriter({
      writer: this.bytes,
      schema: layout.elements,
      codec,
      compressors: COMPRESSORS,
      createdBy: 'millrace',
      kvMetadata: this.metadata,
    })
  }

  prepare({ value }: Data): () => void {
    const row = this.layout.row(value) as Row
    return () => {
      this.rows.push(row)
      this.heldBytes += estimateSize(row)
    }
  }

  encode(): readonly Uint8Array[] {
    const { rows } = this
    if (rows.length === 0) return []
    const columnData = this.layout.columns.map((name) => ({ name, data: rows.map((row) => row[name]) }))
    void this.writer?.write({ columnData, rowGroupSize: rows.length })
    this.rows = []
    this.heldBytes = 0
    return this.takeOutput()
  }

  end(offsets: string | null): readonly Uint8Array[] {
    const last = this.encode()
    if (offsets !== null) this.metadata.push({ key: OFFSETS, value: offsets })
    void this.writer?.finish()
    this.writer = null
    return [...last, ...this.takeOutput()]
  }

  /** Returns the bytes written so far. The writer then starts a new buffer, but keeps its file position. */
  private takeOutput(): readonly Uint8Array[] {
    const bytes = this.bytes.getBytes()
    this.bytes.buffer = new ArrayBuffer(0)
    this.bytes.view = new DataView(this.bytes.buffer)
    this.bytes.index = 0
    return [bytes]
  }
}

/** The approximate memory that a value needs. */
function estimateSize(value: unknown): number {
  if (typeof value === 'string') return 16 + value.length
  if (typeof value !== 'object' || value === null) return 8
  if (value instanceof Uint8Array) return 64 + value.length
  let bytes = 24
  for (const name in value) bytes += 8 + estimateSize((value as Row)[name])
  return bytes
}
