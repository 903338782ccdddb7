import { randomBytes } from 'node:crypto'
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest'
import { MemoryLogger } from '@millrace/runtime'
import { type Client, createClient } from '@millrace/client'
import { ClusterWatch } from '@millrace/diagnostics'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { type Console, startConsole } from '../../src/index.ts'
import { MoveJob } from '../../src/pages/brokers/moves/move-job.ts'
import { type ProposedPlan, planFor } from '../../src/pages/brokers/moves/plans.ts'
import { progressPart, runningNote } from '../../src/pages/brokers/moves/progress.ts'
import { Visitor } from '../../src/visitors/visitor.ts'
import { requestFor } from '../pages.ts'
import { broker, snapshot, topic, view } from '../snapshot.ts'

let cluster: TestCluster
let console: Console

beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 3 })
  // Put all replicas on brokers 1 and 2, so that there is something to balance.
  await cluster.client.admin.createTopic({
    name: 'orders',
    assignments: Array.from({ length: 6 }, () => [1, 2]),
  })
  console = await startConsole({
    cluster: {
      client: createClient(cluster.connection),
      nodes: null,
      authenticator: { kind: 'open', mayChange: true },
    },
    watch: {
      ...view(snapshot({ brokers: [broker(1), broker(2), broker(3)], topics: [topic('orders')] })),
      start: () => undefined,
      stop: () => undefined,
    },
    log: new MemoryLogger(),
    host: '127.0.0.1',
    port: 0,
  })
})

afterAll(async () => {
  await console.close()
  await cluster.close()
})

async function read(address: string, { url } = console): Promise<string> {
  const text = await (await fetch(`${url}${address}`, { headers: { accept: 'text/html' } })).text()
  return text.slice(text.indexOf('<main'))
}

const wordsIn = (page: string): string => page.replaceAll(/<[^>]*>/g, ' ').replaceAll(/\s+/g, ' ')

/** Reads a page, and polls until its plan is ready, which can take a while on a busy machine. */
async function readPlan(address: string): Promise<string> {
  let page = await read(address)
  while (page.includes('Computing the plan.')) page = await read(address)
  return page
}

/** Submits a page's form with its prefilled values. */
async function submit(
  page: string,
  action: string,
  { url } = console,
): Promise<{ readonly status: number; readonly words: string }> {
  expect(page).toContain(`action="${action}"`)
  const form = page.slice(page.indexOf(`action="${action}"`))
  const fields = Array.from(form.slice(0, form.indexOf('</form>')).matchAll(/name="(\w+)" value="([^"]*)"/g))
  const body = new URLSearchParams(Object.fromEntries(fields.map(([, name = '', value = '']) => [name, value])))
  const answer = await fetch(`${url}${action}`, { method: 'POST', body, headers: { accept: 'text/html' } })
  return { status: answer.status, words: wordsIn(await answer.text()) }
}

async function replicasOn(id: number): Promise<number> {
  const { partitions } = await cluster.client.admin.describeTopic('orders')
  return partitions.filter(({ replicas }) => replicas.includes(id)).length
}

it('shows what balancing would move, moves it, and then has nothing to do', async () => {
  await expect.poll(async () => wordsIn(await read('/brokers'))).toMatch(/Balance… [4-6] partitions move/)
  const page = await readPlan('/brokers?change=balance')
  expect(page).toContain('millrace cluster balance --throttle 50MB')
  expect(wordsIn(page)).toMatch(/1 6 → 4 .*2 6 → 4 .*3 0 → 4/)
  const { status, words } = await submit(page, '/brokers/balance')
  expect(status).toBe(200)
  expect(words).toContain('Started to balance the cluster.')
  await expect.poll(async () => wordsIn(await read('/brokers'))).toContain('Finished balancing:')
  expect(await replicasOn(3)).toBe(4)
  await expect.poll(async () => wordsIn(await read('/brokers'))).toContain('Replicas, leaders and data are balanced.')
})

it('does not carry out a plan that the person has not seen', async () => {
  const body = new URLSearchParams({ plan: 'another', limit: '50' })
  const answer = await fetch(`${console.url}/brokers/balance`, {
    method: 'POST',
    body,
    headers: { accept: 'text/html' },
  })
  expect(answer.status).toBe(409)
  expect(await answer.text()).toContain('This plan has expired')
})

it('drains a broker, and then uncordons it', async () => {
  const page = await readPlan('/brokers/3?change=drain')
  expect(wordsIn(page)).toContain(
    'Broker 3 will be cordoned. Then broker 3 can be stopped. Node 3 is also a controller',
  )
  expect((await submit(page, '/brokers/3/drain')).status).toBe(200)
  await expect.poll(() => replicasOn(3)).toBe(0)
  await expect.poll(async () => wordsIn(await read('/brokers'))).toContain('Finished draining broker 3:')
  const drained = await read('/brokers/3')
  expect(wordsIn(drained)).toContain('It is cordoned after a drain, and receives no new partitions.')
  expect((await submit(drained, '/brokers/3/open')).words).toContain('Broker 3 is uncordoned.')
  expect(wordsIn(await read('/brokers/3'))).not.toContain('It is cordoned')
})

