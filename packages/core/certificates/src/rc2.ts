/**
 * Decrypts RC2 (RFC 2268) in CBC mode. OpenSSL and Node have dropped this cipher, but Java before 17 and OpenSSL before
 * 3 use it for the certificates in PKCS12 files. Reading such files is its only use here.
 */
export function decryptRc2(key: Uint8Array, iv: Uint8Array, encrypted: Uint8Array): Buffer {
  if (encrypted.length === 0 || encrypted.length % 8 !== 0) throw new RangeError('it is incomplete')
  const words = expandKey(key)
  const plain = Buffer.alloc(encrypted.length)
  for (let at = 0; at < encrypted.length; at += 8) {
    const before = at === 0 ? iv : encrypted.subarray(at - 8, at)
    const block = decryptBlock(words, encrypted.subarray(at, at + 8))
    for (let i = 0; i < 8; i++) plain[at + i] = (block[i] as number) ^ (before[i] as number)
  }
  const padding = plain.at(-1) as number
  if (padding < 1 || padding > 8 || plain.subarray(-padding).some((byte) => byte !== padding))
    throw new RangeError('the password is wrong')
  return plain.subarray(0, -padding)
}

/** Expands an RC2 key. The effective key length is the full length of the key. */
function expandKey(key: Uint8Array): Uint16Array {
  const bytes = new Uint8Array(128)
  bytes.set(key)
  for (let i = key.length; i < 128; i++)
    bytes[i] = PI[((bytes[i - 1] as number) + (bytes[i - key.length] as number)) & 255] as number
  bytes[128 - key.length] = PI[bytes[128 - key.length] as number] as number
  for (let i = 127 - key.length; i >= 0; i--)
    bytes[i] = PI[(bytes[i + 1] as number) ^ (bytes[i + key.length] as number)] as number
  return Uint16Array.from({ length: 64 }, (_, at) => (bytes[2 * at] as number) + 256 * (bytes[2 * at + 1] as number))
}

const SHIFTS = [1, 2, 3, 5]

function decryptBlock(key: Uint16Array, block: Uint8Array): Uint8Array {
  const r = Uint16Array.from({ length: 4 }, (_, at) => (block[2 * at] as number) + 256 * (block[2 * at + 1] as number))
  const word = (at: number): number => r[at & 3] as number
  for (let round = 15; round >= 0; round--) {
    for (let i = 3; i >= 0; i--) {
      const shift = SHIFTS[i] as number
      const rotated = (word(i) >> shift) | (word(i) << (16 - shift))
      const mixed = (word(i - 1) & word(i - 2)) + (~word(i - 1) & word(i - 3))
      r[i] = rotated - (key[4 * round + i] as number) - mixed
    }
    // RC2 has groups of 5, 6 and 5 mixing rounds, with a mashing round between groups.
    if (round === 11 || round === 5) for (let i = 3; i >= 0; i--) r[i] = word(i) - (key[word(i - 1) & 63] as number)
  }
  return new Uint8Array(r.buffer)
}

/** The PITABLE of RFC 2268, derived from the digits of pi. */
const PI = Buffer.from(
  [
    'd978f9c419ddb5ed28e9fd794aa0d89dc67e37832b76538e624c6488448bfba2',
    '179a59f587b34f1361456d8d09817d32bd8f40eb86b77b0bf09521225c6b4e82',
    '54d66593ce60b21c7356c014a78cf1dc1275ca1f3bbee4d1423dd430a33cb626',
    '6fbf0eda4669075727f21d9bbc944303f811c7f690ef3ee706c3d52fc8661ed7',
    '08e8eade8052eef784aa72ac354d6a2a961ad2715a1549744b9fd05e0418a4ec',
    'c2e0416e0f51cbcc2491af50a1f47039997c3a8523b8b47afc02365b25559731',
    '2d5dfa98e38a92ae05df2910676cbac9d300e6cfe19ea82c6316013f58e289a9',
    '0d38341bab33ffb0bb480c5fb9b1cd2ec5f3db47e5a59c770aa62068fe7fc1ad',
  ].join(''),
  'hex',
)
