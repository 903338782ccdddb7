import { crc32c as native } from '@node-rs/crc32'

type Checksum = (bytes: Uint8Array, before?: number) => number

/** Chosen at the first use: a bundled program may run where the package with native code is not installed. */
let checksum: Checksum = (bytes, before) => {
  try {
    native(new Uint8Array(1))
    checksum = native
  } catch {
    checksum = portableCrc32c
  }
  return checksum(bytes, before)
}

const POLYNOMIAL = 0x82f63b78
const BITS = 8
/** For so few bytes, the call to native code costs more than it saves. */
const SHORT_BYTES = 192
let table: Uint32Array | null = null

/** The same in JavaScript, which takes several times as long. */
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
