const THREE_DIGITS = Array.from({ length: 1_000 }, (_, value) => String(value).padStart(3, '0'))

/**
 * Returns a function that converts integers to strings. It is faster than `String` when successive values are close
 * together, as offsets are. `String` adds work for the garbage collector, because V8 caches its results.
 */
export function integerFormatter(): (value: number) => string {
  let base = 1_000
  let prefix = '1'
  let last = 0
  let text = '0'
  return (value) => {
    if (value === last) return text
    if (value < base || value >= base + 1_000) {
      if (value < 1_000 || value > Number.MAX_SAFE_INTEGER) return String(value)
      base = value - (value % 1_000)
      prefix = String(base / 1_000)
    }
    last = value
    return (text = prefix + THREE_DIGITS[value - base])
  }
}
