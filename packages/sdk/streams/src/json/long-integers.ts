// JavaScript rounds integers above 2^53, such as 64-bit IDs. The few objects that have one remember the text from which
// they were parsed, so that they keep their digits on their way through state stores.
const MIN_DIGITS = 16
const POINT = 0x2e
const QUOTE = 0x22

const originals = new WeakMap<object, string>()
let isUsed = false

/** Remembers the text of a parsed value if it has a long integer. */
export function rememberDigits(value: unknown, bytes: Uint8Array): void {
  if (typeof value !== 'object' || value === null || !hasLongInteger(bytes)) return
  isUsed = true
  originals.set(value, Buffer.from(bytes).toString())
}

export function copyDigits(from: object, to: object): void {
  const text = isUsed ? originals.get(from) : undefined
  if (text !== undefined) originals.set(to, text)
}

/** Returns the bytes from which a value with a long integer was parsed, unless the value has been changed since. */
export function originalBytes(value: unknown): Uint8Array | undefined {
  const text = isUsed ? originals.get(value as object) : undefined
  return text !== undefined && JSON.stringify(value) === JSON.stringify(JSON.parse(text))
    ? Buffer.from(text)
    : undefined
}

/** Looks only at every 16th byte and its neighbours, because a long integer must cover one of them. */
export function hasLongInteger(bytes: Uint8Array): boolean {
  for (let at = MIN_DIGITS - 1; at < bytes.length; at += MIN_DIGITS) {
    if (!isDigit(bytes[at])) continue
    let from = at
    while (isDigit(bytes[from - 1])) from--
    while (isDigit(bytes[at])) at++
    if (at - from >= MIN_DIGITS && bytes[from - 1] !== POINT && bytes[from - 1] !== QUOTE) return true
  }
  return false
}

function isDigit(byte = 0): boolean {
  return byte >= 0x30 && byte <= 0x39
}
