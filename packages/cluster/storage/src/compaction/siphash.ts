const FINAL_ROUNDS = 3

/**
 * Writes the 128-bit SipHash-1-3 of `bytes` into `digest`. Collisions cannot be crafted without the 128-bit secret.
 * Each 64-bit word of the state is a pair of variables, so that nothing is allocated.
 */
export function sipHash(secret: Int32Array, bytes: Uint8Array, digest: Int32Array): void {
  let low0 = (secret[0] as number) ^ 0x70736575
  let high0 = (secret[1] as number) ^ 0x736f6d65
  let low1 = (secret[2] as number) ^ 0x6e646f6d ^ 0xee
  let high1 = (secret[3] as number) ^ 0x646f7261
  let low2 = (secret[0] as number) ^ 0x6e657261
  let high2 = (secret[1] as number) ^ 0x6c796765
  let low3 = (secret[2] as number) ^ 0x79746573
  let high3 = (secret[3] as number) ^ 0x74656462
  // SipHash runs one round per eight-byte block. The last byte of the last block holds the input length. The
  // finalization rounds that follow take no input.
  const blocks = (bytes.length >>> 3) + 1
  for (let round = 0; round < blocks + 2 * FINAL_ROUNDS; round++) {
    const low = word(bytes, round * 8)
    const high = word(bytes, round * 8 + 4) | (round === blocks - 1 ? bytes.length << 24 : 0)
    low3 ^= low
    high3 ^= high
    if (round === blocks) low2 ^= 0xee
    if (round === blocks + FINAL_ROUNDS) low1 ^= 0xdd
    // Both halves of a round run the same code. They use different rotation amounts, and state words 0 and 2 swap
    // roles.
    for (let half = 0; half < 2; half++) {
      const bits1 = 13 + 4 * half
      const bits3 = 16 + 5 * half
      const low01 = (low0 + low1) | 0
      const high01 = (high0 + high1 + carry(low0, low1, low01)) | 0
      low0 = (low2 + low3) | 0
      high0 = (high2 + high3 + carry(low2, low3, low0)) | 0
      const rotated1 = (low1 << bits1) | (high1 >>> (32 - bits1))
      high1 = ((high1 << bits1) | (low1 >>> (32 - bits1))) ^ high01
      low1 = rotated1 ^ low01
      const rotated3 = (low3 << bits3) | (high3 >>> (32 - bits3))
      high3 = ((high3 << bits3) | (low3 >>> (32 - bits3))) ^ high0
      low3 = rotated3 ^ low0
      low2 = high01
      high2 = low01
    }
    low0 ^= low
    high0 ^= high
    if (round < blocks + FINAL_ROUNDS - 1) continue
    const at = round < blocks + FINAL_ROUNDS ? 0 : 2
    digest[at] = low0 ^ low1 ^ low2 ^ low3
    digest[at + 1] = high0 ^ high1 ^ high2 ^ high3
  }
}

function carry(a: number, b: number, sum: number): number {
  return ((a & b) | ((a | b) & ~sum)) >>> 31
}

/** Reads a little-endian word. The bytes after the end count as zeros. */
function word(bytes: Uint8Array, at: number): number {
  const left = bytes.length - at
  if (left <= 0) return 0
  let value = bytes[at] as number
  if (left > 1) value |= (bytes[at + 1] as number) << 8
  if (left > 2) value |= (bytes[at + 2] as number) << 16
  return left > 3 ? value | ((bytes[at + 3] as number) << 24) : value
}
