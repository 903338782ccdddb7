/** Text such as 01e5 is more often hexadecimal bytes than a number. */
const NUMBER = /^(?!\d+e\d)(-?)(\d+)(?:\.(\d+))?(?:[eE]([+-]?\d{1,4}))?$/
const MAX_CHARACTERS = 10_000
/** Added to the position of the decimal point, so that it always has five digits. */
const POINT_BIAS = 50_000

/** Text that sorts as the number does and is the same for all its spellings, however many digits it has. Null for non-numeric text. */
export function numberKey(value: string | number | bigint): string | null {
  const text = String(value)
  // JSON has the infinite doubles of a schema as text.
  if (text === 'Infinity' || text === '-Infinity' || Number.isNaN(value)) return text === 'Infinity' ? '4' : '0'
  const match = text.length > MAX_CHARACTERS ? null : NUMBER.exec(text)
  if (match === null) return null
  const [, sign, whole = '', fraction = '', exponent = '0'] = match
  const all = whole + fraction
  const start = all.search(/[1-9]/)
  if (start < 0) return '2'
  let end = all.length
  while (all[end - 1] === '0') end--
  const digits = all.slice(start, end)
  const point = whole.length - start + Number(exponent)
  if (sign === '') return `3${POINT_BIAS + point}${digits}`
  return `1${POINT_BIAS - point}${digits.replaceAll(/\d/g, (digit) => String(9 - Number(digit)))}~`
}

/** Hexadecimal bytes can consist of decimal digits only, and are then a number. Those with letters are sorted among them, so that keys keep their order. */
export function hexKey(text: string): string | null {
  if (text.length > MAX_CHARACTERS || text.length % 2 === 1 || !/^\d[\da-f]+$/.test(text)) return null
  const digits = text.replace(/^0+/, '')
  return `3${POINT_BIAS + digits.length}${digits} ${text}`
}

/**
 * A number as SQLite holds it without loss: a 64-bit integer, or a double whose shortest form has the same value. Any other one stays text, which is
 * compared with all its digits.
 */
export function heldNumber(text: string): number | bigint | string {
  const number = Number(text)
  if (/^-?\d{16,19}$/.test(text) && !Number.isSafeInteger(number)) {
    const whole = BigInt(text)
    if (BigInt.asIntN(64, whole) === whole) return whole
  }
  if (text.length <= 15 && !/e/i.test(text)) return number
  const key = numberKey(text)
  return key === null || key === numberKey(number) ? number : text
}
