import { streams } from '@millrace/streams'
import { expect, it } from 'vitest'
import { LOG } from './application.ts'
import { startCluster, startWorker, stateFolder } from './workers.ts'

it('a worker is live while it is idle or the brokers are down, but not while a call is stuck', async () => {
  await using cluster = await startCluster({ topics: { orders: {} }, timeoutMs: 60_000 })
  const answer = Promise.withResolvers<string>()
  const app = streams('shop')
  app
    .stream('orders')
    .mapAsync(() => answer.promise)
    .to('out')
  await using worker = await startWorker(cluster, app, { stateDir: await stateFolder(), stallTimeout: 500, log: LOG })
  const health = () => expect.poll(() => worker.health(), { timeout: 60_000 })
  await health().toEqual({ ready: true, live: true, reason: 'application shop: idle' })
  await cluster.send('orders', [{ value: 'tea' }])
  await health().toMatchObject({ live: false, reason: expect.stringContaining('no progress at task orders-0') })
  answer.resolve('done')
  await cluster.records('out', { count: 1 })
  await health().toMatchObject({ ready: true, live: true })
  cluster.kill(1)
  await health().toMatchObject({ ready: false, live: true })
  await cluster.start(1)
  await health().toMatchObject({ ready: true, live: true })
  await worker.close()
  expect(worker.health()).toMatchObject({ ready: false, live: true })
})
