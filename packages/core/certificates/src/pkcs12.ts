import { createHmac, timingSafeEqual } from 'node:crypto'
import { type DerValue, numberOf, objectIdOf, octetsOf, partsOf, pem, readDer } from './der.ts'
import { algorithmOf, decrypted, hashNamed, pbkdf2, pkcs12Key } from './password-encryption.ts'

/** What a PKCS12 file contains, as PEM. */
export interface Pkcs12Content {
  /** Null in a file with trusted certificates only. */
  readonly key: string | null
  /** The certificate of the key first. */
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
  /** The same for a key and its certificate. */
  readonly keyId: string | undefined
}

/**
 * Reads a PKCS12 file (RFC 7292) of Java's keytool or of OpenSSL. Node itself reads only files with a private key, and trusts all other certificates in them
 * to issue certificates for clients. Throws if the password is wrong.
 */
export function readPkcs12(file: Uint8Array, password: string): Pkcs12Content {
  const [, safe, mac] = partsOf(readDer(file))
  const content = octetsOf(contentOf(safe, DATA))
  if (mac !== undefined) checkMac(mac, content, password)
  const bags = partsOf(readDer(content)).flatMap((part) => partsOf(readDer(safeContents(part, password))).map(bagOf))
  const keyBag = bags.find(({ type }) => type === SHROUDED_KEY_BAG || type === KEY_BAG)
  const certificates = bags.filter(({ type, value }) => type === CERTIFICATE_BAG && isX509(value))
  // The certificate with the id of the key is that of the node. The others are its issuers.
  const isOwn = ({ keyId }: Bag): number => Number(keyId === keyBag?.keyId)
  return {
    key: keyBag === undefined ? null : pem('PRIVATE KEY', keyOf(keyBag, password)),
    certificates: certificates.toSorted((a, b) => isOwn(b) - isOwn(a)).map(({ value }) => certificateOf(value)),
  }
}

/** The content of a ContentInfo. */
function contentOf(info: DerValue | undefined, type: string): DerValue {
  const [id, content] = info === undefined ? [] : partsOf(info)
  if (id === undefined || content === undefined || objectIdOf(id) !== type)
    throw new RangeError('it has a part that is protected in an unknown way')
  return partsOf(content)[0] as DerValue
}

function safeContents(part: DerValue, password: string): Buffer {
  if (objectIdOf(partsOf(part)[0] as DerValue) !== ENCRYPTED_DATA) return octetsOf(contentOf(part, DATA))
  const [, info] = partsOf(contentOf(part, ENCRYPTED_DATA))
  const [, algorithm, encrypted] = partsOf(info as DerValue)
  return decrypted(algorithm as DerValue, octetsOf(encrypted as DerValue), password)
}

function bagOf(bag: DerValue): Bag {
  const [id, content, attributes] = partsOf(bag)
  const named = attributes === undefined ? [] : partsOf(attributes).map(partsOf)
  const keyId = named.find(([name]) => objectIdOf(name as DerValue) === LOCAL_KEY_ID)?.[1]
  return {
    type: objectIdOf(id as DerValue),
    value: partsOf(content as DerValue)[0] as DerValue,
    keyId: keyId?.content.toString('hex'),
  }
}

function keyOf({ type, value }: Bag, password: string): Buffer {
  if (type === KEY_BAG) return value.raw
  const [algorithm, encrypted] = partsOf(value)
  return decrypted(algorithm as DerValue, octetsOf(encrypted as DerValue), password)
}

function isX509(value: DerValue): boolean {
  return objectIdOf(partsOf(value)[0] as DerValue) === X509
}

function certificateOf(value: DerValue): string {
  return pem('CERTIFICATE', octetsOf(partsOf(partsOf(value)[1] as DerValue)[0] as DerValue))
}

/** Verifies the MAC of the file, which is keyed with the password. */
function checkMac(mac: DerValue, content: Buffer, password: string): void {
  const [info, salt, rounds] = partsOf(mac) as [DerValue, DerValue, DerValue | undefined]
  const [algorithm, digest] = partsOf(info) as [DerValue, DerValue]
  const { id, parameters } = algorithmOf(algorithm)
  const right = octetsOf(digest)
  const old = { salt: octetsOf(salt), iterations: rounds === undefined ? 1 : numberOf(rounds) }
  // An empty password can also mean none.
  const passwords = password === '' ? ['', null] : [password]
  const isValid = passwords.some((one) => {
    const expected =
      id === PBMAC1 ? newMac(parameters, content, one ?? '') : oldMac(id, content, { ...old, password: one })
    return expected.length === right.length && timingSafeEqual(expected, right)
  })
  if (!isValid) throw new RangeError('the password is wrong')
}

function oldMac(
  id: string,
  content: Buffer,
  from: { readonly password: string | null; readonly salt: Buffer; readonly iterations: number },
): Buffer {
  const hash = hashNamed(id)
  return createHmac(hash, pkcs12Key({ ...from, hash, purpose: 'mac' }))
    .update(content)
    .digest()
}

/** RFC 9579. */
function newMac(parameters: DerValue, content: Buffer, password: string): Buffer {
  const [derivation, scheme] = partsOf(parameters) as [DerValue, DerValue]
  const key = pbkdf2(derivation, password, null)
  return createHmac(hashNamed(algorithmOf(scheme).id), key)
    .update(content)
    .digest()
}
