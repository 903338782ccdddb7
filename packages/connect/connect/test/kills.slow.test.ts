// Kills workers at arbitrary moments. No record may be lost, and with transactions none may be duplicated.
import type { ChildProcess } from 'node:child_process'
import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, it } from 'vitest'
import { quickenHeartbeats } from './heartbeats.ts'
import { ask, startCluster, startTestWorker, startWorkerProcess, type WorkerProcess } from './workers.ts'

const KILLS = 4

let cluster: TestCluster
const directory = mkdtempSync(join(tmpdir(), 'connect-kills-'))
const children = new Set<ChildProcess>()
beforeAll(async () => {
  cluster = await startCluster({ nodes: 1 })
})
afterAll(async () => {
  for (const child of children) child.kill('SIGKILL')
  await cluster.close()
  rmSync(directory, { recursive: true })
})

function startProcess(properties: Readonly<Record<string, string>>): Promise<WorkerProcess> {
  return startWorkerProcess(cluster, properties, (child) => children.add(child))
}

async function valuesIn(topic: string): Promise<readonly string[]> {
  const values: string[] = []
  for await (const { value } of cluster.client.consumer({ assign: [{ topic }], until: 'end' }))
    values.push(Buffer.from(value ?? []).toString())
  return values
}

it.concurrent('writes each line once and in order while workers are killed', async ({ expect }) => {
  const from = join(directory, 'exact.in')
  const properties = { 'group.id': 'exact', 'exactly.once.source.support': 'enabled', 'session.timeout.ms': '10000' }
  await cluster.client.admin.createTopic({ name: 'exact', partitions: 1 })
  writeFileSync(from, '')
  const written: string[] = []
  const write = (): void => {
    const lines = Array.from({ length: 20 }, (_, at) => `line ${written.length + at}`)
    written.push(...lines)
    appendFileSync(from, `${lines.join('\n')}\n`)
  }
  let worker = await startProcess(properties)
  const config = {
    'connector.class': 'file-source',
    file: from,
    topic: 'exact',
    'exactly.once.support': 'required',
  }
  expect((await ask(worker, 'PUT', '/connectors/exact/config', config)).status).toBe(201)
  for (let kill = 0; kill < KILLS; kill++) {
    for (let part = 0; part < 5; part++) {
      write()
      await sleep(40 * kill)
    }
    await worker.kill()
    // Remove the dead member instead of waiting for its session timeout. This fails harmlessly if the session has just
    // expired.
    await cluster.client.admin.groups.removeMembers('exact').catch(() => undefined)
    worker = await startProcess(properties)
  }
  write()
  await expect
    .poll(async () => (await valuesIn('exact')).length, { timeout: 200_000, interval: 200 })
    .toBeGreaterThanOrEqual(written.length)
  expect(await valuesIn('exact')).toEqual(written)
  await worker.kill()
})

it.concurrent('stores every record although a worker with half of the tasks is killed, and another one takes over', async ({
  expect,
}) => {
  const to = join(directory, 'shared.out')
  const properties = { 'group.id': 'shared' }
  await cluster.client.admin.createTopic({ name: 'shared', partitions: 4 })
  const first = await startProcess({ ...properties, 'session.timeout.ms': '10000' })
  await using second = quickenHeartbeats(await startTestWorker(cluster, { properties }))
  const config = { 'connector.class': 'file-sink', file: to, topics: 'shared', 'tasks.max': '4' }
  expect((await ask(second, 'PUT', '/connectors/shared/config', config)).status).toBe(201)
  const workersOfTasks = async (): Promise<readonly string[]> => {
    const { body } = await ask(second, 'GET', '/connectors/shared/status')
    const { tasks = [] } = body as {
      readonly tasks?: readonly { readonly state: string; readonly worker_id: string }[]
    }
    return tasks.flatMap(({ state, worker_id }) => (state === 'RUNNING' ? [worker_id] : [])).toSorted()
  }
  const hosts = [first, second].map(({ url }) => new URL(url).host)
  await expect.poll(workersOfTasks).toEqual(hosts.flatMap((host) => [host, host]).toSorted())
  const values = Array.from({ length: 2_000 }, (_, at) => `record ${at}`)
  const sending = cluster.client
    .producer()
    .sendAll(values.map((value, at) => ({ topic: 'shared', partition: at % 4, value })))
  await sending
  await first.kill()
  const missing = (): readonly string[] => {
    const stored = new Set(readFileSync(to, 'utf8').split('\n'))
    return values.filter((value) => !stored.has(value))
  }
  await expect.poll(missing, { timeout: 200_000, interval: 200 }).toEqual([])
  await expect.poll(workersOfTasks).toEqual(Array.from({ length: 4 }, () => hosts[1]))
})
