import { HEALTH } from '@millrace/base'
import { expect, it } from 'vitest'
import { neighborsOf } from '../../src/health/health-monitor.ts'
import { VirtualCluster } from '../virtual-cluster.ts'

it('each broker of a large cluster pings a few others, and has as many witnesses even if some are fenced', () => {
  const all = Array.from({ length: 100 }, (_, id) => ({ id, rack: null, endpoints: [], fenced: id % 50 < 20 }))
  const brokers = new Map(all.map((broker) => [broker.id, broker]))
  const serving = all.filter(({ fenced }) => !fenced)
  const pinged = serving.map(({ id }) => neighborsOf(id, brokers))
  expect(Math.max(...pinged.map(({ size }) => size))).toBeLessThanOrEqual(2 * HEALTH.witnesses)
  for (const { id } of serving) expect(pinged.filter((ids) => ids.has(id))).toHaveLength(HEALTH.witnesses)
})

it('a follower leaves the ISR once its pauses add up to a session', async () => {
  const cluster = new VirtualCluster('pauses', 3, new Map(), {})
  await cluster.topic('t', [[1, 2, 3]])
  const sizes: number[] = []
  for (let pause = 0; pause < 3; pause++) {
    await cluster.produce(1, 't')
    cluster.hardware(3).stall(4_000_000)
    await cluster.produce(1, 't')
    sizes.push(cluster.controller.partition('t').isr.length)
    await cluster.pass(1_000)
  }
  expect(sizes).toEqual([3, 3, 2])
})
