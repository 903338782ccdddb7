// Adds one broker and removes another with `millrace cluster`, and verifies the result with Kafka's tools.
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { describe, expect, it } from 'vitest'
import { runProgram } from '../../../packages/node/testing/test/run-program.ts'
import { hasKafka, kafkaTool, type KafkaTool } from '../../src/harness/cluster/clients/kafka-tools.ts'
import { CLI } from '../../src/harness/cluster/node-program.ts'

async function millrace(cluster: TestCluster, ...args: readonly string[]): Promise<string> {
  const { code, output: printed } = await runProgram('.', [CLI, ...args, '-b', cluster.bootstrap.join(',')])
  expect({ code, printed: code === 0 ? '' : printed }).toEqual({ code: 0, printed: '' })
  return printed
}

async function tool(cluster: TestCluster, name: KafkaTool, ...args: readonly string[]): Promise<string> {
  const { status, out, err } = await kafkaTool(name, [...args, '--bootstrap-server', cluster.bootstrap.join(',')])
  expect({ status, err: status === 0 ? '' : `${out}${err}` }).toEqual({ status: 0, err: '' })
  return out
}

/** Returns the sorted IDs of the brokers that host replicas, according to `kafka-topics --describe`. */
async function replicas(cluster: TestCluster): Promise<readonly number[]> {
  const described = await tool(cluster, 'topics', '--describe')
  const ids = [...described.matchAll(/Replicas: ([\d,]+)/g)].flatMap(([, list = '']) => list.split(',').map(Number))
  return [...new Set(ids)].toSorted((a, b) => a - b)
}

describe.skipIf(!hasKafka)('a cluster that grows and shrinks', () => {
  it('has the assignment that Kafka’s tools expect, and lets them remove a broker', async () => {
    const settings = { 'offsets.topic.num.partitions': '4', 'offsets.topic.replication.factor': '2' }
    await using cluster = await createTestCluster({ nodes: 4, properties: settings, timeoutMs: 60_000 })
    await cluster.stop(4)
    await tool(cluster, 'cluster', 'unregister', '--id', '4')
    await cluster.client.admin.createTopic({ name: 't', partitions: 8, replicationFactor: 2 })
    expect(await replicas(cluster)).toEqual([1, 2, 3])
    await cluster.start(4, { wipe: true })
    await millrace(cluster, 'cluster', 'balance', '--throttle', '10MB')
    expect(await replicas(cluster)).toEqual([1, 2, 3, 4])
    await millrace(cluster, 'cluster', 'drain', '1')
    expect(await replicas(cluster)).toEqual([2, 3, 4])
    expect(await tool(cluster, 'reassign-partitions', '--list')).toContain('No partition reassignments found')
    await cluster.stop(1)
    expect(await tool(cluster, 'cluster', 'unregister', '--id', '1')).toContain('Broker 1 is no longer registered')
    expect(await tool(cluster, 'cluster', 'list-endpoints', '--include-fenced-brokers')).not.toMatch(/^1\s/m)
    expect(await millrace(cluster, 'cluster', 'describe')).not.toMatch(/^ +1 /m)
  })
})
