import { setTimeout as sleep } from 'node:timers/promises'
import type { TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import type { SinkConnector } from '../src/connector.ts'
import type { Worker } from '../src/worker/worker.ts'
import { quickenHeartbeats } from './heartbeats.ts'
import { ask, startCluster, startTestWorker, statesOf } from './workers.ts'

let cluster: TestCluster
let leader: Worker
let other: Worker
/** How many times each task was started. */
const starts = new Map<number, number>()

const counting: SinkConnector = {
  kind: 'sink',
  name: 'counting',
  version: '1',
  config: {},
  createTask: () => ({
    start: ({ task }) => void starts.set(task, (starts.get(task) ?? 0) + 1),
    put: async () => undefined,
  }),
}

beforeAll(async () => {
  cluster = await startCluster({ nodes: 1, topics: { any: { partitions: 2 } } })
  const workers = [
    quickenHeartbeats(await startTestWorker(cluster, { connectors: [counting] })),
    quickenHeartbeats(await startTestWorker(cluster, { connectors: [counting] })),
  ]
  while (!workers.some(({ assignments }) => assignments.isLeader)) await sleep(50)
  leader = workers.find(({ assignments }) => assignments.isLeader) as Worker
  other = workers.find((worker) => worker !== leader) as Worker
})
afterAll(async () => {
  await Promise.all([leader, other].map((worker) => worker?.stop()))
  await cluster.close()
})

const CONFIG = { 'connector.class': 'counting', topics: 'any', 'tasks.max': '2' }

it('a worker that is not the leader shows a change as soon as it has forwarded it', async () => {
  for (let time = 0; time < 5; time++) {
    const config = { ...CONFIG, time: String(time) }
    expect((await ask(other, 'PUT', '/connectors/shown/config', config)).status).toBe(time === 0 ? 201 : 200)
    expect((await ask(other, 'GET', '/connectors/shown/config')).body).toMatchObject(config)
  }
  expect((await ask(other, 'DELETE', '/connectors/shown')).status).toBe(204)
  expect((await ask(other, 'GET', '/connectors/shown')).status).toBe(404)
})

it('changes states, tasks and offsets through any worker', async () => {
  expect((await ask(other, 'POST', '/connectors', { name: 'any', config: CONFIG })).status).toBe(201)
  for (const worker of [leader, other])
    await expect.poll(() => statesOf(worker, 'any')).toEqual(['RUNNING', 'RUNNING', 'RUNNING'])
  const owners = [0, 1].map((task) => leader.assignments.ownerOf('any', task))
  expect(new Set(owners)).toEqual(new Set([leader.url, other.url]))
  const before = new Map(starts)
  for (const task of [0, 1]) {
    expect((await ask(other, 'POST', `/connectors/any/tasks/${task}/restart`)).status).toBe(204)
    await expect.poll(() => starts.get(task)).toBe((before.get(task) ?? 0) + 1)
  }
  expect((await ask(other, 'PUT', '/connectors/any/stop')).status).toBe(204)
  await expect.poll(() => statesOf(other, 'any')).toEqual(['STOPPED'])
  const offsets = [{ partition: { kafka_topic: 'any', kafka_partition: 1 }, offset: { kafka_offset: 0 } }]
  await expect.poll(async () => (await ask(other, 'PATCH', '/connectors/any/offsets', { offsets })).status).toBe(200)
  expect((await ask(leader, 'GET', '/connectors/any/offsets')).body).toEqual({ offsets })
})
