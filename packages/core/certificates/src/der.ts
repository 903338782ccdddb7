/**
 * An ASN.1 value in a certificate or keystore (X.690). The tag is its first byte, such as 0x30 for a SEQUENCE or 0xa0
 * for the field [0].
 */
export interface DerValue {
  readonly tag: number
  readonly content: Buffer
  /** The whole value with its tag and length. */
  readonly raw: Buffer
}

export const TAG = {
  boolean: 0x01,
  integer: 0x02,
  bitString: 0x03,
  octetString: 0x04,
  null: 0x05,
  objectId: 0x06,
  utf8String: 0x0c,
  bmpString: 0x1e,
  sequence: 0x30,
  set: 0x31,
} as const

/** The "constructed" bit of a tag. */
const CONSTRUCTED = 0x20
/** The nesting limit. Real certificates and keystores stay below it. */
const MAX_LEVELS = 50

/**
 * Reads the first DER value, and accepts the indefinite-length form that older tools write. Throws `RangeError` for
 * invalid input.
 */
export function readDer(bytes: Uint8Array, level = 0): DerValue {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const [tag, first] = buffer
  if (tag === undefined || first === undefined || (tag & 0x1f) === 0x1f || level > MAX_LEVELS) throw notDer()
  if (first === 0x80) return readIndefiniteLength(buffer, tag, level)
  const more = first < 0x80 ? 0 : first - 0x80
  if (more > 4 || buffer.length < 2 + more) throw notDer()
  const length = more === 0 ? first : buffer.readUIntBE(2, more)
  const end = 2 + more + length
  if (end > buffer.length) throw notDer()
  return { tag, content: buffer.subarray(2 + more, end), raw: buffer.subarray(0, end) }
}

function readIndefiniteLength(buffer: Buffer, tag: number, level: number): DerValue {
  if ((tag & CONSTRUCTED) === 0) throw notDer()
  let at = 2
  while (buffer[at] !== 0 || buffer[at + 1] !== 0) at += readDer(buffer.subarray(at), level + 1).raw.length
  return { tag, content: buffer.subarray(2, at), raw: buffer.subarray(0, at + 2) }
}

function notDer(): RangeError {
  return new RangeError('it is damaged, or has another format')
}

/** Returns the elements of a SEQUENCE, a SET or a context-tagged value such as [0]. */
export function readChildren({ tag, content }: DerValue): readonly DerValue[] {
  if ((tag & CONSTRUCTED) === 0) throw notDer()
  const parts: DerValue[] = []
  for (let at = 0; at < content.length; at += (parts.at(-1) as DerValue).raw.length)
    parts.push(readDer(content.subarray(at)))
  return parts
}

/** Returns the bytes of an OCTET STRING. Older programs split the string into several parts, which are joined here. */
export function readOctets(value: DerValue): Buffer {
  return (value.tag & CONSTRUCTED) === 0 ? value.content : Buffer.concat(readChildren(value).map(readOctets))
}

/** The value of an INTEGER that is not negative. */
export function readInteger({ tag, content }: DerValue): number {
  if (tag !== TAG.integer || content.length > 6) throw new RangeError('it has a number that is too large')
  return content.readUIntBE(0, content.length)
}

/** An object identifier as text: `2.5.4.3`. */
export function readObjectId({ tag, content }: DerValue): string {
  if (tag !== TAG.objectId) throw notDer()
  const numbers: number[] = []
  let number = 0
  for (const byte of content) {
    number = number * 128 + (byte & 0x7f)
    if (byte >= 0x80) continue
    numbers.push(number)
    number = 0
  }
  const [first = 0, ...others] = numbers
  const root = Math.min(2, Math.floor(first / 40))
  return [root, first - 40 * root, ...others].join('.')
}

/** Writes a value from its parts. */
export function der(tag: number, ...parts: readonly Uint8Array[]): Buffer {
  const content = Buffer.concat(parts)
  if (content.length < 0x80) return Buffer.concat([Buffer.of(tag, content.length), content])
  const length = Buffer.alloc(4)
  length.writeUInt32BE(content.length)
  const used = length.subarray(length.findIndex((byte) => byte !== 0))
  return Buffer.concat([Buffer.of(tag, 0x80 + used.length), used, content])
}

/** Writes an object identifier. */
export function objectId(text: string): Buffer {
  const [first = 0, second = 0, ...others] = text.split('.').map(Number)
  return der(TAG.objectId, ...[40 * first + second, ...others].map(base128))
}

function base128(number: number): Buffer {
  const digits = [number % 128]
  for (let rest = Math.floor(number / 128); rest > 0; rest = Math.floor(rest / 128)) digits.unshift(128 + (rest % 128))
  return Buffer.from(digits)
}

/** Binary content as PEM text. */
export function pem(label: string, content: Buffer): string {
  const lines = content.toString('base64').replace(/(.{64})(?=.)/g, '$1\n')
  return `-----BEGIN ${label}-----\n${lines}\n-----END ${label}-----\n`
}
