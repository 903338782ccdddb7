import { ErrorCode } from '@millrace/base'
import { expect, it } from 'vitest'
import { VirtualCluster } from '../virtual-cluster.ts'

it('a follower behind a cut link leaves the ISR long before it lags too far, and returns', async () => {
  const cluster = new VirtualCluster('cut link', 3, new Map(), { replicaLagTimeMaxMs: 600_000 })
  await cluster.topic('t', [[1, 2, 3]])
  const isr = (): readonly number[] => cluster.controller.partition('t').isr.toSorted((a, b) => a - b)
  cluster.links('cut', 'b1', ['b2'])
  // The follower stays in the ISR as long as no write is waiting for it.
  await cluster.pass(12_000)
  expect(isr()).toEqual([1, 2, 3])
  expect(await cluster.produce(1, 't')).toBe(ErrorCode.NONE)
  expect(isr()).toEqual([1, 3])
  cluster.links('heal', 'b1', ['b2'])
  expect(await cluster.until(() => isr().length === 3)).toBe(true)
})
