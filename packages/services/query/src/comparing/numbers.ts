/** Matches numeric text. Excludes forms such as 01e5, which are more often hexadecimal bytes. */
const NUMBER = /^(?!\d+e\d)(-?)(\d+)(?:\.(\d+))?(?:[eE]([+-]?\d{1,4}))?$/
const MAX_CHARACTERS = 10_000
/**
 * The bias added to the decimal point's position in a `numberKey`. The biased position always has five digits, so it
 * sorts correctly as text.
 */
const POINT_BIAS = 50_000

/**
 * Returns a string key that sorts in numeric order at any precision, and is equal for all spellings of a number.
 * Returns null for non-numeric text.
 */
export function numberKey(value: string | number | bigint): string | null {
  const text = String(value)
  // JSON has no infinity, so infinite doubles from a schema arrive as text.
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

/**
 * Returns a sort key for hexadecimal text, such as a binary record key. Hex text such as `19` or `20` looks like a
 * number and is sorted as one. This key places `1a` between those two, so that binary keys stay in order.
 */
export function hexKey(text: string): string | null {
  if (text.length > MAX_CHARACTERS || text.length % 2 === 1 || !/^\d[\da-f]+$/.test(text)) return null
  const digits = text.replace(/^0+/, '')
  return `3${POINT_BIAS + digits.length}${digits} ${text}`
}

/**
 * Converts numeric text to a 64-bit integer or a double, if that loses no digits. Otherwise returns it as text, so that
 * it can still be compared at full precision.
 */
export function heldNumber(text: string): number | bigint | string {
  const number = Number(text)
  if (/^-?\d{16,19}$/.test(text) && !Number.isSafeInteger(number)) {
    const whole = BigInt(text)
    if (BigInt.asIntN(64, whole) === whole) return whole
  }
  if (text.length <= 15 && !/e/i.test(text)) return number
  const key = numberKey(text)
  if (key !== null) return key === numberKey(number) ? number : text
  // `NUMBER` excludes the spellings .5, 5. and 5e3, which SQL or JSON allow.
  const respelled = text
    .replace(/(?<!\d)\./, '0.')
    .replace(/\.(?!\d)/, '')
    .replace(/e(?=\d)/, 'e+')
  return numberKey(respelled) === null ? number : heldNumber(respelled)
}
