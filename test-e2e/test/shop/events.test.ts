// Applies a few events to one shop deployment. `npm run e2e -- shop` runs all events.
import { afterAll, describe, expect, it } from 'vitest'
import { drawChanges } from '../../src/features/shop/changes.ts'
import { eventsNamed, randomPairs } from '../../src/features/shop/events.ts'
import { EventRunner } from '../../src/features/shop/runner.ts'
import { HAS_DATABASE } from './run.ts'

describe.skipIf(!HAS_DATABASE)('the shop on a secured cluster', () => {
  const runner = new EventRunner()
  afterAll(() => runner.close())

  it.for(['schema-evolved', 'acl-billing+kill-revenue', 'broker-killed', 'cluster-lost'])(
    'agrees with its ledger after %s',
    { timeout: 900_000 },
    async (names) => {
      const { orders, problems, logs } = await runner.run(eventsNamed(names))
      expect(problems, `the logs are in ${logs.join(' and ')}`).toEqual([])
      expect(orders).toBeGreaterThan(0)
    },
  )
})

describe('concurrent events', () => {
  it('never take two nodes down', () => {
    expect(() => eventsNamed('broker-killed+rolling-restart')).toThrow('cannot happen at once')
  })

  it('are determined by the seed', () => {
    const pairs = (seed: number): unknown[] => [...randomPairs(seed, 5)]
    expect(pairs(1)).toEqual(pairs(1))
    expect(pairs(1)).not.toEqual(pairs(2))
  })
})

describe('the ordinary changes', () => {
  const orderOf = (seed: number): string[] => drawChanges(seed).map(({ name, isStopped }) => `${name} ${isStopped}`)

  it('have an order that is determined by the seed', () => {
    expect(orderOf(1)).toEqual(orderOf(1))
    expect(orderOf(1)).not.toEqual(orderOf(2))
  })

  it('each happen to a running and to a stopped service', () => {
    const drawn = Array.from({ length: 20 }, (_, seed) => orderOf(seed)).flat()
    const kinds = ['schema', 'partitions', 'rollback', 'migrate', 'reset', 'move', 'password']
    expect(new Set(drawn.map((change) => change.replace(/-\S+/, '')))).toEqual(
      new Set(kinds.flatMap((kind) => [`${kind} true`, `${kind} false`])),
    )
  })
})
