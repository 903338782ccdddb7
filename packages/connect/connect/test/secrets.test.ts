import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import type { SinkConnector } from '../src/connector.ts'
import { resolveReferences } from '../src/settings/config-providers.ts'
import { readWorkerConfig } from '../src/settings/worker-config.ts'
import type { Worker } from '../src/worker/worker.ts'
import { ask, create, startCluster, startTestWorker, workerProperties } from './workers.ts'

const PROVIDERS = 'org.apache.kafka.common.config.provider'
const SETTINGS = {
  'config.providers': 'file,env',
  'config.providers.file.class': `${PROVIDERS}.FileConfigProvider`,
  'config.providers.env.class': `${PROVIDERS}.EnvVarConfigProvider`,
}
const SECRET = 'swordfish'

let cluster: TestCluster
let worker: Worker
const directory = mkdtempSync(join(tmpdir(), 'connect-secrets-'))
const file = join(directory, 'secrets.properties')
const seen: string[] = []

/** A sink that records the password that it receives. */
const login: SinkConnector<{ readonly password: { readonly type: 'PASSWORD'; readonly doc: string } }> = {
  kind: 'sink',
  name: 'login',
  version: '1',
  config: { password: { type: 'PASSWORD', doc: 'A secret.' } },
  createTask: () => ({
    start: ({ config }) => void seen.push(config.password),
    put: async () => undefined,
  }),
}

beforeAll(async () => {
  writeFileSync(file, `password=${SECRET}\n`)
  cluster = await startCluster({ nodes: 1, topics: { any: {} } })
  worker = await startTestWorker(cluster, { connectors: [login], properties: SETTINGS })
})
afterAll(async () => {
  await worker.stop()
  await cluster.close()
  rmSync(directory, { recursive: true })
})

it('gives a task its secret, and shows only the reference', async () => {
  const password = `\${file:${file}:password}`
  await create(worker, 'login', { 'connector.class': 'login', topics: 'any', password })
  expect(seen).toEqual([SECRET])
  expect((await ask(worker, 'GET', '/connectors/login/config')).body).toMatchObject({ password })
  const paths = ['', '/status', '/tasks', '/tasks-config'].map((path) => `/connectors/login${path}`)
  for (const path of [...paths, '/connectors?expand=info&expand=status'])
    expect(JSON.stringify(await ask(worker, 'GET', path))).not.toContain(SECRET)
  for await (const { value } of cluster.client.consumer({ assign: [{ topic: 'connect-configs' }], until: 'end' }))
    expect(Buffer.from(value ?? []).toString()).not.toContain(SECRET)
})

it.each([
  ['a key that the file does not have', () => `\${file:${file}:missing}`, /has the key "missing"|was not found/],
  ['a file that does not exist', () => `\${file:${directory}/none:password}`, /none cannot be read/],
  ['a variable that is not set', () => '${env:MILLRACE_NOT_SET}', /MILLRACE_NOT_SET} was not found/],
])('refuses a reference to %s', async (_what, password, message) => {
  const config = { 'connector.class': 'login', topics: 'any', password: password() }
  const { status, body } = await ask(worker, 'PUT', '/connectors/wrong/config', config)
  expect([status, (body as { readonly message: string }).message]).toEqual([
    400,
    expect.stringMatching(message) as string,
  ])
})

it('uses the last value of a duplicate key, and reads files as Latin-1, as Java does', async () => {
  const path = join(directory, 'changed.properties')
  writeFileSync(path, 'password=old\n# since May\npassword=Grün\n', 'latin1')
  expect(await resolveReferences({ ...SETTINGS, login: `\${file:${path}:password}` })).toMatchObject({ login: 'Grün' })
})

it('resolves references in the settings of a worker', async () => {
  process.env['MILLRACE_TEST_LOGIN'] = 'user:herring'
  const login = { 'value.converter.basic.auth.user.info': '${env:MILLRACE_TEST_LOGIN}' }
  expect(await resolveReferences({ ...SETTINGS, ...login })).toEqual({
    ...SETTINGS,
    'value.converter.basic.auth.user.info': 'user:herring',
  })
})

it('repeats no secret in the error of an invalid setting of a worker', async () => {
  process.env['MILLRACE_TEST_LOGIN'] = 'halibut'
  const properties = workerProperties(['127.0.0.1:9092'], { ...SETTINGS, 'memory.bytes': '${env:MILLRACE_TEST_LOGIN}' })
  const resolved = await resolveReferences(properties)
  expect(() => readWorkerConfig(resolved)).toThrow('Invalid value [hidden] for configuration memory.bytes')
})
