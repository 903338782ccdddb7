import { mkdir } from 'node:fs/promises'
import { Markup } from '@millrace/base'
import { createClient } from '@millrace/client'
import { ClusterWatch } from '@millrace/diagnostics'
import { MemoryLogger } from '@millrace/runtime'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { type Console, startConsole } from '../../src/index.ts'
import { type LivePipeline, startPipeline } from '../live-pipeline.ts'
import { textOf } from '../pages.ts'

let cluster: TestCluster
let pipeline: LivePipeline
let console: Console

beforeAll(async () => {
  cluster = await createTestCluster({ topics: { shipments: {}, 'late-shipments': {} } })
  pipeline = await startPipeline(cluster)
  const { user, connection } = await cluster.addApplication({ kind: 'console' })
  // With login disabled, the console reads topologies as its own user, so that user needs access to the topology topic.
  await cluster.addApplication({ user, kind: 'consumer', topics: ['delays-topology'] })
  const client = createClient(connection)
  console = await startConsole({
    cluster: { client, nodes: null, authenticator: { kind: 'open', mayChange: true } },
    watch: new ClusterWatch({ client, nodes: null, everyMs: 200 }),
    log: new MemoryLogger(),
    host: '127.0.0.1',
    port: 0,
  })
})

afterAll(async () => {
  await console.close()
  await pipeline[Symbol.asyncDispose]()
  await cluster.close()
})

const wordsIn = (page: string): string => textOf({ main: new Markup(page) })

async function read(address: string): Promise<string> {
  const text = await (await fetch(`${console.url}${address}`, { headers: { accept: 'text/html' } })).text()
  return wordsIn(text.slice(text.indexOf('<main')))
}

/** The tests must poll, because the console discovers workers only once their group is in a snapshot. */
const POLL_OPTIONS = { interval: 200 }

it('discovers connectors and applications, with their topics and errors', async () => {
  await expect
    .poll(() => read('/pipeline'), POLL_OPTIONS)
    .toMatch(/reports.*: 1 of 1 task failed\. Nothing else has failed\./)
  const page = await read('/pipeline')
  expect(page).toMatch(/reports late-shipments file, .*out\.txt 1 of 1 failed/)
  expect(page).toMatch(/shop-file file, .*shipments\.txt shipments 1 task/)
  expect(page).toMatch(/delays shipments late-shipments 1 worker/)
  const task = await read('/pipeline/reports/0')
  expect(task).toMatch(/reports, task 0 .*Error ENOENT: no such file or directory, open .*out\.txt/)
})

it('reports on the overview page that a task has failed', () =>
  expect.poll(() => read('/'), POLL_OPTIONS).toContain('Task 0 of connector reports has failed: ENOENT'))

it('starts a failed task again when its cause is gone', async () => {
  await mkdir(pipeline.missing)
  const body = new URLSearchParams({ change: 'try', task: '0', workers: 'connect-workers', seen: 'RUNNING' })
  const answer = await fetch(`${console.url}/pipeline/reports/change`, { method: 'POST', body })
  expect(wordsIn(await answer.text())).toContain('Task 0 of reports is restarting.')
  await expect.poll(() => read('/pipeline/reports/0'), POLL_OPTIONS).toContain('It is running.')
})

it('pauses a connector once, and lets it go on', async () => {
  const change = (name: string, seen: string): Promise<Response> => {
    const body = new URLSearchParams({ change: name, workers: 'connect-workers', seen })
    return fetch(`${console.url}/pipeline/shop-file/change`, { method: 'POST', body })
  }
  expect(await read('/pipeline/shop-file?change=pause')).toContain('1 task pauses and keeps its offsets.')
  expect((await change('pause', 'RUNNING')).status).toBe(200)
  await expect.poll(() => read('/pipeline/shop-file'), POLL_OPTIONS).toContain('Resume…')
  const again = await change('pause', 'RUNNING')
  expect([again.status, wordsIn(await again.text())]).toEqual([
    409,
    expect.stringContaining('Connector shop-file is paused now.'),
  ])
  expect((await change('resume', 'PAUSED')).status).toBe(200)
  await expect.poll(() => read('/pipeline/shop-file'), POLL_OPTIONS).toContain('Pause…')
})

it('says that a connector does not exist', async () =>
  expect(await read('/pipeline/nothing')).toContain('There is no connector nothing.'))