it('drains a broker that received its first partition after the plan was made', async () => {
  const { admin } = cluster.client
  const page = await readPlan('/brokers/3?change=drain')
  await admin.createTopic({ name: 'late', assignments: [[3], [1], [2]] })
  // Wait until every broker that the console might query knows the topic.
  const stored = async () => (await admin.logDirs.describe([1, 2, 3])).flatMap(({ replicas }) => replicas)
  await expect.poll(async () => (await stored()).filter((replica) => replica.topic === 'late')).toHaveLength(3)
  expect((await submit(page, '/brokers/3/drain')).status).toBe(200)
  await expect.poll(async () => wordsIn(await read('/brokers'))).toContain('Finished draining broker 3:')
  await expect.poll(async () => (await admin.describeTopic('late')).partitions[0]?.replicas).not.toContain(3)
  expect((await submit(await read('/brokers/3'), '/brokers/3/open')).status).toBe(200)
})

it('does not report a broker as uncordoned if its configuration file cordons it', async () => {
  await using closed = await createTestCluster({ nodes: 1, properties: { 'cordoned.log.dirs': '*' } })
  const other = await startConsole({
    cluster: { client: createClient(closed.connection), nodes: null, authenticator: { kind: 'open', mayChange: true } },
    watch: { ...view(snapshot({ brokers: [broker(1)] })), start: () => undefined, stop: () => undefined },
    log: new MemoryLogger(),
    host: '127.0.0.1',
    port: 0,
  })
  onTestFinished(() => other.close())
  const { words } = await submit(await read('/brokers/1', other), '/brokers/1/open', other)
  expect(words).toContain('millrace disk uncordon 1')
})

it('starts only one of two plans that are submitted at the same time', async () => {
  const [balance, drain] = [await readPlan('/brokers?change=balance'), await readPlan('/brokers/2?change=drain')]
  const answers = await Promise.all([submit(balance, '/brokers/balance'), submit(drain, '/brokers/2/drain')])
  expect(answers.map(({ status }) => status).toSorted((a, b) => a - b)).toEqual([200, 409])
  expect(answers.find(({ status }) => status === 409)?.words).toMatch(
    /A reassignment is already in progress\.|This plan has expired/,
  )
  await expect
    .poll(async () => wordsIn(await read('/brokers')))
    .toMatch(/Finished balancing:|Finished draining broker 2:/)
  await cluster.client.admin.configs.alter([{ type: 'broker', name: '2', changes: { 'cordoned.log.dirs': null } }])
})

it('does not carry out a plan that was made before a broker was cordoned', async () => {
  const cordon = (value: string | null) =>
    cluster.client.admin.configs.alter([{ type: 'broker', name: '1', changes: { 'cordoned.log.dirs': value } }])
  const page = await readPlan('/brokers/2?change=drain')
  await cordon('*')
  onTestFinished(() => cordon(null))
  await expect.poll(async () => wordsIn(await read('/brokers/1'))).toContain('It is cordoned')
  expect(await submit(page, '/brokers/2/drain')).toMatchObject({
    status: 409,
    words: expect.stringContaining('the cluster has changed since') as string,
  })
})

it('does not call a cluster balanced while a broker is down, and plans again when it is back', async () => {
  await using own = await createTestCluster({ nodes: 3 })
  const { admin } = own.client
  const assignments = [[1], [1], [1], [2], [2], [2]]
  await admin.createTopic({ name: 'orders', assignments })
  await own.stop(3)
  const watch = new ClusterWatch({ client: own.client, nodes: null, everyMs: 200 })
  const authenticator = { kind: 'open', mayChange: true } as const
  const site = await startConsole({
    cluster: { client: createClient(own.connection), nodes: null, authenticator },
    watch,
    log: new MemoryLogger(),
    host: '127.0.0.1',
    port: 0,
  })
  try {
    const words = async (): Promise<string> => wordsIn(await read('/brokers', site))
    await expect.poll(words, { timeout: 30_000 }).toContain('There is nothing to reassign now, but broker 3 is down')
    await own.start(3)
    await expect.poll(words, { timeout: 30_000 }).toMatch(/All 3 brokers are running.*Balance… \d+ partitions move/)
  } finally {
    await site.close()
  }
})

