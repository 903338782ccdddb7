import type { Random } from './world/world.ts'

/** A 16-byte id as text, as in Kafka: 22 characters of URL-safe base64 without padding. */
export type Uuid = string

/** Sixteen zero bytes, which mean "no id" in the protocol. */
export const ZERO_UUID: Uuid = 'AAAAAAAAAAAAAAAAAAAAAA'

const ALPHABET = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_'
/** Lookup tables between base64 digit values and character codes. Invalid characters map to 255. */
const CHARACTERS = Uint8Array.from(ALPHABET, (character) => character.charCodeAt(0))
const DIGITS = new Uint8Array(128).fill(255)
CHARACTERS.forEach((character, digit) => (DIGITS[character] = digit))
const TEXT_LENGTH = 22
/** A reusable buffer for the character codes in `uuidFromBytes`. */
const made: number[] = Array.from({ length: TEXT_LENGTH }, () => 0)

/**
 * Encodes the 16 bytes at `at` as a UUID string. The string is built in one call, because V8 would copy a concatenated
 * string when it is first used as a key.
 */
export function uuidFromBytes(bytes: Uint8Array, at = 0): Uuid {
  let to = 0
  for (let i = at; i < at + 15; i += 3) {
    const word = ((bytes[i] as number) << 16) | ((bytes[i + 1] as number) << 8) | (bytes[i + 2] as number)
    for (let shift = 18; shift >= 0; shift -= 6) made[to++] = CHARACTERS[(word >> shift) & 63] as number
  }
  const last = bytes[at + 15] as number
  made[to++] = CHARACTERS[last >> 2] as number
  made[to] = CHARACTERS[(last << 4) & 63] as number
  return String.fromCharCode.apply(null, made)
}

/** Writes the sixteen bytes of `id` at `at`. Throws `RangeError` if `id` is invalid. */
export function uuidToBytes(id: Uuid, into: Uint8Array, at = 0): void {
  if (!isUuid(id)) throw new RangeError(`invalid id ${JSON.stringify(id)}: an id has 22 characters of URL-safe base64`)
  let to = at
  for (let i = 0; i < 20; i += 4) {
    const word = (digitAt(id, i) << 18) | (digitAt(id, i + 1) << 12) | (digitAt(id, i + 2) << 6) | digitAt(id, i + 3)
    into[to++] = word >> 16
    into[to++] = word >> 8
    into[to++] = word
  }
  into[to] = (digitAt(id, 20) << 2) | (digitAt(id, 21) >> 4)
}

/** Whether `text` is a valid id. */
export function isUuid(text: string): boolean {
  if (text.length !== TEXT_LENGTH) return false
  for (let i = 0; i < TEXT_LENGTH; i++) if (digitAt(text, i) > 63) return false
  // The last four bits of the last digit do not belong to a byte and must be 0.
  return (digitAt(text, TEXT_LENGTH - 1) & 15) === 0
}

/** The value of a base64 digit; 255 for other characters. */
function digitAt(text: string, index: number): number {
  return DIGITS[text.charCodeAt(index)] ?? 255
}

/** A random id (UUID version 4). Its text never starts with `-`, so that command lines do not treat it as an option. */
export function randomUuid(random: Random): Uuid {
  const bytes = new Uint8Array(16)
  for (;;) {
    random.fill(bytes)
    bytes[6] = ((bytes[6] as number) & 0x0f) | 0x40
    bytes[8] = ((bytes[8] as number) & 0x3f) | 0x80
    const id = uuidFromBytes(bytes)
    if (!id.startsWith('-')) return id
  }
}
