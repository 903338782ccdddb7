import { createHash, createHmac, pbkdf2, pbkdf2Sync, randomBytes, timingSafeEqual } from 'node:crypto'
import { promisify } from 'node:util'
import { detachedText } from '@millrace/base'
import { type ClusterImage, loginSecret, wasRemoved } from '@millrace/metadata'
import type { ScramCredential, ScramMechanism } from '@millrace/security'
import type { SaslSettings } from './settings.ts'

const DIGESTS = { 'SCRAM-SHA-256': 'sha256', 'SCRAM-SHA-512': 'sha512' } as const
const derive = promisify(pbkdf2)

/** A credential, and whether it belongs to a real user or is a fake for an unknown name. */
export interface FoundCredential {
  readonly credential: ScramCredential
  /** The password with which the user would log in, or null if the credential is a fake. */
  readonly login: ScramLogin | null
}

/** Identifies the password that a user has logged in with. It contains no secret. */
export interface ScramLogin {
  readonly user: string
  readonly mechanism: ScramMechanism
  readonly fingerprint: string
}

/** The fingerprint of the bootstrap password. Its credential has none, because its salt can change with other users. */
const BOOTSTRAP = 'bootstrap'

/** A credential's iteration count and salt format. Any client can see these before it has authenticated. */
interface CredentialParameters {
  readonly iterations: number
  /** The salt length, or 'text' for a salt in the format that Kafka's tools generate. */
  readonly salt: number | 'text'
}

/** The parameters of the credentials that our CLI and client create. */
const DEFAULT_PARAMETERS: CredentialParameters = { iterations: 4096, salt: 32 }
/**
 * How many real users are sampled to choose the iteration count and salt length of a fake credential. The limit keeps
 * authentication time independent of the number of users.
 */
const SAMPLED_USERS = 100

/**
 * Looks up SCRAM users. To prevent user enumeration, an unknown name gets a fake credential that matches no password.
 *
 * The fake copies a real user's parameters. Its salt is derived from the name and a cluster secret, so that every node
 * returns the same salt, as for a real user.
 */
export class ScramUsers {
  private readonly first: SaslSettings['firstUsers']
  private readonly cluster: () => ClusterImage
  private readonly firstCredentials = new Map<ScramMechanism, ScramCredential>()
  private readonly fingerprints = new WeakMap<ScramCredential, string>()
  /** A random fallback secret, used until the node has read the cluster's secret. */
  private readonly ownSecret = randomBytes(16).toString('hex')

  constructor(first: SaslSettings['firstUsers'], cluster: () => ClusterImage) {
    this.first = first
    this.cluster = cluster
  }

  find(user: string, mechanism: ScramMechanism): FoundCredential {
    const fake = this.fakeCredential(user, mechanism)
    const first = this.firstUser(mechanism)
    const fingerprint = this.fingerprint(user, mechanism)
    if (fingerprint === null) return { credential: fake, login: null }
    const credential = this.cluster().scramCredential(user, mechanism) ?? first ?? fake
    return { credential, login: { user: detachedText(user), mechanism, fingerprint } }
  }

  /** Whether the password of a login has since been changed or removed. */
  isRevoked({ user, mechanism, fingerprint }: ScramLogin): boolean {
    return this.fingerprint(user, mechanism) !== fingerprint
  }

  /**
   * Verifies a user's plaintext password, for clients that send the password instead of a SCRAM proof. Resolves with
   * null if it is wrong.
   */
  async check(user: string, password: string, mechanism: ScramMechanism): Promise<ScramLogin | null> {
    const { credential, login } = this.find(user, mechanism)
    const digest = DIGESTS[mechanism]
    const { salt, iterations, storedKey } = credential
    const salted = await derive(password, salt, iterations, storedKey.length, digest)
    const isValid = timingSafeEqual(computeStoredKey(salted, mechanism), storedKey)
    return isValid && login !== null && !this.isRevoked(login) ? login : null
  }

  /** Returns the fingerprint of the user's valid password, or null if there is none. */
  private fingerprint(user: string, mechanism: ScramMechanism): string | null {
    const cluster = this.cluster()
    const stored = cluster.scramCredential(user, mechanism)
    if (stored === null) {
      // Once the bootstrap user has been given a password in the cluster metadata, the password in the properties file
      // is never accepted again, for any mechanism.
      const isReplaced = cluster.scramUsers.has(user) || wasRemoved(cluster, user)
      return !isReplaced && this.first.get(mechanism)?.name === user ? BOOTSTRAP : null
    }
    const known = this.fingerprints.get(stored)
    if (known !== undefined) return known
    const fingerprint = computeHash(mechanism, stored.storedKey).toString('base64')
    this.fingerprints.set(stored, fingerprint)
    return fingerprint
  }

