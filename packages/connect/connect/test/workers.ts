import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { createTestCluster, type TestCluster, type TestClusterOptions } from '@millrace/testing'
import { expect } from 'vitest'
import type { Connector } from '../src/connector.ts'
import { readWorkerConfig } from '../src/settings/worker-config.ts'
import { startWorker, type Worker } from '../src/worker/worker.ts'
import { LOG } from './logs.ts'

export interface TestWorkerOptions {
  readonly connectors?: readonly Connector[]
  readonly properties?: Readonly<Record<string, string>>
}

/**
 * Starts a test cluster whose internal topics have few partitions. The default of 50 each would take half of a test's
 * CPU time.
 */
export function startCluster(options: TestClusterOptions = {}): Promise<TestCluster> {
  const few = { 'offsets.topic.num.partitions': '3', 'transaction.state.log.num.partitions': '3' }
  return createTestCluster({ ...options, properties: { ...few, ...options.properties } })
}

/** The settings of a worker for tests, on a free port. Each group has topics of its own. */
export function workerProperties(
  bootstrap: readonly string[],
  more: Readonly<Record<string, string>> = {},
): Readonly<Record<string, string>> {
  const group = more['group.id'] ?? 'connect'
  const storage = [
    ['config', 'configs'],
    ['offset', 'offsets'],
    ['status', 'status'],
  ].flatMap(([kind, name]) => [
    [`${kind}.storage.topic`, `${group}-${name}`],
    [`${kind}.storage.replication.factor`, '1'],
  ])
  return {
    'bootstrap.servers': bootstrap.join(),
    'group.id': group,
    listeners: 'http://127.0.0.1:0',
    ...(Object.fromEntries(storage) as object),
    'offset.storage.partitions': '3',
    'status.storage.partitions': '2',
    // Use a long session timeout, because other tests may starve the worker of CPU.
    'session.timeout.ms': '60000',
    'offset.flush.interval.ms': '100',
    'key.converter': 'org.apache.kafka.connect.storage.StringConverter',
    'value.converter': 'org.apache.kafka.connect.storage.StringConverter',
    ...more,
  }
}

/** What a test worker connects to: a test cluster, or just bootstrap addresses, such as those of a proxy. */
type Target = Pick<TestCluster, 'bootstrap'> & Partial<Pick<TestCluster, 'addApplication'>>

/**
 * Returns a worker's settings. On a secured cluster, the worker gets its standard ACLs, unless the test specifies a
 * user.
 */
export async function propertiesFor(
  cluster: Target,
  more: Readonly<Record<string, string>> = {},
): Promise<Readonly<Record<string, string>>> {
  const group = more['group.id'] ?? 'connect'
  const application = {
    kind: 'connector',
    user: `worker-of-${group}`,
    group,
    name: '*',
    topics: ['*'],
    outputs: ['*'],
  } as const
  const login = 'security.protocol' in more ? undefined : await cluster.addApplication?.(application)
  return { ...login?.clientProperties, ...workerProperties(cluster.bootstrap, more) }
}

export async function startTestWorker(
  cluster: Target,
  { connectors = [], properties = {} }: TestWorkerOptions = {},
): Promise<Worker> {
  return startWorker({
    config: readWorkerConfig(await propertiesFor(cluster, properties)).config,
    log: LOG,
    connectors,
  })
}

/** A worker in a separate process, which the test can pause, resume and kill. */
export interface WorkerProcess {
  readonly url: string
  readonly child: ChildProcess
  /** Kills the process, and waits for it to exit. */
  kill(): Promise<void>
}

const PROGRAM = fileURLToPath(new URL('programs/worker.ts', import.meta.url))

/**
 * Starts a worker process, and resolves when it is ready. `started` receives the process right away, so that the test
 * can always clean it up.
 */
export async function startWorkerProcess(
  cluster: Target,
  properties: Readonly<Record<string, string>>,
  started: (child: ChildProcess) => void,
): Promise<WorkerProcess> {
  const child = spawn(process.execPath, [PROGRAM, JSON.stringify(await propertiesFor(cluster, properties))], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  started(child)
  const [url] = (await once(child.stdout, 'data')) as [Buffer]
  const kill = async (): Promise<void> => {
    child.kill('SIGKILL')
    await once(child, 'exit')
  }
  return { url: url.toString().trim(), child, kill }
}

export interface Answer {
  readonly status: number
  readonly body: unknown
}

/** Sends a request to a worker's REST API. */
export async function ask({ url }: Pick<Worker, 'url'>, method: string, path: string, body?: unknown): Promise<Answer> {
  const init = body === undefined ? {} : { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } }
  const answer = await fetch(url + path, { method, ...init })
  const given = await answer.text()
  return { status: answer.status, body: given === '' ? null : (JSON.parse(given) as unknown) }
}

export async function configure(worker: Pick<Worker, 'url'>, name: string, config: object): Promise<void> {
  expect(await ask(worker, 'PUT', `/connectors/${name}/config`, config)).toMatchObject({ status: 201 })
}

/** Creates a connector and waits until its tasks run. */
export async function create(worker: Worker, name: string, config: Readonly<Record<string, string>>): Promise<void> {
  const answer = await ask(worker, 'POST', '/connectors', { name, config })
  expect(answer).toMatchObject({ status: 201 })
  await expect.poll(() => statesOf(worker, name)).toMatchObject(['RUNNING', 'RUNNING'])
}

/** The states of a connector and its tasks. */
export async function statesOf(worker: Pick<Worker, 'url'>, name: string): Promise<readonly string[]> {
  const { body } = await ask(worker, 'GET', `/connectors/${name}/status`)
  const { connector, tasks } = body as { connector?: { state: string }; tasks?: readonly { state: string }[] }
  return [connector?.state ?? 'none', ...(tasks ?? []).map(({ state }) => state)]
}
