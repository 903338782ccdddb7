import type { ConfigKeys, ConfigOf } from '@millrace/connect'

const MIB = 2 ** 20
const key = (value: number, doc: string) =>
  ({ type: 'LONG', default: value, least: 1, importance: 'LOW', group: 'Limits', doc }) as const

/** A few bytes can stand for very many. These settings are how much of it a task takes before it refuses a file. */
export const LIMIT_KEYS = {
  'record.max.bytes': key(
    100 * MIB,
    'How long a line of JSON or bytes, or a row of CSV, may be. No broker accepts a larger record.',
  ),
  'record.max.elements': key(
    1_000_000,
    'How many values a line of JSON may have, how many fields a row of CSV, and how many records without any bytes a block of Avro.',
  ),
  'unpacked.max.bytes': key(
    4096 * MIB,
    'How large a compressed file may become. Files that become less than a hundred times as large are read in any case.',
  ),
  'avro.block.max.bytes': key(128 * MIB, 'How large a block of an Avro file may be, without its compression.'),
  'parquet.group.max.bytes': key(
    2048 * MIB,
    'How much memory a group of rows of a Parquet file may need. A group is read as a whole.',
  ),
} as const satisfies ConfigKeys

export type Limits = ConfigOf<typeof LIMIT_KEYS>

/** What files usually shrink to at the most. */
const USUAL_RATIO = 100

/** Throws an error that names the setting if `value` is above it. `what` is the beginning of a sentence, such as "a line is longer than". */
export function checkLimit(limits: Limits, name: keyof Limits, value: number, what: string): void {
  if (value > limits[name])
    throw new Error(`${what} ${limits[name]}. If the file is right, set ${name} to a larger number.`)
}

/** Passes on what a compressed file of `size` bytes becomes, until it is too much. */
export async function* limitedContent(
  content: AsyncIterable<Buffer>,
  { size, limits }: { readonly size: number; readonly limits: Limits },
): AsyncGenerator<Buffer> {
  let bytes = 0
  for await (const chunk of content) {
    bytes += chunk.length
    if (bytes > size * USUAL_RATIO)
      checkLimit(limits, 'unpacked.max.bytes', bytes, 'without its compression it has more bytes than')
    yield chunk
  }
}

/** Counts the bytes of a line that has not ended yet. */
export class OpenLine {
  private readonly limits: Limits
  private bytes = 0

  constructor(limits: Limits) {
    this.limits = limits
  }

  /** `end` is where the last line that ends in the chunk does; 0 if none does. */
  add({ length }: { readonly length: number }, end: number): void {
    this.bytes = end > 0 ? length - end : this.bytes + length
    checkLimit(this.limits, 'record.max.bytes', this.bytes, 'a line has more bytes than')
  }
}

const QUOTE = 0x22
const BACKSLASH = 0x5c
/** Each value but the first follows a comma or begins inside of a list or object. */
const BEFORE_VALUES = new Set(Buffer.from(',[{'))

/** Throws if a line of JSON has more values than the limit: each needs many times the bytes that it has in the line. */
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
