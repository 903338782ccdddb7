import { plainAddress } from '@millrace/base'
import { int, type Declared, parseList, type ValueRule } from './value-rules.ts'

const LIMITLESS = '2147483647'
const ADDRESS_COUNT = /^.+:\s*\d{1,9}$/

/** Parts of the form address:count. The address may be of IPv6, also in brackets. */
const addressCounts: ValueRule = {
  type: 'string',
  problem: (text) =>
    parseList(text).every((one) => ADDRESS_COUNT.test(one)) ? null : 'must be a list such as 10.0.0.1:100,10.0.0.2:0',
}

/** Reads `max.connections.per.ip.overrides`, with addresses as connections have them. What is not valid is left out. */
export function parseAddressCounts(text: string): ReadonlyMap<string, number> {
  const valid = parseList(text).filter((one) => ADDRESS_COUNT.test(one))
  return new Map(
    valid.map((one) => {
      const colon = one.lastIndexOf(':')
      const address = plainAddress(one.slice(0, colon).trim())
      return [address === 'localhost' ? '127.0.0.1' : address, Number(one.slice(colon + 1))]
    }),
  )
}

/** Whether a setting limits the connections of clients. Only these quotas can be set for one listener. */
export function isConnectionLimit(name: string): boolean {
  return name.startsWith('max.connection') && Object.hasOwn(QUOTA_KEYS, name)
}

/** What a listener takes if neither it nor the node has the setting: more than people have, and less than uses up the memory of a node. */
export const USUAL_CONNECTIONS = { 'max.connections': 20_000, 'max.connections.per.ip': 10_000 } as const

const ONE_LISTENER = 'With the prefix listener.name.NAME. it counts for one listener.'

/** How much clients may use, besides the quotas that are set in the running cluster. */
export const QUOTA_KEYS: Readonly<Record<string, Declared>> = {
  'controller.quota.window.num': [
    int({ min: 1 }),
    '11',
    'How many windows controller_mutation_rate has. A client can make the changes of all of them at once.',
  ],
  'controller.quota.window.size.seconds': [int({ min: 1 }), '1', 'The length of each of these windows.'],
  'max.connection.creation.rate': [
    int({ min: 0 }),
    LIMITLESS,
    `How many client connections a second can be opened. Later ones wait for up to a second, further ones are closed. ${ONE_LISTENER}`,
    'dynamic',
  ],
  'max.connections': [
    int({ min: 0 }),
    LIMITLESS,
    `The maximum number of client connections; further ones are closed. If it is not set, each listener takes ${USUAL_CONNECTIONS['max.connections']}. The listener in inter.broker.listener.name is excepted if there are others. ${ONE_LISTENER}`,
    'dynamic',
  ],
  'max.connections.per.ip': [
    int({ min: 0 }),
    LIMITLESS,
    `The maximum number of client connections from one address; further ones are closed. If it is not set, each listener takes ${USUAL_CONNECTIONS['max.connections.per.ip']}. ${ONE_LISTENER}`,
    'dynamic',
  ],
  'max.connections.per.ip.overrides': [
    addressCounts,
    '',
    'Other limits for some addresses: 10.0.0.1:100,10.0.0.2:0. Host names have no effect.',
    'dynamic',
  ],
  'quota.window.num': [
    int({ min: 1 }),
    '11',
    'The number of windows over which the use of a client is measured for its quotas.',
  ],
  'quota.window.size.seconds': [int({ min: 1 }), '1', 'The length of each of these windows.'],
}
