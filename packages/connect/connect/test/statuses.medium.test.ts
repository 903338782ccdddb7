import { setTimeout as sleep } from 'node:timers/promises'
import { expect, it, vi } from 'vitest'
import type { SourceConnector } from '../src/connector.ts'
import { ask, configure, create, startCluster, startTestWorker, statesOf } from './workers.ts'

const measuring: SourceConnector = {
  kind: 'source',
  name: 'measuring',
  version: '1',
  config: {},
  createTask: () => ({
    start: ({ gauge }) => gauge('retained_wal_bytes', 56),
    poll: () => sleep(50, []),
  }),
}

it("shows a task's gauges only while it runs", async () => {
  await using cluster = await startCluster()
  await using worker = await startTestWorker(cluster, { connectors: [measuring] })
  await create(worker, 'own', { 'connector.class': 'measuring' })
  const metrics = async (): Promise<string> => (await fetch(`${worker.url}/metrics`)).text()
  expect(await metrics()).toContain('retained_wal_bytes')
  await ask(worker, 'PUT', '/connectors/own/pause')
  await expect.poll(() => statesOf(worker, 'own')).toEqual(['PAUSED', 'PAUSED'])
  expect(await metrics()).not.toContain('retained_wal_bytes')
  await ask(worker, 'PUT', '/connectors/own/resume')
  await expect.poll(metrics).toContain('retained_wal_bytes')
})

it('a worker that has failed logs why, and is not healthy', async () => {
  await using cluster = await startCluster({ nodes: 1 })
  await using worker = await startTestWorker(cluster, { connectors: [measuring] })
  expect(await ask(worker, 'GET', '/health')).toMatchObject({ status: 200 })
  using logError = vi.spyOn(worker.log, 'error')
  const error = new Error('the task cannot be created')
  vi.spyOn(worker.levels, 'logger').mockImplementation(() => {
    throw error
  })
  await configure(worker, 'own', { 'connector.class': 'measuring' })
  await expect.poll(() => ask(worker, 'GET', '/health')).toMatchObject({ status: 500, body: { status: 'unhealthy' } })
  expect(logError).toHaveBeenCalledWith({ error }, 'worker failed')
})
