import { crc32 } from 'node:zlib'
import { LIMITS } from '@millrace/base'

/** The prefix that marks a corrupt value: one whose bytes differ from what was sent. No client sends such a value. */
export const DAMAGED = '!damaged'

/** The largest padding of an ordinary value. */
export const MAX_PADDING = 1152
/** Enough padding to make an append so large that it bypasses the broker's write-ahead journal. */
export const LARGE_PADDING = LIMITS.largeAppendBytes
const PADDING = ''.padEnd(LARGE_PADDING, 'abcdefghijklmnopqrstuvwxyz0123456789')

/** A record value in the history, identified by a unique name. `offset` is -1 if the record's offset is unknown. */
export interface NamedValue {
  readonly value: string
  offset: number
}

/** Builds a record value from a unique name, a checksum and padding. The name must not contain a space. */
export function encodeValue(name: string, padding = 0): string {
  const rest = PADDING.slice(0, padding)
  return `${name} ${checksum(name, rest)} ${rest}`
}

/** Returns the name of a value, or a string that begins with {@link DAMAGED} if its bytes are wrong. */
export function decodeValue(bytes: Uint8Array | null): string {
  if (bytes === null) return `${DAMAGED}: null`
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1')
  const [name = '', sum, rest = ''] = text.split(' ', 3)
  return sum === checksum(name, rest) && encodeValue(name, rest.length) === text
    ? name
    : `${DAMAGED}: ${text.slice(0, 80)}`
}

function checksum(name: string, rest: string): string {
  return crc32(`${name} ${rest}`).toString(36)
}

/**
 * The values that the writers have sent. Read operations share these strings instead of keeping copies, so that the
 * history of a long run fits in memory.
 */
export class SentValues {
  private readonly byWriter = new Map<string, NamedValue[]>()

  /** Generates unique names for a writer's next values. */
  next(writer: string, count: number): NamedValue[] {
    let all = this.byWriter.get(writer)
    if (all === undefined) this.byWriter.set(writer, (all = []))
    const from = all.length
    const values = Array.from({ length: count }, (_, at) => ({ value: `${writer}:${from + at}`, offset: -1 }))
    all.push(...values)
    return values
  }

  /** Returns the history entry for a value that was read at `offset`. */
  found(name: string, offset: number): NamedValue {
    const mark = name.lastIndexOf(':')
    const sent = this.byWriter.get(name.slice(0, mark))?.[Number(name.slice(mark + 1))]
    if (sent?.value !== name) return { value: name, offset }
    return sent.offset === offset ? sent : { value: sent.value, offset }
  }
}
