import { type Admin, type ConfigEntry, findAuthorizationError } from '@millrace/client'
import { LONG_TIMEOUT, runningBrokers } from './cluster-view.ts'

const RATES = ['leader.replication.throttled.rate', 'follower.replication.throttled.rate'] as const

/**
 * Matches the marker setting that a command stores on a broker when it sets a throttle rate. The marker records the new
 * rate and the operator's previous rate, so that any later command can restore the previous rate. Both are encoded in
 * the setting's name, because brokers hide the values of unknown settings.
 */
const MARKER = /^millrace\.moves\.(.+)\.is\.(\d+)\.was\.(\d+|unset)$/

type Changes = Readonly<Record<string, string | null>>

/** The replication rates of one broker, and who has set them. */
export class BrokerRates {
  /** The broker's stored settings by name. A value is null if the broker hides it. */
  private readonly stored: ReadonlyMap<string, string | null>
  private readonly markers: readonly RegExpExecArray[]

  constructor(entries: readonly ConfigEntry[]) {
    const own = entries.filter(({ source }) => source === 'dynamic-broker')
    this.stored = new Map(own.map(({ name, value }) => [name, value]))
    this.markers = own.map(({ name }) => MARKER.exec(name)).filter((marker) => marker !== null)
  }

  get isSetByCommand(): boolean {
    return this.markers.length > 0
  }

  get isSet(): boolean {
    return RATES.some((name) => this.stored.has(name))
  }

  /**
   * Returns the config changes that set the leader and follower throttle rates. A rate that an operator has set is left
   * alone if the broker hides its value, because that value could not be restored afterwards.
   */
  limit(bytesPerSecond: number): Changes {
    const changes = { ...this.restore() }
    for (const name of RATES) {
      const isRestored = name in changes
      const before = isRestored ? changes[name] : this.stored.get(name)
      if (before === null && !isRestored) continue
      changes[name] = String(bytesPerSecond)
      changes[`millrace.moves.${name}.is.${bytesPerSecond}.was.${before?.replace(/\D/g, '') ?? 'unset'}`] = 'true'
    }
    return changes
  }

  /**
   * Returns the config changes that restore the throttle rates that Millrace's commands have replaced. A rate that an
   * operator has changed in the meantime is left alone.
   */
  restore(): Changes {
    const changes: Record<string, string | null> = {}
    for (const [marker, name = '', rate, before = 'unset'] of this.markers) {
      changes[marker] = null
      const current = this.stored.get(name)
      if (current === rate || current === null) changes[name] = before === 'unset' ? null : before
    }
    return changes
  }
}

/**
 * Calls `change` with each running broker's throttle rates, and applies the returned config changes. `only` limits the
 * update to the given brokers. A broker that stops during the update is skipped.
 */
export async function updateRates(
  admin: Admin,
  change: (rates: BrokerRates, broker: number) => Changes | null,
  only?: ReadonlySet<number>,
): Promise<void> {
  const update = async (id: number): Promise<void> => {
    const resource = { type: 'broker', name: String(id) } as const
    try {
      const [entries = []] = await admin.configs.describe([resource], { documentation: false })
      const changes = change(new BrokerRates(entries), id) ?? {}
      if (Object.keys(changes).length > 0) await admin.configs.alter([{ ...resource, changes }], LONG_TIMEOUT)
    } catch (error) {
      const denial = findAuthorizationError(error)
      if (denial !== null || (await runningBrokers(admin)).includes(id)) throw denial ?? error
    }
  }
  await Promise.all((await runningBrokers(admin)).filter((id) => only?.has(id) ?? true).map(update))
}
