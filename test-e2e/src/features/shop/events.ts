// All events, and the pairs of them that may happen at once.
import { seededRandom } from '../../harness/cluster/chance.ts'
import { ordinaryChanges } from './changes.ts'
import { DEBUG_BUNDLE } from './debug-bundle.ts'
import { CUSTOMER_ERASED } from './erasure.ts'
import type { ShopEvent } from './event.ts'
import { FAILOVER } from './failover.ts'
import { MIGRATION } from './migration.ts'
import { NODE_EVENTS, UPGRADE } from './node-events.ts'
import { RESTORE_EVENTS } from './restore.ts'
import { SERVICE_EVENTS } from './service-events.ts'
import { TOPIC_EVENTS } from './topic-events.ts'
import { INVALID_REFUSED, INVALID_REPORTED } from './validation.ts'

/** All events, ordered so that the shop rarely has to be redeployed. */
export const EVENTS: readonly ShopEvent[] = [
  UPGRADE,
  ...TOPIC_EVENTS,
  INVALID_REFUSED,
  ...SERVICE_EVENTS,
  DEBUG_BUNDLE,
  MIGRATION,
  ...NODE_EVENTS,
  FAILOVER,
  ...RESTORE_EVENTS,
  INVALID_REPORTED,
  CUSTOMER_ERASED,
]

/** Parses a name such as `kill-billing` or `changes-7`, or `kill-billing+broker-killed` for two concurrent events. */
export function eventsNamed(names: string): ShopEvent[] {
  const events = names.split('+').map((name) => {
    const seed = /^changes-(\d+)$/.exec(name)?.[1]
    const event = seed ? ordinaryChanges(Number(seed)) : EVENTS.find((candidate) => candidate.name === name)
    if (event === undefined)
      throw new Error(`There is no event "${name}". Use one of: ${EVENTS.map((known) => known.name).join(', ')}.`)
    return event
  })
  if (!canCoincide(events)) throw new Error(`The events of ${names} cannot happen at once.`)
  return events
}

function canCoincide(events: readonly ShopEvent[]): boolean {
  const needs = events.flatMap(({ name, exclusive = [] }) => [name, ...exclusive])
  return new Set(needs).size === needs.length
}

/** Yields random pairs of events, determined by the seed. */
export function* randomPairs(seed: number, count: number): Generator<readonly ShopEvent[]> {
  const chance = seededRandom(seed)
  const pick = (): ShopEvent => EVENTS[Math.floor(chance() * EVENTS.length)] as ShopEvent
  for (let left = count; left > 0;) {
    const pair = [pick(), pick()]
    if (!canCoincide(pair)) continue
    left--
    yield pair
  }
}
