import { createHmac, timingSafeEqual } from 'node:crypto'
import { type DerValue, readInteger, readObjectId, readOctets, readChildren, pem, readDer } from './der.ts'
import { parseAlgorithm, decrypt, hashNamed, pbkdf2, pkcs12Key } from './password-encryption.ts'

/** What a PKCS12 file contains, as PEM. */
export interface Pkcs12Content {
  /** The private key, or null if the file holds only trusted certificates. */
  readonly key: string | null
  /** The certificates, starting with the one that belongs to the private key. */
  readonly certificates: readonly string[]
}

const DATA = '1.2.840.113549.1.7.1'
const ENCRYPTED_DATA = '1.2.840.113549.1.7.6'
const KEY_BAG = '1.2.840.113549.1.12.10.1.1'
const SHROUDED_KEY_BAG = '1.2.840.113549.1.12.10.1.2'
const CERTIFICATE_BAG = '1.2.840.113549.1.12.10.1.3'
const X509 = '1.2.840.113549.1.9.22.1'
const LOCAL_KEY_ID = '1.2.840.113549.1.9.21'
const PBMAC1 = '1.2.840.113549.1.5.14'

/** A key or a certificate in the file. */
interface Bag {
  readonly type: string
  readonly value: DerValue
  /** The ID that links a key to its certificate. */
  readonly keyId: string | undefined
}

/**
 * Reads a PKCS12 file (RFC 7292) written by keytool or OpenSSL. Throws if the password is wrong.
 *
 * Node's own reader is unsuitable: it requires a private key, and trusts all other certificates in the file as CAs for
 * clients.
 */
export function readPkcs12(file: Uint8Array, password: string): Pkcs12Content {
  const [, safe, mac] = readChildren(readDer(file))
  const content = readOctets(readContentInfo(safe, DATA))
  if (mac !== undefined) checkMac(mac, content, password)
  const bags = readChildren(readDer(content)).flatMap((part) =>
    readChildren(readDer(safeContents(part, password))).map(parseBag),
  )
  const keyBag = bags.find(({ type }) => type === SHROUDED_KEY_BAG || type === KEY_BAG)
  const certificates = bags.filter(({ type, value }) => type === CERTIFICATE_BAG && isX509(value))
  // Put the node's own certificate first. It is the one with the same key ID as the private key, and the other
  // certificates are its issuers.
  const isOwn = ({ keyId }: Bag): number => Number(keyId === keyBag?.keyId)
  return {
    key: keyBag === undefined ? null : pem('PRIVATE KEY', readKey(keyBag, password)),
    certificates: certificates.toSorted((a, b) => isOwn(b) - isOwn(a)).map(({ value }) => readCertificate(value)),
  }
}

function readContentInfo(info: DerValue | undefined, type: string): DerValue {
  const [id, content] = info === undefined ? [] : readChildren(info)
  if (id === undefined || content === undefined || readObjectId(id) !== type)
    throw new RangeError('it has a part that is protected in an unknown way')
  return readChildren(content)[0] as DerValue
}

function safeContents(part: DerValue, password: string): Buffer {
  if (readObjectId(readChildren(part)[0] as DerValue) !== ENCRYPTED_DATA) return readOctets(readContentInfo(part, DATA))
  const [, info] = readChildren(readContentInfo(part, ENCRYPTED_DATA))
  const [, algorithm, encrypted] = readChildren(info as DerValue)
  return decrypt(algorithm as DerValue, readOctets(encrypted as DerValue), password)
}

function parseBag(bag: DerValue): Bag {
  const [id, content, attributes] = readChildren(bag)
  const named = attributes === undefined ? [] : readChildren(attributes).map(readChildren)
  const keyId = named.find(([name]) => readObjectId(name as DerValue) === LOCAL_KEY_ID)?.[1]
  return {
    type: readObjectId(id as DerValue),
    value: readChildren(content as DerValue)[0] as DerValue,
    keyId: keyId?.content.toString('hex'),
  }
}

function readKey({ type, value }: Bag, password: string): Buffer {
  if (type === KEY_BAG) return value.raw
  const [algorithm, encrypted] = readChildren(value)
  return decrypt(algorithm as DerValue, readOctets(encrypted as DerValue), password)
}

function isX509(value: DerValue): boolean {
  return readObjectId(readChildren(value)[0] as DerValue) === X509
}

function readCertificate(value: DerValue): string {
  return pem('CERTIFICATE', readOctets(readChildren(readChildren(value)[1] as DerValue)[0] as DerValue))
}

/** Verifies the MAC of the file, which is keyed with the password. */
function checkMac(mac: DerValue, content: Buffer, password: string): void {
  const [info, salt, rounds] = readChildren(mac) as [DerValue, DerValue, DerValue | undefined]
  const [algorithm, digest] = readChildren(info) as [DerValue, DerValue]
  const { id, parameters } = parseAlgorithm(algorithm)
  const right = readOctets(digest)
  const old = { salt: readOctets(salt), iterations: rounds === undefined ? 1 : readInteger(rounds) }
  // An empty password may also mean no password, so try both.
  const passwords = password === '' ? ['', null] : [password]
  const isValid = passwords.some((candidate) => {
    const expected =
      id === PBMAC1
        ? pbmac1(parameters, content, candidate ?? '')
        : pkcs12Mac(id, content, { ...old, password: candidate })
    return expected.length === right.length && timingSafeEqual(expected, right)
  })
  if (!isValid) throw new RangeError('the password is wrong')
}

function pkcs12Mac(
  id: string,
  content: Buffer,
  from: { readonly password: string | null; readonly salt: Buffer; readonly iterations: number },
): Buffer {
  const hash = hashNamed(id)
  return createHmac(hash, pkcs12Key({ ...from, hash, purpose: 'mac' }))
    .update(content)
    .digest()
}

/** Computes a PBMAC1 message authentication code (RFC 9579). */
function pbmac1(parameters: DerValue, content: Buffer, password: string): Buffer {
  const [derivation, scheme] = readChildren(parameters) as [DerValue, DerValue]
  const key = pbkdf2(derivation, password, null)
  return createHmac(hashNamed(parseAlgorithm(scheme).id), key)
    .update(content)
    .digest()
}
