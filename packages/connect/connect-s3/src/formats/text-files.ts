import { gzipSync } from 'node:zlib'
import { type Data, encodeValue, type ValueOptions } from '@millrace/connect'
import { Block } from './block.ts'
import type { Encoder, Format } from './format.ts'

export interface TextOptions {
  /** The gzip level: 1 to 9, -1 for the default, or null for no compression. */
  readonly gzipLevel: number | null
}

const PLAIN_BLOCK_BYTES = 64 << 10
/** The size of a gzip block. Blocks are compressed separately, and larger blocks compress better. */
const GZIP_BLOCK_BYTES = 1 << 20

/** The format that writes one line of JSON per record. */
export function jsonFormat(options: TextOptions & Partial<ValueOptions>): Format {
  const { numericDecimals = false, nullIsDefault = false } = options
  const rules: ValueOptions = { numericDecimals, nullIsDefault }
  const text = ({ schema, value }: Data): string =>
    value === null ? 'null\n' : `${encodeValue(schema, value, rules)}\n`
  const extension = `.json${gzipExtension(options)}`
  return { extension, hasSchema: false, storesNull: true, encoder: () => new LineEncoder(text, null, options) }
}

/** The format that writes each record's raw bytes, followed by a separator. */
export function bytesFormat(options: TextOptions & { readonly extension: string; readonly separator: string }): Format {
  const separator = Buffer.from(options.separator)
  const extension = options.extension.replace(/^\.?/, '.') + gzipExtension(options)
  return { extension, hasSchema: false, encoder: () => new LineEncoder(rawValue, separator, options) }
}

function gzipExtension({ gzipLevel }: TextOptions): string {
  return gzipLevel === null ? '' : '.gz'
}

/** Compresses one block. Concatenated gzip blocks form a valid gzip file. */
function compress(block: Buffer, { gzipLevel }: TextOptions): Buffer {
  return gzipLevel === null ? block : gzipSync(block, { level: gzipLevel })
}

function blockBytes({ gzipLevel }: TextOptions): number {
  return gzipLevel === null ? PLAIN_BLOCK_BYTES : GZIP_BLOCK_BYTES
}

function rawValue({ value }: Data): string | Uint8Array {
  if (typeof value === 'string' || value instanceof Uint8Array) return value
  throw new Error(
    'ByteArrayFormat stores bytes or text only. Use org.apache.kafka.connect.converters.ByteArrayConverter.',
  )
}

class LineEncoder implements Encoder {
  readonly blockBytes: number
  private readonly line: (data: Data) => string | Uint8Array
  private readonly separator: Buffer | null
  private readonly options: TextOptions
  private readonly block = new Block()

  constructor(line: (data: Data) => string | Uint8Array, separator: Buffer | null, options: TextOptions) {
    this.line = line
    this.separator = separator
    this.options = options
    this.blockBytes = blockBytes(options)
  }

  get heldBytes(): number {
    return this.block.length
  }

  prepare(data: Data): () => void {
    const line = this.line(data)
    return () => {
      this.block.append(line)
      if (this.separator !== null) this.block.append(this.separator)
    }
  }

  encode(): readonly Uint8Array[] {
    return this.heldBytes === 0 ? [] : [compress(this.block.take(), this.options)]
  }

  end(): readonly Uint8Array[] {
    return this.encode()
  }
}
