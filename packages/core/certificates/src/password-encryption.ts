import { createDecipheriv, createHash, getHashes, pbkdf2Sync } from 'node:crypto'
import { type DerValue, readInteger, readObjectId, readOctets, readChildren, TAG } from './der.ts'
import { decryptRc2 } from './rc2.ts'

/** A parsed ASN.1 AlgorithmIdentifier. */
export interface Algorithm {
  readonly id: string
  readonly parameters: DerValue
}

const PBES2 = '1.2.840.113549.1.5.13'

/**
 * The encryption schemes of PKCS12 itself (RFC 7292, appendix C), which Java before version 17 and OpenSSL before
 * version 3 use.
 */
const OLD: Readonly<Record<string, readonly [cipher: '3des' | 'rc2', keyBytes: number]>> = {
  '1.2.840.113549.1.12.1.3': ['3des', 24],
  '1.2.840.113549.1.12.1.4': ['3des', 16],
  '1.2.840.113549.1.12.1.5': ['rc2', 16],
  '1.2.840.113549.1.12.1.6': ['rc2', 5],
}

/** The ciphers of PBES2 (RFC 8018), by OID. */
const CIPHERS: Readonly<Record<string, readonly [name: string, keyBytes: number]>> = {
  '2.16.840.1.101.3.4.1.2': ['aes-128-cbc', 16],
  '2.16.840.1.101.3.4.1.22': ['aes-192-cbc', 24],
  '2.16.840.1.101.3.4.1.42': ['aes-256-cbc', 32],
  '1.2.840.113549.3.7': ['des-ede3-cbc', 24],
  '1.3.14.3.2.7': ['des-cbc', 8],
}

const HASHES: Readonly<Record<string, string>> = {
  '1.2.840.113549.2.5': 'md5',
  '1.3.14.3.2.26': 'sha1',
  '2.16.840.1.101.3.4.2.4': 'sha224',
  '2.16.840.1.101.3.4.2.1': 'sha256',
  '2.16.840.1.101.3.4.2.2': 'sha384',
  '2.16.840.1.101.3.4.2.3': 'sha512',
  // The OIDs of the corresponding HMAC algorithms.
  '1.2.840.113549.2.7': 'sha1',
  '1.2.840.113549.2.8': 'sha224',
  '1.2.840.113549.2.9': 'sha256',
  '1.2.840.113549.2.10': 'sha384',
  '1.2.840.113549.2.11': 'sha512',
}

export function parseAlgorithm(value: DerValue): Algorithm {
  const [id, parameters] = readChildren(value)
  return {
    id: readObjectId(id as DerValue),
    parameters: parameters ?? { tag: TAG.null, content: NOTHING, raw: NOTHING },
  }
}

const NOTHING = Buffer.alloc(0)

/** Returns Node's name for the hash algorithm with this OID. */
export function hashNamed(id: string): string {
  const name = HASHES[id]
  if (name !== undefined && getHashes().includes(name)) return name
  throw new RangeError(`the hash ${name ?? id} is not supported`)
}

/** Decrypts with a password. Throws `RangeError` if the password is wrong or the algorithm is unknown. */
export function decrypt(algorithm: DerValue, encrypted: Buffer, password: string): Buffer {
  const { id, parameters } = parseAlgorithm(algorithm)
  if (id === PBES2) return decryptPbes2(parameters, encrypted, password)
  const [cipher, length] = OLD[id] ?? []
  if (cipher === undefined || length === undefined) throw new RangeError(`the encryption ${id} is not supported`)
  const [salt, rounds] = readChildren(parameters) as [DerValue, DerValue]
  const from = { password, salt: readOctets(salt), iterations: readInteger(rounds) }
  const key = pkcs12Key({ ...from, hash: 'sha1', purpose: 'key', length })
  const iv = pkcs12Key({ ...from, hash: 'sha1', purpose: 'iv', length: 8 })
  if (cipher === 'rc2') return decryptRc2(key, iv, encrypted)
  // Two-key Triple DES reuses the first key as the third.
  return runDecipher('des-ede3-cbc', { key: Buffer.concat([key, key]).subarray(0, 24), iv }, encrypted)
}

