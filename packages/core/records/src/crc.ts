import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'

type Checksum = (bytes: Uint8Array, before?: number) => number

/** The CRC implementation. It is chosen on first use, because a bundled program may run without the native package. */
let checksum: Checksum = (bytes, before) => {
  checksum = nativeCrc32c() ?? portableCrc32c
  return checksum(bytes, before)
}

/**
 * The package is pinned to 1.10.7, because 1.10.8 is three to five times slower on x64. Loading 1.10.7 crashes the
 * process with SIGILL if the CPU lacks SSE4.2, as QEMU's default model does.
 */
function nativeCrc32c(): Checksum | null {
  try {
    const mayLackSse = process.platform === 'linux' && process.arch === 'x64'
    if (mayLackSse && !readFileSync('/proc/cpuinfo', 'latin1').includes('sse4_2')) return null
    // The packaging finds the dependency by the name of this function.
    const lazyPackage = createRequire(import.meta.url)
    return (lazyPackage('@node-rs/crc32') as { crc32c: Checksum }).crc32c
  } catch {
    return null
  }
}

const POLYNOMIAL = 0x82f63b78
const BITS = 8
/** Up to this length, JavaScript is faster than a call into native code. */
const SHORT_BYTES = 192
let table: Uint32Array | null = null

/** CRC-32C in pure JavaScript, several times slower than the native version. */
export function portableCrc32c(bytes: Uint8Array, before = 0, from = 0, to: number = bytes.length): number {
  table ??= Uint32Array.from({ length: 2 ** BITS }, (_, byte) => {
    let rest = byte
    for (let bit = 0; bit < BITS; bit++) rest = (rest >>> 1) ^ (rest & 1 ? POLYNOMIAL : 0)
    return rest
  })
  let crc = ~before
  for (let at = from; at < to; at++) crc = (crc >>> BITS) ^ (table[(crc ^ (bytes[at] as number)) & 0xff] as number)
  return ~crc >>> 0
}

/** CRC-32C (Castagnoli) of `bytes[from, to)`, without copying. */
export function crc32c(bytes: Uint8Array, from = 0, to: number = bytes.length): number {
  if (to - from <= SHORT_BYTES) return portableCrc32c(bytes, 0, from, Math.min(to, bytes.length))
  return checksum(from === 0 && to === bytes.length ? bytes : bytes.subarray(from, to))
}

/** Continues a CRC-32C with more bytes, for a batch that is read in pieces. */
export function continueCrc32c(crc: number, bytes: Uint8Array): number {
  return checksum(bytes, crc)
}
