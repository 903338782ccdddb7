const SIZES = ['B', 'kB', 'MB', 'GB', 'TB', 'PB']

/** A whole number with separators: `48,211,906`. */
export function countText(count: number): string {
  return count.toLocaleString('en-US')
}

/** `1 group`, `217 groups`. */
export function countOf(count: number, one: string, many = `${one}s`): string {
  return `${countText(count)} ${count === 1 ? one : many}`
}

/** Up to three digits and the unit: `571 GB`, `2.8 MB`, `0 B`. */
export function sizeText(bytes: number): string {
  let size = bytes
  let at = 0
  while (size >= 999.5 && at < SIZES.length - 1) {
    size /= 1_000
    at++
  }
  return `${at === 0 || size >= 99.5 ? Math.round(size) : Number(size.toPrecision(2))} ${SIZES[at]}`
}

/** Bytes in a second: `2.8 MB/s`. */
export function speedText(bytesPerSecond: number): string {
  return `${sizeText(bytesPerSecond)}/s`
}
