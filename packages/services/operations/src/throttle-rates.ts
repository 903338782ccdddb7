import { type Admin, type ConfigEntry, findAuthorizationError } from '@millrace/client'
import { LONG_TIMEOUT, runningBrokers } from './cluster-view.ts'

const RATES = ['leader.replication.throttled.rate', 'follower.replication.throttled.rate'] as const

/**
 * Matches the marker setting that a command writes together with a throttle rate, so that any later command can restore
 * the operator's rate. The rates are encoded in the setting's name, because brokers hide the values of unknown
 * settings.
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
   * Returns the changes that set both rates. Keeps an operator's rate if its value is hidden, because it could not be
   * restored.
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

  /** Returns the changes that undo the rates set by commands. Keeps a rate that an operator has changed since. */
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
 * Calls `change` with the rates of each running broker among `only`, and applies what it returns. Skips a broker that
 * stops meanwhile.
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
