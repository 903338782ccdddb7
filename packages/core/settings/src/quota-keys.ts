import { canonicalAddress } from '@millrace/base'
import { int, type Declared, parseList, type ValueRule } from './value-rules.ts'

const UNLIMITED = '2147483647'
const ADDRESS_COUNT = /^.+:\s*\d{1,9}$/

/** Validates a list of `address:count` entries. IPv6 addresses are allowed, with or without brackets. */
const addressCounts: ValueRule = {
  type: 'string',
  problem: (text) =>
    parseList(text).every((entry) => ADDRESS_COUNT.test(entry))
      ? null
      : 'must be a list such as 10.0.0.1:100,10.0.0.2:0',
}

/** Reads `max.connections.per.ip.overrides`, normalizing the addresses. Invalid entries are skipped. */
export function parseAddressCounts(text: string): ReadonlyMap<string, number> {
  const valid = parseList(text).filter((entry) => ADDRESS_COUNT.test(entry))
  return new Map(
    valid.map((entry) => {
      const colon = entry.lastIndexOf(':')
      const address = canonicalAddress(entry.slice(0, colon).trim())
      return [address === 'localhost' ? '127.0.0.1' : address, Number(entry.slice(colon + 1))]
    }),
  )
}

/** Whether a setting limits client connections. Unlike the other quota settings, these can be set per listener. */
export function isConnectionLimit(name: string): boolean {
  return name.startsWith('max.connection') && Object.hasOwn(QUOTA_KEYS, name)
}

/**
 * The default connection limits of a listener. They are high enough for normal use, and low enough to keep connections
 * from exhausting a node's memory.
 */
export const USUAL_CONNECTIONS = { 'max.connections': 20_000, 'max.connections.per.ip': 10_000 } as const

const ONE_LISTENER = 'Use the prefix listener.name.NAME. to set it for a single listener.'

/** Static client limits, as opposed to the quotas that are set dynamically. */
export const QUOTA_KEYS: Readonly<Record<string, Declared>> = {
  'controller.quota.window.num': [
    int({ min: 1 }),
    '11',
    'The number of sample windows for the controller_mutation_rate quota. A client can use the allowance of all windows in one burst.',
  ],
  'controller.quota.window.size.seconds': [
    int({ min: 1 }),
    '1',
    'The length of each sample window for the controller_mutation_rate quota.',
  ],
  'max.connection.creation.rate': [
    int({ min: 0 }),
    UNLIMITED,
    `The maximum number of new client connections per second. Connections above the rate are throttled for up to one second; any beyond that are closed. ${ONE_LISTENER}`,
    'dynamic',
  ],
  'max.connections': [
    int({ min: 0 }),
    UNLIMITED,
    `The maximum number of client connections. Connections above the limit are closed. If not set, each listener accepts ${USUAL_CONNECTIONS['max.connections']}. The listener in inter.broker.listener.name is exempt if there are other listeners. ${ONE_LISTENER}`,
    'dynamic',
  ],
  'max.connections.per.ip': [
    int({ min: 0 }),
    UNLIMITED,
    `The maximum number of client connections per IP address. Connections above the limit are closed. If not set, each listener accepts ${USUAL_CONNECTIONS['max.connections.per.ip']} per address. ${ONE_LISTENER}`,
    'dynamic',
  ],
  'max.connections.per.ip.overrides': [
    addressCounts,
    '',
    'Per-address overrides of max.connections.per.ip, such as 10.0.0.1:100,10.0.0.2:0. Host names have no effect.',
    'dynamic',
  ],
  'quota.window.num': [
    int({ min: 1 }),
    '11',
    'The number of sample windows over which usage is measured for client quotas.',
  ],
  'quota.window.size.seconds': [int({ min: 1 }), '1', 'The length of each sample window for client quotas.'],
}
