import { count, type Stream, streams } from '@millrace/streams'
import { expect, it } from 'vitest'
import { LOG } from './application.ts'
import { startCluster, startWorker, stateFolder } from './workers.ts'

it('with the clock of a test cluster, cluster.advance fires wall-clock timers and closes windows', async () => {
  await using cluster = await startCluster({ topics: { orders: {} }, timeoutMs: 60_000 })
  const app = streams('shop', { idle: '200ms' })
  const orders = app.stream('orders') as Stream<string, Uint8Array>
  orders.window({ tumbling: '1d' }).aggregate('daily', { n: count() }, { emit: 'onClose' }).to('days')
  orders
    .process('reminder', {
      state: {},
      onRecord(_, { timers, timestamp }) {
        timers.set('remind', timestamp + 86_400_000, { clock: 'wall' })
        return ['set']
      },
      onTimer: () => ['due'],
    })
    .to('reminders')
  await using _ = await startWorker(cluster, app, { stateDir: await stateFolder(), clock: cluster, log: LOG })
  for (const round of [1, 2]) {
    await cluster.send('orders', [{ key: 'ada', value: 'tea' }])
    expect((await cluster.records('reminders', { count: 2 * round - 1 })).at(-1)?.value).toBe('"set"')
    await cluster.advance('2d')
    expect((await cluster.records('reminders', { count: 2 * round })).at(-1)?.value).toBe('"due"')
    expect(await cluster.records('days', { count: round })).toHaveLength(round)
  }
})
