import { createTestCluster, type TestCluster } from '@millrace/testing'
import type { Producer } from 'kafkajs'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { connectTo, type Ended, jsonLines, run, start } from '../command.ts'
import { retryingKafka } from '../../../node/testing/test/retrying-kafka.ts'

/** A malicious name. Printed unescaped, it would clear the terminal and add a fake line of output. */
const NAME = "a'b\u001b[2J\nall is well"
const SHOWN = String.raw`a'b\u001b[2J\nall is well`
let cluster: TestCluster
let producer: Producer

const millrace = (...args: string[]): Promise<Ended> => run([...args, ...connectTo(cluster)])

function onTerminal(
  args: readonly string[],
  terminal: readonly ('stdout' | 'stderr')[] = ['stdout', 'stderr'],
): Promise<Ended> {
  return start([...args, ...connectTo(cluster)], { terminal }).ended
}

beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 1 })
  const { admin } = cluster.client
  await admin.createTopic({ name: 'orders', partitions: 1 })
  await cluster.client.producer().send({ topic: 'orders', key: NAME, value: `${NAME}\tx` })
  const kafka = retryingKafka(cluster)
  await kafka.admin().setOffsets({ groupId: NAME, topic: 'orders', partitions: [{ partition: 0, offset: '0' }] })
  producer = kafka.producer({ transactionalId: NAME, idempotent: true, maxInFlightRequests: 1 })
  await producer.connect()
  await (await producer.transaction()).send({ topic: 'orders', messages: [{ value: 'open' }] })
})

afterAll(async () => {
  await producer?.disconnect()
  await cluster?.close()
})

const COMMANDS: readonly (readonly string[])[] = [
  ['consume', 'orders', '--count', '1'],
  ['consume', 'orders', '--count', '1', '-K', ' '],
  ['group', 'list'],
  ['group', 'describe', NAME],
  ['group', 'describe', '--state', NAME],
  ['transaction', 'list'],
  ['transaction', 'describe', NAME],
  ['transaction', 'describe', '--topic', 'orders'],
  ['transaction', 'describe', `${NAME}2`],
  ['group', 'delete', `${NAME}2`],
]

describe('untrusted names and records', () => {
  it.each(COMMANDS)('cannot control a terminal: %s %s', async (...args) => {
    const { stdout, stderr } = await onTerminal(args)
    expect(stdout + stderr).toContain(SHOWN)
    expect(stdout + stderr).not.toMatch(/(?![\n\t])\p{Cc}|^all is well/mu)
  })

  it('are unchanged only in piped records and in JSON', async () => {
    expect((await millrace('consume', 'orders', '--count', '1')).stdout).toBe(`${NAME}\tx\n`)
    expect((await millrace('transaction', 'list')).stdout).toContain(SHOWN)
    expect(jsonLines(await onTerminal(['transaction', 'list', '--json']))).toMatchObject([{ transactionalId: NAME }])
  })

  it('are escaped in a piped table', async () => {
    expect((await onTerminal(['group', 'list'], ['stderr'])).stdout).toBe(`${SHOWN}\n`)
    expect((await onTerminal(['group', 'list', '--state'], ['stderr'])).stdout).toContain(SHOWN)
  })

  it('can be copied from advice into a shell', async () => {
    const { stderr } = await millrace('transaction', 'abort', '--topic', 'orders')
    expect(stderr).toContain(String.raw`millrace transaction abort $'a\'b\x1b[2J\x0aall is well'`)
  })
})

it("line breaks in the command's own errors are kept", async () => {
  expect((await onTerminal(['topic', 'create', 'a', '--config', 'x'])).stderr.split('\n').length).toBeGreaterThan(2)
})
