import { expect, inject, test } from 'vitest'
import { TOPIC } from '../cluster/model-cluster.ts'
import { numbered } from '../numbered-records.ts'
import { ShareModel } from './share-model.ts'

const FIRST_SEED = Number(process.env['MILLRACE_SEED'] ?? 1)
const SEEDS = Array.from({ length: 40 * inject('depth') }, (_, at) => FIRST_SEED + at)

test.each(SEEDS)(
  'while jobs wait at any broker, a worker keeps its slots busy and hoards none (seed %i)',
  async (seed) => {
    const brokers = 1 + (seed % 5)
    const model = new ShareModel({ seed, brokers })
    const { time } = model
    const concurrency = time.pick([1, 2, 8, 32])
    const jobMs = time.pick([5, 20, 100, 150, 400, 1_500])
    const roundTripMs = time.pick([2, 10, 35, 70])
    const spread = time.pick([0, 1])
    const busyBrokers = time.pick([1, 1, brokers])
    const conditions = JSON.stringify({ brokers, busyBrokers, concurrency, jobMs, roundTripMs, spread })
    for (let broker = 1; broker <= brokers; broker++) model.delaysMs.set(broker, roundTripMs / 2)
    const phaseMs = Math.max(10 * jobMs, 15 * roundTripMs)
    const jobsWithin = (ms: number): number => Math.ceil((concurrency * ms) / jobMs)
    for (let partition = 0; partition < busyBrokers; partition++)
      model.append(numbered(jobsWithin((3 * phaseMs) / busyBrokers)), partition)
    const client = model.client()
    const calls: { readonly startMs: number; readonly endMs: number }[] = []
    let maxWaiting = 0
    void client.queue({ group: 'workers', topics: [TOPIC] }).run({ concurrency }, async () => {
      const durationMs = jobMs * (1 + spread * (2 * time.random() - 1))
      calls.push({ startMs: time.nowMs, endMs: time.nowMs + durationMs })
      await model.sleep(durationMs)
      maxWaiting = Math.max(maxWaiting, client.metrics().recordsRead - calls.length)
    })
    await model.until(() => calls.length > 0)
    await model.pass(2 * phaseMs)

    let busyMs = 0
    for (const { startMs, endMs } of calls)
      busyMs += Math.max(0, Math.min(endMs, time.nowMs) - Math.max(startMs, time.nowMs - phaseMs))
    expect(busyMs / (concurrency * phaseMs), `with ${conditions}`).toBeGreaterThan(0.85)
    expect(maxWaiting, `with ${conditions}`).toBeLessThanOrEqual(
      2 * (jobsWithin(Math.max(100, 3 * roundTripMs)) + brokers) + concurrency / 2,
    )
  },
)
