// The package is pinned to 1.10.7, because 1.10.8 is three to five times slower on x64. The pinned one needs SSE4.2.
import { crc32c as nativeCrc32c } from '@node-rs/crc32'

/** The first call decides, because a published package loads native code on first use, and a bundle may lack it. */
let checksum = (bytes: Uint8Array, before?: number): number => {
  try {
    nativeCrc32c('')
    checksum = nativeCrc32c
  } catch (error) {
    process.emitWarning(`Checksums take 10 to 50 times longer. ${(error as Error).message}`, 'MillraceWarning')
    checksum = portableCrc32c
  }
  return checksum(bytes, before)
}

const POLYNOMIAL = 0x82f63b78
const BITS = 8
/** Up to this length, JavaScript is faster than a call into native code. */
const SHORT_BYTES = 192
let table: Uint32Array | null = null

/** CRC-32C in pure JavaScript. */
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
