// Runs seeded random programs on kafkajs and on this package, each with a cluster of its own, and compares what they
// observe.
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, expect, inject, test } from 'vitest'
import { runCalls } from './calls.ts'
import { Choices } from './choices.ts'
import { generateConsumerProgram } from './consumer-program.ts'
import { ConsumerRun } from './consumer-run.ts'
import { FaultRun } from './fault-run.ts'
import { LIBRARIES, type LibraryName } from './libraries.ts'
import { generateLiveProgram, LIVE_MODES, LiveRun } from './live-run.ts'
import { format } from './transcript.ts'

const FIRST_SEED = Number(process.env['MILLRACE_SEED'] ?? 1)

function seeds(count: number): number[] {
  return Array.from({ length: count * inject('depth') }, (_, index) => FIRST_SEED + index)
}

function startCluster(nodes: number): Promise<TestCluster> {
  const properties = { 'offsets.topic.num.partitions': '1', 'transaction.state.log.num.partitions': '1' }
  return createTestCluster({ nodes, properties, secured: false })
}

async function onBoth<T>(run: (name: LibraryName) => Promise<T>): Promise<Record<LibraryName, T>> {
  const named = (name: LibraryName): Promise<T> =>
    run(name).catch((cause: unknown) => Promise.reject(new Error(`The program failed on ${name}`, { cause })))
  const [kafkajs, facade] = await Promise.all([named('kafkajs'), named('facade')])
  return { kafkajs, facade }
}

const clusters = await onBoth(() => startCluster(1))
afterAll(() => onBoth((name) => clusters[name].close()))

test.each(seeds(6))('producer and admin calls have the same results and errors, seed %i', async (seed) => {
  const topic = `calls-${seed}`
  const { kafkajs, facade } = await onBoth((name) =>
    runCalls(LIBRARIES[name], clusters[name], topic, new Choices(topic)),
  )
  expect(facade.channels).toEqual(kafkajs.channels)
})

test.each(seeds(16))('a consumer has the same deliveries, commits, events and errors, seed %i', async (seed) => {
  const topic = `consumer-${seed}`
  const program = generateConsumerProgram(new Choices(topic))
  const { kafkajs, facade } = await onBoth((name) =>
    new ConsumerRun(LIBRARIES[name], clusters[name], topic, program).run(),
  )
  expect(facade.channels, `the transcript of ${format(program)}`).toEqual(kafkajs.channels)
})

test.each(LIVE_MODES.flatMap((mode) => seeds(2).map((seed) => [mode, seed] as const)))(
  'live traffic takes as few handler calls and commits with %s, seed %i',
  async (mode, seed) => {
    const topic = `live-${mode}-${seed}`
    const program = { topic, ...generateLiveProgram(mode, new Choices(topic)) }
    const { kafkajs, facade } = await onBoth((name) => new LiveRun(LIBRARIES[name], clusters[name], program).run())
    // In each round, a partition may need two more batches than with KafkaJS: one at the start, and one for a fetch
    // that is still in flight at the end.
    const allowance = 2 * program.partitions * program.rounds.length
    expect(facade.messages).toBe(kafkajs.messages)
    expect(facade.batches).toBeLessThanOrEqual(kafkajs.batches + allowance)
    expect(facade.commits).toBeGreaterThan(0)
    expect(facade.commits).toBeLessThanOrEqual(kafkajs.commits + allowance)
    expect(facade.transactionRequests / facade.batches).toBeLessThanOrEqual(
      kafkajs.transactionRequests / kafkajs.batches,
    )
  },
)

test.each(seeds(1))('a group delivers the same records in order while brokers fail, seed %i', async (seed) => {
  const topic = `faults-${seed}`
  const { kafkajs, facade } = await onBoth(async (name) => {
    await using cluster = await startCluster(3)
    const run = new FaultRun(LIBRARIES[name], cluster, topic, new Choices(topic))
    return { channels: (await run.run()).channels, failures: run.failures }
  })
  expect(facade).toEqual({ channels: kafkajs.channels, failures: [] })
})
