import { type ClientClock, PROCESS_CLOCK } from '@millrace/client/internal'
import { createTestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import { ClusterWatch } from '../../src/index.ts'

it('a watch knows the rates of brokers within ten seconds, also if its first reading is slow and the second fails', async () => {
  await using cluster = await createTestCluster({ nodes: 1 })
  let nowMs = 0
  const ready = Promise.withResolvers<number>()
  // A virtual clock that advances only during pauses and readings.
  const world: ClientClock = {
    ...PROCESS_CLOCK,
    now: () => nowMs,
    wallMs: () => nowMs,
    after: (ms, run) => {
      const hasRates = typeof watch.snapshot?.brokers[0]?.writtenPerSecond === 'number'
      if (hasRates) ready.resolve(nowMs)
      nowMs += ms
      return PROCESS_CLOCK.after(0, hasRates ? () => undefined : run)
    },
  }
  let readings = 0
  const get = async (): Promise<string> => {
    if (++readings === 1) nowMs += 1_500
    if (readings === 2) throw new Error('not ready')
    return ''
  }
  const watch = new ClusterWatch({ client: cluster.client, nodes: { get }, world })
  watch.start()
  expect(await ready.promise).toBeLessThan(10_000)
  watch.stop()
})
