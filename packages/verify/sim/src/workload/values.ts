import { assert } from '@millrace/base'

/** The byte that separates a value's name, padding length and padding. No name contains it. */
const MARK = 0x7e
/** The maximum padding of a value, in bytes. */
export const MAX_PADDING = 65_536
/** The bytes from which padding is taken, starting at a position derived from the value's name. */
const PATTERN = Buffer.alloc(MAX_PADDING + 64, Buffer.from(Array.from({ length: 64 }, (_, at) => at)))

/** The prefix of the text that a corrupt value decodes to. No client sends a value with this prefix. */
export const DAMAGED = '!damaged'

/** Encodes a value as its unique name plus padding derived from that name, so that readers can detect corruption. */
export function encodeValue(name: string, padding: number): Uint8Array {
  if (padding === 0) return Buffer.from(name, 'latin1')
  assert(padding <= MAX_PADDING, `${padding} bytes of padding, the maximum is ${MAX_PADDING}`)
  return Buffer.concat([Buffer.from(`${name}~${padding}~`, 'latin1'), buildPadding(name, padding)])
}

/** Returns the name of a value, or a text that starts with {@link DAMAGED} if its bytes are wrong. */
export function decodeValue(bytes: Uint8Array | null): string {
  if (bytes === null) return `${DAMAGED}: null`
  const nameEnd = bytes.indexOf(MARK)
  if (nameEnd < 0) return latin1(bytes, 0, bytes.length)
  const name = latin1(bytes, 0, nameEnd)
  const sizeEnd = bytes.indexOf(MARK, nameEnd + 1)
  const padding = bytes.length - sizeEnd - 1
  if (sizeEnd < 0 || Number(latin1(bytes, nameEnd + 1, sizeEnd)) !== padding || padding > MAX_PADDING)
    return `${DAMAGED}: the padding of ${name} has the wrong length`
  return buildPadding(name, padding).equals(bytes.subarray(sizeEnd + 1))
    ? name
    : `${DAMAGED}: the padding of ${name} has wrong bytes`
}

function buildPadding(name: string, length: number): Buffer {
  const from = name.charCodeAt(name.length - 1) & 0x3f
  return PATTERN.subarray(from, from + length)
}

function latin1(bytes: Uint8Array, from: number, to: number): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset + from, to - from).toString('latin1')
}