it('cancels the moves of its own job, which the overview shows meanwhile', async () => {
  await using own = await createTestCluster({ nodes: 3 })
  const { admin } = own.client
  await admin.createTopic({ name: 'orders', assignments: [[1], [1]] })
  await own.send(
    'orders',
    Array.from({ length: 40 }, (_, at) => ({ partition: at % 2, value: randomBytes(500_000) })),
  )
  const visitor = new Visitor({ name: null, client: own.client, mayChange: true })
  const request = requestFor(snapshot(), { visitor })
  let planning = await planFor(request, { kind: 'balance' })
  while (planning.state !== 'made') planning = await planFor(request, { kind: 'balance' })
  const job = new MoveJob(own.client, { made: planning.made, bytesPerSecond: 1_000, by: null })
  await expect.poll(() => admin.reassignments()).toHaveLength(1)
  expect(wordsIn(runningNote(job)?.text ?? '')).toContain('The cluster is being balanced : 0 of 1 partition')
  job.stop()
  expect(await job.cancelMoves()).toBe(1)
  await job.ended
  expect((await admin.describeTopic('orders')).partitions.map(({ replicas }) => replicas)).toEqual([[1], [1]])
})

it('says why a broker cannot be drained instead of offering it', async () => {
  await cluster.client.admin.createTopic({ name: 'everywhere', partitions: 1, replicationFactor: 3 })
  const page = await readPlan('/brokers/2?change=drain')
  expect(wordsIn(page)).toContain('too few brokers remain for the replication factor of everywhere (3 replicas)')
  expect(page).not.toContain('action="/brokers/2/drain"')
})

it('names the controllers, and how many of them may stop', async () => {
  expect(wordsIn(await read('/brokers'))).toMatch(/Controllers (no failure tolerated|\d of \d may fail) Node Role/)
})

it('has no page for a broker that is not there', async () => {
  const answer = await fetch(`${console.url}/brokers/9`, { headers: { accept: 'application/json' } })
  expect(answer.status).toBe(404)
  expect(await answer.json()).toMatchObject({ error: 'There is no broker 9.' })
})

it('shows stuck reassignments that were started elsewhere, and cancels them', async () => {
  await cluster.client.admin.createTopic({ name: 'payments', assignments: [[1, 2]] })
  await cluster.stop(3)
  await cluster.client.admin.reassign('payments', [{ partition: 0, replicas: [1, 3] }])
  expect(wordsIn(await read('/brokers'))).toContain('payments 0 3 2')
  const page = await read('/brokers?change=cancel')
  expect(wordsIn(page)).toContain('1 partition stays on the brokers where it was before')
  expect((await submit(page, '/brokers/moves/cancel')).words).toContain('1 partition stays on the old brokers.')
  expect(await cluster.client.admin.reassignments()).toEqual([])
})

it('shows the progress of its reassignments, and estimates the remaining time once data is copied', () => {
  // A client that never responds keeps the job running.
  const client = { admin: { describeCluster: () => new Promise(() => undefined) } } as unknown as Client
  const made = { purpose: { kind: 'drain', broker: 3 }, afterwards: '' } as ProposedPlan
  const now = vi.spyOn(performance, 'now').mockReturnValue(0)
  onTestFinished(() => now.mockRestore())
  const job = new MoveJob(client, { made, bytesPerSecond: null, by: 'ada' })
  const request = { nowMs: job.startedMs + 60_000, query: {}, visitor: { mayChange: true } as Visitor }
  const words = (): string => wordsIn(progressPart(job, [], request).text)
  job.expect(4, 400)
  expect(words()).toMatch(/Broker 3 is being drained since .*, by ada 0 of 4 partitions/)
  expect(words()).not.toContain('left')
  now.mockReturnValue(2_000)
  job.show({ partitions: 0, bytes: 1 })
  expect(words()).not.toContain('left')
  now.mockReturnValue(60_000)
  job.moved(1, 100)
  expect(words()).toContain('1 of 4 partitions, 100 B of 400 B, about 3 min left')
})

it('lets other work run while it makes a plan that takes long', async () => {
  const partitions = Array.from({ length: 4 }, (_, partition) => ({ partition, leader: 1, replicas: [1], isr: [1] }))
  const admin = {
    describeCluster: async () => ({ brokers: [1, 2].map((id) => ({ id, rack: null, fenced: false })) }),
    listTopics: async () => [{ name: 'orders', partitions }],
    reassignments: async () => [],
    logDirs: { describe: async () => [] },
    health: { describe: async () => null },
  }
  const visitor = { client: { admin } } as unknown as Visitor
  // Fake the clock, so that the first planning step exhausts its time slice.
  const clock = vi.spyOn(performance, 'now').mockReturnValueOnce(Number.NEGATIVE_INFINITY)
  onTestFinished(() => clock.mockRestore())
  let hasOtherWorkRun = false
  // This callback runs before the plan is complete only if planning yields. A timer would be unreliable, because on a
  // busy machine it could fire after planning has resumed.
  process.nextTick(() => (hasOtherWorkRun = true))
  let planning = await planFor({ visitor, snapshot: snapshot() }, { kind: 'balance' })
  while (planning.state === 'working') planning = await planFor({ visitor, snapshot: snapshot() }, { kind: 'balance' })
  expect(planning).toMatchObject({ state: 'made', made: { plan: { moves: [{ to: [2] }, { to: [2] }] } } })
  expect(hasOtherWorkRun).toBe(true)
})