function decryptPbes2(parameters: DerValue, encrypted: Buffer, password: string): Buffer {
  const [derivation, scheme] = readChildren(parameters) as [DerValue, DerValue]
  const { id, parameters: iv } = parseAlgorithm(scheme)
  const [name, length] = CIPHERS[id] ?? []
  if (name === undefined || length === undefined) throw new RangeError(`the cipher ${id} is not supported`)
  const key = pbkdf2(derivation, password, length)
  // OpenSSL has dropped DES, so emulate it with DES-EDE3 and the same key three times.
  const isDes = name === 'des-cbc'
  const used = isDes ? Buffer.concat([key, key, key]) : key
  return runDecipher(isDes ? 'des-ede3-cbc' : name, { key: used, iv: readOctets(iv) }, encrypted)
}

function runDecipher(
  cipher: string,
  { key, iv }: { readonly key: Buffer; readonly iv: Buffer },
  encrypted: Buffer,
): Buffer {
  const decipher = createDecipheriv(cipher, key, iv)
  try {
    return Buffer.concat([decipher.update(encrypted), decipher.final()])
  } catch (error) {
    throw new RangeError('the password is wrong', { cause: error })
  }
}

/** Derives a key with PBKDF2. `length` is the cipher's key length, which the parameters may also specify. */
export function pbkdf2(derivation: DerValue, password: string, length: number | null): Buffer {
  const [salt, rounds, ...others] = readChildren(parseAlgorithm(derivation).parameters) as [
    DerValue,
    DerValue,
    ...DerValue[],
  ]
  const own = others.find(({ tag }) => tag === TAG.integer)
  const hash = others.find(({ tag }) => tag === TAG.sequence)
  const bytes = length ?? (own === undefined ? undefined : readInteger(own))
  if (bytes === undefined) throw new RangeError('the length of a key is missing')
  const digest = hash === undefined ? 'sha1' : hashNamed(parseAlgorithm(hash).id)
  return pbkdf2Sync(password, readOctets(salt), readInteger(rounds), bytes, digest)
}

const PURPOSES = { key: 1, iv: 2, mac: 3 } as const

interface Pkcs12Derivation {
  /** The password, or null if there is none. Having no password is not the same as having an empty password. */
  readonly password: string | null
  readonly salt: Buffer
  readonly iterations: number
  readonly hash: string
  readonly purpose: keyof typeof PURPOSES
  /** The key length in bytes. Default: the hash's output length. */
  readonly length?: number
}

/** Derives a key with PKCS12's own algorithm (RFC 7292, appendix B.2). */
export function pkcs12Key({ password, salt, iterations, hash, purpose, length }: Pkcs12Derivation): Buffer {
  const block = hash === 'sha384' || hash === 'sha512' ? 128 : 64
  const text = password === null ? NOTHING : Buffer.from(`${password}\0`, 'utf16le').swap16()
  const input = Buffer.concat([repeatToBlocks(salt, block), repeatToBlocks(text, block)])
  const start = Buffer.alloc(block, PURPOSES[purpose])
  const parts: Buffer[] = []
  for (let bytes = 0; bytes < (length ?? 1); bytes += (parts.at(-1) as Buffer).length) {
    let part = createHash(hash).update(start).update(input).digest()
    for (let round = 1; round < iterations; round++) part = createHash(hash).update(part).digest()
    parts.push(part)
    for (let at = 0; at < input.length; at += block) addOne(input.subarray(at, at + block), repeatToBlocks(part, block))
  }
  const key = Buffer.concat(parts)
  return length === undefined ? key : key.subarray(0, length)
}

/** Repeats the bytes until they fill whole blocks. */
function repeatToBlocks(bytes: Buffer, block: number): Buffer {
  return bytes.length === 0 ? bytes : Buffer.alloc(Math.ceil(bytes.length / block) * block, bytes)
}

/** Adds `other + 1` to a number of the same length, discarding any overflow. */
function addOne(number: Buffer, other: Buffer): void {
  let carry = 1
  for (let at = number.length - 1; at >= 0; at--) {
    carry += (number[at] as number) + (other[at] as number)
    number[at] = carry & 255
    carry >>= 8
  }
}
