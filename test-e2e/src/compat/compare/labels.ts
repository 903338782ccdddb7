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

/**
 * Matches the random suffix of a member ID. It is needed for IDs that `Labels` cannot replace yet, because the member
 * has not received its first response.
 */
const UUID = /[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}/g
const TIME = /Ms$|Timestamp$/
/** Numbers at or above this value (the year 2001) are treated as timestamps, and smaller numbers as timeouts. */
const FIRST_TIME = 1e12

/**
 * Formats the responses to a request sequence as text that is comparable across systems. Values that a system
 * generates, such as IDs, are replaced with labels in order of appearance.
 */
export class Labels {
  private readonly prefix: string
  private readonly names = new Map<string, string>()
  private readonly producers = new Map<number, string>()

  /** `prefix` differs between runs, so it is stripped from names in responses. */
  constructor(prefix: string) {
    this.prefix = prefix
  }

  /** Assigns a label to an ID, unless it already has one. */
  name(id: string, label: string): void {
    if (id === '' || this.names.has(id)) return
    const taken = [...this.names.values()].filter((existing) => existing.split('#')[0] === label).length
    this.names.set(id, taken === 0 ? label : `${label}#${taken + 1}`)
  }

  textOf(value: unknown, key = ''): string {
    if (value === null || value === undefined) return 'null'
    if (typeof value === 'number') return this.numberText(value, key)
    if (typeof value === 'string') return this.stringText(value)
    if (typeof value !== 'object') return JSON.stringify(value)
    if (value instanceof Uint8Array) return this.stringText(printable(value))
    // Sort arrays, because neither system guarantees an order.
    if (Array.isArray(value))
      return `[${value
        .map((item: unknown) => this.textOf(item, key))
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

/** Whether a field carries no information: a zero error code or a zero topic ID. */
function isNothing(name: string, field: unknown): boolean {
  return (/errorCode$/i.test(name) && field === 0) || (name === 'topicId' && field === ZERO_UUID)
}

/** Extracts the printable names from an encoded subscription or assignment. */
function printable(bytes: Uint8Array): string {
  return Buffer.from(bytes)
    .toString('latin1')
    .replace(/[^\x21-\x7e]+/g, ' ')
    .trim()
}
