import { crc32 } from 'node:zlib'

/** Below this size, a plain loop is faster than calling zlib. */
const LOOP_BYTES = 48
/** The number of strings whose hashes are cached. */
const KNOWN_WORDS = 1024

/** A fast rolling hash of 64 bits. It is not cryptographic. */
export class Digest {
  private first = 0x2545f491
  private second = 0x9e3779b9
  private readonly words = new Map<string, number>()
  private readonly float = new Float64Array(1)
  private readonly halves = new Uint32Array(this.float.buffer)

  /** Adds 32 bits. */
  word(value: number): void {
    const first = Math.imul(this.first ^ value, 0x9e3779b1)
    this.first = first ^ (first >>> 15)
    const second = this.second
    this.second = Math.imul(((second << 13) | (second >>> 19)) + value, 0x85ebca6b) | 0
  }

  /** Hashes all 64 bits of a double. */
  number(value: number): void {
    this.float[0] = value
    this.word(this.halves[0] as number)
    this.word(this.halves[1] as number)
  }

  text(text: string): void {
    let hash = this.words.get(text)
    if (hash === undefined) {
      hash = fnv1a(text)
      if (this.words.size < KNOWN_WORDS) this.words.set(text, hash)
    }
    this.word(hash)
  }

  bytes(bytes: Uint8Array): void {
    this.word(bytes.length)
    if (bytes.length >= LOOP_BYTES) return this.word(crc32(bytes))
    let hash = 0
    for (let at = 0; at < bytes.length; at++) hash = Math.imul(hash ^ (bytes[at] as number), 0x01000193) + 1
    this.word(hash)
  }

  /** Returns sixteen hexadecimal digits. */
  toString(): string {
    return hex(this.first) + hex(this.second)
  }
}

/** FNV-1a over the characters of a string. */
export function fnv1a(text: string): number {
  let hash = 0x811c9dc5
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193)
  return hash >>> 0
}

/** The finaliser of MurmurHash3. */
export function finalize(word: number): number {
  let mix = word ^ (word >>> 16)
  mix = Math.imul(mix, 0x85ebca6b)
  mix ^= mix >>> 13
  mix = Math.imul(mix, 0xc2b2ae35)
  return (mix ^ (mix >>> 16)) >>> 0
}

function hex(word: number): string {
  return (word >>> 0).toString(16).padStart(8, '0')
}
