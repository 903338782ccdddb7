import { CHANGES_TOPIC, MillraceError, type World } from '@millrace/base'
import type { BrokerContext } from '@millrace/broker'
import { MemoryLogger, memoryWorld } from '@millrace/runtime'
import type { Change, ChangeRecord } from '@millrace/kafka-api'
import { expect, test } from 'vitest'
import { AuditLog } from '../../src/changes/audit-log.ts'
import type { NodeCluster } from '../../src/cluster/node-cluster.ts'

interface Sent {
  readonly key: string
  readonly value: string
}

/** A fake cluster whose audit topic is writable while `failure` is null. Its timers fire without delay. */
class FakeCluster {
  readonly log = new MemoryLogger()
  readonly sent: Sent[] = []
  failure: Error | null = null
  /** If set, opening the cluster fails with this error. */
  closure: Error | null = null
  /** Called before each record is stored. */
  taking: () => void = () => undefined
  /** Each write waits for this promise before its record is stored. */
  answer: Promise<void> = Promise.resolve()
  isClosed = false
  readonly changes: AuditLog
  private readonly topics = new Map([[CHANGES_TOPIC, {}]])

  constructor() {
    const timers = { after: (_: number, run: () => void) => setImmediate(run) }
    const world = { ...memoryWorld({ name: 'node' }), log: this.log, timers } as unknown as World
    const broker = {
      world,
      config: { properties: new Map(), controllers: [] },
      image: { topicByName: (name: string) => this.topics.get(name) ?? null },
    } as unknown as BrokerContext
    const client = { producer: () => ({ send: (record: Sent) => this.take(record) }), close: () => this.close() }
    const cluster = { client: () => client } as unknown as NodeCluster
    const openCluster = () => (this.closure === null ? Promise.resolve(cluster) : Promise.reject(this.closure))
    this.changes = new AuditLog({ world, broker, openCluster })
  }

  async until(isTrue: () => boolean): Promise<void> {
    while (!isTrue()) await new Promise((resolve) => setImmediate(resolve))
  }

  private async take(record: Sent): Promise<void> {
    this.taking()
    await this.answer
    if (this.failure !== null) throw this.failure
    this.sent.push(record)
  }

  private async close(): Promise<void> {
    this.isClosed = true
  }
}

const UNAVAILABLE = new MillraceError('UNREACHABLE', 'no leader', { retriable: true })

function creationOf(...names: readonly string[]): ChangeRecord {
  return creationsOf(names)
}

function creationsOf(names: readonly string[]): ChangeRecord {
  const changes = names.map((name) => ({ type: 'topic', name, action: 'create' }) as const)
  const time = '2026-01-31T12:00:00.000Z'
  return { time, node: 1, user: 'alice', host: '192.0.2.7', clientId: 'app', request: 'CreateTopics', changes }
}

test('each change is a record, whose key says what has changed', async () => {
  const cluster = new FakeCluster()
  cluster.changes.add(creationOf('orders', 'payments'))
  await cluster.until(() => cluster.sent.length === 2)
  expect(cluster.sent.map(({ key }) => key)).toStrictEqual(['topic orders', 'topic payments'])
  expect(JSON.parse(cluster.sent[0]?.value ?? '')).toStrictEqual(creationOf('orders'))
})

test('changes wait in order while the topic cannot be written', async () => {
  const cluster = new FakeCluster()
  cluster.failure = UNAVAILABLE
  for (const name of ['a', 'b', 'c']) cluster.changes.add(creationOf(name))
  await cluster.until(() => cluster.log.lines.length > 0)
  cluster.failure = null
  await cluster.until(() => cluster.sent.length === 3)
  expect(cluster.sent.map(({ key }) => key)).toStrictEqual(['topic a', 'topic b', 'topic c'])
  expect(cluster.log.lines.map(({ event }) => event)).toStrictEqual(['cannot write the audit log; retrying'])
})

test('the oldest changes are dropped when too many wait, and the log says how many', async () => {
  const cluster = new FakeCluster()
  cluster.failure = UNAVAILABLE
  const names = Array.from({ length: 20_003 }, (_, at) => `t${at}`)
  cluster.changes.add(creationOf(...names))
  cluster.failure = null
  await cluster.until(() => cluster.sent.length === 20_000)
  expect(cluster.sent[0]?.key).toBe('topic t3')
  const [first, last] = cluster.log.lines
  expect(first?.fields).toMatchObject({ count: 3, change: 'topic t0', user: 'alice' })
  expect(last?.fields).toMatchObject({ count: 3, from: '2026-01-31T12:00:00.000Z' })
})

