import { ThriftReader } from './thrift.ts'

/** The position and layout of run-length encoded data. */
export interface Runs {
  readonly at: number
  /** How many bits a value has. */
  readonly width: number
  readonly count: number
  /** The length of the encoded runs in bytes, or null if the length must be read from a four-byte prefix. */
  readonly length: number | null
  /** The value to count. */
  readonly wanted?: number
}

/** Writers may pad the last run with this many values. */
const MAX_PADDING = 512

/**
 * Validates run-length encoded levels or dictionary indexes. Returns their end position, and how many values equal
 * `wanted`. Throws if a run declares more values than the whole page has, because hyparquet would allocate memory for
 * all of them.
 */
export function checkRuns(bytes: Uint8Array, { at, width, count, length, wanted = -1 }: Runs) {
  const reader = new ThriftReader(bytes, at)
  const size = length ?? reader.byte() + reader.byte() * 2 ** 8 + reader.byte() * 2 ** 16 + reader.byte() * 2 ** 24
  const end = reader.at + size
  let found = 0
  for (let seen = 0; seen < count;) {
    const head = reader.varint()
    const isPacked = (head & 1) === 1
    const run = isPacked ? (head >> 1) << 3 : head >>> 1
    // A repeated or zero-width run can declare any number of values in a few bytes.
    const isUnlimited = !isPacked || width === 0
    if (run < 0 || (isUnlimited && run > count - seen + MAX_PADDING))
      throw new Error('a run of equal values is longer than its page')
    const used = Math.min(run, count - seen)
    if (isPacked) {
      if (wanted >= 0) found += countPacked(bytes.subarray(reader.at), { width, used, wanted })
      reader.at += Math.ceil((run * width) / 8)
    } else if (readRunValue(reader, width) === wanted) found += used
    seen += used
  }
  return { end, found }
}

function readRunValue(reader: ThriftReader, width: number): number {
  let value = 0
  for (let shift = 0; shift < width; shift += 8) value |= reader.byte() << shift
  return value
}

function countPacked(
  bytes: Uint8Array,
  { width, used, wanted }: { width: number; used: number; wanted: number },
): number {
  const mask = 2 ** width - 1
  let [found, bits, left, at] = [0, 0, 0, 0]
  for (let value = 0; value < used; value++) {
    for (; left < width; left += 8) bits |= (bytes[at++] ?? 0) << left
    if ((bits & mask) === wanted) found++
    bits >>>= width
    left -= width
  }
  return found
}
