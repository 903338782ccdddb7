import { timingSafeEqual } from 'node:crypto'
import type { Random } from '@millrace/base'
import type { ScramMechanism } from '@millrace/security'
import { refused, type SaslExchange, type SaslStep } from './sasl-exchange.ts'
import { type FoundCredential, computeHash, hmac, type ScramUsers } from './scram-users.ts'

const NONCE_BYTES = 24
const MAX_NONCE = 256

/** The client's first message: its user name and nonce. */
interface ClientFirst extends FoundCredential {
  readonly user: string
  /** The nonces that are accepted in the client's final message. */
  readonly nonces: readonly string[]
  /** The messages exchanged before the client's final message, which the proof must cover. */
  readonly transcript: string
  /** The GS2 header of the first message in base64, which the final message repeats. */
  readonly channel: string
}

/**
 * SCRAM (RFC 5802 and 7677) without channel binding. The client proves that it knows the password, and the server
 * proves that it has the stored credential.
 */
export class ScramExchange implements SaslExchange {
  private readonly mechanism: ScramMechanism
  private readonly users: ScramUsers
  private readonly random: Random
  private clientFirst: ClientFirst | null = null

  constructor(mechanism: ScramMechanism, users: ScramUsers, random: Random) {
    this.mechanism = mechanism
    this.users = users
    this.random = random
  }

  step(message: Uint8Array): SaslStep {
    const text = Buffer.from(message).toString('utf8')
    return this.clientFirst === null ? this.begin(text) : this.finish(text, this.clientFirst)
  }

  private begin(text: string): SaslStep {
    const match = /^(([^,]*),(?:a=([^,]*))?,)(n=([^,]*),r=([!-+\--~]+)(,.*)?)$/s.exec(text)
    if (match === null) return refused('', 'the client-first message is invalid')
    const [, header = '', binding, authorizationId, bare, name = '', nonce = '', extensions] = match
    const user = unescapeName(name)
    if (binding !== 'n' && binding !== 'y')
      return refused(user, 'the client requested channel binding, which is not supported')
    if (authorizationId !== undefined && unescapeName(authorizationId) !== user)
      return refused(user, 'the authorization id differs from the user name')
    if (extensions !== undefined || nonce.length > MAX_NONCE || user === '')
      return refused(user, 'the client-first message has an unsupported extension, such as a delegation token')
    const found = this.users.find(user, this.mechanism)
    const { salt, iterations } = found.credential
    const both = nonce + this.newNonce()
    const reply = `r=${both},s=${Buffer.from(salt).toString('base64')},i=${iterations}`
    const channel = Buffer.from(header).toString('base64')
    // librdkafka before 2.6.1, which is still in wide use, repeats the client nonce in front of the combined nonce.
    // Accept this form too, as Kafka 3 does. It is safe because the client's proof signs the whole exchange, including
    // the server nonce.
    const nonces = [both, nonce + both]
    this.clientFirst = { ...found, user, nonces, transcript: `${bare},${reply}`, channel }
    return { kind: 'challenge', reply: Buffer.from(reply) }
  }

  private finish(text: string, { user, nonces, transcript, channel, credential, login }: ClientFirst): SaslStep {
    const { mechanism } = this
    const match = /^(c=([^,]*),r=([^,]*)),p=([^,]*)$/.exec(text)
    if (match?.[2] !== channel || !nonces.includes(match[3] ?? ''))
      return refused(user, 'the client-final message is invalid')
    const authMessage = `${transcript},${match[1]}`
    const signature = hmac(mechanism, credential.storedKey, authMessage)
    const proof = Buffer.from(match[4] ?? '', 'base64')
    if (proof.length !== signature.length) return refused(user, 'the client-final message is invalid')
    const clientKey = signature.map((byte, at) => byte ^ (proof[at] as number))
    const isValid = timingSafeEqual(computeHash(mechanism, clientKey), credential.storedKey)
    const reply = `v=${hmac(mechanism, credential.serverKey, authMessage).toString('base64')}`
    if (login === null) return refused(user, 'unknown user')
    if (!isValid) return refused(user, 'wrong password')
    if (this.users.isRevoked(login)) return refused(user, 'the password was changed or removed during the login')
    return { kind: 'accepted', reply: Buffer.from(reply), user, login }
  }

  private newNonce(): string {
    const bytes = Buffer.alloc(NONCE_BYTES)
    this.random.fill(bytes)
    return bytes.toString('base64url')
  }
}

/** SCRAM writes a comma as =2C and an equals sign as =3D. */
function unescapeName(name: string): string {
  return name.replaceAll('=2C', ',').replaceAll('=3D', '=')
}