test('a permanently rejected record does not block the others', async () => {
  const cluster = new FakeCluster()
  cluster.failure = new MillraceError('REQUEST_REFUSED', 'too large')
  cluster.changes.add(creationOf('a'))
  await cluster.until(() => cluster.log.lines.length > 0)
  cluster.failure = null
  cluster.changes.add(creationOf('b'))
  await cluster.until(() => cluster.sent.length > 0)
  expect(cluster.sent.map(({ key }) => key)).toStrictEqual(['topic b'])
})

test('a stopping node logs what it could not write', async () => {
  const cluster = new FakeCluster()
  cluster.failure = UNAVAILABLE
  cluster.changes.add(creationOf('a'))
  await cluster.until(() => cluster.log.lines.length > 0)
  await cluster.changes.stop()
  expect(cluster.isClosed).toBe(true)
  expect(cluster.log.lines.at(-1)?.fields).toMatchObject({ count: 1 })
})

test('a change that comes while the last one is being confirmed is written, too', async () => {
  const cluster = new FakeCluster()
  for (let ticks = 0; ticks < 20; ticks++) {
    const later = async (): Promise<void> => {
      for (let tick = 0; tick < ticks; tick++) await Promise.resolve()
      cluster.changes.add(creationOf(`second-${ticks}`))
    }
    cluster.taking = () => {
      cluster.taking = () => undefined
      void later()
    }
    cluster.changes.add(creationOf(`first-${ticks}`))
    await new Promise((resolve) => setImmediate(resolve))
    expect(cluster.sent.map(({ key }) => key)).toContain(`topic second-${ticks}`)
  }
})

test('changes wait while the node cannot open the cluster, whatever the reason', async () => {
  const cluster = new FakeCluster()
  cluster.closure = new MillraceError('CONFIG_INVALID', 'cannot read the key')
  cluster.changes.add(creationOf('a'))
  await cluster.until(() => cluster.log.lines.length > 0)
  cluster.closure = null
  await cluster.until(() => cluster.sent.length > 0)
  expect(cluster.sent.map(({ key }) => key)).toStrictEqual(['topic a'])
})

test("a change that arrives after shutdown is reported in the node's log", async () => {
  const cluster = new FakeCluster()
  await cluster.changes.stop()
  cluster.changes.add(creationOf('a'))
  expect(cluster.log.lines.at(-1)?.fields).toMatchObject({ count: 1 })
})

test('a stopping node logs the changes that were in flight', async () => {
  const cluster = new FakeCluster()
  let fail: (error: Error) => void = () => undefined
  const answer = new Promise<never>((_, reject) => (fail = reject))
  cluster.answer = answer
  cluster.changes.add(creationOf('a'))
  await cluster.changes.stop()
  fail(UNAVAILABLE)
  await cluster.until(() => cluster.log.lines.length > 0)
  expect(cluster.log.lines.at(-1)?.fields).toMatchObject({ count: 1 })
})

test('large changes take no more memory than many small ones', async () => {
  const cluster = new FakeCluster()
  cluster.failure = UNAVAILABLE
  const settings = [{ name: 'text', from: null, to: 'x'.repeat(1_000_000) }]
  for (let at = 0; at < 100; at++) {
    const [change] = creationOf(`t${at}`).changes as [Change]
    cluster.changes.add({ ...creationOf(), changes: [{ ...change, settings }] })
  }
  cluster.failure = null
  await cluster.until(() => cluster.sent.at(-1)?.key === 'topic t99')
  expect(cluster.sent.length).toBeLessThan(70)
  expect(cluster.log.lines.at(-1)?.fields).toMatchObject({ count: 100 - cluster.sent.length })
})

test('one request can cause any number of changes', async () => {
  const cluster = new FakeCluster()
  const names = Array.from({ length: 200_000 }, (_, at) => `t${at}`)
  cluster.changes.add(creationsOf(names))
  await cluster.until(() => cluster.sent.length === 20_000)
  expect(cluster.sent.at(-1)?.key).toBe('topic t199999')
})
