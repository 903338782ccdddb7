import { createHash, createHmac, pbkdf2, randomBytes, timingSafeEqual } from 'node:crypto'
import { isDeepStrictEqual, promisify } from 'node:util'
import type { SaslExchange } from './mechanism.ts'

const DIGESTS = { 'SCRAM-SHA-256': 'sha256', 'SCRAM-SHA-512': 'sha512' } as const
const NONCE_BYTES = 24
const MIN_ITERATIONS = 4_096
/** The iteration limit, which keeps a rogue broker from tying up the client's CPU. Kafka allows only 16,384. */
const MAX_ITERATIONS = 1_000_000
const deriveAnew = promisify(pbkdf2)

/** Computes the salted password. */
export type KeyDerivation = (
  password: string,
  salt: Buffer,
  iterations: number,
  bytes: number,
  digest: string,
) => Promise<Buffer>

export interface ScramOptions {
  readonly mechanism: keyof typeof DIGESTS
  readonly username: string
  readonly password: string
  readonly derive?: KeyDerivation
}

/**
 * Caches the last salted password, as RFC 5802 allows. One entry suffices, because all brokers use the same salt for a
 * user.
 */
export function cachedDerivation(): KeyDerivation {
  let last: { readonly inputs: unknown; readonly salted: Promise<Buffer> } | null = null
  return (...inputs) => {
    if (last === null || !isDeepStrictEqual(last.inputs, inputs)) last = { inputs, salted: deriveAnew(...inputs) }
    return last.salted
  }
}

/** SCRAM of RFC 5802 without channel binding. The broker must prove, too, that it knows the password. */
export async function* scram(
  { mechanism, username, password, derive = deriveAnew }: ScramOptions,
  nonce = randomBytes(NONCE_BYTES).toString('base64'),
): SaslExchange {
  const digest = DIGESTS[mechanism]
  const hmac = (key: Uint8Array, text: string): Buffer => createHmac(digest, key).update(text).digest()
  const name = username.replaceAll('=', '=3D').replaceAll(',', '=2C')
  const first = `n=${name},r=${nonce}`
  const challenge = String(Buffer.from(yield Buffer.from(`n,,${first}`)))
  const { salt, iterations, joined } = parseChallenge(challenge, nonce)

  const salted = await derive(password, salt, iterations, createHash(digest).digest().length, digest)
  const clientKey = hmac(salted, 'Client Key')
  const storedKey = createHash(digest).update(clientKey).digest()
  const final = `c=biws,r=${joined}`
  const transcript = `${first},${challenge},${final}`
  const signature = hmac(storedKey, transcript)
  const proof = Buffer.from(clientKey.map((byte, at) => byte ^ (signature[at] as number)))
  const outcome = String(Buffer.from(yield Buffer.from(`${final},p=${proof.toString('base64')}`)))
  checkOutcome(outcome, hmac(hmac(salted, 'Server Key'), transcript))
}

function parseChallenge(text: string, nonce: string): { salt: Buffer; iterations: number; joined: string } {
  const [, joined = '', salt = '', count = ''] = /^r=([^,]+),s=([^,]+),i=(\d+)/.exec(text) ?? []
  const iterations = Number(count)
  if (joined.length <= nonce.length || !joined.startsWith(nonce))
    throw new Error('its SCRAM challenge does not match the client nonce')
  if (iterations < MIN_ITERATIONS || iterations > MAX_ITERATIONS)
    throw new Error(
      `it requests ${iterations} SCRAM iterations, which is not between ${MIN_ITERATIONS} and ${MAX_ITERATIONS}`,
    )
  return { salt: Buffer.from(salt, 'base64'), iterations, joined }
}

function checkOutcome(text: string, expected: Buffer): void {
  const signature = Buffer.from(/^v=([^,]+)/.exec(text)?.[1] ?? '', 'base64')
  if (signature.length !== expected.length || !timingSafeEqual(signature, expected))
    throw new Error('it could not prove that it knows the password, so it may be an impostor')
}
