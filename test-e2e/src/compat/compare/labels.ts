import { ZERO_UUID } from '@millrace/base'

/** Fields that say nothing about the state: error messages, hints for the client, and broker addresses. */
const IGNORED: ReadonlySet<string> = new Set([
  'throttleTimeMs',
  'errorMessage',
  'batchIndexErrorMessage',
  'heartbeatIntervalMs',
  'nodeEndpoints',
  'currentLeader',
])

/** The end of the id of a member that waits for its first response. */
const UUID = /[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}/g
const TIME = /Ms$|Timestamp$/
/** Any time in milliseconds since 2001. Shorter values are timeouts. */
const FIRST_TIME = 1e12

/**
 * Writes the responses to one sequence of requests as text that can be compared between systems. What each system chooses for itself gets a label in the order
 * of its appearance.
 */
export class Labels {
  private readonly prefix: string
  private readonly names = new Map<string, string>()
  private readonly producers = new Map<number, string>()

  /** Names in responses lose the `prefix`, which differs from run to run. */
  constructor(prefix: string) {
    this.prefix = prefix
  }

  /** Replaces an id. The first label of an id stays. */
  name(id: string, label: string): void {
    if (id === '' || this.names.has(id)) return
    const taken = [...this.names.values()].filter((one) => one.split('#')[0] === label).length
    this.names.set(id, taken === 0 ? label : `${label}#${taken + 1}`)
  }

  textOf(value: unknown, key = ''): string {
    if (value === null || value === undefined) return 'null'
    if (typeof value === 'number') return this.numberText(value, key)
    if (typeof value === 'string') return this.stringText(value)
    if (typeof value !== 'object') return JSON.stringify(value)
    if (value instanceof Uint8Array) return this.stringText(printable(value))
    // Neither system promises an order.
    if (Array.isArray(value))
      return `[${value
        .map((one: unknown) => this.textOf(one, key))
        .sort()
        .join(', ')}]`
    const fields = Object.entries(value)
      .filter(([name, field]) => !IGNORED.has(name) && !isNothing(name, field))
      .map(([name, field]) => `${name}=${this.textOf(field, name)}`)
    return `{${fields.join(' ')}}`
  }

  private numberText(value: number, key: string): string {
    if (TIME.test(key) && value >= FIRST_TIME) return 'time'
    if (key !== 'producerId' || value < 0) return String(value)
    const label = this.producers.get(value) ?? `p${this.producers.size + 1}`
    this.producers.set(value, label)
    return label
  }

  private stringText(value: string): string {
    if (value === '') return "''"
    return this.names.get(value) ?? value.replaceAll(this.prefix, '').replace(UUID, 'uuid')
  }
}

/** A request that succeeded, and a topic that is named in another way. */
function isNothing(name: string, field: unknown): boolean {
  return (/errorCode$/i.test(name) && field === 0) || (name === 'topicId' && field === ZERO_UUID)
}

/** The names in a subscription or an assignment, without their lengths. */
function printable(bytes: Uint8Array): string {
  return Buffer.from(bytes)
    .toString('latin1')
    .replace(/[^\x21-\x7e]+/g, ' ')
    .trim()
}
