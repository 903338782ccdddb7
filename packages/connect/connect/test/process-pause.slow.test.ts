// Tests a worker process that is paused, as on a suspended machine, while the group reassigns its tasks.
import type { ChildProcess } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { type TestCluster, text as asText } from '@millrace/testing'
import { afterAll, beforeAll, it } from 'vitest'
import type { Worker } from '../src/worker/worker.ts'
import { quickenHeartbeats } from './heartbeats.ts'
import { counting } from './programs/counting.ts'
import { lastValues } from './programs/last-values.ts'
import { ask, startCluster, startTestWorker, startWorkerProcess, statesOf, type WorkerProcess } from './workers.ts'

const fileOf = (name: string): string => fileURLToPath(new URL(`programs/${name}.ts`, import.meta.url))

const directory = mkdtempSync(join(tmpdir(), 'connect-pause-'))
let server: Server
const children: ChildProcess[] = []
const stored = new Map<string, string>()
const seen: string[] = []
const tasks = { stopped: 0 }
beforeAll(async () => {
  server = createServer((request, response) => {
    void text(request).then((value) => {
      if (request.url === '/stopped') tasks.stopped++
      else {
        stored.set(request.url ?? '', value)
        seen.push(value)
      }
      response.end()
    })
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
})
afterAll(() => {
  for (const child of children) child.kill('SIGKILL')
  server.closeAllConnections()
  server.close()
  rmSync(directory, { recursive: true })
})

/**
 * Starts the worker process that the test will pause. The tests run concurrently, because each has to wait for a
 * session timeout.
 */
function startProcess(cluster: TestCluster, properties: Readonly<Record<string, string>> = {}): Promise<WorkerProcess> {
  return startWorkerProcess(cluster, { ...properties, 'session.timeout.ms': '10000' }, (child) => children.push(child))
}

async function metricsOf({ url }: Pick<Worker, 'url'>): Promise<string> {
  return (await fetch(`${url}/metrics`)).text()
}

it.concurrent('does not replace the values that the next task has stored', async ({ expect }) => {
  await using cluster = await startCluster({ topics: { values: {} } })
  const frozen = await startProcess(cluster, { 'plugin.path': fileOf('last-values') })
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const config = { 'connector.class': 'last-values', topics: 'values', url }
  expect((await ask(frozen, 'PUT', '/connectors/last/config', config)).status).toBe(201)
  await expect.poll(() => statesOf(frozen, 'last')).toEqual(['RUNNING', 'RUNNING'])

  await cluster.send('values', [
    { key: 'a', value: '1' },
    { key: 'a', value: '2' },
  ])
  await expect.poll(() => metricsOf(frozen)).toContain('records_total{connector="last",task="0"} 2')
  frozen.child.kill('SIGSTOP')
  await using second = quickenHeartbeats(await startTestWorker(cluster, { connectors: [lastValues] }))
  await cluster.send('values', [{ key: 'a', value: '3' }])
  await expect.poll(() => seen).toEqual(['1', '2', '3'])
  frozen.child.kill('SIGCONT')
  await expect.poll(() => metricsOf(frozen)).toContain('millrace_connect_tasks 0')
  await expect.poll(() => tasks.stopped).toBeGreaterThan(0)
  await expect
    .poll(() => second.assignments.generation)
    .toBeGreaterThan(second.statuses.task('last', 0)?.generation ?? 0)
  expect(seen).toEqual(['1', '2', '3'])
  expect([...stored.values()]).toEqual(['3'])
  expect(second.assignments.tasks).toHaveLength(1)
})

it.concurrent('writes no older records after those of the next task', async ({ expect }) => {
  await using cluster = await startCluster({ topics: { values: {} } })
  const frozen = await startProcess(cluster, { 'plugin.path': fileOf('counting') })
  expect((await ask(frozen, 'PUT', '/connectors/counting/config', { 'connector.class': 'counting' })).status).toBe(201)
  const writers = async (): Promise<readonly number[]> =>
    (await cluster.records('counted', { key: asText })).map(({ key }) => Number(key))
  await expect.poll(async () => (await writers()).length).toBeGreaterThan(100)
  // Slow down the broker, so that records are always in flight.
  cluster.slow(1, { diskMs: 300 })
  await cluster.records('counted', { count: (await writers()).length + 400, timeoutMs: 200_000 })
  frozen.child.kill('SIGUSR2')
  cluster.slow(1, 0)
  await using second = quickenHeartbeats(await startTestWorker(cluster, { connectors: [counting] }))
  await expect.poll(() => second.assignments.tasks.length).toBe(1)
  const before = (await writers()).length
  await expect.poll(async () => (await writers()).length, { interval: 500 }).toBeGreaterThan(before + 1_000)
  const { generation } = second.assignments
  frozen.child.kill('SIGCONT')
  await expect.poll(() => metricsOf(frozen)).toContain('millrace_connect_tasks 0')
  await expect.poll(() => second.assignments.generation).toBeGreaterThan(generation)
  const all = await writers()
  expect(new Set(all)).toEqual(new Set([frozen.child.pid, process.pid]))
  expect(all.lastIndexOf(frozen.child.pid ?? 0)).toBeLessThan(all.indexOf(process.pid))
  const values = (await cluster.records('counted', { value: asText })).map(({ value }) => Number(value))
  // The sequence may go backwards only once, when the new task resumes from the last committed offset.
  const returns = values.filter((value, at) => value <= (values[at - 1] ?? 0))
  expect(returns.length).toBeLessThanOrEqual(1)
})

it.concurrent('shows who runs a task after its former worker was paused for a while', async ({ expect }) => {
  await using cluster = await startCluster({ topics: { values: {} } })
  const frozen = await startProcess(cluster)
  const config = { 'connector.class': 'file-sink', topics: 'values', file: join(directory, 'out') }
  expect((await ask(frozen, 'PUT', '/connectors/write/config', config)).status).toBe(201)
  await expect.poll(() => statesOf(frozen, 'write')).toEqual(['RUNNING', 'RUNNING'])

  await using second = quickenHeartbeats(await startTestWorker(cluster))
  const workers = (): readonly (string | undefined)[] => [
    second.statuses.connector('write')?.worker_id,
    second.statuses.task('write', 0)?.worker_id,
  ]
  const { host } = new URL(second.url)
  frozen.child.kill('SIGSTOP')
  await expect.poll(workers).toEqual([host, host])
  frozen.child.kill('SIGCONT')
  // The resumed worker notices that its tasks were reassigned, stops them, and rejoins the group.
  await expect
    .poll(() => second.assignments.generation)
    .toBeGreaterThan(second.statuses.task('write', 0)?.generation ?? 0)
  await expect.poll(async () => (await fetch(`${frozen.url}/metrics`)).text()).toContain('millrace_connect_tasks 0')
  await second.statuses.topic.readToEnd()
  expect(workers()).toEqual([host, host])
  // The status topic shows that the old worker never overwrote the status, not even briefly.
  const records = await cluster.records('connect-status', { key: asText, value: asText })
  const own = records
    .filter(({ key }) => key === 'status-task-write-0')
    .map(({ value }) => (JSON.parse(value ?? '') as { readonly worker_id: string }).worker_id)
  expect(own.slice(own.indexOf(host))).toEqual(own.slice(own.indexOf(host)).fill(host))
})
