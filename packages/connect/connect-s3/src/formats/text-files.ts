import { gzipSync } from 'node:zlib'
import { type Data, encodeValue, type ValueOptions } from '@millrace/connect'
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
  return { extension, hasSchema: false, storesNull: true, encoder: () => new JsonEncoder(text, options) }
}

/** The format that writes each record's raw bytes, followed by a separator. */
export function bytesFormat(options: TextOptions & { readonly extension: string; readonly separator: string }): Format {
  const separator = Buffer.from(options.separator)
  const extension = options.extension.replace(/^\.?/, '.') + gzipExtension(options)
  return { extension, hasSchema: false, encoder: () => new BytesEncoder(separator, options) }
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

class JsonEncoder implements Encoder {
  readonly blockBytes: number
  private readonly text: (data: Data) => string
  private readonly options: TextOptions
  private held = ''

  constructor(text: (data: Data) => string, options: TextOptions) {
    this.text = text
    this.options = options
    this.blockBytes = blockBytes(options)
  }

  get heldBytes(): number {
    return this.held.length
  }

  prepare(data: Data): () => void {
    const text = this.text(data)
    return () => void (this.held += text)
  }

  encode(): readonly Uint8Array[] {
    if (this.held === '') return []
    const block = Buffer.from(this.held)
    this.held = ''
    return [compress(block, this.options)]
  }

  end(): readonly Uint8Array[] {
    return this.encode()
  }
}

class BytesEncoder implements Encoder {
  readonly blockBytes: number
  heldBytes = 0
  private readonly separator: Buffer
  private readonly options: TextOptions
  private held: Uint8Array[] = []

  constructor(separator: Buffer, options: TextOptions) {
    this.separator = separator
    this.options = options
    this.blockBytes = blockBytes(options)
  }

  prepare({ value }: Data): () => void {
    const bytes = typeof value === 'string' ? Buffer.from(value) : value
    if (!(bytes instanceof Uint8Array))
      throw new Error(
        'ByteArrayFormat stores bytes or text only. Use org.apache.kafka.connect.converters.ByteArrayConverter.',
      )
    return () => {
      this.held.push(bytes, this.separator)
      this.heldBytes += bytes.length + this.separator.length
    }
  }

  encode(): readonly Uint8Array[] {
    if (this.heldBytes === 0) return []
    const block = Buffer.concat(this.held)
    this.held = []
    this.heldBytes = 0
    return [compress(block, this.options)]
  }

  end(): readonly Uint8Array[] {
    return this.encode()
  }
}
