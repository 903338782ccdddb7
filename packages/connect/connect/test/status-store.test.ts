import { createTestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import { type Status, StatusStore } from '../src/state/status-store.ts'
import { WorkerDenials } from '../src/denials.ts'
import { LOG } from './logs.ts'

it('keeps the status of a later generation, until the group counts from 1 again', async () => {
  await using cluster = await createTestCluster({ nodes: 1 })
  const { client } = cluster
  const settings = { topic: 'statuses', partitions: 1, isOrdered: false, replicationFactor: 1, configs: {} }
  const store = new StatusStore(settings, {
    client,
    producer: client.producer({ lingerMs: 0 }),
    log: LOG,
    denials: new WorkerDenials(LOG),
  })
  await store.topic.start()
  await store.load()
  const status = (worker: string, generation: number): Status => ({ state: 'RUNNING', worker_id: worker, generation })
  const owner = async (worker: string, generation: number): Promise<string | undefined> => {
    await store.putTask('any', 0, status(worker, generation))
    return store.task('any', 0)?.worker_id
  }
  store.setGeneration(50)
  expect(await owner('a', 49)).toBe('a')
  expect(await owner('b', 50)).toBe('b')
  expect(await owner('a', 49)).toBe('b')
  store.setGeneration(-1)
  expect(await owner('a', 49)).toBe('b')
  store.setGeneration(1)
  expect(await owner('a', 1)).toBe('a')
  await store.topic.close()
})
