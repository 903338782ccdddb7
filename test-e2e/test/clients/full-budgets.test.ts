// Each client meets each full budget. It must wait or report a clear error, and succeed once there is room.
import { setTimeout as sleep } from 'node:timers/promises'
import { type BrokerActivity, limitState, type StateKind } from '@millrace/base'
import type { Client } from '@millrace/client'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { java4 } from '../../conformance/clients/java-clients.ts'
import { kafkajs } from '../../conformance/clients/node-clients.ts'
import { confluent } from '../../conformance/clients/python-clients.ts'
import type { Adapter } from '../../conformance/core/adapter.ts'
import type { GroupProtocol } from '../../conformance/core/operations.ts'

/** How long a budget stays full after its first refusal. */
const FULL_MS = 3_000
const POLLING = { timeout: 60_000, interval: 200 }
const records = [{ partition: 0, key: null, value: 'eA==', headers: [] }]
const SCHEDULED = {
  partition: 0,
  key: 'eA==',
  value: 'eA==',
  headers: [['millrace-deliver-after', btoa('1')]],
} as const
const GROUP_REFUSED = /max.*size|no memory/i

/** Creates state with this name. The topic has the same name. */
type Attempt<Through> = (through: Through, name: string) => Promise<unknown>

interface Case {
  readonly title: string
  readonly kind: StateKind
  /** The error that a client may report. Without one, it must wait. */
  readonly error?: RegExp
  /** Whether the attempt reads one record. Otherwise it writes one. */
  readonly reads?: true
  readonly needsKafka4?: true
  readonly foreign: Attempt<Adapter>
  readonly own?: Attempt<Client>
}

const groupCase = (protocol: GroupProtocol): Case => ({
  title: `groups of the ${protocol} protocol`,
  kind: 'groups',
  error: GROUP_REFUSED,
  reads: true,
  async foreign(adapter, member) {
    await adapter.ask('join', { member, group: member, topic: member, protocol })
    try {
      while ((await adapter.ask('poll', { member, timeoutMs: 500 })).records.length === 0);
      await adapter.ask('commit', { member })
    } finally {
      await adapter.ask('leave', { member }).catch(() => null)
    }
  },
  async own(client, name) {
    await using consumer = client.consumer({ group: name, topics: [name], protocol })
    await consumer[Symbol.asyncIterator]().next()
  },
})

const CASES: readonly Case[] = [
  {
    title: 'producers',
    kind: 'producers',
    foreign: (adapter, topic) => adapter.ask('produce', { topic, records, idempotent: true }),
    own: (client, topic) => client.producer().send({ topic, value: 'x' }),
  },
  groupCase('classic'),
  { ...groupCase('consumer'), needsKafka4: true },
  {
    title: 'transactional IDs',
    kind: 'transactionalIds',
    async foreign(adapter, producer) {
      await adapter.ask('openProducer', { producer, transactionalId: producer })
      await adapter.ask('begin', { producer })
      await adapter.ask('write', { producer, topic: producer, records })
      await adapter.ask('end', { producer, commit: true })
    },
    own: (client, topic) =>
      client.producer({ transactionalId: topic }).transaction((transaction) => transaction.send({ topic, value: 'x' })),
  },
  {
    title: 'share groups',
    kind: 'groups',
    error: GROUP_REFUSED,
    reads: true,
    needsKafka4: true,
    async foreign(adapter, member) {
      await adapter.ask('shareJoin', { member, group: member, topic: member })
      while ((await adapter.ask('sharePoll', { member, timeoutMs: 500 })).jobs.length === 0);
    },
    async own(client, name) {
      await using queue = client.queue({ group: name, topics: [name] })
      await new Promise((resolve, reject) => void queue.run({}, resolve).catch(reject))
    },
  },
  {
    title: 'schedules',
    kind: 'schedules',
    foreign: (adapter, name) => adapter.ask('produce', { topic: `__scheduled.${name}`, records: [SCHEDULED] }),
    own: (client, topic) => client.producer().send({ topic, value: 'x', deliverAfter: 1 }),
  },
  {
    title: 'automatic topics',
    kind: 'topics',
    // A Metadata response has no message, so KafkaJS can report only the code when it runs out of retries.
    error: /LEADER_NOT_AVAILABLE/,
    foreign: (adapter, topic) => adapter.ask('produce', { topic, records }),
  },
]

let cluster: TestCluster
let names = 0

beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 1, http: true, properties: { 'auto.create.topics.enable': 'true' } })
})
afterAll(() => cluster.close())

async function refusals(kind: StateKind): Promise<number> {
  const { budgets = [] } = (await (await fetch(`${cluster.http[0]}/activity`)).json()) as BrokerActivity
  return budgets.find((budget) => budget.kind === kind)?.rejected ?? 0
}

/** Fills a topic's schedule with the records that need no claim, and waits until the broker has loaded it. */
async function createSchedule(topic: string): Promise<void> {
  const records = Array.from({ length: 1000 }, () => ({ topic, value: 'x', deliverAfter: 3_600_000 }))
  await cluster.client.producer().sendAll(records)
  const series = new RegExp(`^millrace_scheduler_waiting_records\\{topic="${topic}"\\} 1000$`, 'm')
  await expect.poll(async () => (await fetch(`${cluster.http[0]}/metrics`)).text(), POLLING).toMatch(series)
}

/** Runs an attempt against a full budget and then makes room. Returns the number of records in its topic. */
async function meetFullBudget(
  { kind, error, reads }: Case,
  attempt: (name: string) => Promise<unknown>,
): Promise<number> {
  const { admin } = cluster.client
  const name = `case-${names++}`
  if (kind !== 'topics') await admin.createTopic({ name, partitions: 1 })
  if (reads) await admin.configs.alter([{ type: 'group', name, changes: { 'share.auto.offset.reset': 'earliest' } }])
  if (reads) await cluster.send(name, [{ value: 'x' }])
  if (kind === 'schedules') await createSchedule(name)
  const before = await refusals(kind)
  using full = limitState(undefined, { [kind]: 1 })
  const outcome = attempt(name).then(() => null, String)
  await expect.poll(() => refusals(kind), POLLING).toBeGreaterThan(before)
  expect(await Promise.race([outcome, sleep(FULL_MS, 'waiting')])).not.toBeNull()
  full[Symbol.dispose]()
  const failure = await outcome
  if (failure !== null) {
    if (error?.test(failure) !== true) throw new Error(`The client gave up with an unexpected error: ${failure}`)
    await attempt(name)
  }
  return (await cluster.records(name, { count: 1 })).length
}

describe('our client', () => {
  for (const each of CASES) {
    const { own } = each
    if (own === undefined) continue
    it(`recovers from a full budget for ${each.title}`, async () => {
      expect(await meetFullBudget(each, (name) => own(cluster.client, name))).toBe(1)
    })
  }
})

describe.each([java4, confluent, kafkajs])('$name', (spec) => {
  /** The running client, or the reason why it cannot be installed. */
  let adapter: Adapter | string = 'the installation failed'

  beforeAll(async () => {
    const ready = await spec.install()
    adapter = typeof ready === 'string' ? ready : ready.start(cluster.bootstrap.join())
  }, 600_000)
  afterAll(() => (typeof adapter === 'string' ? undefined : adapter.close()))

  for (const each of CASES.filter(({ needsKafka4 }) => spec !== kafkajs || !needsKafka4))
    it(`recovers from a full budget for ${each.title}`, async ({ skip }) => {
      const running = typeof adapter === 'string' ? skip(adapter) : adapter
      expect(await meetFullBudget(each, (name) => each.foreign(running, name))).toBe(1)
    })
})
