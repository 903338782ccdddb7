import type { ConfigKeys, ConfigOf } from '@millrace/connect'

const MIB = 2 ** 20
const key = (value: number, doc: string) =>
  ({ type: 'LONG', default: value, min: 1, importance: 'LOW', group: 'Limits', doc }) as const

/** Settings that limit how much a task decodes before it rejects a file, because a few bytes can expand enormously. */
export const LIMIT_KEYS = {
  'record.max.bytes': key(
    100 * MIB,
    'The maximum size of a line of JSON or bytes, or of a CSV row. No broker accepts a larger record.',
  ),
  'record.max.elements': key(
    1_000_000,
    'The maximum number of values in a line of JSON, of fields in a CSV row, and of zero-byte records in an Avro block.',
  ),
  'unpacked.max.bytes': key(
    4096 * MIB,
    'The maximum decompressed size of a file. Files with a compression ratio below 100 are always read.',
  ),
  'avro.block.max.bytes': key(128 * MIB, 'The maximum decompressed size of a block of an Avro file.'),
  'parquet.group.max.bytes': key(
    2048 * MIB,
    'The maximum memory for a row group of a Parquet file. A row group is read as a whole.',
  ),
} as const satisfies ConfigKeys

export type Limits = ConfigOf<typeof LIMIT_KEYS>

/** The highest compression ratio of typical files. */
const USUAL_RATIO = 100

/**
 * Throws if `value` exceeds the setting `name`. `what` is the beginning of the error message, such as "a line is longer
 * than".
 */
export function checkLimit(limits: Limits, name: keyof Limits, value: number, what: string): void {
  if (value > limits[name])
    throw new Error(`${what} ${limits[name]}. If the file is valid, set ${name} to a larger number.`)
}

/** Forwards a file's decompressed content, and throws once it exceeds the limit. `size` is the file's stored size. */
export async function* limitedContent(
  content: AsyncIterable<Buffer>,
  { size, limits }: { readonly size: number; readonly limits: Limits },
): AsyncGenerator<Buffer> {
  let bytes = 0
  for await (const chunk of content) {
    bytes += chunk.length
    if (bytes > size * USUAL_RATIO)
      checkLimit(limits, 'unpacked.max.bytes', bytes, 'its decompressed content has more bytes than')
    yield chunk
  }
}

/** Counts the bytes of a line that has not ended yet. */
export class PartialLine {
  private readonly limits: Limits
  private bytes = 0

  constructor(limits: Limits) {
    this.limits = limits
  }

  /**
   * Adds a chunk to the length of the current line, and throws if the line is too long. `end` is the position after the
   * chunk's last line break, or 0 if the chunk has none.
   */
  add({ length }: { readonly length: number }, end: number): void {
    this.bytes = end > 0 ? length - end : this.bytes + length
    checkLimit(this.limits, 'record.max.bytes', this.bytes, 'a line has more bytes than')
  }
}

const QUOTE = 0x22
const BACKSLASH = 0x5c
/** The characters that precede every JSON value except the top-level one. */
const BEFORE_VALUES = new Set(Buffer.from(',[{'))

/** Throws if a line of JSON has too many values. A parsed value takes many times more memory than its text. */
export function checkElements(limits: Limits, line: Buffer): void {
  if (line.length <= limits['record.max.elements']) return
  let [count, inText] = [1, false]
  for (let at = 0; at < line.length; at++) {
    const byte = line[at] as number
    if (byte === QUOTE) inText = !inText
    else if (inText) at += byte === BACKSLASH ? 1 : 0
    else if (BEFORE_VALUES.has(byte)) count++
  }
  checkLimit(limits, 'record.max.elements', count, 'a line has more values than')
}
