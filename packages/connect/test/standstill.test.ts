// A worker that stood still, for example in a suspended machine, while the group has given its tasks to others.
import type { ChildProcess } from 'node:child_process'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { createTestCluster, type TestCluster, text as asText } from '@millrace/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import type { Worker } from '../src/worker/worker.ts'
import { counting } from './programs/counting.ts'
import { lastValues } from './programs/last-values.ts'
import { ask, startTestWorker, startWorkerProcess, statesOf, type WorkerProcess } from './workers.ts'

const fileOf = (name: string): string => fileURLToPath(new URL(`programs/${name}.ts`, import.meta.url))

let cluster: TestCluster
let server: Server
const children: ChildProcess[] = []
const stored = new Map<string, string>()
const seen: string[] = []
const tasks = { stopped: 0 }
beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 1, topics: { values: {} } })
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
afterAll(async () => {
  for (const child of children) child.kill('SIGKILL')
  server.closeAllConnections()
  server.close()
  await cluster.close()
})

function startProcess(properties: Readonly<Record<string, string>>): Promise<WorkerProcess> {
  return startWorkerProcess(cluster, properties, (child) => children.push(child))
}

async function metricsOf({ url }: Pick<Worker, 'url'>): Promise<string> {
  return (await fetch(`${url}/metrics`)).text()
}

it('does not replace the values that the next task has stored', async () => {
  const properties = { 'session.timeout.ms': '10000', 'plugin.path': fileOf('last-values') }
  const frozen = await startProcess(properties)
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
  await using second = await startTestWorker(cluster, { connectors: [lastValues], properties })
  await cluster.send('values', [{ key: 'a', value: '3' }])
  await expect.poll(() => seen, { interval: 500 }).toEqual(['1', '2', '3'])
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

it('writes no older records after those of the next task', async () => {
  const properties = { 'group.id': 'counting', 'session.timeout.ms': '10000', 'plugin.path': fileOf('counting') }
  const frozen = await startProcess(properties)
  expect((await ask(frozen, 'PUT', '/connectors/counting/config', { 'connector.class': 'counting' })).status).toBe(201)
  const writers = async (): Promise<readonly number[]> =>
    (await cluster.records('counted', { key: asText })).map(({ key }) => Number(key))
  await expect.poll(async () => (await writers()).length).toBeGreaterThan(100)
  // Records are always on their way.
  cluster.slow(1, { diskMs: 300 })
  await cluster.records('counted', { count: (await writers()).length + 400, timeoutMs: 200_000 })
  frozen.child.kill('SIGUSR2')
  cluster.slow(1, 0)
  await using second = await startTestWorker(cluster, { connectors: [counting], properties })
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
  // Only the next task began again, at the last offset.
  const returns = values.filter((value, at) => value <= (values[at - 1] ?? 0))
  expect(returns.length).toBeLessThanOrEqual(1)
})
