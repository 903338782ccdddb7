import { syncBuiltinESMExports } from 'node:module'
import timers from 'node:timers/promises'
import { expect, it, onTestFinished, vi } from 'vitest'
import type { SinkConnector } from '../src/connector.ts'
import { VISIT_INTERVAL_MS } from '../src/worker/paused-sink.ts'
import { ask, create, startCluster, startTestWorker } from './workers.ts'

/**
 * Intercepts the sleeps of a paused sink, which wakes up periodically to join its group. Each sleep adds a function to
 * the returned list. Call that function to wake the sink early.
 */
function interceptWaits(intervalMs: number): (() => void)[] {
  const waits: (() => void)[] = []
  const { setTimeout: sleep } = timers
  const spy = vi.spyOn(timers, 'setTimeout').mockImplementation((ms, value, options) => {
    const sleeping = sleep(ms, value, options)
    if (ms !== intervalMs) return sleeping
    const { promise, resolve } = Promise.withResolvers<void>()
    waits.push(resolve)
    return Promise.race([sleeping, promise]).finally(
      () => waits.includes(resolve) && waits.splice(waits.indexOf(resolve), 1),
    )
  })
  syncBuiltinESMExports()
  onTestFinished(() => {
    spy.mockRestore()
    syncBuiltinESMExports()
  })
  return waits
}

const STOPPED_GROUP = { groupId: 'connect-list', state: 'Empty' }

it.each([
  ['pause', 10_080, VISIT_INTERVAL_MS],
  ['pause', 33, 660_000],
  ['stop', 10_080, VISIT_INTERVAL_MS],
  ['restart?includeTasks=true', 10_080, VISIT_INTERVAL_MS],
])(
  'after a %s for longer than offsets.retention.minutes=%i, a sink resumes where it was',
  async (order, minutes, intervalMs) => {
    const waits = interceptWaits(intervalMs)
    const offsets: number[] = []
    let isBroken = false
    const sink: SinkConnector = {
      kind: 'sink',
      name: 'list',
      version: '1',
      config: {},
      createTask: () => ({
        start() {
          if (isBroken) throw new Error('The target is gone.')
        },
        put: async (records) => void offsets.push(...records.map(({ offset }) => offset)),
      }),
    }
    await using cluster = await startCluster({
      nodes: 1,
      properties: { 'offsets.retention.minutes': String(minutes) },
      topics: { orders: { configs: { 'retention.ms': '-1' } } },
    })
    await using producer = cluster.client.producer()
    await using worker = await startTestWorker(cluster, { connectors: [sink] })
    await create(worker, 'list', { 'connector.class': 'list', topics: 'orders' })
    await producer.send({ topic: 'orders', value: null })
    await expect.poll(() => offsets).toEqual([0])
    isBroken = order.startsWith('restart')
    await ask(worker, isBroken ? 'POST' : 'PUT', `/connectors/list/${order}`)
    await expect.poll(() => cluster.client.admin.groups.list()).toContainEqual(expect.objectContaining(STOPPED_GROUP))
    await expect.poll(() => waits).toHaveLength(1)
    await producer.send({ topic: 'orders', value: null })
    for (let visits = 0; visits < 2; visits++) {
      await cluster.advance(minutes * 45_000)
      for (const end of waits.splice(0)) end()
      await expect.poll(() => waits.length).toBeGreaterThan(0)
    }
    const [method, path] = isBroken ? (['POST', order] as const) : (['PUT', 'resume'] as const)
    isBroken = false
    await ask(worker, method, `/connectors/list/${path}`)
    await expect.poll(() => offsets).toEqual([0, 1])
  },
)
