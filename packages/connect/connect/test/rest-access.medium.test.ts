import { request } from 'node:http'
import type { TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import type { SinkConnector } from '../src/connector.ts'
import type { Worker } from '../src/worker/worker.ts'
import { quickenHeartbeats } from './heartbeats.ts'
import { ask, create, startCluster, startTestWorker } from './workers.ts'

const PASSWORD = 'swordfish'
const FILLED = 'perch-in-a-variable'
const URL = `jdbc:postgresql://ada:${PASSWORD}@db/shop`

let cluster: TestCluster
let worker: Worker
/** The settings that the tasks have received. */
const seen: object[] = []

const login: SinkConnector = {
  kind: 'sink',
  name: 'login',
  version: '1',
  config: {
    'sea.name': { type: 'PASSWORD', doc: 'A secret.' },
    url: { type: 'STRING', default: '', doc: 'An address.' },
    count: { type: 'INT', default: 1, doc: 'A number.' },
    fails: { type: 'BOOLEAN', default: false, doc: 'Whether the task fails.' },
  },
  createTask: () => ({
    start({ config, properties }) {
      seen.push(config)
      if ((config as { readonly fails: boolean }).fails) throw new Error(`no ${properties['note']}`)
    },
    put: async () => undefined,
  }),
}

beforeAll(async () => {
  process.env['MILLRACE_TEST_FILLED'] = FILLED
  cluster = await startCluster({ nodes: 1, topics: { any: {} } })
  const properties = {
    'rest.allowed.hosts': 'connect.example.com',
    'config.providers': 'env',
    'config.providers.env.class': 'org.apache.kafka.common.config.provider.EnvVarConfigProvider',
  }
  worker = quickenHeartbeats(await startTestWorker(cluster, { connectors: [login], properties }))
})
afterAll(async () => {
  await worker.stop()
  await cluster.close()
})

/** Sends a request with these headers, and returns the response status. */
function statusWith(headers: Readonly<Record<string, string>>, path = '/connectors'): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    request(worker.url + path, { headers }, (answer) => {
      answer.resume()
      resolve(answer.statusCode)
    })
      .on('error', reject)
      .end()
  })
}

it('serves legitimate clients, but not foreign web pages', async () => {
  expect(await statusWith({})).toBe(200)
  expect(await statusWith({ host: 'connect.example.com' })).toBe(200)
  expect(await statusWith({ host: 'evil.example.com' })).toBe(403)
  expect(await statusWith({ origin: 'http://evil.example.com' })).toBe(403)
  // Health checks accept any host, because load balancers send their own public hostname.
  expect(await statusWith({ host: 'lb.example.com' }, '/health')).toBe(200)
})

const CONFIG = { 'connector.class': 'login', topics: 'any', 'sea.name': PASSWORD, url: URL }

it('shows no password, and keeps it when a changed configuration is sent back', async () => {
  await create(worker, 'kept', CONFIG)
  const paths = ['', '/config', '/tasks', '/tasks-config', '/status'].map((path) => `/connectors/kept${path}`)
  for (const path of [...paths, '/connectors?expand=info&expand=status'])
    expect(JSON.stringify(await ask(worker, 'GET', path))).not.toContain(PASSWORD)
  const { body } = await ask(worker, 'GET', '/connectors/kept/config')
  expect(body).toMatchObject({ 'sea.name': '[hidden]', url: 'jdbc:postgresql://ada:[hidden]@db/shop' })
  const changed = { ...(body as object), url: 'jdbc:postgresql://ada:[hidden]@other/shop', count: '2' }
  const validated = await ask(worker, 'PUT', '/connector-plugins/login/config/validate', changed)
  expect(validated).toMatchObject({ status: 200, body: { error_count: 0 } })
  expect(JSON.stringify(validated)).not.toContain(PASSWORD)
  const answer = await ask(worker, 'PUT', '/connectors/kept/config', changed)
  expect(answer).toMatchObject({ status: 200, body: { config: { 'sea.name': '[hidden]', count: '2' } } })
  const url = `jdbc:postgresql://ada:${PASSWORD}@other/shop`
  await expect.poll(() => seen.at(-1)).toMatchObject({ 'sea.name': PASSWORD, url, count: 2 })
  await ask(worker, 'PATCH', '/connectors/kept/config', { 'sea.name': '[hidden]', count: 3 })
  await expect.poll(() => seen.at(-1)).toMatchObject({ 'sea.name': PASSWORD, url, count: 3 })
  const other = await ask(worker, 'POST', '/connectors', { name: 'other', config: { ...changed, name: 'other' } })
  const message = expect.stringMatching(/sea.name contains \[hidden\].*Provide the secret itself/) as string
  expect(other).toMatchObject({ status: 400, body: { message } })
  const classless = await ask(worker, 'PUT', '/connectors/kept/config', { 'db.password': '[hidden]', 'sea.name': '1' })
  expect(JSON.stringify(classless)).not.toContain(PASSWORD)
})

it('never includes a value from an environment variable in an error', async () => {
  const filled = '${env:MILLRACE_TEST_FILLED}'
  const wrong = await ask(worker, 'PUT', '/connectors/wrong/config', { ...CONFIG, count: `x${filled}` })
  expect(wrong).toMatchObject({ status: 400 })
  expect((wrong.body as { readonly message: string }).message).toContain(
    'Invalid value x[hidden] for configuration count',
  )
  const config = { ...CONFIG, fails: 'true', note: filled }
  expect(await ask(worker, 'PUT', '/connectors/failing/config', config)).toMatchObject({ status: 201 })
  const statusText = async () => JSON.stringify((await ask(worker, 'GET', '/connectors/failing/status')).body)
  await expect.poll(statusText).toContain('no [hidden]')
  expect(await statusText()).not.toContain(FILLED)
})

it('shows and changes log levels only where the settings say', async () => {
  const statuses = async (properties: Readonly<Record<string, string>>): Promise<readonly number[]> => {
    const own = await startTestWorker(cluster, { connectors: [login], properties })
    try {
      const { status } = await fetch(`${own.url}/admin/loggers`)
      const { status: ofOthers } = await fetch(`${own.url}/connectors`)
      return [status, ofOthers]
    } finally {
      await own.stop()
    }
  }
  expect(await statuses({})).toEqual([200, 200])
  expect(await statuses({ 'admin.listeners': '' })).toEqual([404, 200])
  expect(await statuses({ 'admin.listeners': 'http://localhost:0' })).toEqual([404, 200])
})
