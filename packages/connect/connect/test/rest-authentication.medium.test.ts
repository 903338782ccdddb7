import { setTimeout as sleep } from 'node:timers/promises'
import type { TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import type { SourceConnector } from '../src/connector.ts'
import { RestServer } from '../src/rest/rest-server.ts'
import type { RestWorker } from '../src/rest/rest-worker.ts'
import { readWorkerConfig } from '../src/settings/worker-config.ts'
import type { Worker } from '../src/worker/worker.ts'
import { quickenHeartbeats } from './heartbeats.ts'
import { startCluster, startTestWorker, workerProperties } from './workers.ts'

const USERS = { worker: 'its-own', ada: 'pass:word', eve: 'other' }

let cluster: TestCluster
let workers: readonly Worker[] = []
let divisions = 0
const wishes = new Map<string, () => void>()

/** A source that requests a task reconfiguration when the test tells it to. */
const dividing: SourceConnector = {
  kind: 'source',
  name: 'dividing',
  version: '1',
  config: {},
  taskConfigs: () => [{ division: String(++divisions) }],
  createTask: () => ({
    start: ({ connector, requestTaskConfigs }) => void wishes.set(connector, () => requestTaskConfigs()),
    poll: () => sleep(20, []),
  }),
}

beforeAll(async () => {
  cluster = await startCluster({ nodes: 1, topics: { any: {} }, users: USERS })
  const properties = {
    'rest.users': 'ada',
    'security.protocol': 'SASL_SSL',
    'ssl.truststore.type': 'PEM',
    'ssl.truststore.certificates': cluster.ca ?? '',
    'sasl.mechanism': 'PLAIN',
    'sasl.jaas.config': `org.apache.kafka.common.security.plain.PlainLoginModule required username="worker" password="${USERS.worker}";`,
  }
  workers = [
    quickenHeartbeats(await startTestWorker(cluster, { connectors: [dividing], properties })),
    quickenHeartbeats(await startTestWorker(cluster, { connectors: [dividing], properties })),
  ]
  while (!workers.some(({ assignments }) => assignments.isLeader)) await sleep(50)
})
afterAll(async () => {
  await Promise.all(workers.map((worker) => worker.stop()))
  await cluster.close()
})

const basic = (login: string): string => `Basic ${Buffer.from(login).toString('base64')}`

function callRest(
  worker: Worker | undefined,
  path: string,
  authorization?: string,
  init: RequestInit = {},
): Promise<Response> {
  const headers = { 'content-type': 'application/json', ...(authorization !== undefined && { authorization }) }
  return fetch(`${worker?.url}${path}`, { ...init, headers })
}

it.each([
  ['without credentials', 401, undefined],
  ['with a wrong password', 401, basic('ada:wrong')],
  ['of somebody unknown', 401, basic('bob:word')],
  ['with a token, which this cluster does not take', 401, 'Bearer a.b.c'],
  ['of a user who is not in rest.users', 403, basic('eve:other')],
  ['of a user who is', 200, basic('ada:pass:word')],
])('answers a request %s with %s', async (_what, status, authorization) => {
  for (const worker of workers) {
    const answer = await callRest(worker, '/connectors', authorization)
    expect(answer.status).toBe(status)
    expect(answer.headers.has('www-authenticate')).toBe(status === 401)
  }
})

it('answers probes without credentials, and gives metrics only with them', async () => {
  expect((await callRest(workers[0], '/health')).status).toBe(200)
  expect((await callRest(workers[0], '/metrics')).status).toBe(401)
  expect((await callRest(workers[0], '/connectors?/health')).status).toBe(401)
})

it("forwards REST requests and tasks' reconfiguration requests to the leader", async () => {
  const config = JSON.stringify({ 'connector.class': 'dividing' })
  const created = await Promise.all(
    workers.map((worker, at) =>
      callRest(worker, `/connectors/of-${at}/config`, basic('ada:pass:word'), { method: 'PUT', body: config }),
    ),
  )
  expect(created.map(({ status }) => status)).toEqual([201, 201])
  // Wait until each worker runs one of the two tasks.
  const owners = () => workers.map(({ assignments }) => assignments.tasks.length)
  await expect.poll(owners).toEqual([1, 1])
  const other = workers.find(({ assignments }) => !assignments.isLeader)
  const [task] = other?.assignments.tasks ?? []
  await expect.poll(() => task?.runner.state).toBe('RUNNING')
  const before = divisions
  wishes.get(task?.connector ?? '')?.()
  await expect.poll(() => divisions).toBeGreaterThan(before)
})

it('does not start a worker with rest.users that does not authenticate itself', () => {
  const properties = workerProperties(['127.0.0.1:9092'], { 'rest.users': 'ada' })
  expect(() => readWorkerConfig(properties)).toThrow(/rest.users needs a cluster with SASL authentication/)
})

it.each([
  [{}, /Anyone who reaches the REST API on http:\/\/:0/],
  [{ 'rest.allow.http': 'true' }, /Anyone who reaches/],
  [{ 'rest.users': 'ada' }, /Passwords would reach the REST API on http:\/\/:0 without TLS/],
  [{ 'rest.users': 'ada', 'rest.anonymous': 'true' }, /Passwords would reach/],
  [{ 'rest.anonymous': 'true' }, /^accepted$/],
  [{ 'rest.users': 'ada', 'rest.allow.http': 'true' }, /^accepted$/],
])('a listener on a network address with %j: %s', async (settings, outcome) => {
  for (const key of ['listeners', 'admin.listeners']) {
    const given = { ...settings, [key]: 'http://:0', 'security.protocol': 'SASL_PLAINTEXT' }
    const { config } = readWorkerConfig(workerProperties(['127.0.0.1:9092'], given))
    const creating = Promise.try(() => new RestServer({ config } as RestWorker, null))
    expect(await creating.then(() => 'accepted', String)).toMatch(outcome)
  }
})
