import { encodeBatch } from '@millrace/records'
import { expect, it } from 'vitest'
import { VirtualCluster } from './virtual-cluster.ts'

const BACKOFF = 'log.cleaner.backoff.ms'
const RATE = 'log.cleaner.io.max.bytes.per.second'
const CONFIGS = { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0', 'segment.ms': '1000' }

/** Starts one broker with a log that needs compaction. */
async function dirty(settings: Readonly<Record<string, string>>): Promise<VirtualCluster> {
  const cluster = new VirtualCluster('dirty', 1, new Map(Object.entries(settings)))
  await cluster.until(() => !cluster.broker(1).status().fenced)
  cluster.controller.createTopic('t', [[1]], CONFIGS)
  await cluster.pass(1_000)
  for (let at = 0; at < 4; at++) {
    const record = { timestamp: 1_767_225_600_000 + at * 2000, key: Uint8Array.of(1), value: new Uint8Array(10_000) }
    await cluster.answer((answered) => cluster.named(1, 't').produced.append(encodeBatch([record]), -1, answered))
  }
  return cluster
}

const isCompacted = ({ log }: VirtualCluster): boolean => log.lines.some(({ event }) => event === 'log compacted')

it.each([
  [BACKOFF, '31536000000', '1000'],
  [RATE, '0', '1000000'],
])('compaction that %s=%s has stopped continues when the setting is changed', async (name, stopping, value) => {
  const cluster = await dirty({ [BACKOFF]: '1000', [name]: stopping })
  await cluster.pass(20_000)
  expect(isCompacted(cluster)).toBe(false)
  const resources = [{ kind: 4, name: '', operations: [{ name, operation: 'set' as const, value }] }]
  cluster.controller.decide({ kind: 'incrementalAlterConfigs', validateOnly: false, resources })
  expect(await cluster.until(() => isCompacted(cluster))).toBe(true)
})

it('compaction begins after a long interval, and not before', async () => {
  const cluster = await dirty({ [BACKOFF]: '40000' })
  await cluster.pass(32_000)
  expect(isCompacted(cluster)).toBe(false)
  await cluster.pass(10_000)
  expect(isCompacted(cluster)).toBe(true)
})
