import type { World } from '@millrace/base'
import type { ClusterImage } from '@millrace/metadata'
import type { ScramMechanism } from '@millrace/security'
import { OAuthBearerExchange } from './oauth-bearer.ts'
import { PlainExchange, PlainUsers } from './plain.ts'
import type { SaslExchange } from './sasl-exchange.ts'
import { ScramExchange } from './scram.ts'
import { ScramUsers } from './scram-users.ts'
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

  /** Checks a password against the PLAIN and SCRAM users. */
  async checkPassword(user: string, password: string): Promise<boolean> {
    const { mechanisms } = this.settings
    let isValid = mechanisms.includes('PLAIN') && this.plain.check(user, password)
    for (const mechanism of mechanisms)
      if (isScram(mechanism)) isValid = (await this.scram.check(user, password, mechanism)) || isValid
    return isValid
  }
}

function isScram(mechanism: Mechanism): mechanism is ScramMechanism {
  return mechanism.startsWith('SCRAM-')
}
