// Tests the image with the limits of a small pod: 512 MiB of memory, and disks that become full.
import { spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { type Client, createClient } from '@millrace/client'
import {
  type LimitedContainers,
  type LimitedNode,
  MEMORY_BYTES,
  startLimitedContainers,
} from '../../src/harness/cluster/limited-containers.ts'
import { PageClient } from '../../src/features/console/page-client.ts'

/** A timeout that only detects hangs. Three nodes can take minutes to start on a busy machine. */
const WAIT = { timeout: 240_000, interval: 250 }
const BUILD_TIMEOUT_MS = 1_200_000

/**
 * Queries that each push one kind of memory use to its limit: input records, the result, sorting, and a single value.
 */
const LARGEST_QUERIES = [
  'select max(value) from scans',
  'select group_concat(value) from scans where offset < 120',
  'with recursive n(i) as (select 1 union all select i + 1 from n) select zeroblob(100000) || i from n order by -i',
  'select length(randomblob(900000000))',
]

interface QueryState {
  readonly isRunning: boolean
  readonly problem: { readonly message: string } | null
}

/** Submits a query to the console as a browser would. Returns the error message, or null if the query succeeded. */
async function problemOf({ consoleUrl }: LimitedNode, sql: string): Promise<string | null> {
  const body = new URLSearchParams({ sql, max: '100GB' })
  const started = await fetch(`${consoleUrl}/query`, { method: 'POST', body, redirect: 'manual' })
  expect(started.status).toBe(303)
  const { problem } = await vi.waitUntil(async () => {
    const state = await new PageClient(consoleUrl).data<QueryState>(started.headers.get('location') ?? '')
    return !state.isRunning && state
  }, WAIT)
  return problem?.message ?? null
}

describe.skipIf(spawnSync('docker', ['info'], { stdio: 'ignore' }).status !== 0)('three nodes with 512 MiB', () => {
  let containers: LimitedContainers | undefined
  let nodes: readonly LimitedNode[]

  const ofAll = <T>(ask: (node: LimitedNode) => Promise<T>): Promise<T[]> => Promise.all(nodes.map(ask))
  const connect = (): Client => createClient({ bootstrap: nodes.map(({ bootstrap }) => bootstrap) })
  const allSay = (says: readonly string[]): Promise<void> =>
    expect.poll(() => ofAll((node) => node.readiness()), WAIT).toEqual(nodes.map(() => ({ status: 200, says })))

  beforeAll(async () => {
    containers = await startLimitedContainers()
    nodes = containers.nodes
  }, BUILD_TIMEOUT_MS)

  afterAll(() => containers?.[Symbol.asyncDispose]())

  it('have that memory limit and detect it', async () => {
    await allSay([])
    expect(await ofAll((node) => node.memoryLimit())).toEqual(nodes.map(() => MEMORY_BYTES))
    for (const log of await ofAll((node) => node.log())) expect(log).toContain(`"limitBytes":${MEMORY_BYTES}`)
  })

  it('survive four of the largest queries at once', async () => {
    await using client = connect()
    await client.admin.createTopic({ name: 'scans', partitions: 1 })
    await using producer = client.producer({ compression: 'zstd' })
    const value = JSON.stringify({ page: 'x'.repeat(900_000) })
    await producer.sendAll(Array.from({ length: 300 }, () => ({ topic: 'scans', value })))
    const [asked] = nodes as [LimitedNode]
    await new PageClient(asked.consoleUrl).untilRead(WAIT.timeout)

    const problems = await Promise.all(LARGEST_QUERIES.map((sql) => problemOf(asked, sql)))
    expect(problems).toContainEqual(expect.stringMatching(/needs more than \d+ MB of memory/))
    expect(await ofAll((node) => node.isRunning())).toEqual([true, true, true])
    expect(await problemOf(asked, 'select max(value) from scans where offset < 10')).toBeNull()
  })

  it('stay ready with full disks, and take records again when a client has lowered retention', async () => {
    await using writer = connect()
    await writer.admin.createTopic({ name: 'logs', partitions: 1, configs: { 'segment.bytes': '1048576' } })
    await using producer = writer.producer({ deliveryTimeoutMs: WAIT.timeout })
    for (let at = 0; at < 40; at++) await producer.send({ topic: 'logs', value: randomBytes(400_000) })
    await ofAll((node) => node.fillDisk())
    await allSay(['disk-full'])

    await using operator = connect()
    await operator.admin.alterTopicConfigs('logs', { 'retention.bytes': '1048576' })
    await allSay([])
    expect(await producer.send({ topic: 'logs', value: 'there is room again' })).toMatchObject({ offset: 40 })
  })
})
