import { expect, it } from 'vitest'
import type { SinkConnector } from '../src/connector.ts'
import type { SinkRecord } from '../src/record.ts'
import { ask, create, startCluster, startTestWorker, statesOf } from './workers.ts'

const POLL = { timeout: 60_000 }

it('a sink that starts after an unclean election gets the new records, and one after a reset knows of it', async () => {
  await using cluster = await startCluster({ nodes: 5, properties: { 'offsets.topic.replication.factor': '5' } })
  const { admin } = cluster.client
  const configs = { 'min.insync.replicas': '1', 'unclean.leader.election.enable': 'true' }
  await admin.createTopic({ name: 'orders', assignments: [[4, 5]], configs })
  await cluster.inSync('orders')
  for (const name of ['connect-configs', 'connect-offsets', 'connect-status'])
    await admin.createTopic({ name, assignments: [[1, 2, 3]], configs: { 'cleanup.policy': 'compact' } })
  const send = (...values: string[]): Promise<unknown> =>
    cluster.send(
      'orders',
      values.map((value) => ({ value })),
    )
  const seen: SinkRecord[] = []
  let lastReset: string | undefined
  const sink: SinkConnector = {
    kind: 'sink',
    name: 'list',
    version: '1',
    config: {},
    createTask: () => ({
      start: (context) => void (lastReset = context.lastReset),
      put: async (records) => void seen.push(...records),
    }),
  }
  await send('kept')
  await cluster.stop(5)
  await send('lost 1', 'lost 2')
  await using worker = await startTestWorker(cluster, { connectors: [sink] })
  const stop = async (): Promise<void> => {
    await ask(worker, 'PUT', '/connectors/copy/stop')
    await expect.poll(() => statesOf(worker, 'copy'), POLL).toEqual(['STOPPED'])
  }
  await create(worker, 'copy', { 'connector.class': 'list', topics: 'orders' })
  await expect.poll(() => admin.groups.offsets('connect-copy'), POLL).toMatchObject([{ offset: 3 }])
  await stop()
  cluster.kill(4)
  await cluster.start(5)
  await send('new 1', 'new 2', 'new 3')
  expect(await ask(worker, 'PUT', '/connectors/copy/resume')).toMatchObject({ status: 202 })
  await expect.poll(() => seen.at(-1)?.value.value, POLL).toBe('new 3')
  expect(seen.slice(3)).toMatchObject([
    { offset: 1, reusesOffset: true },
    { offset: 2, reusesOffset: true },
    { offset: 3, reusesOffset: false },
  ])
  expect(seen[3]?.leaderEpoch).toBeGreaterThan(seen[2]?.leaderEpoch ?? Infinity)

  expect(lastReset).toBeUndefined()
  await stop()
  expect(await ask(worker, 'DELETE', '/connectors/copy/offsets')).toMatchObject({ status: 200 })
  await ask(worker, 'PUT', '/connectors/copy/resume')
  await expect.poll(() => lastReset, POLL).toBeTypeOf('string')
})
