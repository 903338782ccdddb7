import { createTestCluster, freePorts, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { runProcess } from '../cli-process.ts'
import { connectTo } from '../command.ts'
import { Running } from '../running-server.ts'

let cluster: TestCluster
let at: readonly string[]

beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 1, topics: { parts: { partitions: 2 } } })
  const { user, ...login } = await cluster.addApplication({ kind: 'registry' })
  await cluster.addApplication({ user, kind: 'consumer', topics: ['parts'] })
  at = connectTo(login)
})
afterAll(() => cluster.close())

async function register(url: string, subject: string, schema: string): Promise<unknown> {
  const headers = { 'content-type': 'application/json' }
  const answer = await fetch(`${url}/subjects/${subject}/versions`, { method: 'POST', headers, body: schema })
  return ((await answer.json()) as { readonly id: unknown }).id
}

const subjects = async (url: string): Promise<unknown> => (await fetch(`${url}/subjects`)).json()

it('serves the schemas of a cluster in several instances, also after a restart', async () => {
  {
    await using one = new Running('registry', ...at, '--listener', '127.0.0.1:0')
    await using other = new Running('registry', ...at, '--listener', '127.0.0.1:0')
    const [first, second] = [await one.url(), await other.url()]
    expect(await register(first, 'a', '{"schema":"\\"int\\""}')).toBe(1)
    expect(await register(second, 'b', '{"schema":"\\"long\\""}')).toBe(2)
    expect([await subjects(first), await subjects(second)]).toEqual([
      ['a', 'b'],
      ['a', 'b'],
    ])
    expect(await one.end()).toBe(0)
  }
  await using again = new Running('registry', ...at, '--listener', '127.0.0.1:0')
  expect(await subjects(await again.url())).toEqual(['a', 'b'])
  const { port } = new URL(await again.url())
  const taken = await runProcess(['registry', ...at, '--listener', `127.0.0.1:${port}`])
  expect(taken).toMatchObject({ code: 1, stderr: expect.stringMatching(/port is in use[^]*--listener HOST:PORT/) })
})

it('exits when its topic cannot be used', async () => {
  const { code, stdout, stderr } = await runProcess([
    'registry',
    ...at,
    '--topic',
    'parts',
    '--listener',
    '127.0.0.1:0',
  ])
  expect(stdout + stderr).not.toContain('retrying')
  expect(stderr).toMatch(/^The topic parts of the schema registry has 2 partitions instead of one/)
  expect(code).toBe(1)
})

it('waits for a cluster that does not run yet', async () => {
  const [port = 0] = await freePorts(1)
  {
    await using nowhere = new Running('registry', '-b', `127.0.0.1:${port}`, '--listener', '127.0.0.1:0')
    await nowhere.line('the cluster cannot be reached yet, retrying')
  }
  await cluster.stop(1)
  await using early = new Running('registry', ...connectTo(cluster), '--topic', 'early', '--listener', '127.0.0.1:0')
  await early.line('the cluster cannot be reached yet, retrying')
  await cluster.start(1)
  expect(await subjects(await early.url())).toEqual([])
})
