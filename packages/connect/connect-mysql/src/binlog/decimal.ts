import type { ByteReader } from './byte-reader.ts'

const DIGITS_OF_GROUP = 9
/** The number of bytes that store a group of 0 to 9 decimal digits. */
const GROUP_BYTES = [0, 1, 1, 2, 2, 3, 3, 4, 4, 4]

/**
 * Creates a reader for MySQL's binary DECIMAL format: groups of nine digits in four bytes each, most significant first.
 * The first bit is the sign, and negative numbers have all bits inverted.
 */
export function decimalReader(precision: number, scale: number): (from: ByteReader) => string {
  const wholeDigits = precision - scale
  const groups: { readonly digits: number; readonly bytes: number }[] = []
  const add = (digits: number): void => void groups.push({ digits, bytes: GROUP_BYTES[digits] ?? 0 })
  if (wholeDigits % DIGITS_OF_GROUP > 0) add(wholeDigits % DIGITS_OF_GROUP)
  for (let at = DIGITS_OF_GROUP; at <= wholeDigits; at += DIGITS_OF_GROUP) add(DIGITS_OF_GROUP)
  for (let at = DIGITS_OF_GROUP; at <= scale; at += DIGITS_OF_GROUP) add(DIGITS_OF_GROUP)
  if (scale % DIGITS_OF_GROUP > 0) add(scale % DIGITS_OF_GROUP)
  const size = groups.reduce((sum, { bytes }) => sum + bytes, 0)
  return (from) => {
    const bytes = Buffer.from(from.slice(size))
    const isNegative = ((bytes[0] ?? 0) & 0x80) === 0
    bytes[0] = (bytes[0] ?? 0) ^ 0x80
    if (isNegative) for (let at = 0; at < size; at++) bytes[at] = ~(bytes[at] ?? 0) & 0xff
    let text = ''
    let offset = 0
    for (const group of groups) {
      text += String(bytes.readUIntBE(offset, group.bytes)).padStart(group.digits, '0')
      offset += group.bytes
    }
    const whole = text.slice(0, wholeDigits).replace(/^0+(?=\d)/, '') || '0'
    return `${isNegative ? '-' : ''}${whole}${scale > 0 ? `.${text.slice(wholeDigits)}` : ''}`
  }
}
