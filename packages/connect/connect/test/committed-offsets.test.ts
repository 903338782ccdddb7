import { expect, it } from 'vitest'
import type { SourceConnector, SourceContext } from '../src/connector.ts'
import { pause } from '../src/pause.ts'
import type { SourcePosition, SourceRemoval } from '../src/record.ts'
import { create, startCluster, startTestWorker } from './workers.ts'

const sourcePartition = { name: 'counter' }

it('shows a task its committed offsets at once, also while another transaction keeps them from being read', async () => {
  await using cluster = await startCluster({ nodes: 1, topics: { counted: {} } })
  const blocked = Promise.withResolvers<void>()
  const steps = [{ count: 1 }, { count: 2 }, null, { count: 3 }]
  const seen: unknown[] = []
  let context!: SourceContext<object>
  const counter: SourceConnector = {
    kind: 'source',
    name: 'counter',
    version: '1',
    config: {},
    exactlyOnce: () => true,
    createTask: () => ({
      start: (given) => void (context = given),
      async poll() {
        await blocked.promise
        const sourceOffset = steps[seen.length]
        if (sourceOffset === undefined) return pause(60_000, { signal: context.signal }).then(() => [])
        return [{ sourcePartition, sourceOffset } as SourcePosition | SourceRemoval]
      },
      committed: async () => void seen.push([await context.offset(sourcePartition), (await context.offsets()).length]),
    }),
  }
  const properties = { 'exactly.once.source.support': 'enabled', 'offset.storage.partitions': '1' }
  await using worker = await startTestWorker(cluster, { connectors: [counter], properties })
  await create(worker, 'counter', { 'connector.class': 'counter' })
  await using other = cluster.client.producer({ transactionalId: 'other' })
  await other.transaction(async (transaction) => {
    await transaction.sendAll([{ topic: 'connect-offsets', key: 'other', value: '' }])
    blocked.resolve()
    await expect.poll(() => seen.length).toBe(steps.length)
  })
  expect(seen).toEqual(steps.map((offset) => [offset, offset === null ? 0 : 1]))
})
