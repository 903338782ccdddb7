import type { World } from '@millrace/base'
import type { ClusterImage } from '@millrace/metadata'
import type { ScramMechanism } from '@millrace/security'
import { OAuthBearerExchange } from './oauth-bearer.ts'
import { PlainExchange, PlainUsers } from './plain.ts'
import type { SaslExchange } from './sasl-exchange.ts'
import { ScramExchange } from './scram.ts'
import { type ScramLogin, ScramUsers } from './scram-users.ts'
import type { SaslSettings, Mechanism } from './settings.ts'

/** Authenticates the clients of a listener. */
export class Authenticator {
  readonly settings: SaslSettings
  private readonly world: World
  private readonly plain: PlainUsers
  private readonly scram: ScramUsers

  /** `cluster` returns the current metadata. */
  constructor(world: World, settings: SaslSettings, cluster: () => ClusterImage) {
    this.world = world
    this.settings = settings
    this.plain = new PlainUsers(settings.plainUsers)
    this.scram = new ScramUsers(settings.firstUsers, cluster)
  }

  /** Starts a SASL exchange; null if this mechanism is not enabled. */
  begin(name: string): SaslExchange | null {
    const mechanism = this.settings.mechanisms.find((enabled) => enabled === name)
    const { verifyToken } = this.settings
    if (mechanism === undefined) return null
    if (mechanism === 'PLAIN') return new PlainExchange(this.plain)
    if (mechanism === 'OAUTHBEARER') {
      const { log } = this.world
      return verifyToken === null ? null : new OAuthBearerExchange((token) => verifyToken(token, log))
    }
    return new ScramExchange(mechanism, this.scram, this.world.random)
  }

  /**
   * Checks a password against the PLAIN and SCRAM users. Resolves with null if it is wrong. `login` is null for a PLAIN
   * user, whose password cannot change while the node runs.
   */
  async checkPassword(user: string, password: string): Promise<{ readonly login: ScramLogin | null } | null> {
    const { mechanisms } = this.settings
    const isPlain = mechanisms.includes('PLAIN') && this.plain.check(user, password)
    let login: ScramLogin | null = null
    for (const mechanism of mechanisms)
      if (isScram(mechanism)) login = (await this.scram.check(user, password, mechanism)) ?? login
    if (isPlain) return { login: null }
    return login === null ? null : { login }
  }

  /** Whether the password of a login has since been changed or removed. */
  isRevoked(login: ScramLogin): boolean {
    return this.scram.isRevoked(login)
  }
}

function isScram(mechanism: Mechanism): mechanism is ScramMechanism {
  return mechanism.startsWith('SCRAM-')
}
