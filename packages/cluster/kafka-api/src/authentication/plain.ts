import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto'
import { NO_AUTH_BYTES, refused, type SaslExchange, type SaslStep } from './sasl-exchange.ts'

/** The users of PLAIN, whose passwords are in the settings of the node. */
export class PlainUsers {
  /** A random key for hashing passwords. Comparing the hashes takes constant time. */
  private readonly key = randomBytes(32)
  private readonly hashes: ReadonlyMap<string, Buffer>
  private readonly dummyHash = randomBytes(32)

  constructor(passwords: ReadonlyMap<string, string>) {
    this.hashes = new Map(Array.from(passwords, ([user, password]) => [user, this.hash(password)]))
  }

  has(user: string): boolean {
    return this.hashes.has(user)
  }

  check(user: string, password: string): boolean {
    return timingSafeEqual(this.hash(password), this.hashes.get(user) ?? this.dummyHash)
  }

  private hash(password: string): Buffer {
    return createHmac('sha256', this.key).update(password).digest()
  }
}

/** PLAIN (RFC 4616): the client sends `[authorization id] NUL user NUL password`. */
export class PlainExchange implements SaslExchange {
  private readonly users: PlainUsers

  constructor(users: PlainUsers) {
    this.users = users
  }

  step(message: Uint8Array): SaslStep {
    const parts = Buffer.from(message).toString('utf8').split('\0')
    const [authorizationId = '', user = '', password = ''] = parts
    if (parts.length !== 3 || user === '' || password === '') return refused(user, 'the message is invalid')
    const isValid = this.users.check(user, password)
    if (authorizationId !== '' && authorizationId !== user)
      return refused(user, 'the authorization id differs from the user name')
    if (!isValid) return refused(user, this.users.has(user) ? 'wrong password' : 'unknown user')
    return { kind: 'accepted', reply: NO_AUTH_BYTES, user }
  }
}
