import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Client } from '@millrace/client'
import type { Finding } from '@millrace/diagnostics'
import { expect, it, onTestFinished } from 'vitest'
import { ConnectWatch } from '../../src/connect/connect-watch.ts'

/**
 * Returns a function that sets a fake worker's task states and reads the resulting findings. Passing null instead of
 * states makes the worker respond with an error.
 */
async function watching(): Promise<(states: readonly string[] | null) => Promise<readonly Finding[]>> {
  let tasks: readonly string[] | null = null
  const server = createServer((_, answer) => {
    if (tasks === null) return answer.writeHead(503).end()
    const status = { connector: { state: 'RUNNING' }, tasks: tasks.map((state, id) => ({ id, state })), type: 'sink' }
    return answer.end(JSON.stringify({ archive: { status, info: { config: { topics: 'orders' } } } }))
  })
  await new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => void server.close())
  let findings: readonly Finding[] = []
  const { port } = server.address() as AddressInfo
  const watch = new ConnectWatch({
    client: {} as Client,
    groups: () => [],
    urls: [`http://127.0.0.1:${port}`],
    report: (found) => (findings = found),
  })
  return async (states) => {
    tasks = states
    await watch.refresh()
    return findings
  }
}

it('reports when a task failed only if it saw the task running, even across worker errors', async () => {
  const poll = await watching()
  expect(await poll(null)).toEqual([])
  const [first] = await poll(['FAILED', 'RUNNING'])
  expect(first).toMatchObject({ brief: 'task 0 has failed', sinceMs: null })
  expect(await poll(null)).toEqual([])
  const later = await poll(['FAILED', 'FAILED'])
  expect(later).toMatchObject([{ sinceMs: null }, { sinceMs: expect.any(Number) as number }])
  await poll(null)
  expect(await poll(['FAILED', 'FAILED'])).toEqual(later)
  const again = await poll(['RUNNING', 'FAILED'])
  expect(again).toEqual([later[1]])
  expect(await poll(['FAILED', 'FAILED'])).toMatchObject([{ sinceMs: expect.any(Number) as number }, {}])
})

it('names a worker that has timed out, until it is back', async () => {
  const worker = createServer((_, answer) => answer.end('{}'))
  await new Promise<void>((resolve) => void worker.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => void worker.close())
  const url = `http://127.0.0.1:${(worker.address() as AddressInfo).port}`
  const metadata = Buffer.from([0, 0, 0, url.length, ...Buffer.from(url)])
  let ids: readonly string[] = []
  const groups = {
    describe: async () => [
      { coordinator: { host: '127.0.0.1' }, members: ids.map((memberId) => ({ memberId, host: '127.0.0.1' })) },
    ],
    memberMetadata: async () => new Map(ids.map((id) => [id, metadata])),
  }
  let findings: readonly Finding[] = []
  const watch = new ConnectWatch({
    client: { admin: { groups } } as unknown as Client,
    groups: () => ['workers'],
    lostMember: () => (ids.includes('first') ? undefined : { memberId: 'first', clientId: 'connect', atMs: 1 }),
    urls: [],
    report: (found) => (findings = found),
  })
  const poll = async (...members: readonly string[]): Promise<readonly string[]> => {
    ids = members
    await watch.refresh()
    return findings.map(({ message }) => message)
  }
  expect(await poll('first')).toEqual([])
  expect(await poll()).toEqual([
    `The Connect worker ${url} of group workers has died or hangs: it stopped sending heartbeats.`,
  ])
  expect(await poll('second')).toEqual([])
})

it('polls a limited number of worker groups, because users can create any number', async () => {
  const asked = new Set<string>()
  const groups = {
    describe: async ([name = '']: readonly string[]) => {
      asked.add(name)
      return []
    },
    memberMetadata: async () => new Map(),
  }
  const names = Array.from({ length: 5_000 }, (_, at) => `group-${at}`)
  const client = { admin: { groups } } as unknown as Client
  const watch = new ConnectWatch({ client, groups: () => names, urls: [], report: () => undefined })
  await watch.refresh()
  expect(asked.size).toBe(100)
  expect(watch.gaps).toMatchObject([{ what: 'Connectors of 4900 groups' }])
})