  private fakeCredential(user: string, mechanism: ScramMechanism): ScramCredential {
    const { salt, iterations } = this.deriveChallenge(user, mechanism)
    const key = hmac(mechanism, salt, 'nobody')
    return { salt, storedKey: key, serverKey: key, iterations }
  }

  /** Derives the salt and iteration count for a user name that has no stored credential. */
  private deriveChallenge(user: string, mechanism: ScramMechanism): Pick<ScramCredential, 'salt' | 'iterations'> {
    const secret = loginSecret(this.cluster()) ?? this.ownSecret
    const keyed = (purpose: string): Buffer =>
      createHmac('sha512', secret).update(`${mechanism}/${purpose}/${user}`).digest()
    // Pick the parameters by rendezvous hashing, so that most names keep the same parameters when users are added or
    // removed.
    const ranked = this.distinctParameters(mechanism).map((parameters) => ({
      parameters,
      rank: keyed(`${parameters.iterations} ${parameters.salt}`),
    }))
    const [{ parameters }] = ranked.sort((a, b) => Buffer.compare(b.rank, a.rank)) as [(typeof ranked)[number]]
    const bytes = keyed('salt')
    return {
      salt: parameters.salt === 'text' ? textSalt(bytes) : bytes.subarray(0, parameters.salt),
      iterations: parameters.iterations,
    }
  }

  /** The distinct parameters of the stored credentials. */
  private distinctParameters(mechanism: ScramMechanism): readonly CredentialParameters[] {
    const distinct = new Map<string, CredentialParameters>()
    let count = 0
    for (const credentials of this.cluster().scramUsers.values()) {
      if (count++ === SAMPLED_USERS) break
      const credential = credentials.get(mechanism)
      if (credential === undefined) continue
      const parameters = credentialParameters(credential)
      distinct.set(`${parameters.iterations} ${parameters.salt}`, parameters)
    }
    return distinct.size === 0 ? [DEFAULT_PARAMETERS] : [...distinct.values()]
  }

  /**
   * Returns the bootstrap user's credential. It cannot be computed at startup, because the salt is derived from a
   * secret in the cluster metadata.
   */
  private firstUser(mechanism: ScramMechanism): ScramCredential | null {
    const user = this.first.get(mechanism)
    if (user === undefined) return null
    const { salt, iterations } = this.deriveChallenge(user.name, mechanism)
    const known = this.firstCredentials.get(mechanism)
    if (known !== undefined && known.iterations === iterations && Buffer.compare(known.salt, salt) === 0) return known
    const bytes = createHash(DIGESTS[mechanism]).digest().length
    const salted = pbkdf2Sync(user.password, salt, iterations, bytes, DIGESTS[mechanism])
    const credential = {
      salt,
      storedKey: computeStoredKey(salted, mechanism),
      serverKey: hmac(mechanism, salted, 'Server Key'),
      iterations,
    }
    this.firstCredentials.set(mechanism, credential)
    return credential
  }
}

function credentialParameters({ iterations, salt }: ScramCredential): CredentialParameters {
  const isText = /^[0-9a-z]{20,26}$/.test(Buffer.from(salt).toString('latin1'))
  return { iterations, salt: isText ? 'text' : salt.length }
}

/** Formats a salt as Kafka's tools do: a 130-bit number in base 36. */
function textSalt(bytes: Buffer): Buffer {
  const number = BigInt(`0x${bytes.toString('hex')}`) & ((1n << 130n) - 1n)
  return Buffer.from(number.toString(36))
}

export function hmac(mechanism: ScramMechanism, key: Uint8Array, text: string): Buffer {
  return createHmac(DIGESTS[mechanism], key).update(text).digest()
}

export function computeHash(mechanism: ScramMechanism, bytes: Uint8Array): Buffer {
  return createHash(DIGESTS[mechanism]).update(bytes).digest()
}

function computeStoredKey(saltedPassword: Uint8Array, mechanism: ScramMechanism): Buffer {
  return computeHash(mechanism, hmac(mechanism, saltedPassword, 'Client Key'))
}
