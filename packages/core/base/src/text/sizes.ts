/** The units of `sizeText`. Each is 1,000 times the one before. */
export const SIZE_UNITS: readonly string[] = ['B', 'kB', 'MB', 'GB', 'TB', 'PB']

/** A size with up to three digits: `0 B`, `1.25 GB`, `571 GB`. */
export function sizeText(bytes: number): string {
  let at = 0
  let size = bytes
  while (size >= 999.5 && at < SIZE_UNITS.length - 1) {
    size /= 1_000
    at++
  }
  return `${at === 0 ? Math.round(size) : Number(size.toPrecision(3))} ${SIZE_UNITS[at]}`
}

/** Bytes per second: `2.84 MB/s`. */
export function speedText(bytesPerSecond: number): string {
  return `${sizeText(bytesPerSecond)}/s`
}

const SIZES: Readonly<Record<string, number>> = {
  '': 1,
  b: 1,
  kb: 1e3,
  mb: 1e6,
  gb: 1e9,
  tb: 1e12,
  kib: 2 ** 10,
  mib: 2 ** 20,
  gib: 2 ** 30,
  tib: 2 ** 40,
}

/** Explains why the unit of a size (`1G`) or rate (`100Mb`) is ambiguous, or returns null if it is not. */
export function sizeAmbiguity(
  text: string,
  { isRate = false } = {},
): { readonly problem: string; readonly fix: string } | null {
  const [, count, unit] = /^([\d.]+)\s*([kmgt]|[KMGT]b?)$/.exec(text.trim()) ?? []
  if (unit === undefined || (unit.endsWith('b') && !isRate)) return null
  const start = `${count}${unit.charAt(0).toUpperCase()}`
  return {
    problem: `could mean ${unit.endsWith('b') ? 'bits or bytes' : 'powers of 1000 or of 1024'}`,
    fix: `Write ${start}B or ${start}iB.`,
  }
}

/** Reads a size such as `50MB`, `50 MiB` or `50000000`. Returns NaN for other or ambiguous text. */
export function sizeIn(text: string, { isRate = false } = {}): number {
  // Reject numbers like 500.000, which means half a million in many countries.
  if (sizeAmbiguity(text, { isRate }) !== null || /^\d{1,3}\.\d{3}\s*b?$/i.test(text.trim())) return Number.NaN
  const [, number = '', unit = ''] = /^(\d+(?:\.\d+)?)\s*([a-z]*)$/i.exec(text.trim()) ?? []
  return number === '' ? Number.NaN : Math.floor(Number(number) * (SIZES[unit.toLowerCase()] ?? Number.NaN))
}
